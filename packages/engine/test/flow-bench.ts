// An engine that takes the API's messages, for tests of flow control with more jobs than a transcript can show.

import { create, type DescMethodUnary, fromBinary, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { type EnqueueRequestSchema, WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { findVerb, Verb } from "@corvo/protocol";
import { Bench } from "./kit.js";

const worker = WorkerService.method;
export type Job = MessageInitShape<typeof EnqueueRequestSchema>;

export class Flow extends Bench {
  namespace: string | undefined;

  command<M extends DescMethodUnary>(method: M, request: MessageInitShape<M["input"]>) {
    const body = toBinary(method.input, create(method.input, request));
    return { verb: findVerb(method)!, body, namespace: this.namespace };
  }

  call<M extends DescMethodUnary>(method: M, request: MessageInitShape<M["input"]>) {
    const { bytes, refusal } = this.apply(this.command(method, request));
    if (refusal !== undefined) throw new Error(`${refusal.reason}: ${refusal.message}`);
    return fromBinary<M["output"]>(method.output, bytes!);
  }

  read<M extends DescMethodUnary>(method: M, request: MessageInitShape<M["input"]>) {
    const reads = this.engine.reads({ flags: 0, namespace: this.namespace ?? "" });
    return create<M["output"]>(method.output, reads.query(method, create(method.input, request), this.nowMs) as never);
  }

  add(count: number, job: (i: number) => Job): string[] {
    return this.call(worker.enqueueBatch, { jobs: Array.from({ length: count }, (_, i) => job(i)) }).jobIds;
  }

  fetch(count: number, queue = "q") {
    return this.call(worker.fetchBatch, { queues: [queue], count }).jobs;
  }

  ack(jobs: { jobId: string }[]): void {
    if (jobs.length > 0) this.call(worker.ackBatch, { items: jobs.map(({ jobId }) => ({ jobId })) });
  }

  /** Logs ticks until no timer is due, and returns their number. */
  settle(): number {
    let ticks = 0;
    for (; this.engine.nextTimerMs() <= this.nowMs; ticks++) this.apply({ verb: Verb.TICK });
    return ticks;
  }

  /** Returns how many nodes of the tree `work` updates. */
  updatesOf(work: () => void): number {
    const before = this.engine.flowMetrics.updates;
    work();
    return this.engine.flowMetrics.updates - before;
  }
}
