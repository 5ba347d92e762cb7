// A call in a frame of `StreamCalls` behaves as it does alone. conformance/sdks/cases/call-frames.yaml tests the SDKs' side.
import {
  create,
  type DescMethodUnary,
  fromBinary,
  getOption,
  type MessageInitShape,
  toBinary,
} from "@bufbuild/protobuf";
import { Code, createClient } from "@connectrpc/connect";
import { short } from "@corvo/gen/corvo/options/v1/short_pb.js";
import {
  type CallResult,
  CallService,
  StreamCallsRequestSchema,
  StreamCallsResponseSchema,
} from "@corvo/gen/corvo/v1/call_pb.js";
import { GetJobResponseSchema, JobService, JobState } from "@corvo/gen/corvo/v1/job_pb.js";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { methodPath } from "@corvo/transport";
import { describe, expect, test, vi } from "vitest";
import { slowReadMs } from "../../packages/transport/src/rpc/frames/call-frame.js";
import { FramedCall } from "../../packages/transport/src/rpc/frames/framed-call.js";
import { StreamCall } from "../../packages/transport/src/rpc/native/stream.js";
import { accesses } from "./all-methods.js";
import { AuthServer, admin, as } from "./auth-server.js";
import { targetOf } from "./call-any.js";
import { clients, serve } from "./harness.js";
import { pair } from "./members.js";
import { nextCall } from "./next-call.js";
import { withoutSearch } from "./small-files.js";

type Headers = Record<string, string>;
type Sent = { method: string; request: Uint8Array; timeoutMs?: number };

const framed = <M extends DescMethodUnary>(method: M, request: MessageInitShape<M["input"]>): Sent => ({
  method: methodPath(method),
  request: toBinary(method.input, create(method.input, request)),
});
const get = (jobId: string) => framed(JobService.method.getJob, { jobId });
const cancel = (jobId: string, requestId = "") => framed(JobService.method.cancelJob, { jobId, requestId });
/** This read waits for a log index that the server does not reach. */
const slowGet = (jobId: string) => framed(JobService.method.getJob, { jobId, minIndex: 50_000n });
const jobIn = ({ response }: CallResult) => fromBinary(GetJobResponseSchema, response).job;
const outcomeOf = ({ callAlone, error }: CallResult) =>
  callAlone ? "alone" : error ? error.reason || error.code : "ok";
const missingId = "job_18000000000000000000000001";

function request(url: string, { method, request }: Sent, headers: Headers = {}): Promise<Response> {
  const init = { headers: { "content-type": "application/proto", ...headers }, body: Buffer.from(request) };
  return fetch(url + method, { method: "POST", ...init });
}

function postFrame(url: string, calls: Sent[], headers: Headers = {}): Promise<Response> {
  const frame = toBinary(StreamCallsRequestSchema, create(StreamCallsRequestSchema, { calls }));
  return request(url, { method: methodPath(CallService.method.streamCalls), request: frame }, headers);
}

async function post(url: string, calls: Sent[], headers: Headers = {}): Promise<CallResult[]> {
  const response = await postFrame(url, calls, headers);
  expect(response.status).toBe(200);
  return fromBinary(StreamCallsResponseSchema, await response.bytes()).results;
}

/** Opens a stream. `next` sends a frame, and resolves with its results. */
function open(url: string, headers: Headers = {}, protocol: "connect" | "grpc" = "connect") {
  const { readable, writable } = new TransformStream<{ frameId: number; calls: Sent[] }>();
  const frames = writable.getWriter();
  const client = createClient(CallService, targetOf(url).rpc.get(protocol)!);
  const sent = (async function* () {
    yield* readable;
  })();
  const responses = client.streamCalls(sent, { headers })[Symbol.asyncIterator]();
  let frameId = 0;
  return {
    async next(...calls: Sent[]): Promise<CallResult[]> {
      void frames.write({ frameId: ++frameId, calls }).catch(() => {});
      const { value } = await responses.next();
      expect(value.frameId).toBe(frameId);
      return value.results;
    },
    ended: () => responses.next(),
  };
}

describe("on one node", () => {
  const auth = new AuthServer(withoutSearch);
  const add = (queue: string, payloadJson = "1") =>
    auth.server.rpc.worker.enqueue({ queue, payloadJson }, { headers: admin }).then(({ jobId }) => jobId);
  const outcomes = async (calls: Sent[], headers: Headers = admin) =>
    (await post(auth.server.url, calls, headers)).map(outcomeOf);

  test.each(["connect", "grpc"] as const)("each call on a %s stream has its own result", async (protocol) => {
    const [first, second] = [await add("own"), await add("own")];
    const stream = open(auth.server.url, admin, protocol);
    expect(await stream.next()).toEqual([]);
    const changes = await stream.next(cancel(first), cancel(missingId), cancel(""));
    expect(changes.map(({ error }) => error?.code)).toEqual([undefined, "not_found", "invalid_argument"]);
    const reads = await stream.next(get(first), get(missingId), get(second));
    expect(reads.map((result) => jobIn(result)?.state)).toEqual([JobState.CANCELLED, undefined, JobState.PENDING]);
  });

  const shortMethods = accesses.map(({ method }) => method as DescMethodUnary).filter((one) => getOption(one, short));

  test.each(["readonly", "worker", "app", "on-call", "operator", "admin", "nothing"])(
    "a key with the role %s gets what it gets alone from every short method",
    async (role) => {
      await auth.call(
        "POST",
        "/auth/roles",
        { name: "nothing", permissions: [{ resource: "x", actions: ["read"] }] },
        admin,
      );
      const key = as(await auth.newKey({ name: role, role }));
      expect(shortMethods.length).toBeGreaterThan(10);
      for (const method of shortMethods) {
        const sent = framed(method, "jobId" in method.input.field ? { jobId: missingId } : {});
        const alone = await request(auth.server.url, sent, key);
        const { code, message } = (await alone.json()) as Record<string, string>;
        const [{ error, headers }] = await post(auth.server.url, [sent], key);
        expect([method.name, error?.code, error?.message]).toEqual([method.name, code, message]);
        expect(headers.some(({ name }) => name === "corvo-log-index")).toBe(alone.headers.has("corvo-log-index"));
      }
    },
  );

  test("a frame needs a valid key, and a call sees only that key's queues and namespace", async () => {
    const [inside, outside] = [await add("inside"), await add("outside")];
    expect((await postFrame(auth.server.url, [get(inside)])).status).toBe(401);
    const scoped = as(await auth.newKey({ name: "scoped", role: "app", queue_scope: "inside" }));
    expect(await outcomes([get(inside), get(outside)], scoped)).toEqual(["ok", "NOT_FOUND"]);
    expect(await outcomes([get(inside)], { ...admin, "x-corvo-namespace": "other" })).toEqual(["NOT_FOUND"]);
  });

  test("an unknown field fails only its own call, and an unknown field of the frame fails the frame", async () => {
    const jobId = await add("unknown");
    const unknownField = Uint8Array.of(0xf8, 0x7f, 1);
    const newer = { ...cancel(jobId), request: Buffer.concat([cancel(jobId).request, unknownField]) };
    const [rejected, accepted] = await post(auth.server.url, [newer, cancel(jobId)], admin);
    expect([rejected.error?.code, accepted.error]).toEqual([expect.any(String), undefined]);
    const method = methodPath(CallService.method.streamCalls);
    for (const bytes of [unknownField, Uint8Array.of(0x12, 9)])
      expect((await request(auth.server.url, { method, request: bytes }, admin)).ok).toBe(false);
  });

  test("a frame with too many calls is rejected whole", async () => {
    const jobId = await add("many");
    expect(await outcomes(Array(128).fill(get(jobId)))).toEqual(Array(128).fill("ok"));
    const response = await postFrame(auth.server.url, Array(129).fill(cancel(jobId)), admin);
    expect(await response.json()).toMatchObject({ message: expect.stringContaining("at most 128 calls") });
    expect(jobIn((await post(auth.server.url, [get(jobId)], admin))[0])?.state).toBe(JobState.PENDING);
  });

  test("changes share a log entry, take effect once for their request ID, and are audited and counted", async () => {
    const ids = [await add("audited"), await add("audited")];
    const deletes = ids.map((jobId) => framed(JobService.method.deleteJob, { jobId, requestId: jobId }));
    expect(await outcomes(deletes)).toEqual(["ok", "ok"]);
    expect(await outcomes(deletes)).toEqual(["ok", "ok"]);
    await auth.server.idle();
    const log = JSON.stringify((await auth.call("GET", "/audit-logs", undefined, admin)).json);
    for (const id of ids) expect(log).toContain(id);

    const metrics = async () => (await auth.call("GET", "/metrics", undefined, admin)).json as string;
    const count = async (series: RegExp) => Number(series.exec(await metrics())?.[1] ?? 0);
    const [requests, entries] = [
      /^corvo_http_requests_total\{.*\/CancelJob".* (\d+)$/m,
      /^corvo_log_entries_total (\d+)$/m,
    ];
    const pending = await Promise.all(Array.from({ length: 20 }, () => add("audited")));
    const before = [await count(requests), await count(entries)];
    expect(await outcomes(pending.map((id) => cancel(id)))).toEqual(Array(20).fill("ok"));
    expect((await count(requests)) - before[0]).toBe(20);
    expect((await count(entries)) - before[1]).toBeLessThan(5);
  });

  test("a method that is not short, a read among changes, and a large read among others must go alone", async () => {
    const [small, large] = [await add("alone"), await add("alone", JSON.stringify("x".repeat(70_000)))];
    const enqueue = framed(WorkerService.method.enqueue, { queue: "never" });
    const unknown = { method: "/corvo.v1.JobService/Later", request: new Uint8Array() };
    expect(await outcomes([enqueue, unknown, get(small)])).toEqual(["alone", "alone", "ok"]);
    expect(await outcomes([get(large), get(small)])).toEqual(["alone", "ok"]);
    expect(await outcomes([get(large)])).toEqual(["ok"]);
    expect(await outcomes([get(small), cancel(small)])).toEqual(["alone", "ok"]);
  });

  /** Sends a frame, and moves the clock when the read of `missingId` has ended. */
  async function afterFirstResult(calls: Sent[], ms: number): Promise<string[]> {
    const hasFailed = nextCall(FramedCall.prototype, "addHeader", (name) => name === "x-request-id");
    const results = outcomes([get(missingId), ...calls]);
    await hasFailed;
    auth.server.clock.advance(ms);
    return (await results).slice(1);
  }

  test("a slow read is handed back, so that the others do not wait for it", async () => {
    expect(await afterFirstResult([slowGet(missingId)], slowReadMs)).toEqual(["alone"]);
  });

  test("each call has its own deadline", async () => {
    const within = (timeoutMs: number) => ({ ...slowGet(missingId), timeoutMs });
    const results = await afterFirstResult([within(10), within(60_000), within(5)], 3 * slowReadMs);
    expect(results).toEqual(["deadline_exceeded", "alone", "deadline_exceeded"]);
  });

  test("a stream ends when its key is deleted, but only after its frame has its response", async () => {
    const key = await auth.newKey({ name: "leaving", role: "app" });
    const stream = open(auth.server.url, as(key));
    const hasStarted = nextCall(FramedCall.prototype, "start");
    const results = stream.next({ ...slowGet(missingId), timeoutMs: 100 });
    await hasStarted;
    const keys = (await auth.call("GET", "/auth/keys", undefined, admin)).json as Record<string, string>[];
    const { key_hash } = keys.find(({ name }) => name === "leaving")!;
    expect((await auth.call("DELETE", "/auth/keys", { key_hash }, admin)).status).toBe(200);
    await auth.server.advance(100);
    expect((await results).map(outcomeOf)).toEqual(["deadline_exceeded"]);
    await auth.server.advance(1000);
    await expect(stream.ended()).rejects.toMatchObject({ code: Code.Unauthenticated });
  });
});

test("each call counts against the rate limit, and a read that is handed back counts once", async () => {
  const { url, rpc } = await serve({ ...withoutSearch, "rate-limit-read-burst": "3", "rate-limit-read-rps": "1" });
  const { jobId: large } = await rpc.worker.enqueue({ queue: "q", payloadJson: JSON.stringify("x".repeat(70_000)) });
  const results = await post(url, [get(large), get(missingId), get(missingId), get(missingId)]);
  expect(results.map(outcomeOf)).toEqual(["alone", "NOT_FOUND", "NOT_FOUND", "RATE_LIMITED"]);
  expect(results[3].error?.retryAfterMs).toBe(1000);
  // Only a request of its own can use what the first read has paid.
  expect((await post(url, [get(large)])).map(outcomeOf)).toEqual(["RATE_LIMITED"]);
  expect((await request(url, get(large))).status).toBe(200);
  expect((await request(url, get(large))).status).toBe(429);
});

test("a shutdown lets a frame finish", async () => {
  const server = await serve(withoutSearch);
  const stream = open(server.url);
  const hasStarted = nextCall(FramedCall.prototype, "start");
  const results = stream.next({ ...slowGet(missingId), timeoutMs: 100 });
  await hasStarted;
  const isShuttingDown = nextCall(StreamCall.prototype, "shutdown");
  const stopped = server.stop();
  await isShuttingDown;
  server.clock.advance(100);
  expect((await results).map(outcomeOf)).toEqual(["deadline_exceeded"]);
  await expect(stream.ended()).rejects.toMatchObject({ code: Code.Unavailable });
  await stopped;
});

describe("in a cluster", () => {
  test("a follower forwards frames and names the leader, which confirms all reads of a frame at once", async () => {
    const { leader, follower } = await pair();
    const { jobId } = await clients(leader.clientUrl).worker.enqueue({ queue: "q" });
    const response = await postFrame(follower.clientUrl, [cancel(jobId)]);
    expect(response.headers.get("corvo-leader")).toBe(leader.clientUrl);
    const reads = await open(follower.clientUrl).next(...Array(20).fill(get(jobId)));
    expect(reads.map((result) => jobIn(result)?.state)).toEqual(Array(20).fill(JobState.CANCELLED));
    expect(leader.cluster.confirmations).toBe(1);
  });

  test.each([
    { what: "read", call: get, lose: (node: Node) => void (node.cluster.isConfirmed = false) },
    { what: "change", call: cancel, lose: (node: Node) => node.stepDown() },
  ])("a node that may no longer lead hands back a $what, and ends the stream", async ({ call, lose }) => {
    const { leader } = await pair();
    const { jobId } = await clients(leader.clientUrl).worker.enqueue({ queue: "q" });
    const stream = open(leader.clientUrl);
    await stream.next();
    const start = vi.spyOn(FramedCall.prototype, "start");
    lose(leader);
    expect((await stream.next(call(jobId))).map(outcomeOf)).toEqual(["alone"]);
    expect(start).not.toHaveBeenCalled();
    start.mockRestore();
    await expect(stream.ended()).rejects.toThrow("The leader has changed");
  });
});

type Node = Awaited<ReturnType<typeof pair>>["leader"];
