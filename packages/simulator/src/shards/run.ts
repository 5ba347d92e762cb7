import { Engine } from "@corvo/engine";
import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { ArchivedJobReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import {
  encodeBatchPartCommand,
  encodeFinishedJobCommand,
  encodeNotesCommand,
  encodeNotesDeliveredCommand,
} from "@corvo/gen/corvo/internal/v1/log_fast.js";
import { encodeCreateBatchRequest, encodeSealBatchRequest } from "@corvo/gen/corvo/v1/batch_fast.js";
import { encodeMoveJobRequest } from "@corvo/gen/corvo/v1/job_fast.js";
import {
  EnqueueResponseReader,
  encodeAckRequest,
  encodeEnqueueRequest,
  encodeFetchRequest,
  FetchResponseReader,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { commandFlags, EntryWriter, shardOfQueue, Verb } from "@corvo/protocol";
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
 * Several shards with chains, batches, dependencies and moves between them, and a courier that loses, repeats and reorders what it carries.
 * In the end everything must have happened once and in order. Throws what was wrong.
 */
export class ShardRun {
  private readonly random: Rng;
  private readonly engines: Engine[];
  private readonly archives: MemoryArchive[];
  /** Jobs that may be moved. Not those of chains alone, whose order depends on their way. */
  private readonly movable: string[] = [];
  private readonly keys: { queue: string; uniqueKey: string; id: string }[] = [];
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
    this.archives = Array.from({ length: shards }, () => new MemoryArchive());
    this.engines = this.archives.map(
      (archive, shard) => new Engine({ ...sizes, archive, eventsKept: 0, shard, shards }),
    );
    this.indexes = this.engines.map(() => 0);
  }

  run(): { delivered: number; jobs: number } {
    const weights = { chain: 4, batch: 1, pair: 1, move: 3, work: 13, deliver: 3 };
    for (let left = steps; left > 0; left--) {
      this.nowMs += this.random.below(10);
      const action = this.random.weighted(weights);
      if (action === "chain") this.addChain();
      else if (action === "batch") this.addBatch();
      else if (action === "pair") this.addPair();
      else if (action === "move") this.move();
      else if (action === "work") this.work(this.random.pick(queues));
      else this.deliver(this.random.below(this.shards), true);
    }
    this.drain();
    for (const { queue, uniqueKey, id } of this.keys)
      if (this.enqueue(queue, { uniqueKey }) === id) throw new Error(`${id} has ended and still has its unique key`);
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
  private apply(shard: number, verb: Verb, request: Uint8Array): Uint8Array | undefined {
    this.entry.start(this.nowMs);
    const command = this.looked(shard, verb, request);
    this.entry.add({ ...command, verb, requestHash: undefined, namespace: "", queueScope: undefined });
    let answer: Uint8Array | undefined;
    this.engines[shard].apply(this.entry.finish(undefined, 0, undefined), ++this.indexes[shard], 1, {
      answer: (_, given) => {
        answer = given.slice();
      },
      refused() {},
    });
    return answer;
  }

  /** Adds what the archive knows about the dependencies of a command, as a leader does. */
  private looked(shard: number, verb: Verb, request: Uint8Array): { body: Uint8Array; flags: number } {
    const seqs = this.engines[shard].dependencies(verb, request);
    if (seqs === undefined) return { body: request, flags: 0 };
    const others = seqs.map((seq) => {
      const found = this.archives[shard].find(seq);
      if (found === undefined) return { seq };
      const { state, createdMs, queueStart, queueEnd } = new ArchivedJobReader().read(found.bytes);
      return { seq, state, createdMs, queue: found.bytes.slice(queueStart, queueEnd), ...found.place };
    });
    const flags = commandFlags.dependent | commandFlags.finishedJob;
    return { body: bytes(encodeFinishedJobCommand, { request, others }), flags };
  }

  /** Returns the ID of the job. */
  private enqueue(queue: string, more: Parameters<typeof encodeEnqueueRequest>[1]): string {
    const answer = this.apply(this.shardOf(queue), Verb.ENQUEUE, bytes(encodeEnqueueRequest, { queue, ...more }));
    if (answer === undefined) throw new Error("a new job was refused");
    const { jobIdStart, jobIdEnd } = new EnqueueResponseReader().read(answer);
    return Buffer.from(answer.subarray(jobIdStart, jobIdEnd)).toString();
  }

  /** A job with a unique key, which may be on its way to another shard when a second one begins to wait for it. */
  private addPair(): void {
    const [first, second] = this.effects.pair();
    const queue = this.random.pick(queues);
    const id = this.enqueue(queue, { payloadJson: first, uniqueKey: first });
    this.keys.push({ queue, uniqueKey: first, id });
    this.movable.push(id);
    if (this.random.oneIn(2)) this.move(id);
    if (this.enqueue(queue, { uniqueKey: first }) !== id) throw new Error(`${id} has lost its unique key`);
    this.movable.push(this.enqueue(this.random.pick(queues), { payloadJson: second, dependsOn: [id] }));
  }

  /** Only the shard in which the job is live accepts it. */
  private move(jobId = this.movable.at(-1 - this.random.below(12))): void {
    const request = bytes(encodeMoveJobRequest, { jobId, queue: this.random.pick(queues) });
    this.engines.some((_, shard) => this.apply(shard, Verb.MOVE, request));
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
      const chain = steps.length > 1 ? { steps } : undefined;
      this.movable.push(this.enqueue(queue, { batchId, payloadJson: member, chain }));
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
