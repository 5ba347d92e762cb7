import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeNotesCommand, encodeNotesDeliveredCommand } from "@corvo/gen/corvo/internal/v1/log_fast.js";
import {
  type EnqueueRequestInit,
  EnqueueResponseReader,
  encodeAckRequest,
  encodeEnqueueRequest,
  encodeFetchRequest,
  FetchResponseReader,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { shardOfQueue, Verb } from "@corvo/protocol";
import { expect } from "vitest";
import { type Answer, Bench } from "./kit.js";

export const body = <T>(encode: (w: Writer, init: T) => void, init: T): Uint8Array => {
  const w = new Writer(256);
  encode(w, init);
  return w.copy();
};
export const shardOf = (queue: string): number => shardOfQueue(Buffer.from(queue), 2);
/** Queues of shard 0 and of shard 1. */
export const [here, there] = [0, 1].map((shard) => ["a", "b", "c", "d"].find((queue) => shardOf(queue) === shard)!);

/** Two shards, and the delivery of their notes. */
export class Pair {
  readonly shards = [0, 1].map((shard) => new Bench({ shard, shards: 2 }));

  enqueue(init: EnqueueRequestInit & { queue: string }): string {
    const { bytes, refusal } = this.shards[shardOf(init.queue)].apply({
      verb: Verb.ENQUEUE,
      namespace: "",
      body: body(encodeEnqueueRequest, init),
    });
    if (bytes === undefined) throw new Error(refusal?.message);
    const r = new EnqueueResponseReader().read(bytes, 0, bytes.length);
    return Buffer.from(bytes.subarray(r.jobIdStart, r.jobIdEnd)).toString();
  }

  /** Leases the next job of a queue. Undefined: there is none. */
  fetch(queue: string): { jobId: string; fence: number; payload: string } | undefined {
    const shard = this.shards[shardOf(queue)];
    const { bytes = new Uint8Array(0) } = shard.apply({
      verb: Verb.FETCH,
      namespace: "",
      body: body(encodeFetchRequest, { queues: [queue], workerId: "w", hostname: "h" }),
    });
    const r = new FetchResponseReader().read(bytes, 0, bytes.length);
    const text = (start: number, end: number): string => Buffer.from(bytes.subarray(start, end)).toString();
    if (!r.found) return undefined;
    const payload = text(r.payloadJsonStart, r.payloadJsonEnd);
    return { jobId: text(r.jobIdStart, r.jobIdEnd), fence: r.fence, payload };
  }

  /** Completes the next job of a queue. Returns its payload; undefined: there is none. */
  work(queue: string): string | undefined {
    const job = this.fetch(queue);
    if (job === undefined) return undefined;
    const { jobId, fence, payload } = job;
    this.run(queue, Verb.ACK, body(encodeAckRequest, { jobId, fence }));
    return payload;
  }

  /** Runs a command in the shard of a queue. */
  run(queue: string, verb: Verb, bytes: Uint8Array): Answer {
    return this.shards[shardOf(queue)].apply({ verb, namespace: "", body: bytes });
  }

  /** Sends the waiting notes of each shard, and forgets them, until none are left. */
  deliver(): void {
    for (
      let source = 0;
      source < 2;
      source = this.shards.some(({ engine }) => engine.waitingNotes(1).length > 0) ? 0 : 2
    )
      for (; source < 2; source++)
        for (const { target, first, notes } of this.shards[source].engine.waitingNotes(3)) {
          expect(this.send(source, target, first, notes)).toBeUndefined();
          const through = first + notes.length - 1;
          const delivered = body(encodeNotesDeliveredCommand, { target, through });
          this.shards[source].apply({ verb: Verb.NOTES_DELIVERED, body: delivered });
        }
    for (const { engine } of this.shards) engine.checkInvariants();
  }

  send(source: number, target: number, first: number, notes: Uint8Array[]): string | undefined {
    const command = { verb: Verb.NOTES, body: body(encodeNotesCommand, { source, first, notes }) };
    return this.shards[target].apply(command).refusal?.message;
  }
}
