import { once } from "node:events";
import { request } from "node:http";
import { Code } from "@connectrpc/connect";
import { Budget, Listener, methodPath, misdirected } from "@corvo/transport";
import { beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { ConnectionGuard } from "../../packages/transport/src/limits/connection-guard.js";
import { scaled } from "../../tools/scale.js";
import { limitNames } from "../src/auth/principal.js";
import { accesses } from "./all-methods.js";
import { callAny, lettingInMs, targetOf, transports } from "./call-any.js";
import { testTokens } from "./codeq-server.js";
import { clients, type Protocol } from "./harness.js";
import { Stream } from "./lifecycle-stream.js";
import { member, type NodeState, pair } from "./members.js";
import { Rest } from "./rest.js";

let leader: NodeState;
let follower: NodeState;
beforeAll(async () => {
  ({ leader, follower } = await pair({ "read-view": "true" }));
});

const protocols: Protocol[] = ["connect", "connect json", "connect json http/1.1", "grpc", "grpc-web"];

describe.each(protocols)("%s", (protocol) => {
  test("a follower has the leader answer, errors included", async () => {
    const [here, there] = [clients(follower.clientUrl, protocol), clients(leader.clientUrl)];
    const queue = `mail-${protocol.replaceAll(/[^a-z0-9]/g, "-")}`;
    const { jobId } = await here.worker.enqueue({ queue, payloadJson: '{"a":1}' });
    expect((await there.job.getJob({ jobId })).job?.queue).toBe(queue);
    const fetched = await here.worker.fetch({ queues: [queue], workerId: "w" });
    expect(fetched.jobId).toBe(jobId);
    await here.worker.ack({ jobId });
    await expect(here.worker.ack({ jobId })).rejects.toThrow("is not active");
    await expect(here.worker.enqueue({ queue: "" })).rejects.toThrow("[invalid_argument] queue");
  });

  test("leader and follower read an empty request", async () => {
    for (const { clientUrl } of [leader, follower]) {
      const { queue, worker } = clients(clientUrl, protocol);
      expect(await queue.listQueues({})).toBeDefined();
      await expect(worker.enqueue({})).rejects.toThrow("queue");
    }
  });

  test("events come through a follower, and its client can stop them", async () => {
    const here = clients(follower.clientUrl, protocol);
    const queue = `events-${protocols.indexOf(protocol)}`;
    const abort = new AbortController();
    const seen: string[] = [];
    const { jobId } = await here.worker.enqueue({ queue });
    for await (const event of here.worker.subscribe({ queues: [queue] }, { signal: abort.signal })) {
      if (event.jobId !== "") seen.push(event.jobId);
      if (seen.length === 1) break;
    }
    expect(seen).toEqual([jobId]);
  });
});

describe("REST", () => {
  test("a follower has the leader answer, errors included", async () => {
    const [here, there] = [new Rest(follower.port), new Rest(leader.port)];
    const made = await here.post("enqueue", { queue: "rest" });
    expect(made.status).toBe(201);
    expect((await there.get(`jobs/${made.json.job_id}`)).json.queue).toBe("rest");
    const { status, headers, json } = await here.get(`jobs/${made.json.job_id}`, { "x-request-id": "mine" });
    expect([status, headers["x-request-id"], json.queue]).toEqual([200, "mine", "rest"]);
    expect(Object.keys(headers).filter((name) => /corvo-(leads|known|client)/.test(name))).toEqual([]);
    expect((await here.post("enqueue", {})).json.code).toBe("VALIDATION_ERROR");
    expect((await here.get("jobs/job_none")).status).toBe(404);
  });

  test("server-sent events come through a follower", async () => {
    const events = request({ port: follower.port, path: "/api/v1/events?queues=sse" }).end();
    const [response] = await once(events, "response");
    const made = await new Rest(follower.port).post("enqueue", { queue: "sse" });
    for (let text = ""; !text.includes(made.json.job_id);) text += String((await once(response, "data"))[0]);
    events.destroy();
  });
});

describe("frames", () => {
  test("a follower names the leader to workers", async () => {
    const stream = new Stream(clients(follower.clientUrl).worker);
    expect(await stream.next()).toMatchObject({ error: "NOT_LEADER", leaderAddr: leader.clientUrl });
    expect(await stream.next()).toBeUndefined();
  });
});

test.each(scaled<readonly (typeof transports)[number][]>(["grpc", "rest"], transports))(
  "%s: each method has the same outcome at a follower and at the leader",
  async (transport) => {
    const [here, there] = [targetOf(follower.clientUrl), targetOf(leader.clientUrl)];
    const canStream = transport !== "connect json" && transport !== "rest";
    for (const access of accesses) {
      const { method } = access;
      if (method.methodKind !== "unary" && !canStream) continue;
      // A process records one profile at a time, and both members are in this one.
      if (method.methodKind === "bidi_streaming" || method.name === "CaptureProfile") continue;
      const isEndless = method.methodKind === "server_streaming" && ["Subscribe", "Watch"].includes(method.name);
      const patienceMs = isEndless ? lettingInMs : 100_000;
      const [one, other] = [
        await callAny(here, transport, access, undefined, () => undefined, patienceMs),
        await callAny(there, transport, access, undefined, () => undefined, patienceMs),
      ];
      expect([methodPath(method), one?.code]).toEqual([methodPath(method), other?.code]);
    }
  },
);

describe("through a follower", () => {
  test("large requests and answers arrive whole, and nothing of one that is too large", async () => {
    const payload = "x".repeat(200_000);
    const jobs = Array.from({ length: 15 }, (_, n) => ({ queue: "large", payload: { n, payload } }));
    const rest = new Rest(follower.port);
    const made = await rest.post("enqueue/batch", { jobs });
    expect([made.status, made.json.job_ids.length]).toEqual([201, 15]);
    const { worker } = clients(follower.clientUrl, "grpc");
    const { jobs: fetched } = await worker.fetchBatch({ queues: ["large"], count: 15 });
    expect(fetched.map(({ payloadJson }) => JSON.parse(payloadJson))).toEqual(jobs.map((job) => job.payload));
    const tooLarge = `{"jobs":[${" ".repeat(17 * 1024 * 1024)}]}`;
    const [here, there] = [rest, new Rest(leader.port)].map((one) => one.post("enqueue/batch", tooLarge));
    expect([(await here).status, (await here).json]).toEqual([(await there).status, (await there).json]);
    expect((await here).status).toBeGreaterThanOrEqual(400);
  });

  test("a client that leaves ends its call at the leader", async () => {
    const waiters = async () =>
      /^corvo_fetch_waiters (\d+)$/m.exec((await new Rest(leader.port).get("metrics")).text)?.[1];
    const call = new Rest(follower.port).post("fetch", { queues: ["nothing"] });
    while ((await waiters()) !== "1");
    call.abort();
    await expect(call).rejects.toThrow();
    while ((await waiters()) !== "0");
  });

  test("a worker that cannot reach the leader gets its stream", async () => {
    const { worker } = clients(follower.clientUrl);
    const stream = new Stream(worker, { "x-corvo-proxy-stream": "1" });
    const { enqueuedJobIds } = await stream.ask({ requestId: 1n, enqueues: [{ queue: "frames" }] });
    const { jobs } = await stream.ask({ requestId: 2n, queues: ["frames"], fetchCount: 1 });
    expect(jobs.map(({ jobId }) => jobId)).toEqual(enqueuedJobIds);
    stream.end();
    expect(await stream.next()).toBeUndefined();
  });

  test("a stream that reaches a node which no longer leads fails as unavailable, so that the worker retries", async () => {
    const deposed = vi.spyOn(Listener.prototype, "forwarded").mockImplementation(({ stream }) => {
      stream.on("error", () => {}).respond({ ":status": misdirected }, { endStream: true });
    });
    onTestFinished(() => deposed.mockRestore());
    const stream = new Stream(clients(follower.clientUrl).worker, { "x-corvo-proxy-stream": "1" });
    await expect(stream.ask({ requestId: 1n })).rejects.toMatchObject({ code: Code.Unavailable });
    expect(deposed).toHaveBeenCalled();
  });

  test("an empty frame is answered through a follower, and a single frame is forwarded over HTTP/1.1", async () => {
    const proxied = { "x-corvo-proxy-stream": "1" };
    const stream = new Stream(clients(follower.clientUrl).worker, proxied);
    expect(await stream.ask({ requestId: 7n })).toMatchObject({ requestId: 7n, error: "" });
    stream.end();
    const post = () =>
      fetch(`${follower.clientUrl}/corvo.v1.WorkerService/StreamLifecycle`, {
        method: "POST",
        headers: { "content-type": "application/json", connection: "close", ...proxied },
        body: JSON.stringify({ retryId: "once", enqueues: [{ queue: "single" }] }),
      });
    const first = await post();
    expect(first.headers.get("corvo-leader")).toBe(leader.clientUrl);
    const response = await first.json();
    expect(response).toMatchObject({ enqueueOutcomes: ["ENQUEUE_OUTCOME_PENDING"] });
    expect(await (await post()).json()).toEqual(response);
  });
});

test("a long answer comes as fast as its client reads, and leaves no listener behind", async () => {
  const warnings: string[] = [];
  const warn = ({ name }: Error): void => void warnings.push(name);
  process.on("warning", warn);
  const jobs = Array.from({ length: 400 }, (_, n) => ({ queue: "slow", payload: { n, text: "x".repeat(30_000) } }));
  await new Rest(leader.port).post("enqueue/batch", { jobs });
  for (const protocol of ["grpc", "connect json http/1.1"] as const) {
    const { jobs: found } = await clients(follower.clientUrl, protocol).worker.fetchBatch({
      queues: ["slow"],
      count: 100,
    });
    expect(found.length).toBe(100);
  }
  process.off("warning", warn);
  expect(warnings).toEqual([]);
});

test("a follower reads a long body only if its caller may send it", async () => {
  const secured = await pair({ "admin-password": "the password of an admin" });
  const post = (path: string, key: string, headers: Record<string, string | number>) => {
    const call = request({
      port: secured.follower.port,
      path,
      method: "POST",
      headers: { "content-type": "application/json", "x-api-key": key, ...headers },
    });
    let isAsked = false;
    const body = Buffer.from(JSON.stringify({ queue: "long", payload: "x".repeat(100_000) }));
    call.on("continue", () => {
      isAsked = true;
      call.end(body);
    });
    if (headers.expect === undefined) call.end(body);
    const status = once(call, "response").then(([{ statusCode }]) => {
      call.destroy();
      return statusCode;
    });
    return status.then((code) => [code, isAsked]);
  };
  const asks = { expect: "100-continue", "content-length": 100_029 };
  const [enqueue, signIn] = ["/api/v1/enqueue", "/api/v1/auth/session"];
  expect(await post(enqueue, "the password of an admin", asks)).toEqual([201, true]);
  expect(await post(enqueue, "a wrong one", asks)).toEqual([401, false]);
  expect(await post(signIn, "", asks)).toEqual([429, false]);
  // Their length is known when they are too long.
  expect(await post(enqueue, "the password of an admin", { "transfer-encoding": "chunked" })).toEqual([201, false]);
  expect(await post(enqueue, "a wrong one", { "transfer-encoding": "chunked" })).toEqual([401, false]);
});

test("a follower counts a request and its response for the key, not for the address", async () => {
  const password = "the password of an admin";
  const { follower } = await pair({ "admin-password": password });
  const names = limitNames(undefined);
  const held = vi.spyOn(Budget.prototype, "part");
  const noted = vi.spyOn(ConnectionGuard.prototype, "admitted");
  onTestFinished(() => void vi.restoreAllMocks());
  const job = { queue: "long", payload: "x".repeat(100_000) };
  const added = await new Rest(follower.port).call("POST", "/api/v1/enqueue", job, { "x-api-key": password });
  expect(added.status).toBe(201);
  const ofKey = ["namespace default", expect.stringMatching(/^password/)];
  // Both nodes hold the body, and both note the caller, the follower last.
  expect(held.mock.calls.length).toBeGreaterThanOrEqual(2);
  for (const [caller] of [...held.mock.calls, noted.mock.lastCall!]) expect(names(caller, "10.0.0.1")).toEqual(ofKey);
});

test("a follower reads a long task with a token that only the settings of codeQ know", async () => {
  const { follower } = await pair({ "admin-password": "the password of an admin" }, testTokens);
  const add = async (token: string) => {
    const task = { command: "long", payload: "x".repeat(100_000) };
    const headers = { authorization: `Bearer ${token}` };
    return (await new Rest(follower.port).call("POST", "/v1/codeq/tasks", task, headers)).status;
  };
  expect([await add("producer"), await add("invented")]).toEqual([202, 401]);
});

test("a node that has become the leader has clients connect again: new connections cost it less", async () => {
  const node = await member();
  node.cluster.leader = leader;
  const rest = new Rest(node.port);
  const connection = async () => (await rest.post("enqueue", { queue: "mail" })).headers.connection;
  expect(await connection()).toBe("keep-alive");
  node.cluster.leads = true;
  node.cluster.leader = node;
  expect([await connection(), await connection(), await connection()]).toEqual(["close", "keep-alive", "keep-alive"]);
});
