// The load that the engine's benchmarks share: one worker that acks, fetches and enqueues in frames. It reads the options
// `--frame` and `--seconds` from the command line.

import { PerformanceObserver, performance } from "node:perf_hooks";
import { putBytes, putInt32, putText, putUint64, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import type { FlowInit } from "@corvo/gen/corvo/v1/flow_fast.js";
import {
  AckBatchItemTag,
  encodeEnqueueRequest,
  FetchBatchJobReader,
  LifecycleStreamRequestTag,
  LifecycleStreamResponseReader,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { EntryWriter, Verb } from "@corvo/protocol";
import type { Engine, EngineOptions } from "../src/index.js";

export const args = new Map<string, string>();
for (let i = 2; i < process.argv.length; i += 2) args.set(process.argv[i].replace(/^--/, ""), process.argv[i + 1]);
export const frame = Number(args.get("frame") ?? 64);
const seconds = Number(args.get("seconds") ?? 2);
export const payload = JSON.stringify({ to: "somebody@example.org", text: "x".repeat(158) });

export let archived = 0;
export const options: EngineOptions = {
  archive: {
    append(_place, _seq, bytes) {
      archived += bytes.length;
    },
    drop() {},
  },
  archiveRecordOverheadBytes: 24,
  archiveSegmentBytesMax: 64 * 1024 * 1024,
};

let pauseMaxMs = 0;
let pauseSumMs = 0;
new PerformanceObserver((list) => {
  for (const entry of list.getEntries()) {
    pauseMaxMs = Math.max(pauseMaxMs, entry.duration);
    pauseSumMs += entry.duration;
  }
}).observe({ entryTypes: ["gc"] });

/** CPU time of this process, without other processes on the same cores. */
export function cpuUs(): number {
  const { user, system } = process.cpuUsage();
  return user + system;
}

export function encodeJob(flow?: FlowInit, payloadJson = payload): Uint8Array {
  const w = new Writer(512);
  encodeEnqueueRequest(w, { queue: "mail", payloadJson, flow });
  return w.copy();
}

export class Load {
  index = 0;
  nowMs = 1_700_000_000_000;
  private readonly w = new Writer(1 << 20);
  /** The jobs that the frames add in turn. */
  items = [encodeJob()];
  private added = 0;
  private readonly entry = new EntryWriter();
  private readonly answer = new LifecycleStreamResponseReader();
  private readonly job = new FetchBatchJobReader();
  /** The `AckBatchItem` of each job that the last frame has fetched. */
  leased: Uint8Array[] = [];
  applyMs = 0;
  applyCpuMs = 0;
  applyMaxMs = 0;
  jobs = 0;

  constructor(readonly engine: Engine) {}

  /** Applies commands as one entry. */
  apply(verb: Verb, bodies: readonly Uint8Array[]): void {
    this.entry.start(this.nowMs++);
    for (const body of bodies) this.entry.add({ verb, body });
    this.engine.apply(this.entry.finish(), ++this.index, 1, this.sink);
  }

  /** One frame: acks the jobs of the previous one, fetches, enqueues. */
  cycle(fetchCount: number, enqueues: number): void {
    const w = this.w.reset();
    putText(w, LifecycleStreamRequestTag.queues, "mail");
    putText(w, LifecycleStreamRequestTag.workerId, "worker-1");
    putInt32(w, LifecycleStreamRequestTag.fetchCount, fetchCount);
    for (const ack of this.leased) putBytes(w, LifecycleStreamRequestTag.acks, ack);
    for (let i = 0; i < enqueues; i++)
      putBytes(w, LifecycleStreamRequestTag.enqueues, this.items[this.added++ % this.items.length]);
    const entry = this.finish(Verb.LIFECYCLE, w.view());
    this.jobs += this.leased.length;
    this.leased = [];
    const startedMs = performance.now();
    const startedCpu = cpuUs();
    this.engine.apply(entry, ++this.index, 1, this.sink);
    const tookMs = performance.now() - startedMs;
    this.applyCpuMs += (cpuUs() - startedCpu) / 1000;
    this.applyMs += tookMs;
    this.applyMaxMs = Math.max(this.applyMaxMs, tookMs);
    this.take();
  }

  private finish(verb: Verb, body: Uint8Array): Uint8Array {
    this.entry.start(this.nowMs++);
    this.entry.add({ verb, body });
    return this.entry.finish();
  }

  private readonly sink = {
    respond: (_i: number, bytes: Uint8Array) => {
      this.answered = bytes.slice();
    },
    reject: (_i: number, refusal: { message: string }) => {
      throw new Error(refusal.message);
    },
  };
  /** The response to the last command. */
  answered = new Uint8Array(0);
  private readonly ack = new Writer(128);

  /** Remembers the leased jobs, so that the next frame acks them. */
  private take(): void {
    const bytes = this.answered;
    const r = this.answer.read(bytes, 0, bytes.length);
    for (let i = 0; i < r.jobsCount; i++) {
      const job = this.job.read(bytes, r.jobsStart[i], r.jobsEnd[i]);
      const w = this.ack.reset();
      putBytes(w, AckBatchItemTag.jobId, bytes.subarray(job.jobIdStart, job.jobIdEnd));
      putUint64(w, AckBatchItemTag.fence, job.fence);
      this.leased.push(w.copy());
    }
  }

  fill(count: number): void {
    for (let left = count; left > 0; left -= 1000) this.cycle(0, Math.min(left, 1000));
  }

  async measure(name: string): Promise<number> {
    for (let i = 0; i < 2000; i++) this.cycle(frame, frame);
    this.applyMs = this.applyCpuMs = this.applyMaxMs = this.jobs = 0;
    pauseMaxMs = pauseSumMs = 0;
    const slices: number[] = [];
    const untilMs = performance.now() + seconds * 1000;
    while (performance.now() < untilMs) {
      const beforeMs = this.applyCpuMs;
      const beforeJobs = this.jobs;
      for (let i = 0; i < 50; i++) this.cycle(frame, frame);
      slices.push(((this.applyCpuMs - beforeMs) * 1000) / (this.jobs - beforeJobs));
    }
    await new Promise((resolve) => setImmediate(resolve)); // the observer reports pauses between turns
    slices.sort((a, b) => a - b);
    const each = slices[slices.length >> 1];
    console.log(
      `${name}: ${each.toFixed(2)} µs CPU a job in the median, ${slices[Math.floor(slices.length / 10)].toFixed(2)} in the best tenth (${this.jobs} jobs); longest apply ${this.applyMaxMs.toFixed(2)} ms; GC longest ${pauseMaxMs.toFixed(2)} ms, ${pauseSumMs.toFixed(0)} ms in all`,
    );
    return each;
  }
}
