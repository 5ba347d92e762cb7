// The public interface of the replica package, which connects the engine to Raft and storage. Start with `openReplica`
// and `Replica`.

export { type FinishedJobs, finishedFacts } from "./archive-lookup.js";
export type { KnownDamage } from "./archive-repair.js";
export {
  type BackupContent,
  backupFile,
  chunksOfCut,
  divideBackup,
  examineBackup,
  planDivision,
  type RestoredBackup,
  RestoreImpossible,
  restoreBackup,
  writeBackup,
} from "./backup.js";
export type { Asker, FreeDisk } from "./capacity.js";
export { Acknowledgements } from "./cluster/acknowledged.js";
export { Agreement } from "./cluster/agreement.js";
export { ClusterClock } from "./cluster/cluster-clock.js";
export { ClusterNodes, type NodeInfo, type NodeState } from "./cluster/cluster-nodes.js";
export { accessLost, type Command, notLeader, outcomeUnknown, type Reply } from "./commands.js";
export { copiedContent } from "./copied-snapshots.js";
export type { Calendar } from "./cron-scheduler.js";
export { chooseQueues, withQueues } from "./fetch-request.js";
export { internalCommand, type Purge, purgeCommand } from "./internal-commands.js";
export { buildLevels, type Levels } from "./level.js";
export { LogClock } from "./log-clock.js";
export type { LongPoll } from "./long-polls.js";
export { type OpenedReplica, openReplica } from "./open.js";
export { type FinishedJob, JobDamaged } from "./repairing-reader.js";
export { Replica } from "./replica.js";
export { Snapshotter } from "./snapshotter.js";
export type { OfferedSnapshot, SnapshotTransfer } from "./transfer.js";
export { VirtualClock } from "./virtual-clock.js";
