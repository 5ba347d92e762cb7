// A wrong clock moves points in time, but deletes nothing. The simulator's `forgetting.system.test.ts` covers clusters.
import { ManualClock } from "@corvo/protocol";
import { expect, test } from "vitest";
import { serve, type TestServer } from "./harness.js";
import { withoutSearch } from "./small-files.js";

const dayMs = 86_400_000;

async function finishJob(server: TestServer, options = {}): Promise<string> {
  const id = await server.rest.add("done", options);
  await server.rest.take("done");
  await server.rest.post(`ack/${id}`, {});
  return id;
}

async function statesOf(server: TestServer, ...ids: string[]): Promise<string[]> {
  return Promise.all(ids.map(async (id) => (await server.rest.get(`jobs/${id}`)).json.state ?? "gone"));
}

test("a clock that is a month ahead for six seconds purges nothing, and the server works normally afterwards", async () => {
  const server = await serve(withoutSearch);
  const before = await finishJob(server);
  const at = (ms: number) => ({ scheduled_at: new Date(server.clock.nowMs() + ms).toISOString() });
  const scheduled = await server.rest.add("later", at(20 * dayMs));
  server.clock.shiftWallClock(30 * dayMs);
  for (let second = 0; second < 6; second++) await server.advance(1000);
  const meanwhile = await finishJob(server);
  server.clock.shiftWallClock(-30 * dayMs);
  await server.advance(1000);
  expect(await statesOf(server, before, meanwhile, scheduled)).toEqual(["completed", "completed", "pending"]);
  expect(server.lines.filter((line) => line.startsWith("warn the clock has jumped"))).toEqual([
    expect.stringContaining("seconds=2592000"),
    expect.stringContaining("seconds=-2592000"),
  ]);

  const later = await server.rest.add("later", at(dayMs));
  await server.advance(dayMs - 1000);
  expect(await statesOf(server, later)).toEqual(["scheduled"]);
  await server.advance(1000);
  expect(await statesOf(server, later, before, meanwhile)).toEqual(["pending", "completed", "completed"]);
  await server.advance(6.1 * dayMs);
  expect(await statesOf(server, before, meanwhile)).toEqual(["gone", "gone"]);
});

test("a schedule that has run early runs again on its real date, with the same stable key", async () => {
  const server = await serve(withoutSearch, undefined, { clock: new ManualClock(Date.UTC(2030, 0, 15)) });
  await server.rest.post("schedules", { name: "monthly", cron: "0 0 1 * *", job: { queue: "reports" } });
  const nextRun = async () => {
    await server.advance(1000);
    const id = (await server.rest.take("reports")).job_id;
    await server.rest.post(`ack/${id}`, {});
    return (await server.rest.get(`jobs/${id}`)).json;
  };
  await server.idle();
  server.clock.shiftWallClock(30 * dayMs);
  const early = await nextRun();
  server.clock.shiftWallClock(-30 * dayMs);
  await server.advance(1000);
  await server.advance(17 * dayMs);
  const real = await nextRun();
  expect([real.id === early.id, real.stable_key]).toEqual([false, early.stable_key]);
});

test("retention does not count an outage, but counts an idle server that restarts often", async () => {
  const flags = { ...withoutSearch, retention: "1m" };
  let server = await serve(flags);
  const id = await finishJob(server);
  const states: string[] = [];
  for (let starts = 0; starts < 4; starts++) {
    await server.stop();
    server.clock.jump(30 * dayMs);
    server = await serve(flags, server.dir);
    for (let second = 0; second < 25; second++) await server.advance(1000);
    states.push(...(await statesOf(server, id)));
  }
  // Of each 25 seconds, the log has recorded 20.
  expect(states).toEqual(["completed", "completed", "gone", "gone"]);
});

test("a unique period counts an outage, but not a jump of the clock", async () => {
  const daily = { unique_key: "report", unique_period: 23 * 3600 };
  let server = await serve(withoutSearch);
  const enqueue = async () => (await server.rest.post("enqueue", { queue: "done", payload: {}, ...daily })).json.status;
  await finishJob(server, daily);
  for (const ms of [30 * dayMs, -30 * dayMs]) {
    server.clock.shiftWallClock(ms);
    await server.advance(1000);
    expect(await enqueue()).toBe("duplicate");
  }
  await server.stop();
  server.clock.jump(dayMs / 12);
  server = await serve(withoutSearch, server.dir);
  await server.advance((11 * dayMs) / 12);
  expect(await enqueue()).toBe("pending");
});

test("an operator's purge counts an outage, and also reaches the jobs that finished while the clock was ahead", async () => {
  const first = await serve(withoutSearch);
  const old = await finishJob(first);
  await first.stop();
  first.clock.jump(2 * dayMs);
  const server = await serve(withoutSearch, first.dir);
  server.clock.shiftWallClock(30 * dayMs);
  const ahead = await finishJob(server);
  server.clock.shiftWallClock(-30 * dayMs);
  await server.advance(1000);
  await server.rest.post("admin/purge", { older_than: "24h" });
  expect(await statesOf(server, old, ahead)).toEqual(["gone", "completed"]);
  await server.rest.post("admin/purge", { older_than: "0s" });
  expect(await statesOf(server, ahead)).toEqual(["gone"]);
});
