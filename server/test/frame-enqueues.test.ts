// The SDKs send single enqueues in frames, so a job in a frame must be treated as its own call would be.
import { Code, ConnectError } from "@connectrpc/connect";
import { AckOutcome, EnqueueOutcome, ErrorDetailSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { Verb } from "@corvo/protocol";
import { Replica } from "@corvo/replica";
import { OpenLimit, rejected } from "@corvo/transport";
import { expect, onTestFinished, test, vi } from "vitest";
import { AuthServer, admin, as } from "./auth-server.js";
import { Stream } from "./lifecycle-stream.js";
import { withoutSearch } from "./small-files.js";

const auth = new AuthServer({ ...withoutSearch, "stream-max-open": "8" });
const { call, newKey } = auth;
const { PENDING, REFUSED } = EnqueueOutcome;

function open(headers: Record<string, string>): Stream {
  const stream = new Stream(auth.server.rpc.worker, headers);
  onTestFinished(() => stream.cancel());
  return stream;
}

/** Sends one frame as a unary call, and returns the response or the error. */
async function post(frame: object, headers: Record<string, string>): Promise<unknown> {
  const response = await fetch(`${auth.server.url}/corvo.v1.WorkerService/StreamLifecycle`, {
    method: "POST",
    headers: { "content-type": "application/json", ...headers },
    body: JSON.stringify(frame),
  });
  return response.json();
}

async function logIndex(): Promise<string | null> {
  await auth.server.idle();
  return (await call("GET", "/queues", undefined, admin)).headers.get("corvo-log-index");
}

test("a key that may only enqueue can use the stream for that and for nothing else", async () => {
  const permissions = [{ resource: "enqueue", actions: ["write"] }];
  await call("POST", "/auth/roles", { name: "producer", permissions }, admin);
  const key = as(await newKey({ name: "producer", role: "producer" }));
  const stream = open(key);
  const before = await logIndex();
  expect(await stream.ask({ requestId: 1n })).toMatchObject({ requestId: 1n, error: "" });
  expect(await logIndex()).toBe(before);
  const added = await stream.ask({ enqueues: [{ queue: "produced" }] });
  expect([added.enqueueOutcomes, String(added.logIndex)]).toEqual([[PENDING], await logIndex()]);
  await expect(stream.ask({ queues: ["produced"], fetchCount: 1 })).rejects.toThrow(/fetch:write is needed/);
  await expect(open(key).ask({ cancelFetch: "other" })).rejects.toThrow(/fetch:write is needed/);
  await expect(open(key).ask({ workerId: "w", watchLeases: 0n })).rejects.toThrow(/fetch:write is needed/);
  await expect(open(key).ask({ acks: [{ jobId: added.enqueuedJobIds[0] }] })).rejects.toThrow(/ack:write is needed/);
  expect(auth.server.lines.filter((line) => line.includes("permission denied principal=producer"))).toHaveLength(4);
});

test("a key that may not enqueue never gets the response to another's enqueue, even above its rate limit", async () => {
  await call("POST", "/namespaces", { name: "replayed" }, admin);
  await call("PUT", "/namespaces/replayed/rate-limit", { write_rps: 1, write_burst: 1 }, admin);
  await call("POST", "/auth/roles", { name: "consumer", permissions: [{ resource: "fetch", actions: ["*"] }] }, admin);
  const key = as(await newKey({ name: "consumer", role: "consumer", namespace: "replayed" }));
  const frame = { retryId: "known", enqueues: [{ queue: "q" }] };
  await post(frame, { ...admin, "x-corvo-namespace": "replayed" });
  // An error for the job would claim that it has not been added.
  expect(await post(frame, key)).toEqual({
    error: expect.any(String),
    frameError: expect.objectContaining({ reason: "FORBIDDEN" }),
  });
  expect(await post(frame, key)).toMatchObject({ frameError: { reason: "RATE_LIMITED" } });
});

test("each rejected job gets the error of a single enqueue, and the others are added", async () => {
  const headers = as(await newKey({ name: "scoped", role: "worker", queue_scope: "mail.*" }));
  await call("POST", "/queues/mail.full/depth", { max: 1 }, admin);
  await call("POST", "/enqueue", { queue: "mail.full" }, admin);
  const enqueues = [
    { queue: "other" },
    { queue: "mail.ok" },
    { queue: "mail.ok", payloadJson: "{" },
    { queue: "mail.full" },
    { queue: "" },
    { queue: "mail.ok", batchId: "batch_1" },
    { queue: "mail.ok" },
  ];
  const alone = [];
  for (const job of enqueues) {
    const error = await auth.server.rpc.worker.enqueue(job, { headers }).then(() => undefined, ConnectError.from);
    if (error === undefined) continue;
    const [{ reason, field, retryAfterMs }] = error.findDetails(ErrorDetailSchema);
    const code = Code[error.code].replace(/\B([A-Z])/g, "_$1").toLowerCase();
    alone.push({ code, message: error.rawMessage, reason, field, retryAfterMs });
  }
  const stream = open(headers);
  const frame = { retryId: "mixed", enqueues };
  const response = await stream.ask(frame);
  expect(response.enqueueOutcomes).toEqual([REFUSED, PENDING, REFUSED, REFUSED, REFUSED, REFUSED, PENDING]);
  expect(response.enqueueErrors).toMatchObject(alone);
  expect(response.enqueuedJobIds).toHaveLength(2);
  // The clock stands still, so this also shows that the invalid jobs do not delay the next frame.
  expect(await stream.ask(frame)).toEqual(response);
});

test("an invalid ack and an invalid fetch have errors of their own, and a valid ack stores its artifacts", async () => {
  const stream = open(admin);
  await stream.ask({ enqueues: [{ queue: "acked" }] });
  const [{ jobId }] = (await stream.ask({ queues: ["acked"], fetchCount: 1 })).jobs;
  const artifacts = [{ name: "report", url: "https://example.com/r.pdf" }];
  const acks = [
    { jobId, artifacts: [{ name: "no URL" }] },
    { jobId, artifacts },
  ];
  expect(await stream.ask({ acks, fetchCount: 1 })).toMatchObject({
    outcomes: [AckOutcome.REFUSED, AckOutcome.ACKED],
    ackErrors: [{ reason: "REQUIRED", field: "artifacts[0].url" }],
    fetchError: { reason: "REQUIRED", field: "queues" },
  });
  expect((await call("GET", `/jobs/${jobId}`, undefined, admin)).json.artifacts).toEqual(artifacts);
});

test("a revoked key adds no job on a stream that is already open", async () => {
  const { api_key, key_hash } = (await call("POST", "/auth/keys", { name: "gone", role: "app" }, admin)).json;
  const stream = open(as(api_key));
  await stream.ask({});
  await call("DELETE", "/auth/keys", { key_hash }, admin);
  await expect(stream.ask({ enqueues: [{ queue: "revoked" }] })).rejects.toMatchObject({ code: Code.Unauthenticated });
  expect((await call("GET", "/queues/revoked", undefined, admin)).json).toMatchObject({ pending: 0 });
});

test("jobs in frames count toward the rate limit, but a repeated frame and a fetch beside them do not", async () => {
  await call("POST", "/namespaces", { name: "limited" }, admin);
  const limit = { read_rps: 100, read_burst: 100, write_rps: 1, write_burst: 2 };
  expect((await call("PUT", "/namespaces/limited/rate-limit", limit, admin)).status).toBe(200);
  const key = as(await newKey({ name: "limited", role: "worker", namespace: "limited" }));
  const stream = open(key);
  const first = { retryId: "first", enqueues: [{ queue: "q" }, { queue: "q" }] };
  const added = await stream.ask(first);
  expect((await call("POST", "/enqueue", { queue: "q" }, key)).status).toBe(429);
  const second = { retryId: "second", enqueues: [{ queue: "q" }] };
  const limited = { code: "resource_exhausted", reason: "RATE_LIMITED", retryAfterMs: 1000 };
  expect(await stream.ask(second)).toMatchObject({ frameError: limited, enqueueOutcomes: [] });
  expect(await stream.ask(first)).toEqual(added);
  const mixed = await stream.ask({ retryId: "mixed", queues: ["q"], fetchCount: 5, enqueues: [{ queue: "q" }] });
  expect(mixed).toMatchObject({ jobs: [{}, {}], enqueueOutcomes: [REFUSED], enqueueErrors: [limited] });
  await auth.server.advance(1000);
  expect((await stream.ask(second)).enqueueOutcomes).toEqual([PENDING]);
});

test("a single frame is served when there is no room for another stream", async () => {
  await expect(async () => {
    for (let i = 0; i < 9; i++) await open(admin).ask({});
  }).rejects.toMatchObject({ code: Code.ResourceExhausted });
  const response = await post({ enqueues: [{ queue: "single" }] }, admin);
  expect(response).toMatchObject({ enqueueOutcomes: ["ENQUEUE_OUTCOME_PENDING"] });
});

test("a single frame that waits for a job counts as a waiting fetch, and ends when its key is revoked", async () => {
  const { api_key, key_hash } = (await call("POST", "/auth/keys", { name: "poller", role: "worker" }, admin)).json;
  let isFull = false;
  const enter = vi.spyOn(OpenLimit.prototype, "enter").mockImplementation(function (this: OpenLimit) {
    if (isFull) throw rejected("TOO_MANY_STREAMS", `too many ${this.what}`);
    isFull = true;
    return () => {
      isFull = false;
    };
  });
  onTestFinished(() => enter.mockRestore());
  const poll = { queues: ["polled"], fetchCount: 1, waitMs: 60_000 };
  const waiting = post(poll, as(api_key));
  await auth.server.whenFetchesWait();
  expect(isFull).toBe(true);
  expect(await post(poll, as(api_key))).toMatchObject({ message: "too many waiting fetches" });
  expect(await post({ enqueues: [{ queue: "beside" }] }, as(api_key))).toHaveProperty("enqueuedJobIds");
  await call("DELETE", "/auth/keys", { key_hash }, admin);
  expect(await waiting).toMatchObject({ code: "unauthenticated" });
  expect(isFull).toBe(false);
});

test("a single frame whose jobs are stored is not rejected if its key is revoked before the response", async () => {
  const { api_key, key_hash } = (await call("POST", "/auth/keys", { name: "late", role: "worker" }, admin)).json;
  const { submit } = Replica.prototype;
  const spy = vi.spyOn(Replica.prototype, "submit").mockImplementation(function (this: Replica, command, reply) {
    if (command.verb !== Verb.LIFECYCLE) return submit.call(this, command, reply);
    submit.call(this, command, {
      ...reply,
      respond(bytes, granted) {
        const kept = Uint8Array.from(bytes);
        void call("DELETE", "/auth/keys", { key_hash }, admin).then(() => reply.respond(kept, granted));
      },
    });
  });
  onTestFinished(() => spy.mockRestore());
  const frame = { enqueues: [{ queue: "late" }] };
  expect(await post(frame, as(api_key))).toHaveProperty("enqueuedJobIds");
  expect(await post(frame, as(api_key))).toMatchObject({ code: "unauthenticated" });
});

test("a fetch can be cancelled only from its namespace, and only for queues in the key's scope", async () => {
  const { enqueuedJobIds } = await open(admin).ask({ enqueues: [{ queue: "guarded" }] });
  await open(admin).ask({ retryId: "guarded", queues: ["guarded"], fetchCount: 1 });
  for (const limit of [{ queue_scope: "mail.*" }, { namespace: "acme" }])
    await open(as(await newKey({ name: "stranger", role: "worker", ...limit }))).ask({ cancelFetch: "guarded" });
  expect((await call("GET", `/jobs/${enqueuedJobIds[0]}`, undefined, admin)).json).toMatchObject({
    state: "active",
  });
});

test("a repeated idempotency key gets its job although the queue is full or its relations are gone", async () => {
  const { worker } = auth.server.rpc;
  const options = { headers: admin };
  await call("POST", "/queues/repeated/depth", { max: 3 }, admin);
  const batchId: string = (await call("POST", "/batch", {}, admin)).json.batch_id;
  const { jobId: gone } = await worker.enqueue({ queue: "gone" }, options);
  const jobs = [{}, { batchId }, { dependsOn: [gone] }].map((more, i) => ({
    queue: "repeated",
    idempotencyKey: `key-${i}`,
    ...more,
  }));
  // The second copy of a job in the same request needs no room either.
  const jobIds = (await worker.enqueueBatch({ jobs: [...jobs, jobs[0]] }, options)).jobIds.slice(0, 3);
  await call("POST", `/batch/${batchId}/seal`, {}, admin);
  await call("DELETE", `/jobs/${gone}`, undefined, admin);
  expect((await worker.enqueueBatch({ jobs }, options)).jobIds).toEqual(jobIds);
  expect((await open(admin).ask({ enqueues: jobs })).enqueuedJobIds).toEqual(jobIds);
  for (const [i, job] of jobs.entries()) expect((await worker.enqueue(job, options)).jobId).toBe(jobIds[i]);
});
