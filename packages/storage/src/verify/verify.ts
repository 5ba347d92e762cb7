// Implements `corvo verify`, which checks a stopped node's data directory and says for each problem what is lost and
// what to do.

import { engineLevel } from "@corvo/protocol";
import { assertLevel } from "@corvo/protocol/formats";
import { lockDirectory } from "../disk/directory-lock.js";
import { type Disk, readWholeFile } from "../disk/disk.js";
import { nodeDisk } from "../disk/node-disk.js";
import { type DirectoryIdentity, decodeIdentity } from "../format/identity.js";
import { decodeSegmentHeader, segmentHeaderBytes } from "../format/segment.js";
import { checkArchive } from "./archive.js";
import { assertDirectoryVersion, assertShardVersion } from "./directory-version.js";
import { checkLevel, checkLog } from "./log.js";
import { Repairer } from "./repair.js";
import { fromBackup, type VerifyProblem, type VerifyReport, withRepair } from "./report.js";
import { reportOfShards, rootOf, shardDirectories } from "./shards.js";
import { checkSnapshots, inspectSnapshots } from "./snapshots.js";
import { storedLevel } from "./stored-level.js";

export interface VerifyOptions {
  /**
   * Repairs everything that can be repaired without losing data that may have been acknowledged: removes a torn end,
   * rewrites a damaged slot of the hard state and damaged archive footers, restores the identity from the headers of
   * the log, and moves a damaged snapshot away if other files contain the same state (a newer snapshot, an older one
   * with the log after it, or the log from its first entry on).
   */
  repair?: boolean;
  /** The absolute path of LevelDB's directory. It is not needed if the data directory is given as a path. */
  levelPath?: string;
}

/**
 * Checks every file of a stopped node, record by record, in all its shards. Locks a directory that is given as a path. Throws
 * `DataDirectoryError` if a server is running on it, and `OtherVersion` if another version of Corvo has to check it.
 */
export async function verifyDataDirectory(
  directory: Disk | string,
  options: VerifyOptions = {},
): Promise<VerifyReport> {
  const repair = options.repair === true;
  if (typeof directory !== "string") {
    await assertShardVersion(directory, engineLevel);
    return verify(directory, options.levelPath, repair);
  }
  const disk = nodeDisk(directory);
  const unlock = (await disk.exists(""))
    ? await lockDirectory(await rootOf(directory), repair ? "exclusive" : "shared")
    : () => {};
  try {
    await assertDirectoryVersion(directory, engineLevel);
    const shards = await shardDirectories(disk);
    if (shards.length === 0) return await verify(disk, options.levelPath ?? `${directory}/log-level`, repair);
    const reports: VerifyReport[] = [];
    for (const name of shards)
      reports.push(await verify(nodeDisk(`${directory}/${name}`), `${directory}/${name}/log-level`, repair));
    return reportOfShards(shards, reports);
  } finally {
    unlock();
  }
}

async function verify(disk: Disk, levelPath: string | undefined, repair: boolean): Promise<VerifyReport> {
  const report: VerifyReport = {
    identity: undefined,
    files: [],
    problems: [],
    log: undefined,
    totals: { files: 0, bytes: 0, records: 0, problems: 0, repaired: 0 },
  };
  const repairer = repair ? new Repairer(disk) : undefined;
  const identity = await checkIdentityFile(disk, report, repairer);
  if (identity !== undefined) {
    report.identity = identity;
    const snapshots = await inspectSnapshots(disk, identity);
    const ofLevel = identity.log === "level";
    const log = await (ofLevel
      ? checkLevel(disk, identity, levelPath, snapshots, report, repairer)
      : checkLog(disk, identity, snapshots, report, repairer));
    report.files.push(...snapshots.map(({ file }) => file));
    await checkSnapshots(snapshots, log, report, repairer);
    await checkArchive(disk, identity, report, repairer);
  }
  for (const file of report.files) {
    report.totals.bytes += file.bytes;
    report.totals.records += file.records;
  }
  report.totals.files = report.files.length;
  report.totals.problems = report.problems.length;
  report.totals.repaired = report.problems.filter((problem) => problem.repaired === true).length;
  return report;
}

async function checkIdentityFile(
  disk: Disk,
  report: VerifyReport,
  repairer: Repairer | undefined,
): Promise<DirectoryIdentity | undefined> {
  const bytes = await readWholeFile(disk, "identity");
  const found = bytes === undefined ? "the file is missing" : decodeIdentity(bytes);
  if (bytes !== undefined)
    report.files.push({
      path: "identity",
      kind: "identity",
      bytes: bytes.length,
      records: typeof found === "string" ? 0 : 1,
    });
  if (typeof found !== "string") return found;
  const restored = await identityFromHeaders(disk);
  const problem: VerifyProblem =
    restored === undefined
      ? {
          path: "identity",
          offset: 0,
          what: `${found}; nothing else was checked, because this file identifies the node that the data belongs to`,
          lost: "the cluster and node IDs of this directory, which are needed to read every other file",
          next: `restore the file from a copy of this directory, or ${fromBackup}`,
        }
      : {
          path: "identity",
          offset: 0,
          what: found,
          lost: "nothing: the log segments contain the same IDs",
          next: withRepair,
        };
  report.problems.push(problem);
  if (restored === undefined) return undefined;
  const level = await storedLevel(disk, restored);
  assertLevel(level, engineLevel, "the data directory");
  await repairer?.identity(problem, restored, level);
  return restored;
}

/** Returns the identity in the log segments' headers, if all intact headers agree. */
async function identityFromHeaders(disk: Disk): Promise<DirectoryIdentity | undefined> {
  let found: DirectoryIdentity | undefined;
  for (const name of (await disk.list("log")).filter((candidate) => candidate.endsWith(".seg"))) {
    const file = await disk.open(`log/${name}`, "read");
    const header = decodeSegmentHeader(await file.read(0, segmentHeaderBytes));
    await file.close();
    if (typeof header === "string" || header.purpose !== "log") continue;
    const { clusterId, nodeId, shard, salt } = header;
    if (
      found !== undefined &&
      (found.clusterId !== clusterId || found.nodeId !== nodeId || found.shard !== shard || found.salt !== salt)
    )
      return undefined;
    found = { clusterId, nodeId, shard, salt, log: "segments" };
  }
  return found;
}
