// The interceptor that runs changes to API keys, roles and namespaces one at a time.
import type { DescMethod } from "@bufbuild/protobuf";
import { MethodOptions_IdempotencyLevel } from "@bufbuild/protobuf/wkt";
import type { Interceptor } from "@connectrpc/connect";
import { accessOf, Caller, RpcError, restExtensions } from "@corvo/transport";
import type { RpcDeps } from "../../rpc/deps.js";
import { callIn } from "../../util/call-context.js";

/**
 * Runs requests that change access rights one at a time. The caller's permission is checked again when its request is
 * about to run, because an earlier request in the queue may have revoked that permission.
 */
export const oneChange =
  ({ guard }: RpcDeps): Interceptor =>
  (next) =>
  (request) => {
    if (!changesAccess(request.method)) return next(request);
    const call = callIn(request.contextValues);
    return guard.changes.run(call, () => {
      if (call.aborted) throw new RpcError("canceled", "", "The client cancelled the request before it finished.");
      guard.checkAgain(call);
      return next(request);
    });
  };

/**
 * Reports whether a method can change anyone's access rights. Signing in and signing out do not count, because a
 * session has no more rights than the credential that created it.
 */
function changesAccess(method: DescMethod): boolean {
  return (
    method.idempotency !== MethodOptions_IdempotencyLevel.NO_SIDE_EFFECTS &&
    accessOf(method, restExtensions).caller !== Caller.anybody
  );
}
