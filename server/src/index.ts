// The public interface of the server package: starting a server, its flags, and the operations on backups and data
// directories that the CLI runs in its own process. Start with `runServer` in app/run-server.ts.

export type { RestoredBackup } from "@corvo/replica";
export { type RunningServer, type RunOptions, runServer, startServer, withVirtualClock } from "./app/run-server.js";
export {
  type DirectoryRequest,
  listBackupPeriods,
  recoverCluster,
  restoreDirectory,
  restoreFromBucket,
} from "./backup/continuous/commands.js";
export type { RecoveredCluster } from "./backup/recover-cluster.js";
export { examineBackupFile, RestoreRejected } from "./backup/restore.js";
export { RestoreWarnings } from "./backup/restore-warnings.js";
export { type LiveServer, Undelete, type UndeleteSelection } from "./backup/undelete/undelete.js";
export { type BucketOptions, resolveBucket, wrongBucket } from "./config/backup-flags.js";
export type { ServerFlag } from "./config/flag.js";
export { serverFlags } from "./config/flags.js";
export { type GivenFlags, OptionError, resolveServerOptions, type ServerOptions } from "./config/options.js";
export { type Log, openLog } from "./util/log.js";
export { apiVersion, serverVersion } from "./util/version.js";
