import { afterAll, beforeAll, expect, test } from "vitest";
import { CorvoError, connect } from "../index.js";
import { TestServer } from "../testing/server.js";

let server: TestServer;
let client: ReturnType<typeof connect>;
beforeAll(async () => {
  server = await TestServer.start();
  client = connect({ url: `${server.url}/` });
});
afterAll(async () => {
  client.close();
  await server.end();
});
const refused = (call: Promise<unknown>): Promise<CorvoError> =>
  call.then(
    () => Promise.reject(new Error("was not refused")),
    (error) => (error instanceof CorvoError ? error : Promise.reject(error)),
  );

test("a client that only looks changes nothing and refuses as it would", async () => {
  const look = client.validateOnly();
  expect((await look.enqueue("looked", {})).id).toBe("");
  expect((await client.queues()).some(({ name }) => name === "looked")).toBe(false);
  expect(await refused(look.retry("job_18ea0fd52f904a40ffffffffff"))).toMatchObject({ reason: "NOT_FOUND" });
  const { id } = await client.enqueue("looked", {});
  await look.cancel(id);
  await look.pauseQueue("looked");
  expect(await look.job(id)).toMatchObject({ state: "pending" });
  expect((await client.queues()).find(({ name }) => name === "looked")).toMatchObject({ paused: false });
  expect(await look.fetch(["looked"])).toEqual([]);
});

test("many at once, all or none; unique keys; scheduled jobs", async () => {
  const answers = await client.enqueueMany([
    { job: "many", payload: 1, options: { uniqueKey: "k" } },
    { job: "many", payload: 2, options: { uniqueKey: "k" } },
    { job: "many", payload: 3, options: { scheduledAt: new Date(Date.now() + 3_600_000) } },
  ]);
  expect(answers.map(({ status, duplicate }) => [status, duplicate])).toEqual([
    ["pending", false],
    ["duplicate", true],
    ["scheduled", false],
  ]);
  expect(answers[1].id).toBe(answers[0].id);
  expect(
    (await client.jobs([answers[2].id, "job_x", answers[0].id])).map(({ payload, state }) => [payload, state]),
  ).toEqual([
    [3, "scheduled"],
    [1, "pending"],
  ]);
  expect(await client.jobs([])).toEqual([]);
  const none = client.enqueueMany([
    { job: "none", payload: 1 },
    { job: "none", payload: "x".repeat(4_000_000) },
  ]);
  expect(await refused(none)).toMatchObject({
    code: "invalid_argument",
    reason: "PAYLOAD_TOO_LARGE",
    field: "jobs[1].payload_json",
    outcomeUnknown: false,
  });
  expect((await client.queues()).map(({ name }) => name)).not.toContain("none");
});

test("a fetch waits as long as it is told, and wakes with the job", { timeout: 50_000 }, async () => {
  await expect(client.fetch(["q"], { leaseSeconds: 0 })).rejects.toThrow(RangeError);
  const start = performance.now();
  expect(await client.fetch(["waits"], { waitMs: 0 })).toEqual([]);
  expect(await client.fetch(["waits"], { waitMs: 120 })).toEqual([]);
  expect(performance.now() - start).toBeGreaterThan(100);
  const fetching = client.fetch(["waits"], { waitMs: 60_000 }); // longer than the test may take
  const { id } = await client.enqueue("waits", 1);
  expect((await fetching).map((job) => job.id)).toEqual([id]);
});

test("the caller's signal ends a waiting fetch; the server grants it nothing any more", async () => {
  const controller = new AbortController();
  const fetching = refused(client.fetch(["aborts"], { signal: controller.signal }));
  await client.serverInfo(); // the same connection: the fetch has arrived
  controller.abort();
  expect(await fetching).toMatchObject({ reason: "CANCELLED", outcomeUnknown: true });
  await client.serverInfo();
  const { id } = await client.enqueue("aborts", 1);
  expect(await client.job(id)).toMatchObject({ state: "pending" });
  expect(await refused(client.enqueue("aborts", 1, { signal: controller.signal }))).toMatchObject({
    reason: "CANCELLED",
  });
});

test("events: filtered, resumed after a restart without gap or repeat, and over when the loop is left", async () => {
  const add = (n: number): Promise<unknown> => client.enqueue("events", { n });
  const seen: [string, number][] = [];
  await add(1);
  for await (const { type, queue, seq, at } of client.subscribe({ queues: ["events"], types: ["enqueued"] })) {
    expect([queue, type]).toEqual(["events", "enqueued"]);
    expect(Math.abs(Date.now() - at.getTime())).toBeLessThan(60_000);
    seen.push([type, seq]);
    if (seen.length === 1) {
      await server.kill();
      await server.start();
      await add(2);
    }
    if (seen.length === 2) await add(3);
    if (seen.length === 3) break;
  }
  expect(seen[0][1] < seen[1][1] && seen[1][1] < seen[2][1]).toBe(true);
  const controller = new AbortController();
  const again = client.subscribe({ queues: ["events"], after: seen[1][1], signal: controller.signal });
  expect((await again.next()).value).toMatchObject({ seq: seen[2][1] });
  const ending = again.next();
  controller.abort();
  expect(await ending).toMatchObject({ done: true });
});
