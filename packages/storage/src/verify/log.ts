// Checks the log and the file `hard-state` for `corvo verify`, for both log backends.

import type { Disk } from "../disk/disk.js";
import type { DirectoryIdentity } from "../format/identity.js";
import {
  describeLoss,
  type FoundSlots,
  hardStatePath,
  logEndOf,
  readSlots,
  slotDistanceBytes,
  whyUnusable,
} from "../log/hard-state.js";
import { checkDatabase, openDatabase } from "../log/level-log.js";
import { levelSeed, markOf } from "../log/level-records.js";
import { LogDamaged } from "../log/log-store.js";
import { findLostEnd } from "../log/segment-log-open.js";
import { type LogScan, type Problem, scanLog } from "../log/segment-log-scan.js";
import type { Repairer } from "./repair.js";
import { afterLostEnd, fromBackup, type VerifyProblem, type VerifyReport, withRepair } from "./report.js";
import type { InspectedLog, InspectedSnapshot } from "./snapshots.js";

export async function checkLog(
  disk: Disk,
  identity: DirectoryIdentity,
  snapshots: readonly InspectedSnapshot[],
  report: VerifyReport,
  repairer: Repairer | undefined,
): Promise<InspectedLog> {
  const scan = await scanLog(disk, "log", identity);
  for (const segment of scan.segments)
    report.files.push({ path: segment.path, kind: "log", bytes: segment.sizeBytes, records: segment.records });
  const firstIndex = scan.index.count === 0 ? scan.last.index + 1 : scan.index.firstOf(0);
  const lastIndex = scan.last.index;
  report.log = { firstIndex, lastIndex, sealed: scan.sealed };
  for (const problem of scan.problems) report.problems.push({ ...problem, ...lossOf(problem, lastIndex, snapshots) });
  const slots = await readSlots(disk, identity);
  const lostEnd = scan.problems.length === 0 ? findLostEnd(scan, slots) : undefined;
  if (lostEnd !== undefined) report.problems.push({ ...lostEnd, ...adviceForLostEnd(lastIndex) });
  await checkHardState(slots, identity, report, repairer);
  const isIntact = scan.problems.length === 0 && lostEnd === undefined;
  const whole = isIntact && slots?.best !== undefined;
  if (isIntact) await checkEnd(scan, { firstIndex, lastIndex, whole }, snapshots, report, repairer);
  return { firstIndex, lastIndex, whole };
}

export async function checkLevel(
  disk: Disk,
  identity: DirectoryIdentity,
  levelPath: string | undefined,
  snapshots: readonly InspectedSnapshot[],
  report: VerifyReport,
  repairer: Repairer | undefined,
): Promise<InspectedLog | undefined> {
  const path = "log-level";
  if (levelPath === undefined) {
    report.problems.push({
      path,
      offset: 0,
      what: "not checked, because a LevelDB log can only be verified in a directory on disk",
      lost: "nothing, as far as is known",
      next: "run corvo verify with the path of the data directory",
    });
    return undefined;
  }
  if (!(await disk.exists(path))) {
    report.problems.push({ path, offset: 0, what: "the directory is missing", ...lossOf({}, 0, snapshots) });
    return undefined;
  }
  try {
    const database = await openDatabase({ levelPath }, false);
    const { meta, lengths, problem } = await checkDatabase(database, levelSeed(identity)).finally(() =>
      database.close(),
    );
    const { firstIndex, lastIndex, sealed } = meta;
    report.files.push({
      path,
      kind: "log",
      bytes: lengths.reduce((sum, length) => sum + length, 0),
      records: lengths.length,
    });
    report.log = { firstIndex, lastIndex, sealed };
    if (problem !== undefined)
      report.problems.push({ path, offset: 0, ...problem, ...lossOf(problem, problem.index ?? 0, snapshots) });
    const slots = await readSlots(disk, identity);
    const what = problem === undefined ? describeLoss(slots?.best, logEndOf(meta.hardState, markOf(meta))) : undefined;
    if (what !== undefined) report.problems.push({ path, offset: 0, what, ...adviceForLostEnd(lastIndex) });
    await checkHardState(slots, identity, report, repairer);
    const whole = problem === undefined && what === undefined && slots?.best !== undefined;
    const early = whole ? endsEarly({ firstIndex, lastIndex }, snapshots) : undefined;
    if (early !== undefined) report.problems.push({ path, offset: 0, index: lastIndex, ...early });
    return { firstIndex, lastIndex, whole };
  } catch (error) {
    if (!(error instanceof LogDamaged)) throw error;
    report.problems.push({ path, offset: 0, what: error.what, ...lossOf({}, 0, snapshots) });
    return undefined;
  }
}

/**
 * Checks the end of an intact log. A torn last record can be removed, unless a snapshot proves that the disk contained
 * more.
 */
async function checkEnd(
  scan: LogScan,
  log: InspectedLog,
  snapshots: readonly InspectedSnapshot[],
  report: VerifyReport,
  repairer: Repairer | undefined,
): Promise<void> {
  const early = endsEarly(log, snapshots);
  if (scan.torn === undefined) {
    const { path, records, lastOffset: offset } = scan.segments[scan.active];
    if (early !== undefined)
      report.problems.push({ path, record: records - 1, offset, index: log.lastIndex, ...early });
    return;
  }
  const { path, record, offset, index, what } = scan.torn;
  if (early !== undefined) {
    report.problems.push({
      path,
      record,
      offset,
      index,
      ...early,
      what: `${what}, and the last record is damaged: ${early.what}`,
    });
    return;
  }
  const problem: VerifyProblem = {
    path,
    record,
    offset,
    index,
    what: `${what}: the write of the last record was interrupted before it was synced to disk`,
    lost: "nothing that was acknowledged",
    harmless: true,
    next: "run corvo verify --repair or start the server; either one removes the incomplete record",
  };
  report.problems.push(problem);
  if (log.whole) await repairer?.torn(problem, scan.torn);
}

/**
 * Detects a log that ends before the newest snapshot. A snapshot only contains entries that were in the log, so the log
 * has lost its end. The server does not start for the same reason.
 */
function endsEarly(
  log: { firstIndex: number; lastIndex: number },
  snapshots: readonly InspectedSnapshot[],
): Pick<VerifyProblem, "what" | "lost" | "next"> | undefined {
  const newest = snapshots.findLast(({ listed }) => listed);
  const isEmpty = log.lastIndex < log.firstIndex;
  if (newest === undefined || isEmpty || log.lastIndex >= newest.index) return undefined;
  const held = newest.fault === undefined ? `, which contains everything up to entry ${newest.index}` : "";
  return {
    what: `the log ends at entry ${log.lastIndex}, but ${newest.file.path} contains entries up to ${newest.index}`,
    lost: `the end of the log, including acknowledged requests after that snapshot${held}`,
    next: afterLostEnd,
  };
}

/** Describes what a damaged record loses. Nothing after it is valid, because later entries may depend on it. */
function lossOf(
  { index }: Partial<Problem>,
  lastIndex: number,
  snapshots: readonly InspectedSnapshot[],
): Pick<VerifyProblem, "lost" | "next"> {
  const from = index ?? lastIndex + 1;
  const newest = snapshots.findLast(({ fault }) => fault === undefined);
  const held =
    newest !== undefined && newest.index >= from
      ? `; ${newest.file.path} contains the state up to entry ${newest.index}`
      : "";
  return { lost: `the log entries from ${from} on, including acknowledged requests${held}`, next: fromBackup };
}

function adviceForLostEnd(lastIndex: number): Pick<VerifyProblem, "lost" | "next"> {
  return {
    lost: `the log entries from ${lastIndex + 1} on, which may include acknowledged requests`,
    next: afterLostEnd,
  };
}

/** Reports damage of the file `hard-state` itself. One damaged slot can be repaired from the other. */
async function checkHardState(
  slots: FoundSlots | undefined,
  identity: DirectoryIdentity,
  report: VerifyReport,
  repairer: Repairer | undefined,
): Promise<void> {
  const path = hardStatePath;
  if (slots !== undefined) {
    const records = slots.problems.filter((problem) => problem === undefined).length;
    report.files.push({ path, kind: "hard state", bytes: slots.sizeBytes, records });
  }
  const unusable = whyUnusable(slots);
  if (unusable !== undefined) {
    const lost =
      "the record of how far the log was synced to disk; the Raft term and vote can still be read from the log";
    report.problems.push({ path, offset: 0, what: unusable, lost, next: afterLostEnd });
  }
  if (slots?.best === undefined) return;
  for (const [record, what] of slots.problems.entries()) {
    if (what === undefined) continue;
    const advice = { lost: "nothing: the second copy in the file is intact", next: withRepair };
    const problem: VerifyProblem = { path, record, offset: record * slotDistanceBytes, what, ...advice };
    report.problems.push(problem);
    await repairer?.slot(problem, identity, slots, slots.best);
  }
}
