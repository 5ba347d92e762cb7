import type { BulkTaskRecord } from "@corvo/engine";
import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { BulkChunkDoneReader, encodeBulkChunkCommand } from "@corvo/gen/corvo/internal/v1/bulk_fast.js";
import { encodeFinishedJobCommand } from "@corvo/gen/corvo/internal/v1/log_fast.js";
import { bulkBlockJobs, bulkRequestBody, commandFlags, isRefusal, mayNeedArchive, Verb } from "@corvo/protocol";
import { finishedFacts, finishedJobs } from "@corvo/replica";
import { type Caller, toRpcError } from "../rpc/context.js";
import type { ArchiveAccess, ReplicaAccess } from "../shards/interfaces.js";

/** Size of one command, which contains the records of finished jobs. */
const chunkBytesMax = 2 * 1024 * 1024;
/** Number of records that are read from the archive at a time. */
const readsMax = bulkBlockJobs;
/**
 * Maximum number of tries in which no job gets an outcome, because each changes while its record is read. The engine also
 * returns jobs that were too much for one command, but never all.
 */
const triesMax = 8;

/** Results of the engine for a job. */
export const Outcome = { waiting: 0, done: 1, notFound: 2, wrongState: 3, refused: 4, again: 5 } as const;

type ChunkLog = Pick<ReplicaAccess, "engine" | "call">;

export interface BulkWork {
  verb: Verb;
  /** Target queue or priority. */
  more: string;
  seqs: ArrayLike<number>;
  times: ArrayLike<number>;
  /** Positions of the remaining jobs. */
  places: number[];
  /** 0: no task. */
  task: number;
  block: number;
  /** Expected states, and since when jobs may not have changed. Undefined: not checked. */
  states?: Uint8Array;
  since?: BulkTaskRecord["since"];
  note: string;
  /** For whom it runs. The engine runs a task for the caller who started it. */
  caller: Caller & { client?: string };
}

/**
 * Executes an action on some jobs. Returns the results by position. Throws if the whole command is refused. `prepared`:
 * result of `itemsOf`, possibly from before other changes; outdated records are read again.
 */
export async function runChunk(
  replica: ChunkLog,
  archive: ArchiveAccess,
  work: BulkWork,
  prepared?: Promise<Item[]>,
): Promise<Map<number, number>> {
  const outcomes = new Map<number, number>();
  let left = work.places;
  for (let tries = 0; left.length > 0 && tries < triesMax; ) {
    const items = await ((left === work.places && prepared) || itemsOf(replica, archive, work, left));
    const again: number[] = [];
    for (let from = 0; from < items.length; ) {
      let to = from;
      for (let bytes = 0; to < items.length && (to === from || bytes + items[to].body.length <= chunkBytesMax); to++)
        bytes += items[to].body.length;
      const part = items.slice(from, to);
      const results = await send(replica, work, part);
      part.forEach((item, i) => {
        if (results[i] === Outcome.again) again.push(item.at);
        else outcomes.set(item.at, results[i] ?? Outcome.waiting);
      });
      from = to;
    }
    if (again.length === left.length) tries++;
    left = again;
  }
  for (const place of left) outcomes.set(place, Outcome.refused);
  return outcomes;
}

/** One job of a command. */
export interface Item {
  at: number;
  flags: number;
  body: Uint8Array;
}

/** The request for each job. For finished jobs, with their archive records. */
export async function itemsOf(
  replica: ChunkLog,
  archive: ArchiveAccess,
  work: BulkWork,
  places: readonly number[] = work.places,
): Promise<Item[]> {
  const items: Item[] = places.map((at) => ({
    at,
    flags: 0,
    body: bulkRequestBody(work.times[at], work.seqs[at], work.more),
  }));
  const w = new Writer(4096);
  for (let from = 0; from < items.length; from += readsMax) {
    const finished: { item: Item; seq: number }[] = [];
    for (const item of items.slice(from, from + readsMax)) {
      const seq = mayNeedArchive(work.verb) ? replica.engine.needsArchive(item.body) : undefined;
      if (seq !== undefined) finished.push({ item, seq });
    }
    if (finished.length === 0) continue;
    const records = await archive.findMany(finished.map(({ seq }) => seq));
    const others = await factsForAll(replica, archive, work.verb, records);
    finished.forEach(({ item }, i) => {
      const { bytes, place } = records[i] ?? {};
      w.reset();
      encodeFinishedJobCommand(w, {
        request: item.body,
        archivedJob: bytes,
        segment: place?.segment,
        offset: place?.offset,
        others: others[i],
      });
      item.flags = commandFlags.finishedJob;
      item.body = w.copy();
    });
  }
  return items;
}

type Facts = Awaited<ReturnType<typeof finishedFacts>>;

/** Jobs that run again may have dependencies in the archive. Returns their states, by the positions of the records. */
async function factsForAll(
  replica: ChunkLog,
  archive: ArchiveAccess,
  verb: Verb,
  records: readonly ({ bytes: Uint8Array } | undefined)[],
): Promise<Facts[]> {
  const facts: Facts[] = [];
  const looks: Promise<void>[] = [];
  if (!replica.engine.runsAgain(verb)) return facts;
  for (const [i, record] of records.entries()) {
    const seqs = record === undefined ? [] : replica.engine.dependenciesOfRecord(record.bytes);
    if (seqs.length > 0)
      looks.push(finishedFacts(finishedJobs(archive), seqs).then((found) => void (facts[i] = found)));
  }
  await Promise.all(looks);
  return facts;
}

async function send(replica: ChunkLog, work: BulkWork, items: readonly Item[]): Promise<Uint8Array> {
  const w = new Writer(64 * 1024);
  encodeBulkChunkCommand(w, {
    task: work.task,
    block: work.block,
    verb: work.verb,
    items: items.map((item) => ({ ...item, state: work.states?.[item.at] })),
    once: work.task !== 0,
    unchangedSinceMs: work.since?.ms,
    unchangedSinceIndex: work.since?.index,
    note: work.note,
  });
  const answer = await replica.call({
    verb: Verb.BULK_CHUNK,
    ...work.caller,
    requestHash: undefined,
    body: w.copy(),
  });
  if (isRefusal(answer)) throw toRpcError(answer);
  const r = new BulkChunkDoneReader().read(answer, 0, answer.length);
  return answer.subarray(r.outcomesStart, r.outcomesEnd);
}
