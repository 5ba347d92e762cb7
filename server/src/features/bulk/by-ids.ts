// Turns the job IDs of a bulk request into a list of jobs, oldest first. A request can have hundreds of thousands of
// IDs, so the work is split into steps, and other requests can run between the steps.

import type { BulkTaskRecord, Reads } from "@corvo/engine";
import { ArchivedJobReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { bulkBlockJobs, parseJobId } from "@corvo/protocol";
import type { FinishedJobs } from "@corvo/replica";
import { type Call, Turn } from "@corvo/transport";
import { whileWanted } from "../../rpc/long-requests.js";
import { sortSteps } from "./sort-steps.js";

/** The number of job IDs that are parsed in one step. Other requests can run between steps. */
const stepIds = 1_000;

/**
 * The jobs selected for a bulk action, oldest first. `seqs` has their sequence numbers and `times` their creation
 * times.
 */
export interface Chosen {
  /** The filter that selected the jobs, as the audit log shows it. It is undefined if they were listed by ID. */
  filter?: string;
  /** The full names of the queues in which the filter found the jobs. */
  queues?: string[];
  /** The number of jobs that the preview has found eligible, which is the number that the caller has confirmed. */
  eligible?: number;
  seqs: ArrayLike<number>;
  times: ArrayLike<number>;
  /** The number of IDs that belong to no job. They are reported as not found. */
  unknown: number;
  /** The jobs that the filter could not test, because their payloads are damaged. */
  damagedJobIds?: string[];
  /**
   * The state that each job had when the bulk action was previewed, or `anyState`. If this is set, the action skips jobs
   * that have changed since the preview.
   */
  states?: Uint8Array;
  /**
   * The newest fencing token and the Raft log index at the time when the bulk action was previewed. The engine uses
   * them to detect jobs that have changed since the preview.
   */
  since?: BulkTaskRecord["since"];
}

/** The sequence number and the creation time that an ID encodes. A job has this ID only if both match. */
interface ParsedId {
  seq: number;
  seq40: number;
  createdMs: number;
}

/**
 * Selects the jobs with these IDs for a bulk action. A job that the caller may not see is treated as not found. The
 * promise rejects if the caller disconnects.
 *
 * The engine usually finds out which of the jobs exist. With `mustExist`, that is checked here.
 */
export async function chosenByIds(
  call: Call,
  reads: Reads,
  archive: FinishedJobs,
  ids: readonly string[],
  mustExist: boolean,
): Promise<Chosen> {
  const { asked, named } = await whileWanted(call, readIds(reads, ids));
  const isPlausible = inOrder(named);
  const found = isPlausible && !mustExist ? named : await keepExisting(reads, archive, named, isPlausible);
  return {
    seqs: Float64Array.from(found, ({ seq }) => seq),
    times: Float64Array.from(found, ({ createdMs }) => createdMs),
    unknown: asked - found.length,
  };
}

/**
 * Parses job IDs. In the result, `asked` is the number of distinct IDs, and `named` lists the well-formed IDs, oldest
 * first. Their jobs may or may not exist.
 */
function* readIds(
  reads: Reads,
  ids: readonly string[],
): Generator<void, { asked: number; named: readonly ParsedId[] }> {
  const asked = new Set<string>();
  const named: ParsedId[] = [];
  for (const text of ids) {
    if (asked.has(text)) continue;
    asked.add(text);
    if (asked.size % stepIds === 0) yield;
    const id = parseJobId(text);
    const seq = id === undefined ? 0 : reads.seqOf(id);
    if (id !== undefined && seq >= 1) named.push({ seq, ...id }); // Sequence numbers start at 1.
  }
  return { asked: asked.size, named: yield* sortSteps(named, (a, b) => a.seq - b.seq) };
}

/**
 * Reports whether the creation times in these job IDs are in the same order as their sequence numbers, which is always
 * true for real jobs. If they are not, at least one ID is invalid, and the jobs must be read to find out which.
 */
function inOrder(named: readonly ParsedId[]): boolean {
  return named.every(
    ({ seq, createdMs }, i) => i === 0 || (seq > named[i - 1].seq && createdMs >= named[i - 1].createdMs),
  );
}

/**
 * Keeps only the IDs of jobs that exist and have the creation time that the ID encodes. The time of a damaged job cannot
 * be confirmed, so `keepsDamaged` decides about its ID.
 */
async function keepExisting(
  reads: Reads,
  archive: FinishedJobs,
  named: readonly ParsedId[],
  keepsDamaged: boolean,
): Promise<ParsedId[]> {
  const found: ParsedId[] = [];
  const turn = new Turn();
  for (let from = 0; from < named.length; from += bulkBlockJobs) {
    const some = named.slice(from, from + bulkBlockJobs);
    const live = new Set(some.filter((id) => reads.queueOfLive(id) !== undefined));
    const finished = some.filter((id) => !live.has(id) && reads.finishedSeq(id) !== undefined);
    const createdMs = new Map<number, number>();
    const damaged = new Set<number>();
    await archive.findEach(
      finished.map(({ seq }) => seq),
      ({ seq, place, bytes }) => {
        if (reads.ownsArchived(bytes, place)) createdMs.set(seq, createdMsOf(bytes));
      },
      ({ seq }) => {
        if (keepsDamaged) damaged.add(seq);
      },
    );
    const real = new Set(finished.filter((id) => createdMs.get(id.seq) === id.createdMs || damaged.has(id.seq)));
    found.push(...some.filter((id) => live.has(id) || real.has(id)));
    await turn.end();
  }
  return found;
}

function createdMsOf(record: Uint8Array): number {
  return new ArchivedJobReader().read(record).createdMs;
}
