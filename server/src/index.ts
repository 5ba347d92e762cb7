export { examineBackupFile, RestoreRefused, restoreDirectory } from "./admin/restore.js";
export { type RecoveredCluster, recoverCluster } from "./cluster/recover.js";
export { type Log, openLog } from "./log.js";
export { type RunningServer, type RunOptions, runServer, startServer } from "./run-server.js";
export type { ServerFlag } from "./startup/flag.js";
export { serverFlags } from "./startup/flags.js";
export { type GivenFlags, OptionError, resolveServerOptions, type ServerOptions } from "./startup/options.js";
export { withVirtualClock } from "./startup/virtual-clock.js";
export { apiVersion, serverVersion } from "./version.js";
