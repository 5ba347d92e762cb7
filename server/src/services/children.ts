import { fromBinary, type MessageInitShape } from "@bufbuild/protobuf";
import type { GetChildrenRequest, GetChildrenResponseSchema } from "@corvo/gen/corvo/v1/batch_pb.js";
import { SearchJobsResponseSchema } from "@corvo/gen/corvo/v1/search_pb.js";
import type { Call } from "@corvo/transport";
import type { Group } from "../group.js";
import { applied, setLogIndex } from "../interceptors/log-index.js";
import { readsOf } from "../rpc/context.js";
import { ask, shownJobs, within } from "./search.js";

const nobody = { total: 0, pending: 0, succeeded: 0, failed: 0, cancelled: 0, deleted: 0 };

/**
 * The children of a job. The engine has the counters, the read view the list. Without a view, there are only counters.
 */
export async function getChildren(
  group: Group,
  call: Call,
  { jobId, limit, cursor, minIndex }: GetChildrenRequest,
): Promise<MessageInitShape<typeof GetChildrenResponseSchema>> {
  const { engine } = group.replica;
  await applied(group, call, Number(minIndex));
  const filter = { parent: jobId, ...within(group, call) };
  const list =
    group.view !== undefined && jobId !== ""
      ? await ask(group, call, Number(minIndex), (view, timeMs, by) =>
          view.page({ filter, sort: "created_at", order: "desc", limit, cursor }, timeMs, by),
        )
      : undefined;
  if (list === undefined) setLogIndex(call, engine.appliedIndex);
  const found = list && fromBinary(SearchJobsResponseSchema, list);
  const counts = Object.entries(readsOf(group, call).children(jobId) ?? nobody).map(([name, n]) => [name, BigInt(n)]);
  return {
    ...Object.fromEntries(counts),
    jobs: shownJobs(call, found?.jobs ?? []),
    cursor: found?.cursor ?? "",
    logIndex: found?.logIndex ?? BigInt(engine.appliedIndex),
  };
}
