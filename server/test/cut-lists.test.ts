// Tests that the lists behind the dashboard and the CLI can be continued, and that their numbers are what is so.
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { runCli, shellWords } from "../../packages/cli/test/support/run-cli.js";
import { serve, type TestServer } from "./harness.js";
import { Receiver } from "./receiver.js";

let server: TestServer;
beforeAll(async () => {
  server = await serve({ "webhook-allow-private": "true" });
});

const poll = async (topic: string, more: object = {}) =>
  (await server.rest.post("live", { topics: [topic], ...more })).json;

const corvo = async (line: string): Promise<string> => (await runCli(shellWords(`${line} --server ${server.url}`))).out;

async function addMany(queue: string, count: number): Promise<string[]> {
  const { jobIds } = await server.rpc.worker.enqueueBatch({ jobs: Array(count).fill({ queue }) });
  return jobIds;
}

test("the inbox lists the held jobs of all queues in the order of their waits, page by page", async () => {
  const ids: string[] = [];
  for (const [queue, count] of [
    ["held.a", 300],
    ["held.b", 2],
    ["held.a", 200],
    ["held.c", 3],
  ] as const) {
    const added = await addMany(queue, count);
    await server.rest.post("jobs/bulk", { action: "hold", job_ids: added });
    await server.advance(10);
    ids.push(...added);
  }
  const listed = async (page: object): Promise<string[]> =>
    (await poll("inbox", { allow_cached: true, ...page })).held_jobs.map(({ id }: { id: string }) => id);
  expect(await listed({})).toEqual(ids.slice(0, 500));
  expect(await listed({ held_offset: 500 })).toEqual(ids.slice(500));
  expect(await listed({ held_queue: "held.c", held_offset: 1 })).toEqual(ids.slice(-2));
  expect((await poll("inbox")).held_queues).toEqual([
    { queue: "held.a", jobs: 500 },
    { queue: "held.b", jobs: 2 },
    { queue: "held.c", jobs: 3 },
  ]);
});

test("a silent worker is offline, and its events tell which jobs it has finished and lost", async () => {
  const { rest } = server;
  const [finished, lost] = await addMany("silent", 3);
  const fetch = (worker_id: string) => rest.post("fetch", { queues: ["silent"], worker_id, timeout: 5 });
  await fetch("w-1");
  await rest.post(`ack/${finished}`, {});
  await fetch("w-1");
  await fetch("w-10");
  const worker = async () => (await rest.get("workers")).json.find(({ id }: { id: string }) => id === "w-1");
  expect((await worker()).offline).toBeFalsy();
  await server.advance(240_000);
  expect((await worker()).offline).toBe(true);

  const page = async (query: string) =>
    (await rest.get(`cluster/events?worker_id=w-1&newest_first=true&${query}`)).json;
  const first = await page("types=reclaimed,completed&limit=1");
  expect(first.events).toMatchObject([{ type: "reclaimed", job_id: lost }]);
  const second = await page(`types=reclaimed,completed&before_seq=${first.next_before_seq}`);
  expect(second.events).toMatchObject([{ type: "completed", job_id: finished }]);
  expect(second.next_before_seq).toBeFalsy();

  expect(await corvo("worker list")).toMatch(/^w-1 .*\(offline\)/m);
  const shown = await corvo("worker show w-1");
  expect(shown).toContain("Worker w-1: offline");
  expect(shown).toContain(`${lost}  silent  failed: lease expired`);
  expect(shown).toContain(`${finished}  silent  completed`);
});

test("the statistics have the exact run times of the latest jobs", async () => {
  for (const runMs of [101_000, 7000, 101_000, 200_000]) {
    const id = await server.rest.add("timed");
    await server.rest.take("timed", 600);
    await server.advance(runMs);
    await server.rest.post(`ack/${id}`, {});
  }
  await server.idle();
  const { json } = await server.rest.get("stats?queue=timed&run_times=true");
  expect(json.run_times).toEqual({ jobs: 4, median_ms: 101_000, p95_ms: 200_000 });
  expect((await server.rest.get("stats?run_times=true")).status).toBe(400);
});

test("a wait beyond the last bucket is not reported as at most an hour", async () => {
  await server.rest.add("late");
  await server.advance(2 * 3_600_000);
  await server.rest.take("late");
  expect((await poll("overview")).totals).toMatchObject({ wait_p95_ms: 3_600_000, wait_p95_is_longer: true });
});

test("a webhook is failing from its first failed attempt, also while other events arrive", async () => {
  const { rest } = server;
  const receiver = await new Receiver().start();
  onTestFinished(() => receiver.stop());
  await rest.post("webhooks", { id: "hook", url: receiver.url, events: ["enqueued"], queues: ["hooked"] });
  const hook = async () => {
    await server.idle();
    return (await rest.get("webhooks")).json[0];
  };
  const problems = async (): Promise<string[]> =>
    (await poll("overview")).conditions.flatMap(({ subject, message }: Record<string, string>) =>
      subject === "hook" ? [message] : [],
    );
  receiver.behave = () => 500;
  const [, second] = await addMany("hooked", 2);
  expect(await hook()).toMatchObject({ failing: true, pending: 2, dead: 0 });
  expect((await rest.get("webhooks/hook/deliveries?offset=1")).json.deliveries).toMatchObject([{ job_id: second }]);
  expect(await corvo("webhook list")).toContain("yes (failing)");
  expect(await problems()).toEqual([]);
  await server.advance(60_000);
  expect(await problems()).toEqual(["deliveries to webhook hook are failing, and 2 events are waiting"]);

  receiver.behave = () => 200;
  await rest.add("hooked");
  expect(await hook()).toMatchObject({ failing: true, delivered: 1, last_status_code: 200 });
  await server.advance(60_000);
  expect((await hook()).failing).toBeFalsy();
  expect(await problems()).toEqual([]);
});

test("error groups can be read from an offset, and by their IDs", async () => {
  for (const error of ["first", "second", "third"]) {
    const id = await server.rest.add("erring", { max_retries: 1 });
    await server.rest.take("erring");
    await server.rest.post(`fail/${id}`, { error });
    await server.advance(10);
  }
  const list = async (query: string) => (await server.rest.get(`errors?${query}`)).json;
  const page = await list("queue=erring&offset=1&limit=1");
  expect(page).toMatchObject({ total: 3, groups: [{ sample: "second" }] });
  expect((await list(`ids=${page.groups[0].id}&ids=v2:unknown`)).groups).toEqual(page.groups);
});
