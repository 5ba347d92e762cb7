// Implements `corvo job purge`, which deletes the finished jobs of all shards. Each shard's leader executes its own part.

import { fromBinary } from "@bufbuild/protobuf";
import { PurgeResultSchema } from "@corvo/gen/corvo/internal/v1/log_pb.js";
import type { PurgeJobsRequest } from "@corvo/gen/corvo/v1/admin_pb.js";
import { isRefusal, parseDuration } from "@corvo/protocol";
import { purgeCommand, type Replica } from "@corvo/replica";
import { type Call, rejected } from "@corvo/transport";
import { callerFacts, hasChosenTenant } from "../../rpc/admin-caller.js";
import { noteChange } from "../../rpc/changes.js";
import type { RpcDeps } from "../../rpc/deps.js";
import type { NodeDeps } from "../../shards/deps.js";
import { toRpcError } from "../../util/messages.js";
import { everythingExpired } from "./retention.js";

type PurgeDeps = Pick<RpcDeps, "replica" | "options" | "log" | "guard" | "nowMs"> & Pick<NodeDeps, "shards">;

const states = ["completed", "dead", "cancelled"] as const;

export async function purgeJobs(deps: PurgeDeps, call: Call, { olderThan, validateOnly }: PurgeJobsRequest) {
  if (hasChosenTenant(call))
    throw rejected(
      "INVALID_VALUE",
      "A purge deletes the finished jobs of all namespaces. Send it to the default namespace, or use a bulk delete to clean up one namespace.",
    );
  const ageMs = olderThan === "" ? undefined : parseDuration(olderThan);
  if (ageMs !== undefined && !(ageMs >= 0))
    throw rejected("INVALID_VALUE", "Invalid older_than: use a duration of zero or more, such as 24h, 30m or 0s.", {
      field: "older_than",
    });
  const purged = { completed: 0n, dead: 0n, cancelled: 0n };
  const timesOf = ({ engine }: Replica) => {
    // Jobs' finish times are Raft log timestamps, which can be ahead of this node's clock. Use the later of the two
    // clocks, so that an age of 0 includes every finished job.
    const nowMs = Math.max(deps.nowMs(), engine.logTimeMs);
    return { nowMs, endedBeforeMs: ageMs === undefined ? undefined : Math.max(0, Math.floor(nowMs - ageMs) + 1) };
  };
  if (validateOnly) {
    for (const { replica } of deps.shards) {
      const { nowMs, endedBeforeMs } = timesOf(replica);
      const counts = replica.engine.previewPurge(nowMs, endedBeforeMs);
      for (const [i, state] of states.entries()) purged[state] += BigInt(counts[i]);
    }
    call.addHeader("corvo-validate-only", "true");
    return purged;
  }
  // The purge may have to wait until a shard has a leader. After that wait, `mayContinue` checks that the caller still
  // has access.
  const mayContinue = (): boolean => deps.guard.isUnchanged(call);
  noteChange(call);
  const outcomes = await Promise.all(
    deps.shards.map(({ relay, replica }) => {
      const { endedBeforeMs } = timesOf(replica);
      const what = endedBeforeMs === undefined ? everythingExpired(deps, replica) : { endedBeforeMs };
      return relay.call({ ...purgeCommand(what), mayContinue });
    }),
  );
  for (const outcome of outcomes) {
    if (isRefusal(outcome)) continue;
    const result = fromBinary(PurgeResultSchema, outcome);
    for (const state of states) purged[state] += result[state];
  }
  // The purge is also written to the server's log, because the audit log cannot be written when the disk is completely
  // full.
  deps.log.info("purged finished jobs on request", {
    ...callerFacts(call),
    older_than_ms: ageMs,
    jobs: Number(purged.completed + purged.dead + purged.cancelled),
  });
  const refusal = outcomes.find(isRefusal);
  if (refusal === undefined) return purged;
  if (outcomes.every(isRefusal)) throw toRpcError(refusal);
  throw rejected("OUTCOME_UNKNOWN", `Only some shards were purged (${refusal.message}). Send the request again.`);
}
