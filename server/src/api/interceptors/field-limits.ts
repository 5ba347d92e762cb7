// The interceptor that rejects a request if a field violates a limit declared in the `.proto` files.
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
 * Read requests may contain at most 10,000 items per list, which is fewer than writes may. A read request stays in
 * memory while it waits to run, and a decoded list of short strings takes several times more memory than the server has
 * reserved for the request.
 */
const readLimits = new FieldLimits(10_000);

/** Rejects a request if a field violates a limit declared in the `.proto` files, such as a maximum length. */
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

/**
 * Some REST routes report the same error code for every failure. Returns that code for `method`, or undefined if the
 * method has no such fixed code.
 */
function restCodeOf(method: DescMethod): string | undefined {
  return restBindings(method, restExtensions).find(({ rules }) => rules.errorCodeAlways)?.rules.errorCode;
}
