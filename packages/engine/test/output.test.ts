// How the engine stores a job's output. Following it over the network is tested in `server/test/output.system.test.ts`.
import {
  create,
  type DescMessage,
  type DescMethodUnary,
  fromBinary,
  type MessageInitShape,
  toBinary,
} from "@bufbuild/protobuf";
import { JobService } from "@corvo/gen/corvo/v1/job_pb.js";
import { type OutputChunkSchema, OutputKind, OutputService } from "@corvo/gen/corvo/v1/output_pb.js";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { findVerb, parseJobId } from "@corvo/protocol";
import { expect, test, vi } from "vitest";
import type { JobOutput } from "../src/index.js";
import { Bench } from "./kit.js";

const { enqueue, fetch, ack, release, heartbeat } = WorkerService.method;
const { retryJob, deleteJob, moveJob } = JobService.method;
const texts = (...all: string[]) => all.map((text) => ({ kind: OutputKind.TEXT, text }));
const entriesOf = ({ pages }: JobOutput) => pages.flatMap((page) => page.read());

/** An engine with one running job. */
class Run extends Bench {
  override keepLog = true;
  readonly jobId = this.call(enqueue, { queue: "q" }).jobId;
  readonly id = parseJobId(this.jobId)!;
  fence = this.lease();
  private offset = 0;

  call<I extends DescMessage, O extends DescMessage>(
    method: DescMethodUnary<I, O>,
    request: MessageInitShape<I>,
    namespace?: string,
  ) {
    const body = toBinary(method.input, create(method.input, request));
    const { bytes, refusal } = this.apply({ verb: findVerb(method)!, body, namespace });
    expect(refusal).toBeUndefined();
    this.engine.checkInvariants();
    return fromBinary(method.output, bytes!);
  }
  lease(): bigint {
    this.offset = 0;
    return (this.fence = this.call(fetch, { queues: ["q"] }).fence);
  }
  get claim() {
    return { jobId: this.jobId, fence: this.fence };
  }
  /** Returns the reason of each chunk's error. */
  append(chunks: MessageInitShape<typeof OutputChunkSchema>[], namespace?: string) {
    const request = { chunks: chunks.map((chunk) => ({ ...this.claim, ...chunk }) as typeof chunk) };
    return this.call(OutputService.method.appendOutput, request, namespace).results.map(({ error }) => error?.reason);
  }
  write(...all: string[]): void {
    expect(this.append([{ offset: this.offset, entries: texts(...all) }])).toEqual([undefined]);
    this.offset += all.length;
  }
  writeKilobytes(count: number): void {
    this.write(...Array<string>(count).fill("x".repeat(1000)));
  }
  entries(after = 0) {
    const { engine, archive, id } = this;
    return entriesOf(engine.liveOutput(id, after) ?? engine.archivedOutput(archive.records.get(1)!.bytes, after));
  }
  lines(after = 0): string[] {
    return this.entries(after).map(
      ({ seq, text, dataJson, state, reset }) => `${seq} ${text}${dataJson}${state}${reset ? " reset" : ""}`,
    );
  }
}

test("a resent chunk adds only its new entries, and each lease counts from 0", () => {
  const run = new Run();
  run.append([{ entries: texts("a", "b") }, { entries: texts("a") }, { offset: 1, entries: texts("b", "c") }]);
  run.call(release, { ...run.claim, countAttempt: true });
  run.lease();
  run.write("d");
  expect(run.lines()).toEqual(["1 a", "2 b", "3 c", "4 d"]);
  expect(run.entries(2).map(({ attempt }) => attempt)).toEqual([1, 2]);
});

test("a rejected chunk writes nothing, and does not affect the others", () => {
  const run = new Run();
  const entries = texts("no");
  const reasons = run.append([
    { entries, fence: run.fence + 1n },
    { entries, fence: 0n },
    { entries, jobId: "job_none" },
    { entries, jobId: run.call(enqueue, { queue: "q" }).jobId },
    { entries: [...entries, { kind: OutputKind.END }] },
    { entries: texts("no", "é".repeat(32_769)) },
    { entries: texts("yes") },
  ]);
  expect(reasons).toEqual([
    "STALE_FENCE",
    "REQUIRED",
    "NOT_FOUND",
    "WRONG_STATE",
    "INVALID_VALUE",
    "TOO_LARGE",
    undefined,
  ]);
  expect(run.append([{ offset: 1, entries }], "acme")).toEqual(["WRONG_STATE"]);
  expect(run.lines()).toEqual(["1 yes"]);
});

test("heartbeats add progress that has changed, and streamed text", () => {
  const run = new Run();
  const report = (update: object) => run.call(heartbeat, { jobs: { [run.jobId]: update } });
  report({ progressJson: '{"n":1}', streamDelta: "a" });
  report({ progressJson: '{"n":1}', streamDelta: "b" });
  report({ progressJson: '{"n":2}' });
  expect(run.lines()).toEqual(['1 {"n":1}', "2 a reset", "3 b", '4 {"n":2}']);
  report({ streamDelta: "€".repeat(30_000) });
  expect(run.entries(4).at(-1)!.text).toBe("€".repeat(21_845));
});

test("a job without output stores none, and a retry continues after its end", () => {
  const run = new Run();
  run.call(ack, run.claim);
  expect([run.lines(), run.lines(1), run.archive.values.size]).toEqual([["1 completed"], [], 0]);
  const [end] = run.entries();
  run.nowMs += 5000;
  run.call(retryJob, { jobId: run.jobId });
  expect(run.entries()).toEqual([end]);
  run.lease();
  run.write("again");
  run.call(ack, run.claim);
  expect(run.lines()).toEqual(["1 completed", "2 again", "3 completed"]);
});

test("a job keeps its newest megabyte, outside of memory and of its archive record", () => {
  const run = new Run();
  const reads = vi.spyOn(run.archive, "readValue");
  run.writeKilobytes(3002);
  expect(run.engine.memoryOf("default")).toBeLessThan(64 * 1024);
  run.call(ack, run.claim);
  expect(run.archive.records.get(1)!.bytes.length).toBeLessThan(8 * 1024);
  expect(run.shown(run.jobId)!.id).toBe(run.jobId);
  expect(reads).not.toHaveBeenCalled();
  const seqs = run.entries().map(({ seq }) => Number(seq));
  expect(seqs.length).toBeCloseTo(1030, -1.5);
  expect(seqs).toEqual(seqs.map((_, i) => 3004 - seqs.length + i));
});

test("when memory is full, new output replaces old output", () => {
  const run = new Run();
  run.writeKilobytes(100);
  run.freeMemoryBytes = -1_000_000;
  run.writeKilobytes(500);
  expect(run.entries().length).toBeCloseTo(100, -1.5);
  expect(run.entries().at(-1)!.seq).toBe(600n);
});

test("output survives snapshots, a retry and a move, and is released with its job", async () => {
  const run = new Run();
  const { jobId } = run;
  run.writeKilobytes(12);
  run.write("last");
  run.call(ack, run.claim);
  const before = run.entries();
  run.call(retryJob, { jobId });
  run.call(moveJob, { jobId, queue: "acme::q" });
  run.engine = await run.restored();
  expect(run.entries()).toEqual(before);
  expect(run.engine.reads({ flags: 0, namespace: "" }).liveOutput(run.id, 0)).toBeUndefined();
  run.call(deleteJob, { jobId });
  expect([[...run.engine.liveValues()], run.engine.memoryOf("acme")]).toEqual([[], 0]);
  expect(await run.differsAfterRestart()).toBeUndefined();
});

test("a follower gets the rest of the output even if the job is deleted right after it has finished", () => {
  const run = new Run();
  const changed = vi.fn();
  run.engine.watchOutput(run.id, changed);
  run.write("a", "b");
  run.call(ack, run.claim);
  run.call(deleteJob, { jobId: run.jobId });
  expect(entriesOf(changed.mock.lastCall![0](1))).toMatchObject([{ text: "b" }, { state: "completed" }]);
});
