// Failpoints are named places in the server at which a crash test can kill the process.

/** The failpoints of normal operation, in the order in which the server passes them. */
export const failpoints = [
  "start-after-open", // stores are open, nothing is restored yet
  "start-after-restore", // the snapshot is loaded, the log is not replayed yet
  "start-after-replay", // ready to serve
  "propose-before", // commands of a turn are collected, none is in Raft
  "propose-after", // Raft has them, nothing is on disk
  "apply-before", // committed, not applied
  "apply-after", // applied; callers get their responses in the same turn
  "snapshot-before-cut",
  "snapshot-mid-write", // some chunks are written
  "snapshot-before-finish", // all chunks are written, the file has its temporary name
  "snapshot-after-finish", // visible, the log behind it is still there
  "log-drop-before",
  "log-drop-after",
  "archive-sync-before",
  "archive-sync-after",
  "archive-drop-before", // the engine has dropped the segments, but their files exist
  "archive-drop-after",
  "stop-before-seal", // a clean stop has responded to all callers; the log has no seal yet
  "stop-after-seal",
] as const;

/** The failpoints of bulk operations, backups, restores and rebuilds of the search index. */
export const operatorFailpoints = [
  "bulk-begin-before", // the jobs of a bulk action are selected, nothing is in the log
  "bulk-begin-after", // the action is in the log, the caller has no response yet
  "bulk-block-before", // before a block of it is executed
  "bulk-block-after", // a block was executed, the next one has not started
  "bulk-cancel-after", // the action is cancelled, the caller has no response yet
  "backup-piece", // before a part of a backup is sent
  "restore-received", // the archive is received, but not restored
  "restore-made", // the data directory is restored, but not marked as complete
  "restore-ready", // it is ready for the next start
  "restore-step", // after a step of replacing the data directory
  "view-opened", // the file of a new read view exists and is empty
  "view-filled", // it contains all jobs, but is not marked as complete
  "view-ready", // it is marked as complete; the old one still exists
] as const;

export type Failpoint = (typeof failpoints)[number] | (typeof operatorFailpoints)[number];

let hook: ((name: Failpoint) => void) | undefined;

/** Sets the function that runs at every failpoint. Only tests and the CORVO_FAILPOINT variable use this. */
export function setFailpointHook(run: ((name: Failpoint) => void) | undefined): void {
  hook = run;
}

/** Marks a failpoint. This costs one comparison if no hook is set. */
export function failpoint(name: Failpoint): void {
  if (hook !== undefined) hook(name);
}
