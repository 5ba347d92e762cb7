// The interceptor that rejects requests outside the limits that the protos set on their fields.
import type { DescMethod } from "@bufbuild/protobuf";
import type { Interceptor } from "@connectrpc/connect";
import { FieldLimits, refusalOf } from "@corvo/protocol";
import { RpcError, restBindings, restExtensions } from "@corvo/transport";
import type { RpcDeps } from "../../rpc/deps.js";
import { setLogIndex } from "../../rpc/index-waits.js";
import { callIn } from "../../util/call-context.js";
import { toRpcError } from "../../util/messages.js";
import { readsEngine, reportsIndex } from "./log-index.js";

const writeLimits = new FieldLimits();
/**
 * Lists in reads have a lower limit. A read waits for its turn, and meanwhile a long list of short strings uses several
 * times the memory that is counted for it.
 */
const readLimits = new FieldLimits(10_000);

/** Rejects requests that are outside the limits that the protos set on their fields. */
export const fieldLimits =
  (deps: RpcDeps): Interceptor =>
  (next) =>
  (request) => {
    const limits = readsEngine(request.method) ? readLimits : writeLimits;
    const violation = request.stream ? undefined : limits.fault(request.method.input, request.message);
    if (violation === undefined) return next(request);
    if (reportsIndex(request.method)) setLogIndex(callIn(request.contextValues), deps.replica.engine.appliedIndex);
    const { code, reason, message, more } = toRpcError(refusalOf(violation));
    throw new RpcError(code, reason, message, { ...more, restCode: restCodeOf(request.method) });
  };

/** Returns the code that the REST API reports for every error of a method, if the method has such a code. */
function restCodeOf(method: DescMethod): string | undefined {
  return restBindings(method, restExtensions).find(({ rules }) => rules.errorCodeAlways)?.rules.errorCode;
}
