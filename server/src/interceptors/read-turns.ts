import { MethodOptions_IdempotencyLevel } from "@bufbuild/protobuf/wkt";
import type { Interceptor } from "@connectrpc/connect";
import { RpcError } from "@corvo/transport";
import type { Group } from "../group.js";
import { callIn } from "../rpc/call-context.js";

/** Reads run when it is their caller's turn, see ReadTurns. */
export const readTurns =
  ({ readTurns, guard }: Group): Interceptor =>
  (next) =>
  async (request) => {
    if (request.stream || request.method.idempotency !== MethodOptions_IdempotencyLevel.NO_SIDE_EFFECTS)
      return next(request);
    const call = callIn(request.contextValues);
    await readTurns.next(call);
    if (call.aborted) throw new RpcError("canceled", "", "canceled by the caller");
    guard.checkAgain(call); // it may have waited for seconds
    return next(request);
  };
