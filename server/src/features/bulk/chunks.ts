// Applies a bulk action to a group of jobs by writing commands of limited size to the Raft log. The engine (the
// replicated state machine) cannot read finished jobs, which are stored on disk, so the commands include copies of
// those jobs. If a copy is outdated by the time its command is applied, the job is sent again in another command.

import type { BulkTaskRecord } from "@corvo/engine";
import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { BulkChunkDoneReader, encodeBulkChunkCommand } from "@corvo/gen/corvo/internal/v1/bulk_fast.js";
import { encodeFinishedJobCommand } from "@corvo/gen/corvo/internal/v1/log_fast.js";
import { bulkRequestBody, commandFlags, formatJobId, isRefusal, mayNeedArchive, Verb } from "@corvo/protocol";
import type { FinishedJobs, Replica } from "@corvo/replica";
import { type FinishedJob, finishedFacts, type JobDamaged } from "@corvo/replica";
import type { Caller } from "../../rpc/context.js";
import type { Log } from "../../util/log.js";
import { toRpcError } from "../../util/messages.js";

/**
 * The maximum size of one Raft command of a bulk action, in bytes. It includes the records of any finished jobs that
 * the command carries.
 */
const chunkBytesMax = 2 * 1024 * 1024;
/**
 * Once a bulk action has read this many bytes of finished jobs from disk, it submits those jobs in a Raft command
 * before reading more.
 */
const readBytesMax = 1024 * 1024;
/** The maximum number of bytes that one of a job's dependencies adds to a command, including its queue name. */
const dependencyBytes = 320;
/**
 * A bulk action gives up on the remaining jobs after this many attempts that made no progress. An attempt makes no
 * progress only if every job in it changes while its record is being read from disk.
 */
const triesMax = 8;

/** The outcomes that the engine reports for a job. `again` means that the job must be sent again. */
export const Outcome = { waiting: 0, done: 1, notFound: 2, wrongState: 3, refused: 4, again: 5 } as const;

export type ChunkLog = Pick<Replica, "engine" | "call">;

/** Describes an action and the jobs to apply it to. `seqs`, `times` and `states` have one item for each job. */
export interface BulkWork {
  verb: Verb;
  /** The action's argument: the target queue of a move, the new priority, or whether a cancellation or deletion is forced. */
  more: string | boolean;
  seqs: ArrayLike<number>;
  times: ArrayLike<number>;
  /** The jobs that the bulk action has not handled yet, as indexes into `seqs`. */
  places: number[];
  /**
   * The serial number of the background task that runs this bulk action, or 0 if the action runs synchronously while
   * the client waits.
   */
  task: number;
  block: number;
  /**
   * The state that each job is expected to be in. A job in another state is skipped. If this is undefined, states are
   * not compared.
   */
  states?: Uint8Array;
  since?: BulkTaskRecord["since"];
  note: string;
  log: Pick<Log, "warn">;
  /** Receives the IDs of the jobs that are skipped because of a damaged record. */
  damagedJobIds?: string[];
  /**
   * The caller on whose behalf the commands run. For a background task, the engine instead uses the caller who started
   * the task.
   */
  caller: Caller & { client?: string };
  /**
   * The request ID and hash that make a synchronous bulk request safe to retry. The request runs as a series of Raft
   * commands, each identified by this ID and its position in the series. On a retry, the commands that already ran
   * return their stored results, and only the rest are executed.
   */
  request?: { id: string; hash: Uint8Array };
}

/**
 * Applies a bulk action to the jobs in `work`, and returns each job's outcome by its index in `work.seqs`. Throws if
 * the engine rejects a whole command. To save time, you can load the jobs' records in advance with `itemsOf` and pass
 * them as `prepared`. A job that has changed since then is loaded again.
 */
export async function runChunk(
  replica: ChunkLog,
  archive: FinishedJobs,
  work: BulkWork,
  prepared?: Promise<Item[]>,
): Promise<Map<number, number>> {
  const outcomes = new Map<number, number>();
  let left = work.places;
  let commands = 0;
  for (let tries = 0; left.length > 0 && tries < triesMax;) {
    const items = await ((left === work.places && prepared) || itemsOf(replica, archive, work, left));
    const known = outcomes.size;
    for (let from = 0; from < items.length;) {
      let to = from;
      for (let bytes = 0; to < items.length && (to === from || bytes + items[to].body.length <= chunkBytesMax); to++)
        bytes += items[to].body.length;
      const part = items.slice(from, to).filter(({ at }) => !outcomes.has(at));
      from = to;
      if (part.length === 0) continue;
      for (const [at, outcome] of await send(replica, work, part, commands++))
        if (outcome !== Outcome.again) outcomes.set(at, outcome);
      for (const item of part)
        if (item.isDamaged && outcomes.get(item.at) === Outcome.refused) {
          const id = formatJobId(work.times[item.at], work.seqs[item.at]);
          work.damagedJobIds?.push(id);
          work.log.warn("a bulk operation has skipped a job, because its record or that of a dependency is damaged", {
            job_id: id,
          });
        }
    }
    if (outcomes.size === known) tries++;
    left = left.filter((place) => !outcomes.has(place));
  }
  for (const place of left) outcomes.set(place, Outcome.refused);
  return outcomes;
}

/** The encoded request for one job in a bulk command. `at` is the job's index in `BulkWork.seqs`. */
export interface Item {
  at: number;
  flags: number;
  body: Uint8Array;
  /** Whether the record of the job or of one of its dependencies is damaged. */
  isDamaged?: boolean;
}

/**
 * Encodes the bulk action's request for each job. The request for a finished job includes the job's record from the
 * archive. If these records exceed `readBytesMax`, the remaining finished jobs are left out, and the caller must ask
 * for them again.
 */
export async function itemsOf(
  replica: ChunkLog,
  archive: FinishedJobs,
  work: BulkWork,
  places: readonly number[] = work.places,
): Promise<Item[]> {
  const requests = places.map((at) => {
    const body = bulkRequestBody(work.times[at], work.seqs[at], work.more);
    return { at, body, seq: mayNeedArchive(work.verb) ? replica.engine.needsArchive(body) : undefined };
  });
  const finished = requests.flatMap(({ seq }) => seq ?? []);
  const damaged = new Map<number, JobDamaged>();
  const onDamaged = (job: JobDamaged): void => void damaged.set(job.seq, job);
  const { records, isAll } = await readRecordsUpToLimit(replica, archive, work.verb, finished, onDamaged);
  const needed = [...new Set([...records.values()].flatMap(({ dependencies }) => dependencies))];
  const facts = new Map(
    (needed.length === 0 ? [] : await finishedFacts(archive, needed, undefined, onDamaged)).map((one) => [
      one.seq,
      one,
    ]),
  );
  const w = new Writer(4096);
  return requests.flatMap(({ at, body, seq }) => {
    if (seq === undefined) return { at, flags: 0, body };
    const { bytes, place, dependencies } = records.get(seq) ?? {};
    if (bytes === undefined && !isAll) return [];
    w.reset();
    if (damaged.has(seq) || dependencies?.some((other) => damaged.has(other))) {
      const lostAt = damaged.get(seq)?.lostAt;
      encodeFinishedJobCommand(w, { request: body, damaged: true, lost: lostAt !== undefined, ...lostAt });
      return { at, flags: commandFlags.finishedJob, body: w.copy(), isDamaged: true };
    }
    encodeFinishedJobCommand(w, {
      request: body,
      archivedJob: bytes,
      segment: place?.segment,
      offset: place?.offset,
      others: dependencies?.map((other) => facts.get(other)!),
    });
    return { at, flags: commandFlags.finishedJob, body: w.copy() };
  });
}

/**
 * Maps each finished job's sequence number to its record. For a bulk action that runs jobs again, `dependencies` lists
 * the jobs that each one depends on, which must be looked up too.
 */
type Records = Map<number, FinishedJob & { dependencies: readonly number[] }>;

/**
 * Reads the records of finished jobs from disk, and stops when their total size reaches `readBytesMax`. `isAll` is true
 * if it did not have to stop early. A job that is then missing from `records` has no readable record.
 */
async function readRecordsUpToLimit(
  { engine }: ChunkLog,
  archive: FinishedJobs,
  verb: Verb,
  seqs: readonly number[],
  onDamaged: (job: JobDamaged) => void,
): Promise<{ records: Records; isAll: boolean }> {
  const records: Records = new Map();
  let size = 0;
  if (seqs.length > 0)
    await archive.findEach(
      seqs,
      ({ seq, place, bytes }) => {
        const dependencies = engine.runsAgain(verb) ? engine.dependenciesOfRecord(bytes) : [];
        records.set(seq, { place, bytes, dependencies });
        size += bytes.length + dependencies.length * dependencyBytes;
        return size < readBytesMax;
      },
      onDamaged,
    );
  return { records, isAll: size < readBytesMax };
}

/**
 * Writes one command of a bulk action to the Raft log, and returns each job's index and outcome. `number` counts the
 * commands of the client's request, so that a retry does not run any of them twice. If the command with this number has
 * already run, its stored outcomes are returned, and they may be for other jobs than `items`.
 */
async function send(
  replica: ChunkLog,
  work: BulkWork,
  items: readonly Item[],
  number: number,
): Promise<[at: number, outcome: number][]> {
  const w = new Writer(64 * 1024);
  encodeBulkChunkCommand(w, {
    task: work.task,
    block: work.block,
    verb: work.verb,
    items: items.map((item) => ({ ...item, state: work.states?.[item.at] })),
    once: work.task !== 0,
    unchangedSinceFence: work.since?.fence,
    unchangedSinceIndex: work.since?.index,
    note: work.note,
    requestId: work.request && `${work.request.id}/${number}`,
  });
  const response = await replica.call({
    verb: Verb.BULK_CHUNK,
    ...work.caller,
    requestHash: work.request?.hash,
    body: w.copy(),
  });
  if (isRefusal(response)) throw toRpcError(response);
  const r = new BulkChunkDoneReader().read(response, 0, response.length);
  const outcomes = response.subarray(r.outcomesStart, r.outcomesEnd);
  if (work.request === undefined) return items.map(({ at }, i) => [at, outcomes[i] ?? Outcome.waiting]);
  const positions = Buffer.from(response.subarray(r.positionsStart, r.positionsEnd));
  return Array.from(outcomes, (outcome, i) => [positions.readInt32LE(4 * i), outcome]);
}
