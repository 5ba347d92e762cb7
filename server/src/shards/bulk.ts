import { randomBytes } from "node:crypto";
import type { BulkTaskRecord } from "@corvo/engine";
import { BulkState } from "@corvo/engine";
import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { BulkStartCommandReader, encodeBulkStartCommand } from "@corvo/gen/corvo/internal/v1/bulk_fast.js";
import { bulkBlockJobs, jobIdSequences, packBulkBlock, readBulkBlock } from "@corvo/protocol";
import type { Command } from "@corvo/replica";
import type { Destination, Places } from "./place.js";

const reader = new BulkStartCommandReader();

interface Jobs {
  seqs: number[];
  times: number[];
  states: number[];
}

/** A bulk operation in the background has a task in each shard with some of its jobs. All have the same ID. */
export function dividedBulk(place: Places, { body }: Command): Destination {
  const r = reader.read(body, 0, body.length);
  const text = (start: number, end: number): string => Buffer.from(body.subarray(start, end)).toString();
  const blocks = Array.from({ length: r.blocksCount }, (_, i) => body.slice(r.blocksStart[i], r.blocksEnd[i]));
  const common = {
    id: `bulk_${place.clock.nowMs().toString(36)}_${randomBytes(6).toString("hex")}`,
    action: text(r.actionStart, r.actionEnd),
    queue: text(r.queueStart, r.queueEnd),
    priority: text(r.priorityStart, r.priorityEnd),
    principal: text(r.principalStart, r.principalEnd),
    note: text(r.noteStart, r.noteEnd),
    requestId: text(r.requestIdStart, r.requestIdEnd),
    spreadMs: r.spreadMs,
    unchangedSinceMs: r.unchangedSinceMs,
  };
  const shards = new Map<number, Jobs>();
  for (const block of blocks) {
    const { seqs, times, states } = readBulkBlock(block);
    const ids = Array.from(seqs, (seq, i) => ({ createdMs: times[i], seq40: seq % jobIdSequences }));
    for (const [i, shard] of place.shardsOf(ids).entries()) {
      let jobs = shards.get(shard);
      if (jobs === undefined) shards.set(shard, (jobs = { seqs: [], times: [], states: [] }));
      jobs.seqs.push(seqs[i]);
      jobs.times.push(times[i]);
      if (states.length > 0) jobs.states.push(states[i]);
    }
  }
  if (shards.size === 0) return 0;
  return Array.from(shards, ([shard, { seqs, times, states }]) => {
    const own: Uint8Array[] = [];
    for (let from = 0; from < seqs.length; from += bulkBlockJobs) {
      const to = Math.min(from + bulkBlockJobs, seqs.length);
      own.push(packBulkBlock(seqs, times, from, to, states.length > 0 ? Uint8Array.from(states) : undefined));
    }
    const w = new Writer(64 * 1024);
    encodeBulkStartCommand(w, { ...common, total: seqs.length, blocks: own });
    return { shard, body: w.copy(), places: new Map() };
  });
}

/** The tasks with one ID in several shards, as one. */
export function mergedTask(parts: readonly BulkTaskRecord[]): BulkTaskRecord | undefined {
  if (parts.length <= 1) return parts[0];
  const sum = (of: (part: BulkTaskRecord) => number): number => parts.reduce((all, part) => all + of(part), 0);
  const states = parts.map(({ state }) => state);
  const isRunning = states.includes(BulkState.running);
  return {
    ...parts[0],
    state: isRunning
      ? BulkState.running
      : states.includes(BulkState.cancelled)
        ? BulkState.cancelled
        : BulkState.completed,
    total: sum(({ total }) => total),
    blocks: sum(({ blocks }) => blocks),
    nextBlock: sum(({ nextBlock }) => nextBlock),
    processed: sum(({ processed }) => processed),
    affected: sum(({ affected }) => affected),
    notFound: sum(({ notFound }) => notFound),
    wrongState: sum(({ wrongState }) => wrongState),
    refused: sum(({ refused }) => refused),
    createdMs: Math.min(...parts.map(({ createdMs }) => createdMs)),
    stepMs: Math.max(...parts.map(({ stepMs }) => stepMs)),
    endedMs: isRunning ? 0 : Math.max(...parts.map(({ endedMs }) => endedMs)),
  };
}
