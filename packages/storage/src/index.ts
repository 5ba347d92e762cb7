export { ArchiveSegments, type ArchiveSegmentsOptions } from "./archive/archive-segments.js";
export * from "./archive/archive-store.js";
export { copyInto } from "./archive/copy.js";
export { readDropped } from "./archive/dropped.js";
export { ArchiveFileReader } from "./archive/file-reader.js";
export { fillFromFormerArchive } from "./archive/former-archive.js";
export { applyPatches, damageAmong, mergeRanges, patchesFrom, rangeAt } from "./archive/patches.js";
export { archiveDirectory } from "./archive/scan.js";
export { Semaphore } from "./archive/semaphore.js";
export {
  BackupDamaged,
  BackupEncoder,
  type BackupFile,
  type BackupMeta,
  type BackupStep,
  backupMagic,
  endOfParts,
  openBackup,
  partsOfBackup,
  readBackup,
} from "./backup-file.js";
export { openStorage, type Storage, type StorageOptions } from "./data-directory.js";
export { lockDirectory, lockFile, userOfDirectory } from "./disk/directory-lock.js";
export * from "./disk/disk.js";
export * from "./disk/failpoints.js";
export { type DiskSpace, diskSpace, nodeDisk } from "./disk/node-disk.js";
export { type DiskFault, type DiskOperation, SimulatedDisk, type SimulatedDiskOptions } from "./disk/simulated-disk.js";
export * from "./disk/space.js";
export { checksum } from "./format/checksum.js";
export { type DirectoryIdentity, decodeIdentity, type LogBackend, type StorageIdentity } from "./format/identity.js";
export { markDelayMs } from "./log/hard-state.js";
export { createLevelLog, LevelLog, type LevelLogOptions, openLevelLog } from "./log/level-log.js";
export * from "./log/log-store.js";
export { SegmentLog, type SegmentLogOptions } from "./log/segment-log.js";
export { createSegmentLog, openSegmentLog } from "./log/segment-log-open.js";
export {
  type CopiedSnapshot,
  copiedSnapshots,
  openCopiedSnapshot,
  SnapshotFiles,
  type SnapshotFilesOptions,
} from "./snapshots/snapshot-files.js";
export * from "./snapshots/snapshot-store.js";
export { assertDirectoryVersion } from "./verify/directory-version.js";
export type { VerifiedFile, VerifyProblem, VerifyReport } from "./verify/report.js";
export { shardDirectoryName } from "./verify/shards.js";
export { type VerifyOptions, verifyDataDirectory } from "./verify/verify.js";
