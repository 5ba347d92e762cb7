import { createClient } from "@connectrpc/connect";
import { createConnectTransport } from "@connectrpc/connect-node";
import { LiveService, LiveTopic } from "@corvo/gen/corvo/v1/live_pb.js";
import { beforeAll, describe, expect, it } from "vitest";
import { withVirtualClock } from "../src/index.js";
import { serve, serveInRealTime, type TestServer } from "./harness.js";

const clientOf = (url: string, headers: Record<string, string> = {}) =>
  createClient(
    LiveService,
    createConnectTransport({
      baseUrl: url,
      httpVersion: "1.1",
      interceptors: [
        (next) => (request) => {
          for (const [name, value] of Object.entries(headers)) request.header.set(name, value);
          return next(request);
        },
      ],
    }),
  );

let server: TestServer;
beforeAll(async () => {
  server = await serve();
});

describe("Poll", () => {
  it("is current, unless the caller allows what was read in the last second", async () => {
    const pending = async (allowCached: boolean) => {
      const { queues } = await clientOf(server.url).poll({ topics: [LiveTopic.QUEUES], allowCached });
      return queues.find(({ name }) => name === "mail")?.pending;
    };
    await server.rest.add("mail");
    expect(await pending(true)).toBe(1n);
    await server.rest.add("mail");
    expect([await pending(true), await pending(false), await pending(true)]).toEqual([1n, 2n, 2n]);
    await server.rest.add("mail");
    await server.advance(1000);
    expect(await pending(true)).toBe(3n);
  });

  it("returns jobs by their IDs through their whole life", async () => {
    const { jobId } = await server.rpc.worker.enqueue({ queue: "life", maxRetries: 1 });
    const jobs = async () => (await clientOf(server.url).poll({ jobIds: [jobId, "job_unknown"] })).jobs;
    expect(await jobs()).toMatchObject([{ id: jobId }]);
    await server.rpc.worker.fetch({ queues: ["life"], workerId: "w" });
    await server.rpc.worker.fail({ jobId, error: "no route\nto host" });
    expect(await jobs()).toMatchObject([{ lastError: "no route", attempt: 1 }]);
    await server.rpc.job.deleteJob({ jobId });
    expect(await jobs()).toEqual([]);
  });

  it("has held jobs until they are approved, with the reason", async () => {
    const { jobId } = await server.rpc.worker.enqueue({ queue: "held", agent: { maxIterations: 3 } });
    await server.rpc.worker.fetch({ queues: ["held"], workerId: "w" });
    await server.rpc.worker.ack({ jobId, agentStatus: "hold", holdReason: "may I?" });
    const poll = () => clientOf(server.url).poll({ topics: [LiveTopic.INBOX, LiveTopic.OVERVIEW] });
    expect(await poll()).toMatchObject({ heldJobs: [{ holdReason: "may I?" }], totals: { held: 1n } });
    await server.rpc.job.approveJob({ jobId });
    expect(await poll()).toMatchObject({ heldJobs: [], totals: { held: 0n } });
  });

  it("leaves out a large payload", async () => {
    const { jobId } = await server.rpc.worker.enqueue({ queue: "large", payloadJson: "1".repeat(300_000) });
    await server.rpc.job.holdJob({ jobId });
    const { jobs, heldJobs } = await clientOf(server.url).poll({ jobIds: [jobId], topics: [LiveTopic.INBOX] });
    expect([...jobs, ...heldJobs]).toMatchObject(Array(2).fill({ id: jobId, payloadJson: "", payloadOmitted: true }));
    await server.rpc.job.deleteJob({ jobId });
  });

  it("reports totals, workers, errors and what needs a person", async () => {
    await server.rpc.worker.enqueue({ queue: "waiting-room" });
    const { jobId } = await server.rpc.worker.enqueue({ queue: "sick", maxRetries: 1 });
    await server.rpc.worker.fetch({ queues: ["sick"], workerId: "doctor" });
    await server.rpc.worker.fail({ jobId, error: 'Step "send" failed\n  at send.js' });
    const topics = [LiveTopic.OVERVIEW, LiveTopic.WORKERS, LiveTopic.ERRORS, LiveTopic.CLUSTER];
    const state = await clientOf(server.url).poll({ topics });
    expect(state.workers.some(({ id }) => id === "doctor")).toBe(true);
    expect(state.errors.some(({ queue }) => queue === "sick")).toBe(true);
    expect(state.cluster?.state).toBe("Leader");
    expect(state.totals?.pending).toBeGreaterThan(0n);
    const dying = state.conditions.find(({ subject }) => subject === "sick");
    expect(dying?.example).toBe('Step "send" failed');
  });

  it("needs nobody for jobs that are no longer dead, or whose cause is resolved or muted", async () => {
    const kill = async (queue: string): Promise<string> => {
      const { jobId } = await server.rpc.worker.enqueue({ queue, maxRetries: 1 });
      await server.rpc.worker.fetch({ queues: [queue], workerId: "doctor" });
      await server.rpc.worker.fail({ jobId, error: "no route" });
      return jobId;
    };
    const queues = ["cured", "half", "muted", "resolved"];
    const ids: string[] = [];
    for (const queue of [...queues, "half"]) ids.push(await kill(queue));
    const dying = async () => {
      const state = await clientOf(server.url).poll({ topics: [LiveTopic.OVERVIEW] });
      return state.conditions.filter(({ subject }) => queues.includes(subject));
    };
    expect(await dying()).toHaveLength(queues.length);
    for (const { subject: name, errorGroup } of await dying())
      if (name === "muted" || name === "resolved") await server.rest.post(`errors/${errorGroup}`, { state: name });
    for (const id of ids.slice(0, 2)) await server.rest.post(`jobs/${id}/retry`);
    const message = "2 jobs died in queue half in the last hour (1 still dead)";
    expect(await dying()).toMatchObject([{ message, jobs: 1n }]);
  });

  it("reports a queue's deaths although hundreds of other queues have errors or lack workers", async () => {
    const { rest, url } = await serve({}, undefined, { configure: withVirtualClock });
    const fail = async (queue: string, options: Record<string, unknown>) => {
      const id = await rest.add(queue, options);
      await rest.take(queue);
      await rest.post(`fail/${id}`, { error: "no route" });
    };
    await fail("sick", { max_retries: 1 });
    await Promise.all(Array.from({ length: 210 }, (_, i) => fail(`idle-${i}`, { retry_backoff: "none" })));
    await rest.post("dev/clock", { duration_ms: 600_000, settle: false });
    const { conditions } = await clientOf(url).poll({ topics: [LiveTopic.OVERVIEW] });
    expect(conditions.map(({ subject }) => subject)).toEqual([
      ...Array(100).fill(expect.stringMatching(/^idle/)),
      "sick",
    ]);
  });
});

describe("access", () => {
  const admin = { "x-api-key": "secret" };
  let closed: TestServer;
  const key = async (body: object): Promise<{ "x-api-key": string }> => {
    const answer = await fetch(`${closed.url}/api/v1/auth/keys`, {
      method: "POST",
      headers: { ...admin, "content-type": "application/json" },
      body: JSON.stringify(body),
    });
    return { "x-api-key": ((await answer.json()) as { api_key: string }).api_key };
  };
  beforeAll(async () => {
    closed = await serve({ "admin-password": "secret" });
    for (const [queue, namespace] of [
      ["mail", "acme"],
      ["mail", "beta"],
      ["own", "default"],
    ])
      await fetch(`${closed.url}/api/v1/enqueue`, {
        method: "POST",
        headers: { ...admin, "content-type": "application/json", "x-corvo-namespace": namespace },
        body: JSON.stringify({ queue }),
      });
  });

  it("shows tenants only their own, also from the cache", async () => {
    const request = { topics: [LiveTopic.QUEUES, LiveTopic.OVERVIEW], allowCached: true };
    const seenBy = async (headers: Record<string, string>) => {
      const { queues, totals } = await clientOf(closed.url, headers).poll(request);
      return [queues.length, totals?.pending];
    };
    expect(await seenBy(admin)).toEqual([3, 3n]);
    expect(await seenBy(await key({ name: "a", role: "readonly", namespace: "acme" }))).toEqual([1, 1n]);
    expect(await seenBy(await key({ name: "c", role: "readonly", namespace: "other" }))).toEqual([0, 0n]);
    for (const [queue_scope, seen] of [
      ["mail", [1, 1n]],
      ["x*", [0, 0n]],
    ] as const)
      expect(await seenBy(await key({ name: "s", role: "readonly", namespace: "acme", queue_scope }))).toEqual(seen);
  });

  it("does not return the jobs of others", async () => {
    const { json } = await closed.rest.post("enqueue", { queue: "secret" }, { ...admin, "x-corvo-namespace": "acme" });
    const outsider = clientOf(closed.url, await key({ name: "b", role: "readonly", namespace: "b" }));
    expect((await outsider.poll({ jobIds: [json.job_id] })).jobs).toEqual([]);
  });

  it("needs the permission of the method that returns the same", async () => {
    const permissions = [{ resource: "live", actions: ["read"] }];
    await fetch(`${closed.url}/api/v1/auth/roles`, {
      method: "POST",
      headers: { ...admin, "content-type": "application/json" },
      body: JSON.stringify({ name: "watcher", permissions }),
    });
    const watcher = await key({ name: "w", role: "watcher" });
    for (const request of [{ topics: [LiveTopic.INBOX], allowCached: true }, { jobIds: ["job_1"] }])
      await expect(clientOf(closed.url, watcher).poll(request)).rejects.toThrow("permissions: jobs:read");
  });
});

describe("many queues", () => {
  const queues = 4000;
  let server: TestServer;
  beforeAll(async () => {
    // Reads yield after some real time. Without the search index, no other thread uses processor time.
    server = await serveInRealTime({ "read-view": "false" });
    for (let at = 0; at < queues; at += 1000) {
      const jobs = Array.from({ length: 1000 }, (_, i) => ({ queue: `many-${at + i}` }));
      await server.rpc.worker.enqueueBatch({ jobs });
    }
  });

  it.each([
    ["queues", undefined],
    ["live", JSON.stringify({ topics: ["queues"] })],
  ])("do not hold the event loop while %s lists them", async (path, body) => {
    const turnsMs: number[] = [];
    let last = { ms: performance.now(), cpu: process.cpuUsage() };
    let timer: NodeJS.Immediate;
    const turn = (): void => {
      // Time in which the machine ran other processes does not count.
      const { user, system } = process.cpuUsage(last.cpu);
      turnsMs.push(Math.min(performance.now() - last.ms, (user + system) / 1000));
      last = { ms: performance.now(), cpu: process.cpuUsage() };
      timer = setImmediate(turn);
    };
    turn();
    const response = await fetch(`${server.url}/api/v1/${path}`, {
      method: body === undefined ? "GET" : "POST",
      headers: { "content-type": "application/json" },
      body,
    });
    const bytes = await response.arrayBuffer();
    clearImmediate(timer!);
    expect(bytes.byteLength).toBeGreaterThan(100 * queues);
    const longestMs = turnsMs.reduce((a, b) => Math.max(a, b));
    expect(longestMs).toBeLessThan(turnsMs.reduce((a, b) => a + b) / 2);
  });
});
