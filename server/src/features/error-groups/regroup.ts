// Groups the errors of engine level 1 by the current rule, once the level has risen. One old group can become several,
// and only the stored jobs say which, so the leader counts them in its search index and tells the engine. The engine then
// drops the old groups with their texts. A new leader starts again, which counts nothing twice.

import { create, toBinary } from "@bufbuild/protobuf";
import { RegroupErrorsCommandSchema } from "@corvo/gen/corvo/internal/v1/stats_pb.js";
import { isRefusal, repeat, Verb } from "@corvo/protocol";
import { internalCommand } from "@corvo/replica";
import type { StoredErrorGroup } from "@corvo/view";
import type { RpcDeps } from "../../rpc/deps.js";
import type { Shard } from "../../shards/shard.js";
import type { Closable } from "../../util/closers.js";

const checkIntervalMs = 1000;
/** A query may have to count millions of jobs. */
const queryMsMax = 10 * 60_000;

/** Checks every second whether this node leads a shard that still has old groups. */
export function startRegrouping(shard: Shard, clock: RpcDeps["clock"]): Closable {
  let isRunning = false;
  let isClosed = false;
  const stop = repeat(clock, checkIntervalMs, () => {
    const { replica, view, log } = shard;
    if (isRunning || !replica.serving || !replica.engine.hasErrorsToRegroup) return;
    if (view !== undefined && (view.opening || view.isSuspended)) return;
    isRunning = true;
    void regroup(shard, () => isClosed)
      .catch((error: Error) => isClosed || log.warn("could not regroup the stored errors", { error: error.message }))
      .finally(() => {
        isRunning = false;
      });
  });
  const close = (): void => {
    isClosed = true;
    stop();
  };
  return { close };
}

async function regroup({ replica, view }: Shard, isGone: () => boolean): Promise<void> {
  async function submit(groups: StoredErrorGroup[]): Promise<void> {
    const body = toBinary(RegroupErrorsCommandSchema, create(RegroupErrorsCommandSchema, { groups }));
    const outcome = await replica.call(internalCommand(Verb.REGROUP_ERRORS, body));
    if (isRefusal(outcome)) throw new Error(outcome.message);
  }
  if (view !== undefined) {
    if (!(await view.whenSeen(replica.engine.appliedIndex, checkIntervalMs))) return;
    const groupsAfter = (id: string) => view.storedErrors(id, queryMsMax, { client: "", isGone });
    for (let groups = await groupsAfter(""); groups.length > 0; groups = await groupsAfter(groups.at(-1)!.id))
      await submit(groups);
  }
  while (replica.engine.hasErrorsToRegroup) await submit([]);
}
