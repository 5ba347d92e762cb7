// A job with more dependents than one command releases.
import { fromBinary } from "@bufbuild/protobuf";
import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeCancelJobRequest, encodeDeleteJobRequest, encodeRetryJobRequest } from "@corvo/gen/corvo/v1/job_fast.js";
import {
  encodeAckBatchRequest,
  encodeEnqueueBatchRequest,
  encodeFetchBatchRequest,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { EnqueueBatchResponseSchema, FetchBatchResponseSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { limits, Verb } from "@corvo/protocol";
import { expect, test } from "vitest";
import { Bench } from "./kit.js";

const dependentCount = 9000;

class Jobs extends Bench {
  send<T>(verb: Verb, encode: (w: Writer, init: T) => void, init: T): Uint8Array {
    const w = new Writer();
    encode(w, init);
    const { bytes, refusal } = this.apply({ verb, body: w.copy() });
    expect(refusal).toBeUndefined();
    return bytes!;
  }

  add(count: number, queue: string, dependsOn: string[] = []): string[] {
    const jobs = Array(count).fill({ queue, dependsOn });
    return fromBinary(EnqueueBatchResponseSchema, this.send(Verb.ENQUEUE_BATCH, encodeEnqueueBatchRequest, { jobs }))
      .jobIds;
  }

  fetch(queue: string): string[] {
    const bytes = this.send(Verb.FETCH_BATCH, encodeFetchBatchRequest, { queues: [queue], count: limits.itemsMax });
    return fromBinary(FetchBatchResponseSchema, bytes).jobs.map(({ jobId }) => jobId);
  }

  complete(queue: string): void {
    const items = this.fetch(queue).map((jobId) => ({ jobId }));
    this.send(Verb.ACK_BATCH, encodeAckBatchRequest, { items });
  }

  tickWhileDue(): void {
    this.engine.checkInvariants();
    while (this.engine.nextTimerMs() <= this.nowMs) this.apply({ verb: Verb.TICK });
    this.engine.checkInvariants();
  }
}

function afterCompletion(level?: number) {
  const jobs = new Jobs();
  jobs.level = level ?? jobs.level;
  const [jobId] = jobs.add(1, "first");
  const dependents = jobs.add(dependentCount, "later", [jobId]);
  jobs.complete("first");
  return { jobs, jobId, dependents };
}

test("the dependents are released in order over several entries, also across a restart and a change of the clock", async () => {
  const { jobs, dependents } = afterCompletion();
  const early = jobs.fetch("later");
  expect(early).toHaveLength(4096);
  jobs.engine = await jobs.restored();
  jobs.setClock(-60_000);
  jobs.apply({ verb: Verb.TICK });
  jobs.tickWhileDue();
  expect([...early, ...jobs.fetch("later")]).toEqual(dependents);
});

test("level 1 releases them at once", () => {
  const { jobs, dependents } = afterCompletion(1);
  expect(jobs.fetch("later")).toEqual(dependents);
});

test("the dependents of many jobs share the limit of one command", () => {
  const jobs = new Jobs();
  const dependents = jobs.add(9, "first").flatMap((id) => jobs.add(1000, "later", [id]));
  jobs.complete("first");
  const early = jobs.fetch("later");
  expect(early).toHaveLength(4096);
  jobs.tickWhileDue();
  expect([...early, ...jobs.fetch("later")]).toEqual(dependents);
});

test("a retry of the completed job holds back only the dependents that are added after it", () => {
  const { jobs, jobId, dependents } = afterCompletion();
  jobs.send(Verb.RETRY, encodeRetryJobRequest, { jobId });
  const added = jobs.add(1, "later", [jobId]);
  jobs.tickWhileDue();
  expect(jobs.fetch("later")).toEqual(dependents);
  jobs.complete("first");
  expect(jobs.fetch("later")).toEqual(added);
});

test("deleting the completed job fails none of them, not even one that is cancelled before its turn and retried", () => {
  const { jobs, jobId, dependents } = afterCompletion();
  const last = dependents.at(-1)!;
  expect(jobs.engine.stillWaits(jobs.job(last)!, jobId)).toBe(false);
  jobs.send(Verb.DELETE, encodeDeleteJobRequest, { jobId });
  jobs.archive.records.clear();
  expect(jobs.engine.endedDependencies("").found).toEqual([]);
  jobs.send(Verb.CANCEL, encodeCancelJobRequest, { jobId: last });
  jobs.send(Verb.RETRY, encodeRetryJobRequest, { jobId: last });
  jobs.tickWhileDue();
  expect(jobs.fetch("later").sort()).toEqual(dependents);
});
