// Schedules that are declared in code, through deploys, rollbacks and outages.
import { expect, test } from "vitest";
import { AuthServer, admin, as } from "./auth-server.js";
import { withoutSearch } from "./small-files.js";

const auth = new AuthServer(withoutSearch);
const { call, newKey } = auth;
const repeatMs = 15_000;

/** Calls for one set. Its schedules are named `SET.NAME`. */
function setNamed(set: string) {
  const daily = (name: string) => ({ name: `${set}.${name}`, cron: "@daily", job: { queue: `${set}.${name}` } });
  const declare = async (names: string, more = {}, key: Record<string, string> = admin) =>
    (await call("PUT", `/schedule-sets/${set}`, { schedules: [...names].map(daily), ...more }, key)).json;
  const names = async (): Promise<string> => {
    const { schedules } = (await call("GET", "/schedules", undefined, admin)).json;
    const own = schedules.filter((one: { set?: string }) => one.set === set);
    return own
      .map((one: { name: string }) => one.name.slice(-1))
      .sort()
      .join("");
  };
  /** Workers with these versions run for some rounds. Returns the schedules after each round. */
  const run = async (rounds: number, ...versions: string[]): Promise<string[]> => {
    const seen = [];
    for (let i = 0; i < rounds; i++) {
      await auth.server.advance(repeatMs);
      for (const version of versions) await declare(version);
      seen.push(await names());
    }
    return seen;
  };
  return { daily, declare, names, run };
}

const get = async (path: string) => (await call("GET", path, undefined, admin)).json;

test("a deploy takes effect at once, and old workers that go on running or restart change nothing", async () => {
  const { declare, run } = setNamed("deploy");
  expect(await declare("ab")).toEqual({
    in_effect: true,
    created: 2,
    updated: 0,
    deleted: 0,
    repeat_after_ms: repeatMs,
  });
  await call("POST", "/schedules/deploy.a/pause", {}, admin);
  const kept = await get("/schedules/deploy.a");
  expect(await declare("ac")).toMatchObject({ in_effect: true, created: 1, updated: 0, deleted: 1 });
  expect(await declare("ba")).toMatchObject({ in_effect: false, created: 0, deleted: 0 });
  expect(await run(6, "ac", "ab")).toEqual(Array(6).fill("ac"));
  expect(await get("/schedules/deploy.a")).toEqual({ ...kept, paused: true });
});

test("a rollback takes effect a minute after the newer workers have stopped, and rolling forward at once", async () => {
  const { declare, names, run } = setNamed("rollback");
  for (const version of ["a", "ab", "c"]) await declare(version);
  expect(await run(6, "ab", "a")).toEqual(["c", "c", "c", "c", "ab", "ab"]);
  await declare("c");
  expect(await names()).toBe("c");
  expect(await declare("a", { force: true })).toMatchObject({ in_effect: true });
  expect(await run(2, "a", "c")).toEqual(["a", "a"]);
});

test("an outage is not taken for a rollback, and schedules stay while no worker runs", async () => {
  const { declare, run } = setNamed("outage");
  for (const version of ["a", "b", "a"]) await declare(version);
  await auth.server.advance(600_000);
  expect(await run(1, "a")).toEqual(["b"]);
});

test("a repeated declaration writes neither a log entry nor an audit record", async () => {
  const { declare } = setNamed("quiet");
  const index = async () => (await call("GET", "/queues", undefined, admin)).headers.get("corvo-log-index");
  await declare("a");
  await declare("ab");
  await auth.server.idle();
  const before = await index();
  expect(await declare("ba", { request_id: "corvo-sdk-1" })).toMatchObject({ in_effect: true });
  expect(await index()).toBe(before);
  await declare("a");
  await auth.server.idle();
  expect(JSON.stringify(await get("/audit-logs")).split("/schedule-sets/quiet").length - 1).toBe(2);
});

test("a set takes over a schedule only on request, and then only the set changes or deletes it", async () => {
  const { daily, declare, names } = setNamed("own");
  expect((await call("POST", "/schedules", { ...daily("a"), set: "forged" }, admin)).json.field).toBe("set");
  const { id } = (await call("POST", "/schedules", daily("a"), admin)).json;
  const permissions = [{ resource: "schedule-sets", actions: ["write"] }];
  await call("POST", "/auth/roles", { name: "declarer", permissions }, admin);
  const declarer = as(await newKey({ name: "declarer", role: "declarer" }));
  expect(await declare("a", {}, declarer)).toMatchObject({ reason: "INVALID_VALUE", field: "schedules[0].name" });
  expect((await declare("a", { take_over: true }, declarer)).error).toContain("schedules:write is needed");
  expect(await declare("a", { take_over: true })).toMatchObject({ created: 0, updated: 1 });
  expect(await get("/schedules/own.a")).toMatchObject({ id, set: "own" });
  const declared = { reason: "WRONG_STATE", error: expect.stringContaining('in the schedule set "own"') };
  expect((await call("POST", "/schedules", daily("a"), admin)).json).toMatchObject(declared);
  expect((await call("DELETE", "/schedules/own.a", undefined, admin)).json).toMatchObject(declared);
  const rival = await call(
    "PUT",
    "/schedule-sets/rival",
    { schedules: [daily("b"), daily("a")], take_over: true },
    admin,
  );
  expect(rival.json).toMatchObject({ reason: "WRONG_STATE", field: "schedules[1].name" });
  expect((await call("GET", "/schedules/own.b", undefined, admin)).status).toBe(404);
  expect((await call("DELETE", "/schedule-sets/own", undefined, admin)).json).toEqual({ deleted: 1 });
  expect(await names()).toBe("");
  expect((await call("DELETE", "/schedule-sets/own", undefined, admin)).status).toBe(404);
});

test("an invalid declaration or a dry run changes nothing", async () => {
  const { daily, declare, names } = setNamed("bad");
  await declare("a");
  for (const [wrong, field] of [
    [{ cron: "61 * * * *" }, "cron"],
    [{ timezone: "Mars/Olympus" }, "timezone"],
    [{ job: {} }, "job.queue"],
    [{ name: "bad.b" }, "name"],
    [{ name: "acme::c" }, "name"],
    [{ request_id: "x" }, "request_id"],
  ] as const)
    expect(await declare("", { schedules: [daily("b"), { ...daily("c"), ...wrong }] })).toMatchObject({
      field: `schedules[1].${field}`,
    });
  await declare("bc", { validate_only: true });
  expect(await names()).toBe("a");
});

test("a key reaches only the sets of its namespace and its queue scope", async () => {
  const { daily, declare, names } = setNamed("shared");
  await declare("a");
  const tenant = as(await newKey({ name: "t", role: "app", namespace: "acme" }));
  expect(await declare("b", {}, tenant as typeof admin)).toMatchObject({ created: 1, deleted: 0 });
  expect(await names()).toBe("a");
  const scoped = as(await newKey({ name: "s", role: "app", queue_scope: "shared,shared.b" })) as typeof admin;
  for (const version of ["a", "b", ""])
    expect(await declare(version, { allow_empty: true }, scoped)).toMatchObject({ reason: "FORBIDDEN" });
  expect(await get("/schedules/shared.a")).toMatchObject(daily("a"));
});
