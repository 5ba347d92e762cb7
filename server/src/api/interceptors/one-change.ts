// The interceptor that makes changes of keys, roles and namespaces wait for their turn.
import type { DescMethod } from "@bufbuild/protobuf";
import { MethodOptions_IdempotencyLevel } from "@bufbuild/protobuf/wkt";
import type { Interceptor } from "@connectrpc/connect";
import { accessOf, Caller, RpcError, restExtensions } from "@corvo/transport";
import type { RpcDeps } from "../../rpc/deps.js";
import { callIn } from "../../util/call-context.js";

/** Makes a request that changes access wait for its turn in `AccessChanges`, and then checks its caller again. */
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
 * Reports whether a method can change access. Signing in and out does not count, because it grants nothing beyond the
 * credential.
 */
function changesAccess(method: DescMethod): boolean {
  return (
    method.idempotency !== MethodOptions_IdempotencyLevel.NO_SIDE_EFFECTS &&
    accessOf(method, restExtensions).caller !== Caller.anybody
  );
}
