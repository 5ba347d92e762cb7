import { type Disk, readWholeFile } from "./disk.js";
import { decodeSlots } from "./hard-state.js";
import type { DirectoryIdentity } from "./identity.js";
import { checkDatabase, openDatabase } from "./level-log.js";
import { levelSeed } from "./level-records.js";
import { LogDamaged } from "./log-store.js";
import { combineHardState } from "./segment-log-open.js";
import { type LogScan, type Problem, scanLog } from "./segment-log-scan.js";
import type { Repairer } from "./verify-repair.js";
import { fromBackup, type VerifyProblem, type VerifyReport, withRepair } from "./verify-report.js";
import type { InspectedLog, InspectedSnapshot } from "./verify-snapshots.js";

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
  const agrees = await checkHardState(disk, identity, scan, report, repairer);
  const whole = scan.problems.length === 0 && agrees;
  if (scan.problems.length === 0) await checkEnd(scan, { firstIndex, lastIndex, whole }, snapshots, report, repairer);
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
      what: "not checked: LevelDB needs the path of a directory",
      lost: "nothing, as far as known",
      next: "run verify on the path of the directory",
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
    const agrees = await checkHardState(disk, identity, { hardState: meta.hardState }, report, repairer);
    const whole = problem === undefined && agrees;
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
  if (scan.damagedEnd !== undefined) {
    const { end: _, ...problem } = scan.damagedEnd;
    const lost = `the entries of the log from ${problem.index} on; they may have been acknowledged`;
    report.problems.push({
      ...problem,
      lost,
      next: `${fromBackup}, or continue without them: corvo server --durable=false, once`,
    });
    return;
  }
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
    what: `${what}: a torn last record that was never synced`,
    lost: "nothing that was acknowledged",
    next: "run verify with --repair, or start the server: both remove it",
  };
  report.problems.push(problem);
  if (log.whole) await repairer?.torn(problem, scan.torn);
}

/**
 * A snapshot only contains entries that were in the log. A log that ends before it has lost its end. The server refuses
 * to start for the same reason.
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
    next: `${fromBackup}, or continue without the lost data: corvo server --durable=false, once`,
  };
}

/** Nothing after a damaged record is valid, because it may depend on that record. */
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
  return { lost: `the entries of the log from ${from} on, including acknowledged requests${held}`, next: fromBackup };
}

/** Returns whether term and vote match the log. */
async function checkHardState(
  disk: Disk,
  identity: DirectoryIdentity,
  scan: Pick<LogScan, "hardState">,
  report: VerifyReport,
  repairer: Repairer | undefined,
): Promise<boolean> {
  const path = "hard-state";
  const bytes = await readWholeFile(disk, path);
  const proof = "the proof that the end of the log is complete; term and vote are also in the log";
  if (bytes === undefined) {
    report.problems.push({
      path,
      offset: 0,
      what: "the file is missing",
      lost: proof,
      next: `restore the file from the same point in time, or ${fromBackup}`,
    });
    return false;
  }
  const { best, problems } = decodeSlots(bytes, identity);
  report.files.push({
    path,
    kind: "hard state",
    bytes: bytes.length,
    records: problems.filter((problem) => problem === undefined).length,
  });
  const combined = best === undefined ? undefined : combineHardState(scan.hardState, best);
  if (typeof combined === "string") {
    report.problems.push({
      path,
      offset: 0,
      what: combined,
      lost: "records at the end of the log, including acknowledged requests",
      next: fromBackup,
    });
  }
  for (const [slot, what] of problems.entries()) {
    if (what === undefined) continue;
    const repairable = best !== undefined && typeof combined !== "string";
    const advice = repairable
      ? { lost: "nothing: the other slot matches the log", next: withRepair }
      : { lost: proof, next: fromBackup };
    const problem: VerifyProblem = { path, record: slot, offset: slot * 4096, what, ...advice };
    report.problems.push(problem);
    if (repairable) await repairer?.slot(problem, identity, combined ?? best);
  }
  return best !== undefined && typeof combined !== "string";
}
