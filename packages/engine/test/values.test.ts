// Large texts as values: the cases that the simulator's random programs do not reach, such as forged references, damage
// and what is read when.
import { create, type DescMessage, fromBinary, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { ReplayJobRequestSchema } from "@corvo/gen/corvo/v1/agent_pb.js";
import { SequenceMode } from "@corvo/gen/corvo/v1/flow_pb.js";
import { CancelJobRequestSchema, RejectJobRequestSchema } from "@corvo/gen/corvo/v1/job_pb.js";
import * as pb from "@corvo/gen/corvo/v1/worker_pb.js";
import { parseJobId, Verb } from "@corvo/protocol";
import { expect, test, vi } from "vitest";
import { encodeReference } from "../src/core/tables/value-reference.js";
import { Engine, ValueUnreadable } from "../src/index.js";
import { Bench, MemoryArchive } from "./kit.js";

const large = (letter: string, size = 2000): string => JSON.stringify({ text: letter.repeat(size) });
const text = (bytes: Uint8Array | undefined): string => new TextDecoder().decode(bytes);
const body = <D extends DescMessage>(schema: D, init: MessageInitShape<D>) => toBinary(schema, create(schema, init));

class Client extends Bench {
  send<D extends DescMessage>(verb: Verb, schema: D, init: MessageInitShape<D>, hash?: Uint8Array): Uint8Array {
    const { bytes, refusal } = this.apply({ verb, body: body(schema, init), hash });
    expect(refusal).toBeUndefined();
    this.engine.checkInvariants();
    return bytes!;
  }
  add(job: MessageInitShape<typeof pb.EnqueueRequestSchema>): string {
    const bytes = this.send(Verb.ENQUEUE, pb.EnqueueRequestSchema, { queue: "q", ...job } as typeof job);
    return fromBinary(pb.EnqueueResponseSchema, bytes).jobId;
  }
  fetch(count = 10, requestId = "") {
    const hash = requestId === "" ? undefined : new Uint8Array(16);
    const bytes = this.send(Verb.FETCH_BATCH, pb.FetchBatchRequestSchema, { queues: ["q"], count, requestId }, hash);
    return fromBinary(pb.FetchBatchResponseSchema, bytes).jobs;
  }
  onJob(verb: Verb, jobId: string): void {
    this.send(verb, CancelJobRequestSchema, { jobId });
  }
  /** The lengths of the values to which unfinished jobs refer. */
  get values(): number[] {
    return [...this.engine.liveValues()].map(({ reference }) => reference.length).sort((a, b) => a - b);
  }
}

test("a text of 1 KiB leaves memory, and a shorter one stays", () => {
  const client = new Client();
  const payloads = [1023, 1024, 100_000].map((size) => `"${"x".repeat(size - 2)}"`);
  for (const payloadJson of payloads) client.add({ payloadJson });
  expect(client.values).toEqual([1024, 100_000]);
  expect(client.engine.memoryOf("default")).toBeLessThan(2000);
  expect(client.fetch().map(({ payloadJson }) => payloadJson)).toEqual(payloads);
});

test("a client that sends the reference to another job's value gets its own bytes back", () => {
  const client = new Client();
  client.add({ queue: "secrets", payloadJson: large("s") });
  const forged = text(encodeReference([...client.engine.liveValues()][0].reference));
  const jobId = client.add({ payloadJson: forged, checkpointJson: forged });
  expect(client.fetch()).toMatchObject([{ payloadJson: forged, checkpointJson: forged }]);
  client.send(Verb.FAIL, pb.FailRequestSchema, { jobId, backtrace: forged, final: true });
  client.onJob(Verb.RETRY, jobId);
  client.fetch();
  client.send(Verb.ACK, pb.AckRequestSchema, { jobId, resultJson: forged, checkpointJson: forged });
  const { payloadJson, checkpointJson, resultJson, errors } = client.shown(jobId)!;
  expect([payloadJson, checkpointJson, resultJson, errors[0].backtrace]).toEqual(Array(4).fill(forged));
});

test("a revision cannot put a forged reference into a job that collects", () => {
  const client = new Client();
  client.add({ queue: "secrets", payloadJson: large("s") });
  const forged = text(encodeReference([...client.engine.liveValues()][0].reference));
  const sequence = { key: "k", mode: SequenceMode.COLLECT, size: 2 };
  const jobId = client.add({ payloadJson: "[1]", flow: { sequence } });
  client.onJob(Verb.HOLD, jobId);
  client.send(Verb.REJECT, RejectJobRequestSchema, { jobId, revise: true, payloadJson: forged });
  expect(client.fetch()).toMatchObject([{ payloadJson: forged }]);
  client.onJob(Verb.DELETE, jobId);
  expect(client.values).toEqual([large("s").length]);
});

test.each([
  ["small, then large", "1", large("b"), [large("b").length]],
  ["large, then small", large("a"), "2", []],
  ["large twice", large("a", 3000), large("b"), [large("b").length]],
])("of two payloads in one request, only the last is stored: %s", (_, first, last, values) => {
  const client = new Client();
  const parts = [{ queue: "q", payloadJson: first }, { payloadJson: last }];
  client.apply({ verb: Verb.ENQUEUE, body: Buffer.concat(parts.map((one) => body(pb.EnqueueRequestSchema, one))) });
  expect(client.values).toEqual(values);
  expect(client.engine.memoryOf("default")).toBeLessThan(300);
  expect(client.fetch()).toMatchObject([{ payloadJson: last }]);
});

test("a replaced checkpoint is released, and the texts of a finished job leave memory again when it is retried", () => {
  const client = new Client();
  const jobId = client.add({});
  client.fetch();
  for (const size of [2000, 3000])
    client.send(Verb.HEARTBEAT, pb.HeartbeatRequestSchema, { jobs: { [jobId]: { checkpointJson: large("c", size) } } });
  expect(client.values).toEqual([large("c", 3000).length]);
  client.send(Verb.FAIL, pb.FailRequestSchema, { jobId, backtrace: "b".repeat(4000), final: true });
  client.onJob(Verb.RETRY, jobId);
  expect(client.values).toEqual([large("c", 3000).length, 4000]);
  client.fetch();
  client.send(Verb.ACK, pb.AckRequestSchema, { jobId, resultJson: large("r", 5000) });
  client.onJob(Verb.RETRY, jobId);
  expect(client.values).toEqual([4000, large("r", 5000).length]); // A completed job starts without its checkpoint.
  expect(text(client.job(jobId)!.result)).toBe(large("r", 5000));
  client.onJob(Verb.DELETE, jobId);
  expect(client.engine.archiveUsage).toMatchObject({ unfinishedBytes: 0, finishedBytes: 0 });
});

test("a collected payload stays in memory only while it can grow", () => {
  const client = new Client();
  const item = (letter: string): string => JSON.stringify(letter.repeat(2000));
  const collect = (key: string, letter: string): string =>
    client.add({ payloadJson: `[${item(letter)}]`, flow: { sequence: { key, mode: SequenceMode.COLLECT, size: 2 } } });
  collect("full", "a");
  collect("open", "c");
  expect(client.values).toEqual([]);
  collect("full", "b");
  expect(client.values).toHaveLength(1);
  expect(client.fetch().map(({ payloadJson }) => payloadJson)).toEqual([
    `[${item("a")},${item("b")}]`,
    `[${item("c")}]`,
  ]);
  expect(client.values).toHaveLength(2);
});

test("iterations share a checkpoint, and a replay that the leader prepared too early is sent back", () => {
  const client = new Client();
  const jobId = client.add({ payloadJson: large("p"), agent: { maxIterations: 9 } });
  for (const checkpointJson of [large("1"), "", large("3")]) {
    client.fetch();
    client.send(Verb.ACK, pb.AckRequestSchema, { jobId, agentStatus: "continue", checkpointJson });
  }
  expect(client.values).toHaveLength(3);
  const iterations = client.engine.liveIterations(parseJobId(jobId)!)!;
  expect(iterations.map(({ checkpoint }) => text(checkpoint))).toEqual([large("1"), large("1"), large("3")]);

  const replay = { verb: Verb.REPLAY, body: body(ReplayJobRequestSchema, { jobId, from: 2 }) };
  const whileLive = client.looked(replay);
  const isSentBack = (command: typeof whileLive) => client.engine.isStaleLookup(client.applyAll([command])[0].refusal!);
  expect(isSentBack(replay)).toBe(true);
  client.onJob(Verb.CANCEL, jobId);
  expect(isSentBack(whileLive)).toBe(true);
  client.apply(replay);
  client.onJob(Verb.DELETE, jobId);
  expect(client.fetch()).toMatchObject([{ payloadJson: large("p"), checkpointJson: large("1") }]);
});

test("a follower reads no value and has the same state, although the leader has met a damaged one", () => {
  const client = new Client();
  client.keepLog = true;
  const ids = ["a", "b", "c"].map((letter) => client.add({ payloadJson: large(letter) }));
  const { readValue } = MemoryArchive.prototype;
  vi.spyOn(client.archive, "readValue").mockImplementation((place, seq, length) => {
    if (seq === 2) throw new Error("wrong checksum");
    return readValue.call(client.archive, place, seq, length);
  });
  for (const _ of ["the fetch", "its retry"]) {
    expect(client.fetch(10, "again").map(({ payloadJson }) => payloadJson)).toEqual([large("a"), large("c")]);
    expect(client.engine.takeUndelivered()).toMatchObject([{ fence: 2, problem: { jobId: ids[1], field: "payload" } }]);
  }
  expect(() => client.job(ids[1])!.payload).toThrow(ValueUnreadable);

  const values = { readValue: vi.fn() };
  const follower = new Engine({ ...client.options, archive: new MemoryArchive(), values });
  for (const { entry, index } of client.log) follower.apply(entry, index, 1);
  expect(follower.stateHash).toEqual(client.engine.stateHash);
  expect(follower.contentDigest()).toEqual(client.engine.contentDigest());
  expect(values.readValue).not.toHaveBeenCalled();
});

test("a query reads only the values that its caller uses", () => {
  const client = new Client();
  const jobId = client.add({ payloadJson: large("p"), checkpointJson: large("c") });
  const read = vi.spyOn(client.archive, "readValue");
  const job = client.job(jobId)!;
  expect([job.values.length, read.mock.calls.length]).toEqual([2, 0]);
  expect([job.payload, job.payload].map(text)).toEqual(Array(2).fill(large("p")));
  expect(read).toHaveBeenCalledTimes(1);
});

test("each value of a backlog is handed out for loading once, before its job is fetched", () => {
  const client = new Client({ archiveSegmentBytesMax: 1_000_000 });
  const payloadJson = large("x", 400_000);
  for (let i = 0; i < 100; i++) client.add({ payloadJson });
  expect(client.engine.takeValuesAhead()).toEqual([]);
  const read = vi.spyOn(client.archive, "readValue");
  const warmed: object[] = [];
  const cold: number[] = [];
  for (let seq = 1; seq <= 100; seq++) {
    client.fetch(1);
    if (!warmed.some((place) => JSON.stringify(place) === JSON.stringify(read.mock.lastCall![0]))) cold.push(seq);
    warmed.push(...client.engine.takeValuesAhead().map(({ place }) => place));
    expect(warmed.length).toBeLessThan(seq + 50);
  }
  expect(cold).toEqual([1, 99, 100]); // The last two are in the open segment.
  expect(warmed).toHaveLength(97);
});

test("only namespaces that use more disk than is free are above their share, and never default alone", () => {
  const client = new Client();
  const jobId = client.add({ payloadJson: large("d", 10_000) });
  const above = (freeBytes: number): string[] => [...client.engine.namespacesAboveDiskShare(freeBytes).keys()];
  expect(above(1)).toEqual([]);
  for (const queue of ["acme::a", "acme::b"]) client.add({ queue, payloadJson: large("a", 10_000) });
  client.onJob(Verb.CANCEL, jobId);
  expect([25_000, 15_000, 5000].map(above)).toEqual([[], ["acme"], ["default", "acme"]]);
});
