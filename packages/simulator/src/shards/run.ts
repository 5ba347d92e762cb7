import { Engine } from "@corvo/engine";
import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import {
  encodeBatchPartCommand,
  encodeNotesCommand,
  encodeNotesDeliveredCommand,
} from "@corvo/gen/corvo/internal/v1/log_fast.js";
import { encodeCreateBatchRequest, encodeSealBatchRequest } from "@corvo/gen/corvo/v1/batch_fast.js";
import {
  encodeAckRequest,
  encodeEnqueueRequest,
  encodeFetchRequest,
  FetchResponseReader,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { EntryWriter, shardOfQueue, Verb } from "@corvo/protocol";
import { MemoryArchive } from "../memory-archive.js";
import { Rng } from "../random.js";
import { Effects } from "./effects.js";

/** Bugs of the delivery that a run can contain. Checks that do not find one prove nothing. */
export const noteBugs = ["a lost effect", "a doubled effect", "a reordered effect"] as const;
export type NoteBug = (typeof noteBugs)[number];

const queues = Array.from({ length: 6 }, (_, i) => `queue-${i}`);
const steps = 600;
const drainMax = 5_000;

function bytes<T>(encode: (w: Writer, init: T) => void, init: T): Uint8Array {
  const w = new Writer(256);
  encode(w, init);
  return w.copy();
}

/**
 * Several shards with chains and batches between them, and a courier that loses, repeats and reorders what it carries.
 * In the end everything must have happened once and in order. Throws what was wrong.
 */
export class ShardRun {
  private readonly random: Rng;
  private readonly engines: Engine[];
  private readonly indexes: number[];
  private readonly entry = new EntryWriter();
  private readonly effects: Effects;
  private nowMs = 1_000_000;
  /** With a doubled effect, the numbers of later notes are higher: by source and target. */
  private readonly shifts = new Map<string, number>();
  private delivered = 0;

  constructor(
    seed: number,
    readonly shards: number,
    private readonly bug?: NoteBug,
  ) {
    this.random = new Rng(seed);
    this.effects = new Effects((queue) => this.shardOf(queue));
    const sizes = { archiveRecordOverheadBytes: 24, archiveSegmentBytesMax: 1024 * 1024 };
    this.engines = Array.from(
      { length: shards },
      (_, shard) => new Engine({ ...sizes, archive: new MemoryArchive(), eventsKept: 0, shard, shards }),
    );
    this.indexes = this.engines.map(() => 0);
  }

  run(): { delivered: number; jobs: number } {
    const weights = { chain: 4, batch: 1, work: 12, deliver: 2 };
    for (let left = steps; left > 0; left--) {
      this.nowMs += this.random.below(10);
      const action = this.random.weighted(weights);
      if (action === "chain") this.addChain();
      else if (action === "batch") this.addBatch();
      else if (action === "work") this.work(this.random.pick(queues));
      else this.deliver(this.random.below(this.shards), true);
    }
    this.drain();
    for (const engine of this.engines) engine.checkInvariants();
    return { delivered: this.delivered, jobs: this.effects.jobs };
  }

  private drain(): void {
    for (let left = drainMax; left > 0; left--) {
      let isIdle = true;
      for (const queue of queues) if (this.work(queue)) isIdle = false;
      for (const [shard, engine] of this.engines.entries()) {
        if (engine.waitingNotes(1).length === 0) continue;
        isIdle = false;
        this.deliver(shard, false);
      }
      if (isIdle) return this.effects.assertComplete();
    }
    throw new Error("notes and jobs never end");
  }

  private shardOf(queue: string): number {
    return shardOfQueue(Buffer.from(queue), this.shards);
  }

  /** Returns the answer. Undefined: it was refused. */
  private apply(shard: number, verb: Verb, body: Uint8Array): Uint8Array | undefined {
    this.entry.start(this.nowMs);
    this.entry.add({ verb, body, flags: 0, requestHash: undefined, namespace: "", queueScope: undefined });
    let answer: Uint8Array | undefined;
    this.engines[shard].apply(this.entry.finish(undefined, 0, undefined), ++this.indexes[shard], 1, {
      answer: (_, given) => {
        answer = given.slice();
      },
      refused() {},
    });
    return answer;
  }

  private enqueue(queue: string, more: Parameters<typeof encodeEnqueueRequest>[1]): void {
    const body = bytes(encodeEnqueueRequest, { queue, ...more });
    if (this.apply(this.shardOf(queue), Verb.ENQUEUE, body) === undefined) throw new Error("a new job was refused");
  }

  private addChain(): void {
    const names = Array.from({ length: 2 + this.random.below(3) }, () => this.random.pick(queues));
    const payload = this.effects.chain(names);
    const all = names.map((queue, step) => ({ queue, payloadJson: payload(step) }));
    this.enqueue(names[0], { payloadJson: payload(0), chain: { steps: all } });
  }

  private addBatch(): void {
    const callbackQueue = this.random.pick(queues);
    const way = (): string[] => Array.from({ length: 1 + this.random.below(3) }, () => this.random.pick(queues));
    const members = Array.from({ length: 1 + this.random.below(5) }, way);
    const { callback, member } = this.effects.batch(members.flat().length);
    const home = this.shardOf(callbackQueue);
    const create = bytes(encodeCreateBatchRequest, { callbackQueue, callbackPayloadJson: callback });
    this.apply(home, Verb.CREATE_BATCH, create);
    const [{ id: batchId }] = this.engines[home].batches({ after: "", max: 1 }, "").found;
    for (const names of members) {
      const [queue] = names;
      const steps = names.map((queue) => ({ queue, payloadJson: member }));
      const shard = this.shardOf(queue);
      const part = bytes(encodeBatchPartCommand, { batchId, shard });
      if (shard !== home) for (const at of [home, shard]) this.apply(at, Verb.BATCH_PART, part);
      this.enqueue(queue, { batchId, payloadJson: member, chain: steps.length > 1 ? { steps } : undefined });
    }
    this.apply(home, Verb.SEAL_BATCH, bytes(encodeSealBatchRequest, { batchId }));
  }

  /** Completes the next job of a queue. False: there is none. */
  private work(queue: string): boolean {
    const shard = this.shardOf(queue);
    const fetch = bytes(encodeFetchRequest, { queues: [queue], workerId: "w", hostname: "h" });
    const answer = this.apply(shard, Verb.FETCH, fetch) ?? new Uint8Array(0);
    const r = new FetchResponseReader().read(answer, 0, answer.length);
    if (!r.found) return false;
    const text = (start: number, end: number): string => Buffer.from(answer.subarray(start, end)).toString();
    this.effects.ran(queue, text(r.payloadJsonStart, r.payloadJsonEnd));
    const ack = { jobId: text(r.jobIdStart, r.jobIdEnd), fence: r.fence };
    this.apply(shard, Verb.ACK, bytes(encodeAckRequest, ack));
    return true;
  }

  /** Brings the notes of one shard to the others. With `faulty`, some get lost, come again, or come too early. */
  private deliver(source: number, faulty: boolean): void {
    for (const { target, first, notes } of this.engines[source].waitingNotes(1 + this.random.below(12))) {
      const fault = faulty ? this.random.below(5) : 0;
      if (fault === 1) continue; // lost
      if (fault === 2) {
        this.send(source, target, first + 1, notes.slice(1)); // refused, because the first one is missing
        continue;
      }
      this.sendOrSpoil(source, target, first, notes);
      if (fault === 3) continue; // no answer came, so they are sent again
      if (fault === 4) this.send(source, target, first, notes);
      const through = first + notes.length - 1;
      this.apply(source, Verb.NOTES_DELIVERED, bytes(encodeNotesDeliveredCommand, { target, through }));
      this.delivered += notes.length;
    }
  }

  private send(source: number, target: number, first: number, notes: readonly Uint8Array[]): void {
    const shift = this.shifts.get(`${source} ${target}`) ?? 0;
    this.apply(target, Verb.NOTES, bytes(encodeNotesCommand, { source, first: first + shift, notes }));
  }

  private sendOrSpoil(source: number, target: number, first: number, notes: readonly Uint8Array[]): void {
    const { bug } = this;
    if (bug === "a lost effect" && this.random.oneIn(4))
      return this.send(source, target, first, [new Uint8Array(0), ...notes.slice(1)]);
    if (bug === "a reordered effect") return this.send(source, target, first, [...notes].reverse());
    this.send(source, target, first, notes);
    if (bug !== "a doubled effect" || !this.random.oneIn(4)) return;
    const key = `${source} ${target}`;
    this.shifts.set(key, (this.shifts.get(key) ?? 0) + 1);
    this.send(source, target, first + notes.length - 1, notes.slice(-1));
  }
}
