// The interceptor that lets clients read their own writes. Each response includes a Raft log index. A client can pass
// that index in a later read, which then waits until this node has applied the log up to that index.
import type { DescMethod } from "@bufbuild/protobuf";
import { MethodOptions_IdempotencyLevel } from "@bufbuild/protobuf/wkt";
import type { Interceptor } from "@connectrpc/connect";
import type { RpcDeps } from "../../rpc/deps.js";
import { applied, setLogIndex } from "../../rpc/index-waits.js";
import { callIn } from "../../util/call-context.js";

/**
 * Delays a read until this node has applied the Raft log index that the caller asks for.
 *
 * Every response reports a log index in the `Corvo-Log-Index` header. A read reports the index at which it ran, even if
 * it fails, and also sets the response's `log_index` field if there is one. A write reports an index that includes its
 * changes.
 */
export const logIndex =
  (deps: RpcDeps): Interceptor =>
  (next) =>
  async (request) => {
    if (request.stream || methodsThatSetIndex.has(request.method.name)) return next(request);
    const call = callIn(request.contextValues);
    if (!readsEngine(request.method)) {
      const response = await next(request);
      setLogIndex(call, deps.replica.engine.appliedIndex);
      return response;
    }
    const { minIndex } = request.message as { minIndex?: bigint };
    await applied(deps, call, Number(minIndex ?? 0n));
    const index = deps.replica.engine.appliedIndex;
    setLogIndex(call, index);
    const response = await next(request);
    if ("logIndex" in response.message) response.message.logIndex = BigInt(index);
    return response;
  };

export function readsEngine(method: DescMethod): boolean {
  return method.idempotency === MethodOptions_IdempotencyLevel.NO_SIDE_EFFECTS;
}

/** Reports whether a method's error responses must include the Raft log index that this node has applied. */
export function reportsIndex(method: DescMethod): boolean {
  return readsEngine(method) && !methodsThatSetIndex.has(method.name);
}

/**
 * The `logIndex` interceptor skips these methods. Most of them query the search index, which can lag behind the Raft
 * log, so their handlers set the log index header themselves. So does `AwaitJobs`, which reads after its wait. The
 * remaining methods read no replicated state.
 */
const methodsThatSetIndex = new Set([
  ...["SearchJobs", "SearchFulltext", "CountJobs", "CompareErrorGroup", "PreviewBulk", "GetChildren"],
  ...["AwaitJobs", "Bulk", "GetServerInfo", "CaptureProfile"],
]);
