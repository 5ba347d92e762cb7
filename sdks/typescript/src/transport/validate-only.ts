// Implements `client.validateOnly`, which turns every change into a dry run.
import type { DescField } from "@bufbuild/protobuf";
import type { Transport } from "@connectrpc/connect";
import { CorvoError } from "../core/errors.js";

/** The number of the field `validate_only`, which is the same in every request that changes something. */
const field = 190;

/**
 * Wraps a transport so that every change is a dry run. Reads pass through. Streams and methods without `validate_only`
 * are rejected here.
 */
export function validating(transport: Transport): Transport {
  return {
    unary(method, signal, timeoutMs, header, input, contextValues) {
      if (method.idempotency === 1) return transport.unary(method, signal, timeoutMs, header, input, contextValues);
      const known = method.input.fields.find((one: DescField) => one.number === field);
      if (!known)
        throw new CorvoError(`${method.name} does not support dry runs. Call it without validateOnly().`, {
          code: "unimplemented",
          reason: "UNSUPPORTED",
        });
      return transport.unary(
        method,
        signal,
        timeoutMs,
        header,
        { ...(input as object), [known.localName]: true } as typeof input,
        contextValues,
      );
    },
    stream(method) {
      throw new CorvoError(`${method.name} does not support dry runs. Call it without validateOnly().`, {
        code: "unimplemented",
        reason: "UNSUPPORTED",
      });
    },
  };
}
