// Implements `client.atLeast`, which makes reads include the writes up to a log index.
import type { DescField } from "@bufbuild/protobuf";
import type { Transport } from "@connectrpc/connect";

/** Every request that only reads has this field. */
const field = "min_index";

/** Wraps a transport so that its reads include this log index. A request's own `min_index` takes precedence. */
export function withMinIndex(transport: Transport, minIndex: bigint): Transport {
  return {
    unary(method, signal, timeoutMs, header, input, contextValues) {
      const known = method.input.fields.find((one: DescField) => one.name === field);
      const own = known && (input as Record<string, unknown>)[known.localName];
      const asked = known && !own ? ({ ...(input as object), [known.localName]: minIndex } as typeof input) : input;
      return transport.unary(method, signal, timeoutMs, header, asked, contextValues);
    },
    stream: (method, ...rest) => transport.stream(method, ...rest),
  };
}
