import type { BulkTaskRecord, Reads } from "@corvo/engine";
import { ArchivedJobReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { bulkBlockJobs, parseJobId } from "@corvo/protocol";
import type { FinishedJobs } from "@corvo/replica";
import { type Call, Turn } from "@corvo/transport";
import { whileWanted } from "../../rpc/long-requests.js";
import { sortSteps } from "./sort-steps.js";

/** Number of IDs that are read in one step. */
const stepIds = 1_000;

/** The jobs of a bulk action, oldest first. */
export interface Chosen {
  /** The filter that selected the jobs, as the audit log shows it. It is undefined if they were listed by ID. */
  filter?: string;
  seqs: ArrayLike<number>;
  times: ArrayLike<number>;
  /** Number of IDs without a job. They are reported as not found. */
  unknown: number;
  /** The jobs that the filter could not test, because their payloads are damaged. */
  damagedJobIds?: string[];
  /** Their states in a preview. Undefined: jobs that have changed are not skipped. */
  states?: Uint8Array;
  /** When that preview was made. */
  since?: BulkTaskRecord["since"];
}

/** Sequence and creation time in an ID. A job has this ID only if its creation time is the same. */
interface Named {
  seq: number;
  seq40: number;
  createdMs: number;
}

const archived = new ArchivedJobReader();

/**
 * The jobs with these IDs, of which there can be hundreds of thousands. Those that `reads` cannot see count as unknown.
 * Rejects if the caller disconnects.
 */
export async function chosenByIds(
  call: Call,
  reads: Reads,
  archive: FinishedJobs,
  ids: readonly string[],
): Promise<Chosen> {
  const { asked, named } = await whileWanted(call, readIds(reads, ids));
  const found = inOrder(named) ? named : await ofJobs(reads, archive, named);
  return {
    seqs: Float64Array.from(found, ({ seq }) => seq),
    times: Float64Array.from(found, ({ createdMs }) => createdMs),
    unknown: asked - found.length,
  };
}

/** Number of different IDs, and those that can belong to a job, oldest first. */
function* readIds(reads: Reads, ids: readonly string[]): Generator<void, { asked: number; named: readonly Named[] }> {
  const asked = new Set<string>();
  const named: Named[] = [];
  for (const text of ids) {
    if (asked.has(text)) continue;
    asked.add(text);
    if (asked.size % stepIds === 0) yield;
    const id = parseJobId(text);
    const seq = id === undefined ? 0 : reads.seqOf(id);
    if (id !== undefined && seq >= 1) named.push({ seq, ...id }); // lower numbers were never used by a job
  }
  return { asked: asked.size, named: yield* sortSteps(named, (a, b) => a.seq - b.seq) };
}

/**
 * Creation times are ascending with the sequence. Otherwise at least one ID does not belong to a job, and only the jobs
 * show which one.
 */
function inOrder(named: readonly Named[]): boolean {
  return named.every(
    ({ seq, createdMs }, i) => i === 0 || (seq > named[i - 1].seq && createdMs >= named[i - 1].createdMs),
  );
}

/** Removes IDs whose time is not that of their job. */
async function ofJobs(reads: Reads, archive: FinishedJobs, named: readonly Named[]): Promise<Named[]> {
  const found: Named[] = [];
  const turn = new Turn();
  for (let from = 0; from < named.length; from += bulkBlockJobs) {
    const some = named.slice(from, from + bulkBlockJobs);
    const live = new Set(some.filter((id) => reads.queueOfLive(id) !== undefined));
    const finished = some.filter((id) => !live.has(id) && reads.finishedSeq(id) !== undefined);
    const createdMs = new Map<number, number>();
    await archive.findEach(
      finished.map(({ seq }) => seq),
      ({ seq, place, bytes }) => {
        if (reads.ownsArchived(bytes, place)) createdMs.set(seq, createdMsOf(bytes));
      },
      () => {}, // The time of a damaged job cannot be confirmed, so its ID counts as unknown.
    );
    const real = new Set(finished.filter((id) => createdMs.get(id.seq) === id.createdMs));
    found.push(...some.filter((id) => live.has(id) || real.has(id)));
    await turn.end();
  }
  return found;
}

function createdMsOf(record: Uint8Array): number {
  return archived.read(record, 0, record.length).createdMs;
}
