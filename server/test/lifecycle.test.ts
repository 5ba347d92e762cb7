import { EventEmitter, once } from "node:events";
import { connect } from "node:http2";
import { Code, ConnectError } from "@connectrpc/connect";
import { JobState } from "@corvo/gen/corvo/v1/job_pb.js";
import { AckOutcome, EnqueueOutcome } from "@corvo/gen/corvo/v1/worker_pb.js";
import { FrameCheck } from "@corvo/protocol";
import { beforeAll, describe, expect, it, vi } from "vitest";
import { Slots } from "../src/api/native/slots.js";
import { type Clients, clients, serve, type TestServer } from "./harness.js";
import { type Frame, Stream } from "./lifecycle-stream.js";

let server: TestServer;
let rpc: Clients;
beforeAll(async () => {
  server = await serve({ "read-view": "false", "idle-fetch-sleep": "20ms" });
  ({ rpc } = server);
});

const absent = "job_18ea0fd52f904a40ffffffffff";
const state = async (jobId: string): Promise<JobState | undefined> => (await rpc.job.getJob({ jobId })).job?.state;

describe.each(["connect", "grpc"] as const)("StreamLifecycle over %s", (protocol) => {
  const q = `life-${protocol}`;
  let client: Clients["worker"];
  let stream: Stream;
  beforeAll(() => {
    client = clients(server.url, protocol).worker;
    stream = new Stream(client);
  });

  it("adds, then fetches, then completes: one answer per frame, same request id", async () => {
    const added = await stream.ask({
      requestId: 1n,
      enqueues: [
        { queue: q, payloadJson: '{"n":1}' },
        { queue: q, priority: "critical" },
      ],
    });
    expect(added).toMatchObject({
      requestId: 1n,
      error: "",
      acked: 0,
      jobs: [],
      enqueueOutcomes: [EnqueueOutcome.PENDING, EnqueueOutcome.PENDING],
    });
    const fetched = await stream.ask({
      requestId: 2n,
      queues: [q],
      workerId: "w",
      hostname: "h",
      leaseDuration: 9,
      fetchCount: 5,
    });
    expect(fetched.requestId).toBe(2n);
    expect(fetched.jobs.map((job) => job.jobId)).toEqual([added.enqueuedJobIds[1], added.enqueuedJobIds[0]]);
    expect(fetched.jobs[1]).toMatchObject({
      queue: q,
      payloadJson: '{"n":1}',
      attempt: 1,
      maxRetries: 3,
      leaseDuration: 9,
    });
    const acked = await stream.ask({
      requestId: 3n,
      acks: fetched.jobs.map(({ jobId, fence }) => ({ jobId, fence, resultJson: "1" })),
    });
    expect(acked).toMatchObject({ requestId: 3n, acked: 2, error: "", outcomes: [AckOutcome.ACKED, AckOutcome.ACKED] });
    expect(await state(added.enqueuedJobIds[0])).toBe(JobState.COMPLETED);
  });

  it("answers frames sent ahead in their order", async () => {
    stream.send(
      ...Array.from({ length: 50 }, (_, i) => ({ requestId: BigInt(100 + i), enqueues: [{ queue: `${q}-order` }] })),
    );
    for (let i = 0; i < 50; i++) expect((await stream.next())?.requestId).toBe(BigInt(100 + i));
  });

  it("within a frame acks come first, then the fetch, then the enqueues", async () => {
    const queue = `${q}-parts`;
    await rpc.queue.setConcurrency({ name: queue, max: 1 });
    await rpc.worker.enqueueBatch({ jobs: [{ queue }, { queue }] });
    const first = await stream.ask({ queues: [queue], fetchCount: 5 });
    expect(first.jobs).toHaveLength(1);
    // The acknowledgement frees the only slot, which the fetch uses. The fetch does not see the new job of its own
    // frame.
    const second = await stream.ask({
      queues: [queue],
      fetchCount: 5,
      acks: [{ jobId: first.jobs[0].jobId }],
      enqueues: [{ queue, priority: "critical" }],
    });
    expect(second).toMatchObject({ acked: 1, error: "" });
    expect(second.jobs.map((job) => job.jobId)).not.toContain(second.enqueuedJobIds[0]);
    expect(second.jobs).toHaveLength(1);
    expect(
      (await stream.ask({ queues: [queue], fetchCount: 5, acks: [{ jobId: second.jobs[0].jobId }] })).jobs[0].jobId,
    ).toBe(second.enqueuedJobIds[0]);
  });

  it("counts what was really completed; acknowledgements of others' jobs are no error", async () => {
    const queue = `${q}-count`;
    await rpc.worker.enqueueBatch({ jobs: [{ queue }, { queue }] });
    const { jobs } = await stream.ask({ queues: [queue], fetchCount: 2 });
    const answer = await stream.ask({
      acks: [
        { jobId: jobs[0].jobId },
        { jobId: jobs[0].jobId },
        { jobId: absent },
        { jobId: jobs[1].jobId, fence: jobs[1].fence + 7n },
      ],
    });
    expect(answer).toMatchObject({
      acked: 1,
      error: "",
      outcomes: [AckOutcome.ACKED, AckOutcome.NOT_ACTIVE, AckOutcome.NOT_FOUND, AckOutcome.STALE_FENCE],
    });
    expect(await state(jobs[1].jobId)).toBe(JobState.ACTIVE);
  });

  it("says the first error and does the rest", async () => {
    const queue = `${q}-errors`;
    await rpc.worker.enqueue({ queue });
    const { jobs } = await stream.ask({ queues: [queue], fetchCount: 1 });
    // A stream is slowed down after an invalid frame, so each of these frames has a stream of its own.
    const ask = async (frame: Frame) => {
      const own = new Stream(client);
      const response = await own.ask(frame);
      own.end();
      await own.next();
      return response;
    };
    const answer = await ask({
      requestId: 9n,
      acks: [{ jobId: "" }, { jobId: jobs[0].jobId }],
      fetchCount: 1,
      enqueues: [{ queue: "" }, { queue }, { queue, payloadJson: "{" }],
    });
    expect(answer).toMatchObject({
      requestId: 9n,
      error: "ack: job_id is required",
      acked: 1,
      outcomes: [AckOutcome.REFUSED, AckOutcome.ACKED],
      enqueueOutcomes: [EnqueueOutcome.REFUSED, EnqueueOutcome.PENDING, EnqueueOutcome.REFUSED],
    });
    expect(answer.enqueuedJobIds).toHaveLength(1);
    expect((await ask({ fetchCount: 1 })).error).toBe("fetch: at least one queue is required");
    expect((await ask({ enqueues: [{ queue: "" }] })).error).toBe("enqueue: queue is required");
    expect((await ask({ enqueues: [{ queue, payloadJson: "nope" }] })).error).toMatch(
      /^enqueue: The field "payload_json" must contain valid JSON/,
    );
    expect((await ask({ enqueues: [{ queue, payloadJson: JSON.stringify("x".repeat(3_999_999)) }] })).error).toBe(
      "enqueue: payload too large: 4000001 bytes (max 4000000)",
    );
  });

  it("an empty frame is answered empty, at once", async () => {
    expect(await stream.ask({ requestId: 77n })).toMatchObject({
      requestId: 77n,
      error: "",
      acked: 0,
      jobs: [],
      enqueuedJobIds: [],
    });
  });

  it("items honour every option of an enqueue, unique keys and request ids among them", async () => {
    const queue = `${q}-options`;
    const item = { queue, uniqueKey: "k", maxRetries: 1, tagsJson: '{"t":1}' };
    const first = await stream.ask({ enqueues: [item, item, { queue, requestId: `${q}-r1` }] });
    expect(first.enqueueOutcomes).toEqual([EnqueueOutcome.PENDING, EnqueueOutcome.DUPLICATE, EnqueueOutcome.PENDING]);
    expect(first.enqueuedJobIds[1]).toBe(first.enqueuedJobIds[0]);
    expect((await stream.ask({ enqueues: [{ queue, requestId: `${q}-r1` }] })).enqueuedJobIds).toEqual([
      first.enqueuedJobIds[2],
    ]);
    expect((await rpc.job.getJob({ jobId: first.enqueuedJobIds[0] })).job).toMatchObject({
      maxRetries: 1,
      tagsJson: '{"t":1}',
      uniqueKey: "k",
    });
  });

  it("ends when the caller ends it, after the last answer", async () => {
    stream.send({ requestId: 500n, enqueues: [{ queue: `${q}-last` }] });
    stream.end();
    expect((await stream.next())?.requestId).toBe(500n);
    expect(await stream.next()).toBeUndefined();
  });
});

/** Values of the server's own counters. */
async function metric(name: string): Promise<number> {
  return Number(new RegExp(`^${name} (\\S+)$`, "m").exec((await server.rest.get("metrics")).text)?.[1]);
}
/** Asks again and again. The server has no signal for what happens on a connection. */
async function until(done: () => Promise<boolean>): Promise<void> {
  while (!(await done()));
}

describe("pacing and waiting", () => {
  it("an idle fetch is answered after the idle sleep, one with wait_ms when a job comes or its time is over", async () => {
    const stream = new Stream(rpc.worker);
    for (const [waitMs, sleepsMs] of [
      [0, 20],
      [150, 150],
    ]) {
      const response = stream.ask({ queues: ["idle"], fetchCount: 1, waitMs });
      await server.clock.whenTimerIsSet(sleepsMs);
      await server.advance(sleepsMs);
      expect((await response).jobs).toEqual([]);
    }
    const waiting = stream.ask({ queues: ["idle"], fetchCount: 1, waitMs: 60_000 });
    await server.whenFetchesWait();
    const { jobId } = await rpc.worker.enqueue({ queue: "idle" });
    expect((await waiting).jobs[0].jobId).toBe(jobId);
    expect(await metric("corvo_lifecycle_idle_fetch_total")).toBeGreaterThanOrEqual(2);
    stream.end();
    expect(await stream.next()).toBeUndefined();
  });

  it("a caller that leaves while its frame waits fetches nothing", async () => {
    const stream = new Stream(rpc.worker);
    const waiting = stream.ask({ queues: ["leave"], fetchCount: 1, waitMs: 60_000 }).catch(() => "gone");
    await server.whenFetchesWait();
    stream.cancel();
    expect(await waiting).toBe("gone");
    await server.whenFetchesWait(0);
    const { jobId } = await rpc.worker.enqueue({ queue: "leave" });
    expect(await state(jobId)).toBe(JobState.PENDING);
    await until(async () => (await metric("corvo_lifecycle_streams_open")) === 0);
  });

  it("a frame whose stream ends while it waits for its turn is not executed", async () => {
    const { take } = Slots.prototype;
    const steps = new EventEmitter();
    const waiting = once(steps, "waiting");
    const held = vi.spyOn(Slots.prototype, "take").mockImplementationOnce(async function (this: Slots, namespace) {
      steps.emit("waiting");
      await once(steps, "go");
      await take.call(this, namespace);
    });
    const stream = new Stream(rpc.worker);
    const answer = stream.ask({ enqueues: [{ queue: "too-late" }] }).catch(() => "gone");
    await waiting;
    stream.cancel();
    expect(await answer).toBe("gone");
    await until(async () => (await metric("corvo_lifecycle_streams_open")) === 0);
    steps.emit("go");
    held.mockRestore();
    const { jobId } = await rpc.worker.enqueue({ queue: "too-late" });
    const { jobs } = await rpc.worker.fetchBatch({ queues: ["too-late"], count: 2 });
    expect(jobs.map((job) => job.jobId)).toEqual([jobId]);
  });

  it("frames are spaced by --stream-max-fps, and a stream that sends bad frames is slowed down, never closed", async () => {
    const slow = await serve({ "read-view": "false", "stream-max-fps": "100", "idle-fetch-sleep": "0s" });
    const stream = new Stream(slow.rpc.worker);
    const askAfter = async (delayMs: number, frame: Frame) => {
      const response = stream.ask(frame);
      await slow.clock.whenTimerIsSet(delayMs);
      slow.clock.advance(delayMs);
      return response;
    };
    await stream.ask({});
    for (let i = 0; i < 3; i++) await askAfter(10, {});
    // Each invalid frame adds 5 ms to the delay of the next frame, and a valid one ends that.
    for (let invalid = 0; invalid < 10; invalid++) await askAfter(10 + 5 * invalid, { enqueues: [{}] });
    expect((await askAfter(60, { requestId: 1n })).requestId).toBe(1n);
    await askAfter(10, {});
    stream.end();
    await stream.next();
    await slow.stop();
  });

  it("more streams than --stream-max-open are refused with a hint, until one ends", async () => {
    const small = await serve({ "read-view": "false", "stream-max-open": "2" });
    const open = [new Stream(small.rpc.worker), new Stream(small.rpc.worker)];
    for (const stream of open) await stream.ask({});
    const third = new Stream(small.rpc.worker);
    const error = await third.ask({}).catch((thrown) => ConnectError.from(thrown));
    expect(error).toMatchObject({
      code: Code.ResourceExhausted,
      rawMessage: expect.stringContaining("too many open lifecycle streams"),
    });
    open[0].end();
    expect(await open[0].next()).toBeUndefined();
    expect((await new Stream(small.rpc.worker).ask({ requestId: 4n })).requestId).toBe(4n);
    await small.stop();
  });

  it("a worker that does not read its responses holds no slot", async () => {
    const small = await serve({ "read-view": "false", "stream-max-inflight": "1" });
    const payload = { x: "a".repeat(250_000) };
    await small.rest.post("enqueue/batch", { jobs: [1, 2, 3].map(() => ({ queue: "large", payload })) });
    const session = connect(small.url, { settings: { initialWindowSize: 0 } });
    const unread = session.request({
      ":method": "POST",
      ":path": "/corvo.v1.WorkerService/StreamLifecycle",
      "content-type": "application/connect+json",
    });
    const frame = Buffer.from(JSON.stringify({ requestId: "1", queues: ["large"], workerId: "w", fetchCount: 3 }));
    const head = Buffer.alloc(5);
    head.writeUInt32BE(frame.length, 1);
    unread.write(Buffer.concat([head, frame]));
    await until(async () => (await small.rest.get("queues")).json[0].active === 3);
    const worker = new Stream(small.rpc.worker);
    expect((await worker.ask({ enqueues: [{ queue: "q" }] })).enqueuedJobIds).toHaveLength(1);
    worker.end();
    unread.on("error", () => {}).close();
    await new Promise((resolve) => session.close(() => resolve(undefined)));
    await small.stop();
  });

  it("sleeping frames hold no slot: others work although as many sleep as --stream-max-inflight allows", async () => {
    const small = await serve({ "read-view": "false", "stream-max-inflight": "1" });
    const sleeper = new Stream(small.rpc.worker);
    const asleep = sleeper.ask({ queues: ["slot"], fetchCount: 1, waitMs: 60_000 });
    await small.whenFetchesWait();
    const worker = new Stream(small.rpc.worker);
    const { enqueuedJobIds } = await worker.ask({ enqueues: [{ queue: "slot" }] });
    expect((await asleep).jobs[0].jobId).toBe(enqueuedJobIds[0]);
    expect((await small.rest.get("metrics")).text).toContain("corvo_lifecycle_frames_inflight 0");
    await small.stop();
  });

  it("counts streams and frames", async () => {
    const [opened, frames] = [
      await metric("corvo_lifecycle_streams_total"),
      await metric("corvo_lifecycle_frames_total"),
    ];
    const stream = new Stream(rpc.worker);
    await stream.ask({ enqueues: [{ queue: "counted" }] });
    await stream.ask({});
    expect(await metric("corvo_lifecycle_streams_total")).toBe(opened + 1);
    expect(await metric("corvo_lifecycle_frames_total")).toBe(frames + 1); // an empty frame needs no slot
    stream.end();
  });
});

describe("one exchange as an ordinary POST", () => {
  const path = "/corvo.v1.WorkerService/StreamLifecycle";
  const json = { "content-type": "application/json" };

  it("one JSON frame over HTTP/1.1: add, fetch, complete", async () => {
    const added = await server.rest.post(
      path,
      { requestId: 1, enqueues: [{ queue: "single", payloadJson: '{"a":1}' }] },
      json,
    );
    expect([added.status, added.json]).toMatchObject([200, { requestId: "1", enqueuedJobIds: [expect.any(String)] }]);
    const fetched = await server.rest.post(
      path,
      { requestId: "2", queues: ["single"], workerId: "ts", fetchCount: 3, leaseDuration: 30 },
      json,
    );
    expect(fetched.json.jobs).toEqual([
      {
        jobId: added.json.enqueuedJobIds[0],
        queue: "single",
        payloadJson: '{"a":1}',
        attempt: 1,
        maxRetries: 3,
        leaseDuration: 30,
        fence: expect.any(String),
      },
    ]);
    const acked = await server.rest.post(path, { acks: [{ jobId: added.json.enqueuedJobIds[0] }] }, json);
    expect(acked.json.acked).toBe(1);
    expect(await state(added.json.enqueuedJobIds[0])).toBe(JobState.COMPLETED);
  });

  it("errors are Connect's", async () => {
    const answer = await server.rest.post(path, "{", json);
    expect([answer.status, answer.json.code]).toEqual([400, "invalid_argument"]);
    expect((await server.rest.post(path, "{}", { "content-type": "application/connect+json" })).status).toBe(505);
  });
});

it("an idle stream keeps nothing of its last frame", async () => {
  const check = vi.spyOn(FrameCheck.prototype, "check");
  const stream = new Stream(rpc.worker);
  await stream.ask({ hostname: "h".repeat(100_000) });
  const [used] = check.mock.contexts as FrameCheck[];
  check.mockRestore();
  expect([used.bytes.length, used.frame.buf.length]).toEqual([0, 0]);
  stream.cancel();
});
