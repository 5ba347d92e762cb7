import { once } from "node:events";
import { createServer } from "node:net";
import { afterAll, beforeAll, expect, test } from "vitest";
import { freePort } from "../../../../packages/bench/src/free-port.js";
import { connect, defineJob, type HandlerOptions, outcome, Worker, type WorkerOptions } from "../index.js";
import { during, Events } from "../testing/events.js";
import { TestServer } from "../testing/server.js";
import type { StandardSchema } from "./schema.js";

let server: TestServer;
let client: ReturnType<typeof connect>;
beforeAll(async () => {
  server = await TestServer.start();
  client = connect({ url: server.url });
});
afterAll(async () => {
  client.close();
  await server.end();
});

function make(options: WorkerOptions = {}): { worker: Worker; events: Events } {
  const events = new Events();
  return { worker: new Worker(client, { shutdownSignals: false, onEvent: events.onEvent, ...options }), events };
}

let queues = 0;

/** Runs one job for each ending, and gives the jobs as they are then. */
async function jobsAfter(endings: (() => unknown)[], options: HandlerOptions = {}) {
  const { worker } = make();
  const queue = `outcome.${++queues}`;
  worker.handle(queue, (n) => endings[n as number](), options);
  const added = await client.enqueueMany(
    endings.map((_, n) => ({ job: queue, payload: n, options: { backoffBaseMs: 3_600_000 } })),
  );
  const jobs = () => client.jobs(added.map(({ id }) => id));
  const busy = async () => (await jobs()).filter(({ state }) => state === "active" || state === "pending").length;
  await during(worker, () => expect.poll(busy).toBe(0));
  return jobs();
}

test("a snooze keeps its reason and its checkpoint, and a retry that would never come is an error", async () => {
  const [snoozed, retried] = await jobsAfter([
    () => outcome.snooze({ delayMs: 3_600_000, reason: "not paid yet", checkpoint: { page: 2 } }),
    () => outcome.retry({ afterMs: Number.POSITIVE_INFINITY }),
  ]);
  expect(snoozed).toMatchObject({ releaseReason: "not paid yet", checkpoint: { page: 2 } });
  expect(retried.errors[0].error).toMatch(/^Invalid afterMs .*: use 0 to/);
});

test("onError maps what handlers throw; a handler's own comes first; what it throws counts", async () => {
  const thrower = (text: string) => () => {
    throw new Error(text);
  };
  const jobs = await jobsAfter([thrower("declined"), thrower("other"), thrower("confusing")], {
    async onError(error) {
      if ((error as Error).message === "declined") return outcome.discard({ cause: error });
      if ((error as Error).message === "confusing") throw new Error("the mapping failed");
      return undefined;
    },
  });
  expect(jobs.map(({ state, errors }) => [state, errors[0].error])).toEqual([
    ["dead", "declined"],
    ["retrying", "other"],
    ["retrying", "the mapping failed"],
  ]);
});

test("a schema restores what JSON loses; a payload that it does not take fails the attempt", async () => {
  const dates: StandardSchema<{ due: Date }> = {
    "~standard": {
      version: 1,
      vendor: "test",
      validate: async (value) => {
        const due = new Date((value as { due: string }).due);
        return Number.isNaN(due.getTime()) ? { issues: [{ message: "no date", path: ["due"] }] } : { value: { due } };
      },
    },
  };
  const invoice = defineJob("schema", { schema: dates, maxAttempts: 1 });
  const { worker } = make();
  worker.handle(invoice, ({ due }, job) => [due.getUTCFullYear(), (job.payload as { due: Date }).due === due]);
  await during(worker, async () => {
    expect(await client.call(invoice, { due: new Date("2031-05-01") })).toEqual([2031, true]);
    await expect(client.call("schema", { due: "never" }, { maxAttempts: 1 })).rejects.toMatchObject({
      ...{ reason: "JOB_FAILED", message: "payload.due: no date", job: expect.stringMatching(/^job_/) },
    });
  });
});

test("a handler that blocks the event loop keeps its lease and is reported", async () => {
  const { worker, events } = make({ leaseSeconds: 3 });
  worker.handle("blocks", (ms) => {
    const untilMs = performance.now() + (ms as number);
    while (performance.now() < untilMs);
    return "computed";
  });
  await during(worker, async () => {
    await client.call("blocks", 0); // the thread for heartbeats starts with the first job
    await expect.poll(async () => (await client.workers()).length).toBeGreaterThan(0);
    const { id } = await client.enqueue("blocks", 4_500, { maxAttempts: 1 });
    await events.until("acked", 2);
    expect(await client.job(id)).toMatchObject({ state: "completed", result: "computed" });
    const [{ jobs, forMs }] = await events.until("blocked");
    expect(jobs).toEqual([id]);
    expect(forMs).toBeGreaterThan(900);
  });
  expect(events.of("lease_lost")).toEqual([]);
});

test("a health address that is in use or invalid is an error", async () => {
  const port = await freePort();
  const free = createServer().listen(port, "127.0.0.1");
  await once(free, "listening");
  await expect(
    make({ health: `127.0.0.1:${port}` })
      .worker.handle("health", () => {})
      .run(),
  ).rejects.toThrow(/EADDRINUSE/);
  free.close();
  expect(() => make({ health: "here" })).toThrow(/^Invalid health address "here"/);
});
