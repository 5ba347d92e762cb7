import { fromBinary } from "@bufbuild/protobuf";
import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeCreateBatchRequest, encodeSealBatchRequest } from "@corvo/gen/corvo/v1/batch_fast.js";
import { CreateBatchResponseSchema } from "@corvo/gen/corvo/v1/batch_pb.js";
import { encodePauseScheduleRequest, encodePutScheduleRequest } from "@corvo/gen/corvo/v1/schedule_fast.js";
import { type EnqueueRequestInit, encodeEnqueueRequest } from "@corvo/gen/corvo/v1/worker_fast.js";
import { EnqueueResponseSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { Verb } from "@corvo/protocol";
import { expect, test } from "vitest";
import { type Answer, Bench } from "./kit.js";

/** A key of the namespace `acme`. */
class Key {
  constructor(
    readonly bench: Bench,
    readonly queueScope = "",
  ) {}
  apply<R>(verb: Verb, encode: (w: Writer, request: R) => void, request: R): Answer {
    const w = new Writer();
    encode(w, request);
    return this.bench.apply({ verb, namespace: "acme", queueScope: this.queueScope, body: w.copy() });
  }
  /** The status, or the reason of the refusal. */
  enqueue(job: EnqueueRequestInit): string {
    const { bytes, refusal } = this.apply(Verb.ENQUEUE, encodeEnqueueRequest, job);
    return refusal?.reason ?? fromBinary(EnqueueResponseSchema, bytes!).status;
  }
  put(name: string, job: EnqueueRequestInit): string {
    const { refusal } = this.apply(Verb.PUT_SCHEDULE, encodePutScheduleRequest, { name, cron: "@every 1h", job });
    return refusal === undefined ? "done" : `${refusal.reason} ${refusal.field}`;
  }
  batch(callbackQueue: string): string {
    const { bytes } = this.apply(Verb.CREATE_BATCH, encodeCreateBatchRequest, { callbackQueue });
    return fromBinary(CreateBatchResponseSchema, bytes!).batchId;
  }
  schedules(afterSerial = 0): string[] {
    const reads = this.bench.engine.reads({ flags: 0, namespace: "acme", queueScope: this.queueScope });
    return reads.schedules(afterSerial, 100).map(({ name }) => name);
  }
}

function keys() {
  const bench = new Bench();
  return { bench, all: new Key(bench), mail: new Key(bench, "mail*") };
}

const chainOf = (...queues: string[]) => ({ steps: queues.map((queue) => ({ queue })) });

test("a page of schedules has only schedules, whatever its token is the serial of", () => {
  const { all } = keys();
  for (const queue of ["a", "b", "c"]) {
    all.batch(queue);
    all.enqueue({ queue, chain: chainOf(queue, queue) });
  }
  all.put("last", { queue: "a" });
  for (let serial = 0; serial <= 7; serial++) expect(all.schedules(serial)).toEqual(["last"]);
});
