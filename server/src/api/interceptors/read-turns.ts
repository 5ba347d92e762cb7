// The interceptor that makes reads take turns, so that one client's large reads cannot block the event loop for
// everybody else.
import { MethodOptions_IdempotencyLevel } from "@bufbuild/protobuf/wkt";
import type { Interceptor } from "@connectrpc/connect";
import { type Call, RpcError } from "@corvo/transport";
import type { RpcDeps } from "../../rpc/deps.js";
import type { LongRead } from "../../rpc/read-turns.js";
import { callIn } from "../../util/call-context.js";

/** Delays each read request until the read scheduler (`ReadTurns`), which rotates between tenants, lets it run. */
export const readTurns =
  ({ readTurns, guard }: RpcDeps): Interceptor =>
  (next) =>
  async (request) => {
    if (request.stream || request.method.idempotency !== MethodOptions_IdempotencyLevel.NO_SIDE_EFFECTS)
      return next(request);
    const call = callIn(request.contextValues);
    await readTurns.first(call);
    if (call.aborted) throw new RpcError("canceled", "", "The client cancelled the request before it finished.");
    // The caller may have lost access while the read waited for its turn.
    guard.checkAgain(call);
    const response = await next(request);
    // Check the caller's access once more before responding. The handler may have waited, for example for disk I/O, and
    // its result could include data that was written after the caller lost access.
    guard.checkAgain(call);
    return response;
  };

/**
 * Runs a slow read that pauses regularly to let other requests run. The read may have to wait before it starts, so the
 * caller's access is checked again at that point.
 */
export function longRead<T>(
  { readTurns, guard }: RpcDeps,
  call: Call,
  run: (read: LongRead) => Promise<T>,
): Promise<T> {
  return readTurns.long(call, (read) => {
    guard.checkAgain(call);
    return run(read);
  });
}
