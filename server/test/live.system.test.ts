import { createClient } from "@connectrpc/connect";
import { createConnectTransport } from "@connectrpc/connect-node";
import { LiveService, LiveTopic, type WatchResponse } from "@corvo/gen/corvo/v1/live_pb.js";
import { beforeAll, describe, expect, it } from "vitest";
import { serve, serveInRealTime, type TestServer } from "./harness.js";

type Request = Parameters<ReturnType<typeof clientOf>["watch"]>[0];

const clientOf = (url: string, headers: Record<string, string> = {}, useBinaryFormat = true) =>
  createClient(
    LiveService,
    createConnectTransport({
      baseUrl: url,
      httpVersion: "1.1",
      useBinaryFormat,
      interceptors: [
        (next) => (request) => {
          for (const [name, value] of Object.entries(headers)) request.header.set(name, value);
          return next(request);
        },
      ],
    }),
  );

/** A page that keeps what a stream says. */
class Page {
  readonly responses: WatchResponse[] = [];
  readonly ended: Promise<unknown>;
  private readonly abort = new AbortController();
  private wake = (): void => {};

  constructor(url: string, request: Request, headers: Record<string, string> = {}, binary = true) {
    const read = async (): Promise<void> => {
      for await (const one of clientOf(url, headers, binary).watch(request, { signal: this.abort.signal })) {
        this.responses.push(one);
        this.wake();
      }
    };
    this.ended = read().catch((cause: unknown) => {
      this.wake();
      return cause;
    });
  }

  /** Waits until a response has this. */
  async until<T>(find: (response: WatchResponse) => T | undefined, from = 0): Promise<T> {
    for (let at = from; ; at++) {
      while (at >= this.responses.length) await new Promise<void>((resolve) => (this.wake = resolve));
      const found = find(this.responses[at]);
      if (found !== undefined) return found;
    }
  }

  close(): void {
    this.abort.abort();
  }
}

/** The server sends changes in rounds, which are this far apart. */
const roundMs = 250;

let server: TestServer;
beforeAll(async () => {
  server = await serve();
});

describe("Watch", () => {
  it.each([true, false])("sends the whole state first, then what changes (binary: %s)", async (binary) => {
    const queue = `mail-${binary}`;
    await server.rpc.worker.enqueue({ queue });
    const page = new Page(server.url, { topics: [LiveTopic.QUEUES] }, {}, binary);
    const first = await page.until((one) => one);
    expect(first.whole).toBe(true);
    expect(first.leaderId).not.toBe("");
    expect(first.queues.find(({ name }) => name === queue)?.pending).toBe(1n);
    await server.rpc.worker.enqueue({ queue });
    await server.advance(roundMs);
    const next = await page.until((one) => one.queues.find(({ pending }) => pending === 2n) && one, 1);
    expect([next.whole, next.queues.map(({ name }) => name)]).toEqual([false, [queue]]);
    expect(next.logIndex).toBeGreaterThan(first.logIndex);
    await server.rpc.queue.destroyQueue({ name: queue });
    await server.advance(roundMs);
    expect(await page.until(({ goneQueues }) => goneQueues[0], 1)).toBe(queue);
    page.close();
  });

  it("sends at most four responses per second, with the latest state", async () => {
    const page = new Page(server.url, { topics: [LiveTopic.QUEUES] });
    await page.until((one) => one);
    for (const pending of [20n, 40n]) {
      for (let i = 0; i < 20; i++) {
        await server.rpc.worker.enqueue({ queue: "busy" });
        server.clock.advance(10);
      }
      await server.advance(roundMs - 200);
      await page.until((one) => one.queues.find((queue) => queue.name === "busy" && queue.pending === pending));
    }
    expect(page.responses).toHaveLength(3);
    page.close();
  });

  it("follows jobs by their IDs through their whole life", async () => {
    const { jobId } = await server.rpc.worker.enqueue({ queue: "life", maxRetries: 1 });
    const page = new Page(server.url, { jobIds: [jobId, "job_unknown"] });
    const first = await page.until((one) => one);
    expect([first.jobs.map(({ id }) => id), first.goneJobIds]).toEqual([[jobId], ["job_unknown"]]);
    await server.rpc.worker.fetch({ queues: ["life"], workerId: "w" });
    await server.rpc.worker.fail({ jobId, error: "no route\nto host" });
    await server.advance(roundMs);
    const dead = await page.until(({ jobs }) => jobs.find(({ failedAt }) => failedAt !== undefined));
    expect([dead.lastError, dead.attempt]).toEqual(["no route", 1]);
    await server.rpc.job.deleteJob({ jobId });
    await server.advance(roundMs);
    expect(await page.until(({ goneJobIds }) => goneJobIds[0], 1)).toBe(jobId);
    page.close();
  });

  it("has held jobs until they are approved, with the reason", async () => {
    const { jobId } = await server.rpc.worker.enqueue({ queue: "held", agent: { maxIterations: 3 } });
    await server.rpc.worker.fetch({ queues: ["held"], workerId: "w" });
    const page = new Page(server.url, { topics: [LiveTopic.INBOX] });
    await page.until((one) => one);
    await server.rpc.worker.ack({ jobId, agentStatus: "hold", holdReason: "may I?" });
    await server.advance(roundMs);
    expect((await page.until(({ heldJobs }) => heldJobs[0])).holdReason).toBe("may I?");
    await server.rpc.job.approveJob({ jobId });
    await server.advance(roundMs);
    expect(await page.until(({ goneHeldJobIds }) => goneHeldJobIds[0])).toBe(jobId);
    page.close();
  });

  it("continues events where a reader stopped, in order and without gaps", async () => {
    const seen: bigint[] = [];
    let after = 0n;
    for (let i = 0; i < 3; i++) {
      await server.rpc.worker.enqueueBatch({ jobs: Array(150).fill({ queue: "tail" }) });
      const page = new Page(server.url, { events: { queues: ["tail"], lastEventId: after } });
      const events = await page.until(() => {
        const all = page.responses.flatMap((one) => one.events).filter(({ type }) => type === "enqueued");
        return all.length >= 150 ? all : undefined;
      });
      seen.push(...events.map(({ seq }) => seq));
      after = events.at(-1)!.seq;
      page.close();
    }
    expect([seen.length, new Set(seen).size]).toEqual([450, 450]);
    expect(seen).toEqual([...seen].sort((a, b) => Number(a - b)));
  });

  it("sends the events of a second, at 1,000 a second, in fewer than the four responses of that second", async () => {
    await server.rpc.worker.enqueueBatch({ jobs: Array.from({ length: 1001 }, () => ({ queue: "rapid" })) });
    const { events } = (await server.rest.get("cluster/events?queues=rapid&types=enqueued&limit=1000")).json;
    const page = new Page(server.url, { events: { queues: ["rapid"], lastEventId: BigInt(events[0].seq) } });
    const sizes = () => page.responses.map((one) => one.events.length).filter((size) => size > 0);
    await page.until((one) => one);
    for (let round = 1; round < 3; round++) await server.advance(roundMs);
    await page.until(() => (sizes().reduce((sum, size) => sum + size, 0) >= events.length - 1 ? true : undefined));
    expect(sizes().length).toBeLessThan(4);
    page.close();
  });

  it("continues events after the log index of a write", async () => {
    for (let i = 0; i < 2; i++) await server.rpc.worker.enqueue({ queue: "indexed" });
    const { events } = (await server.rest.get("cluster/events?queues=indexed&types=enqueued")).json;
    const page = new Page(server.url, { events: { queues: ["indexed"] }, afterIndex: BigInt(events[0].index) });
    const next = await page.until((one) => (one.events.length > 0 ? one.events : undefined));
    expect(next.map(({ seq }) => Number(seq))).toEqual([events[1].seq]);
    page.close();
  });

  it("reports totals, workers, errors and what needs a person", async () => {
    await server.rpc.worker.enqueue({ queue: "waiting-room" });
    const { jobId } = await server.rpc.worker.enqueue({ queue: "sick", maxRetries: 1 });
    await server.rpc.worker.fetch({ queues: ["sick"], workerId: "doctor" });
    await server.rpc.worker.fail({ jobId, error: 'Step "send" failed\n  at send.js' });
    const topics = [LiveTopic.OVERVIEW, LiveTopic.WORKERS, LiveTopic.ERRORS, LiveTopic.CLUSTER];
    const { state } = await clientOf(server.url).poll({ watch: { topics } });
    expect(state?.whole).toBe(true);
    expect(state?.workers.some(({ id }) => id === "doctor")).toBe(true);
    expect(state?.errors.some(({ queue }) => queue === "sick")).toBe(true);
    expect(state?.cluster?.state).toBe("Leader");
    expect(state?.totals?.pending).toBeGreaterThan(0n);
    const dying = state?.attention?.items.find(({ kind, name }) => kind === "dying" && name === "sick");
    expect(dying?.message).toBe('1 job died in queue sick in the last hour. Example error: Step "send" failed');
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
      await server.advance(1000); // The overview is read once per second.
      const { state } = await clientOf(server.url).poll({ watch: { topics: [LiveTopic.OVERVIEW] } });
      return state?.attention?.items.filter(({ kind, name }) => kind === "dying" && queues.includes(name)) ?? [];
    };
    expect(await dying()).toHaveLength(queues.length);
    for (const { name, errorGroup } of await dying())
      if (name === "muted" || name === "resolved") await server.rest.post(`errors/${errorGroup}`, { state: name });
    for (const id of ids.slice(0, 2)) await server.rest.post(`jobs/${id}/retry`);
    const message = "2 jobs died in queue half in the last hour (1 still dead). Example error: no route";
    expect(await dying()).toMatchObject([{ message, jobs: 1n }]);
  });

  it.each([
    ["topics", { topics: Array<LiveTopic>(21).fill(LiveTopic.QUEUES) }],
    ["events.queues", { events: { queues: Array<string>(101).fill("q") } }],
    ["events.job_ids", { events: { jobIds: Array<string>(101).fill("job_1") } }],
    ["events.types", { events: { types: Array<string>(101).fill("dead") } }],
  ])("refuses long lists of %s", async (field, watch) => {
    await expect(clientOf(server.url).poll({ watch })).rejects.toThrow(
      new RegExp(`${field}.*(exceeds maximum of 100|the limit is 20)`),
    );
  });

  it("counts new jobs that match a filter", async () => {
    const filter = { newJobs: { queue: "counted" } };
    await server.rpc.worker.enqueue({ queue: "counted" });
    await server.idle(); // the count does not wait for the read view
    const page = new Page(server.url, filter);
    // The count runs in another thread, and the first round after its end sends it.
    const counted = async (nth: number): Promise<bigint> => {
      const counts = () => page.responses.flatMap(({ newJobs }) => newJobs ?? []);
      await page.until((one) => one);
      while (counts().length <= nth) {
        await server.rest.post("jobs/search", { limit: 1 });
        await server.advance(roundMs);
      }
      return counts()[nth];
    };
    expect(await counted(0)).toBe(1n);
    await server.rpc.worker.enqueue({ queue: "counted" });
    await server.advance(2000);
    expect(await counted(1)).toBe(2n);
    page.close();
  });

  it("rejects too many IDs", async () => {
    const page = new Page(server.url, { jobIds: Array<string>(201).fill("job_1") });
    expect(String(await page.ended)).toContain('"job_ids" has 201 entries, but the limit is 200');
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

  it("shows tenants only their own", async () => {
    const topics = [LiveTopic.QUEUES, LiveTopic.OVERVIEW];
    const ofAcme = await key({ name: "a", role: "readonly", namespace: "acme" });
    const state = (await clientOf(closed.url, ofAcme).poll({ watch: { topics } })).state;
    expect(state?.queues.map(({ name }) => name)).toEqual(["mail"]);
    expect(state?.totals?.pending).toBe(1n);
    const all = (await clientOf(closed.url, admin).poll({ watch: { topics } })).state;
    expect(all?.queues.length).toBe(3);
  });

  it("does not show when jobs of others change", async () => {
    const inAcme = (method: string, body: object) =>
      fetch(`${closed.url}/api/v1/${method}`, {
        method: "POST",
        headers: { ...admin, "content-type": "application/json", "x-corvo-namespace": "acme" },
        body: JSON.stringify(body),
      });
    const { job_id: jobId } = (await (await inAcme("enqueue", { queue: "secret" })).json()) as { job_id: string };
    const page = new Page(closed.url, { jobIds: [jobId] }, await key({ name: "b", role: "readonly", namespace: "b" }));
    const first = await page.until((one) => one);
    expect(first.goneJobIds).toEqual([jobId]);
    const { status } = await inAcme("fetch", { queues: ["secret"], worker_id: "w", hostname: "h" });
    expect(status).toBe(200);
    await closed.advance(roundMs);
    const next = await page.until((one) => (one.logIndex > first.logIndex ? one : undefined), 1);
    expect([next.jobs, next.goneJobIds]).toEqual([[], []]);
    page.close();
  });

  it("needs the permission of the method that returns the same", async () => {
    const permissions = [{ resource: "live", actions: ["read"] }];
    await fetch(`${closed.url}/api/v1/auth/roles`, {
      method: "POST",
      headers: { ...admin, "content-type": "application/json" },
      body: JSON.stringify({ name: "watcher", permissions }),
    });
    const watcher = await key({ name: "w", role: "watcher" });
    const page = new Page(closed.url, { topics: [LiveTopic.INBOX] }, watcher);
    expect(String(await page.ended)).toContain("insufficient role permissions: jobs:read");
  });

  it("ends when the key is revoked", async () => {
    const reader = await key({ name: "gone", role: "readonly" });
    const page = new Page(closed.url, { topics: [LiveTopic.QUEUES] }, reader);
    await page.until((one) => one);
    const keys = await fetch(`${closed.url}/api/v1/auth/keys`, { headers: admin });
    const rows = (await keys.json()) as { key_hash: string; name: string }[];
    const { key_hash } = rows.find(({ name }) => name === "gone")!;
    await fetch(`${closed.url}/api/v1/auth/keys`, {
      method: "DELETE",
      headers: { ...admin, "content-type": "application/json" },
      body: JSON.stringify({ key_hash }),
    });
    expect(String(await page.ended)).toContain("invalid API key");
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
    ["live", JSON.stringify({ watch: { topics: ["LIVE_TOPIC_QUEUES"] } })],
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
