// Checks the archive for `corvo verify`. Only the part that was synced has to be intact.

import { type LostRecord, unknownSeq } from "../archive/archive-store.js";
import { readDropped } from "../archive/dropped.js";
import { type ArchiveFooter, readFooter } from "../archive/footer.js";
import { readSyncedMark } from "../archive/marks.js";
import { SalvagedFile } from "../archive/salvaged-file.js";
import {
  type ArchiveScan,
  archiveDirectory,
  archiveSegmentIdentity,
  archiveSegmentName,
  scanArchiveSegment,
} from "../archive/scan.js";
import type { Disk, ReadableFile } from "../disk/disk.js";
import type { DirectoryIdentity } from "../format/identity.js";
import { encodeSegmentHeader, headerProblem, kinds, seedOf, segmentHeaderBytes } from "../format/segment.js";
import { readRecordAt } from "../format/segment-reader.js";
import type { Repairer } from "./repair.js";
import { type VerifyProblem, type VerifyReport, withRepair } from "./report.js";

const startServer =
  "start the server. A node of a cluster gets the damaged records from the other nodes. A single node keeps all other jobs, and `corvo doctor` names those that are lost";

/** How far the archive is durable, or undefined if none of it is. */
type SyncedMark = { segment: number; offset: number } | undefined;

export async function checkArchive(
  disk: Disk,
  identity: DirectoryIdentity,
  report: VerifyReport,
  repairer: Repairer | undefined,
): Promise<void> {
  const names = (await disk.list(archiveDirectory)).filter((name) => /^\d{10}\.seg$/.test(name));
  const synced = await checkMarks(disk, identity, names, report);
  for (const name of names) {
    const file = await disk.open(`${archiveDirectory}/${name}`, "read");
    try {
      await checkSegment(new SalvagedFile(file), name, identity, synced, report, repairer);
    } finally {
      await file.close();
    }
  }
}

/** Checks the files `synced` and `dropped`, and that every synced segment exists unless it was dropped. */
async function checkMarks(
  disk: Disk,
  identity: DirectoryIdentity,
  names: readonly string[],
  report: VerifyReport,
): Promise<SyncedMark> {
  const location = { ...identity, directory: archiveDirectory };
  const synced = await readSyncedMark(disk, location);
  if (typeof synced === "string")
    report.problems.push({
      path: `${archiveDirectory}/synced`,
      offset: 0,
      what: synced,
      lost: "nothing: this file only records how much of the archive is synced to disk, and without it the whole archive is checked",
      next: "start the server, which recreates the file",
    });
  const { dropped, isDamaged } = await readDropped(disk, location);
  if (isDamaged)
    report.problems.push({
      path: `${archiveDirectory}/dropped`,
      offset: 0,
      what: "the checksum is wrong",
      lost: "the record of which segments retention has already deleted",
      next: "start the server, which recreates the file",
    });
  // Without a readable mark, the whole archive must be intact.
  if (typeof synced === "string") return { segment: Number.POSITIVE_INFINITY, offset: 0 };
  if (synced === undefined || isDamaged) return synced;
  const present = new Set(names);
  const missing = dropped
    .othersBetween(1, synced.offset > 0 ? synced.segment : synced.segment - 1)
    .filter((number) => !present.has(archiveSegmentName(number)));
  for (const number of missing)
    report.problems.push({
      path: `${archiveDirectory}/${archiveSegmentName(number)}`,
      offset: 0,
      what: "the segment is missing",
      lost: "the finished jobs in this segment, and the large payloads, checkpoints and results that it contained",
      next: startServer,
    });
  return synced;
}

async function checkSegment(
  file: ReadableFile,
  name: string,
  identity: DirectoryIdentity,
  synced: SyncedMark,
  report: VerifyReport,
  repairer: Repairer | undefined,
): Promise<void> {
  const path = `${archiveDirectory}/${name}`;
  const number = Number(name.slice(0, 10));
  const expected = archiveSegmentIdentity(identity, number);
  const seed = seedOf(encodeSegmentHeader(expected));
  const header = headerProblem(await file.read(0, segmentHeaderBytes), expected);
  const footer = await readFooter(file, seed);
  // After the mark, a power cut may have left anything, because replay writes it again.
  const finished = synced !== undefined && number < synced.segment;
  const footerOffset = finished && footer !== undefined ? footer.place - segmentHeaderBytes : undefined;
  const limit = number === synced?.segment ? synced.offset : footerOffset;
  const scan = await scanArchiveSegment(file, seed, { limit, checksValues: true });
  const records = scan.index.count + scan.values;
  report.files.push({ path, kind: "archive", bytes: await file.size(), records });
  if (!finished && limit === undefined) return;
  if (header !== undefined) {
    const lost = "nothing, unless the file belongs to another cluster: the header can be rebuilt";
    report.problems.push({ path, offset: 0, what: header, lost, next: startServer });
  }
  for (const { record, offset, what, ...content } of scan.damaged)
    report.problems.push({
      path,
      record,
      offset: segmentHeaderBytes + offset,
      what,
      lost: describeLoss(content),
      next: startServer,
    });
  // The footer knows which jobs the damaged records belonged to, so it must stay.
  if (scan.damaged.length > 0) return;
  if (!finished) return; // Its footer is written when the engine starts the next segment.
  const what =
    footer === undefined ? "the footer is missing or truncated" : await footerProblem(file, footer, scan, seed);
  if (what === undefined) return;
  const lost = scan.isComplete ? "nothing: the footer can be rebuilt from the records" : "any records that followed";
  const problem: VerifyProblem = {
    path,
    record: records,
    offset: segmentHeaderBytes + scan.end,
    what,
    lost,
    next: scan.isComplete ? withRepair : startServer,
  };
  report.problems.push(problem);
  // A new footer would hide from the server that records may be missing.
  if (scan.isComplete) await repairer?.footer(problem, scan, seed);
}

function describeLoss({ seq, isValue }: LostRecord): string {
  if (seq === unknownSeq)
    return "the large payloads, checkpoints, results and finished jobs from here up to the next intact record";
  return `${isValue ? "a large payload, checkpoint or result" : "the record"} of job number ${seq}, unless that job has been deleted`;
}

/** Describes what is wrong with the footer that the end of the segment points to, if anything. */
async function footerProblem(
  file: ReadableFile,
  footer: ArchiveFooter,
  scan: ArchiveScan,
  seed: number,
): Promise<string | undefined> {
  const record = await readRecordAt(file, footer.place, seed, (await file.size()) - footer.place, kinds.footer);
  if (typeof record === "string") return record.replace("the record", "the footer");
  const fits = record.chain === scan.chain && record.index === footer.records;
  return fits && footer.records === scan.index.count ? undefined : "the footer does not match the records";
}
