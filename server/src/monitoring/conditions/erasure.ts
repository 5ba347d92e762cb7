// The condition of a node whose files keep deleted jobs for longer than `--erase-within` promises.
import { ConditionKind as Kind } from "@corvo/gen/corvo/v1/condition_pb.js";
import { shortDuration } from "@corvo/protocol";
import { type ServerRow, warning } from "./row.js";

const obstacles = {
  disk: {
    cause: ", because its disk is too full",
    remedy: "enlarge the disk, or free some space",
  },
  damage: {
    cause: ", because their file has damaged records",
    remedy: "start all nodes so that the records can be repaired, or delete the jobs whose records are lost",
  },
  callback: {
    cause: ", because the callback of one of them has not been delivered",
    remedy: "repair the callback's receiver, or drop the waiting callbacks with corvo webhook delete",
  },
  other: {
    cause: "",
    remedy: "wait for a running backup to end, and read the node's log",
  },
};

export const erasureRow: ServerRow = {
  kind: Kind.ERASURE_DELAYED,
  severity: warning,
  about: "node",
  area: "archive",
  isPrivate: true,
  find({ name, shards, options }) {
    // A server that only shows an earlier moment erases nothing.
    if (options.inspect) return undefined;
    const [late] = shards.flatMap(({ compactor }) => compactor.lateErasure ?? []).sort((a, b) => b.ageMs - a.ageMs);
    if (late === undefined) return undefined;
    const { cause, remedy } = obstacles[late.obstacle];
    const message = `node ${name} has not erased jobs that were deleted ${shortDuration(late.ageMs)} ago${cause}`;
    return { message, remedy };
  },
  runbook: "docs/operations/sizing.md#erase-personal-data",
  // A node that was stopped for a while catches up right after its start.
  logAfterMs: 60_000,
};
