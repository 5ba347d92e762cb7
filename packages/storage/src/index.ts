export { readDroppedMark } from "./archive-mark.js";
export { archiveDirectory } from "./archive-scan.js";
export { ArchiveSegments, type ArchiveSegmentsOptions } from "./archive-segments.js";
export * from "./archive-store.js";
export {
  BackupDamaged,
  BackupEncoder,
  type BackupFile,
  type BackupMeta,
  type BackupStep,
  backupMagic,
  openBackup,
  readBackup,
} from "./backup-file.js";
export { endOfParts, partsOfBackup } from "./backup-parts.js";
export { checksum } from "./checksum.js";
export { type CopiedSnapshot, copiedSnapshots, openCopiedSnapshot } from "./copied-snapshots.js";
export { LogCounters, syncMsBuckets } from "./counters.js";
export { openStorage, type Storage, type StorageOptions } from "./data-directory.js";
export { lockDirectory, lockFile, userOfDirectory } from "./directory-lock.js";
export * from "./disk.js";
export { type Suite, sampleBytes, sampleIdentity, seededRandom } from "./exercise.js";
export { type ArchiveStoreUnderTest, exerciseArchiveStore, PlaceKeeper } from "./exercise-archive-store.js";
export { exerciseDisk } from "./exercise-disk.js";
export { exerciseLogStore, type LogStoreUnderTest } from "./exercise-log-store.js";
export { exerciseSnapshotStore, type SnapshotStoreUnderTest } from "./exercise-snapshot-store.js";
export * from "./failpoints.js";
export { FewAtATime } from "./few-at-a-time.js";
export { markDelayMs } from "./hard-state.js";
export { DataDirectoryError, type DirectoryIdentity, type LogBackend, type StorageIdentity } from "./identity.js";
export { createLevelLog, LevelLog, type LevelLogOptions, openLevelLog } from "./level-log.js";
export * from "./log-store.js";
export { nodeDisk } from "./node-disk.js";
export { SegmentLog, type SegmentLogOptions } from "./segment-log.js";
export { createSegmentLog, openSegmentLog } from "./segment-log-open.js";
export { type DiskFault, type DiskOperation, SimulatedDisk, type SimulatedDiskOptions } from "./simulated-disk.js";
export { SnapshotFiles, type SnapshotFilesOptions } from "./snapshot-files.js";
export * from "./snapshot-store.js";
export type { DiskPressure, SpaceReserve } from "./space.js";
export { type VerifyOptions, verifyDataDirectory } from "./verify.js";
export type { VerifiedFile, VerifyProblem, VerifyReport } from "./verify-report.js";
export { shardDirectoryName } from "./verify-shards.js";
