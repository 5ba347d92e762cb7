import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Verb } from "@corvo/protocol";
import { accessLost } from "@corvo/replica";
import { beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { CommandRelay } from "../src/cluster/relay.js";
import { restoreDirectory } from "../src/index.js";
import { admin, as, password } from "./auth-server.js";
import { cleanUpFromHere } from "./clean-up.js";
import { serve, type TestServer, temporaryDirectory } from "./harness.js";
import type { Rest } from "./rest.js";
import { adminIn, complete, fourShards, within } from "./sharded.js";
import { withoutSearch } from "./small-files.js";

beforeEach(cleanUpFromHere);

const hourMs = 3_600_000;

async function finishedJob(rest: Rest): Promise<string> {
  await rest.add("q");
  return complete(rest, "q");
}

const exists = async (rest: Rest, id: string): Promise<boolean> => (await rest.get(`jobs/${id}`)).status === 200;

const archiveFiles = ({ dir }: TestServer): string[] =>
  readdirSync(join(dir, "snapshots", "archive")).filter((name) => name.endsWith(".seg"));

test("on a quiet server, jobs that finish later do not keep an expired job", async () => {
  const server = await serve({ ...withoutSearch, retention: "10m" });
  const ids: string[] = [];
  for (let minute = 0; minute < 13; minute++) {
    ids.push(await finishedJob(server.rest));
    await server.advance(60_000);
  }
  const kept = await Promise.all(ids.map((id) => exists(server.rest, id)));
  expect(kept).toEqual([...Array(3).fill(false), ...Array(10).fill(true)]);
});

test("a queue's retention overrides the server's defaults for each state, until it is removed", async () => {
  const server = await serve({ ...withoutSearch, "retention-completed": "1h" });
  const { rest } = server;
  const set = (body: object) => rest.post("queues/q/retention", body);
  const queue = async () => (await rest.get("queues")).json[0];
  expect((await set({})).json.error).toMatch(/at least one of/);
  expect((await set({ completed_ms: -1 })).status).toBe(400);
  expect((await set({ completed_ms: 3 * hourMs })).status).toBe(200);
  const completed = await finishedJob(rest);
  const cancelled = await rest.add("q");
  await rest.post(`jobs/${cancelled}/cancel`);
  await server.advance(2 * hourMs);
  expect(await queue()).toMatchObject({ completed: 1, cancelled: 1, retention: { completed_ms: 3 * hourMs } });
  expect((await queue()).finished_bytes).toBeGreaterThan(100);
  await rest.delete("queues/q/retention");
  await server.advance(1000);
  expect([await exists(rest, completed), await exists(rest, cancelled)]).toEqual([false, true]);
  expect((await queue()).retention).toBeUndefined();
});

test("with a retention of zero, a caller still has a second to read the result", async () => {
  const server = await serve({ ...withoutSearch, "retention-completed": "0s" });
  await server.advance(1500);
  const id = await finishedJob(server.rest);
  await server.advance(1000);
  expect(await exists(server.rest, id)).toBe(true);
  await server.advance(1000);
  expect(await exists(server.rest, id)).toBe(false);
});

test("--retention-max-bytes deletes the oldest finished jobs", async () => {
  const server = await serve({ ...withoutSearch, "retention-max-bytes": "25000" });
  const ids: string[] = [];
  for (let i = 0; i < 5; i++) {
    await server.rest.add(`q${i % 2}`, { payload: "x".repeat(10_000) });
    ids.push(await complete(server.rest, `q${i % 2}`));
    await server.advance(1000);
  }
  expect(await Promise.all(ids.map((id) => exists(server.rest, id)))).toEqual([false, false, false, true, true]);
});

test.each(["queue", "server"])(
  "above the size limit of the %s, completed jobs go first and dead ones last",
  async (of) => {
    const server = await serve({ ...withoutSearch, ...(of === "server" && { "retention-max-bytes": "45000" }) });
    const { rest } = server;
    if (of === "queue") expect((await rest.post("queues/q/retention", { max_bytes: 45_000 })).status).toBe(200);
    // The server's limit also compares the jobs of different queues.
    const other = of === "server" ? "other" : "q";
    const finish = async (queue: string, how: "dead" | "cancelled" | "completed") => {
      const id = await rest.add(queue, { payload: "x".repeat(10_000) });
      if (how === "completed") await complete(rest, queue);
      else if (how === "cancelled") await rest.post(`jobs/${id}/cancel`, {});
      else await rest.post(`fail/${(await rest.take(queue)).job_id}`, { error: "down", final: true });
      await server.advance(1000);
      return id;
    };
    const ids = [await finish("q", "dead"), await finish("q", "cancelled")];
    const existing = () => Promise.all(ids.map((id) => exists(rest, id)));
    for (let i = 0; i < 4; i++) ids.push(await finish(other, "completed"));
    expect(await existing()).toEqual([true, true, false, false, true, true]);
    for (let i = 0; i < 3; i++) await finish(other, "dead");
    expect(await existing()).toEqual([true, false, false, false, false, false]);
    await finish(other, "dead");
    expect(await exists(rest, ids[0])).toBe(false);
  },
);

test("a server purges right after its start", async () => {
  const first = await serve(withoutSearch);
  const id = await finishedJob(first.rest);
  await first.advance(25 * hourMs);
  await first.stop();
  const second = await serve({ ...withoutSearch, retention: "24h" }, first.dir);
  expect(await exists(second.rest, id)).toBe(true);
  await second.advance(1000);
  expect(await exists(second.rest, id)).toBe(false);
});

test.each([
  ["a restart", "retention", {}],
  ["a restore", "retention-completed", { retention: "1h" }],
  ["a restore", "retention", { "raft-shards": "2" }],
])("%s without --%s keeps the jobs until that flag shortens their period", async (how, flag, others) => {
  const flags: Record<string, string> = { ...withoutSearch, ...others };
  const first = await serve({ ...flags, "raft-shards": "1", [flag]: "30d" });
  const id = await finishedJob(first.rest);
  await first.advance(1000);
  let { dir } = first;
  if (how === "a restore") {
    const file = join(temporaryDirectory(), "backup");
    writeFileSync(file, await (await fetch(`${first.url}/api/v1/admin/backup?format=archive`)).bytes());
    dir = temporaryDirectory();
    await restoreDirectory(file, dir, { shards: Number(flags["raft-shards"] ?? 1) });
  }
  await first.stop();

  const second = await serve(flags, dir);
  second.clock.jump(10 * 24 * hourMs);
  await second.advance(1000);
  expect(await exists(second.rest, id)).toBe(true);
  expect((await second.rest.get("cluster/status")).json.setting_differences).toEqual([
    { flag, values: { "node-1": "not set" }, effective: "30d" },
  ]);
  await second.stop();

  const third = await serve({ ...flags, [flag]: "7d" }, dir);
  await third.advance(1000);
  expect(await exists(third.rest, id)).toBe(false);
});

test("a purge frees the space of deleted jobs, and deletes other jobs only if they are old enough", async () => {
  const server = await serve(withoutSearch);
  const { rest } = server;
  const purge = async (body?: object) => (await rest.post("admin/purge", body)).json;
  const nothing = { completed: 0, dead: 0, cancelled: 0 };
  await rest.delete(`jobs/${await finishedJob(rest)}`);
  await expect.poll(() => archiveFiles(server)).toHaveLength(1);
  expect(await purge()).toEqual(nothing);
  await expect.poll(() => archiveFiles(server)).toEqual([]);

  const old = await finishedJob(rest);
  await server.advance(3 * hourMs);
  const recent = await finishedJob(rest);
  const pending = await rest.add("q");
  expect(await purge()).toEqual(nothing);
  expect(await purge({ older_than: "0s", validate_only: true })).toEqual({ ...nothing, completed: 2 });
  expect(await purge({ older_than: "2h", validate_only: true })).toEqual({ ...nothing, completed: 1 });
  expect((await purge({ validate_only: true })).completed ?? 0).toBe(0);
  expect((await rest.post("admin/purge", { older_than: "-1h" })).status).toBe(400);
  expect(await purge({ older_than: "2h" })).toEqual({ ...nothing, completed: 1 });
  expect(await Promise.all([old, recent, pending].map((id) => exists(rest, id)))).toEqual([false, true, true]);
});

test("a purge covers all shards, and is rejected for a single namespace", async () => {
  const server = await serve({ ...withoutSearch, ...fourShards, "raft-shards": "2" });
  for (const namespace of ["default", "acme"]) await finishedJob(within(server, namespace));
  const purge = (headers: Record<string, string>) => server.rest.post("admin/purge", { older_than: "0s" }, headers);
  expect((await purge(adminIn("acme"))).json.error).toMatch(/all namespaces/);
  expect((await server.rest.post("admin/purge", { older_than: "0s", validate_only: true }, admin)).json.completed).toBe(
    2,
  );
  expect((await purge(admin)).json).toEqual({ completed: 2, dead: 0, cancelled: 0 });
});

test("a purge that waits for a leader deletes nothing after its key was revoked", async () => {
  const server = await serve({ ...withoutSearch, "admin-password": password });
  const rest = server.rest.with(admin);
  const id = await finishedJob(rest);
  const key = (await rest.post("auth/keys", { name: "leaked", role: "admin" })).json.api_key;
  // A single node never waits, so this stands in for a relay that finds a leader only after the revocation.
  const { call } = CommandRelay.prototype;
  const relay = vi.spyOn(CommandRelay.prototype, "call");
  onTestFinished(() => relay.mockRestore());
  relay.mockImplementation(async function (this: CommandRelay, command) {
    if (command.verb === Verb.PURGE) await rest.call("DELETE", "auth/keys", { key_hash: key });
    return accessLost(command) ?? call.call(this, command);
  });
  const { status } = await server.rest.post("admin/purge", { older_than: "0s" }, as(key));
  expect((await server.rest.get("queues", as(key))).status).toBe(401);
  expect([status, await exists(rest, id)]).toEqual([503, true]);
});
