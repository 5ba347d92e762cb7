import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { serve, temporaryDirectory } from "./harness.js";
import { spawnServer } from "./process.js";

const flags = { "read-view": "false" };

const snapshotsIn = (dir: string): string[] =>
  readdirSync(dir)
    .filter((name) => name.endsWith(".snap"))
    .sort();

/** Copies the snapshots of a server with jobs in several states into a new directory. */
async function copies(): Promise<{ dir: string; names: string[]; ids: Record<"done" | "waits" | "later", string> }> {
  const { rest, dir, stop } = await serve({ ...flags, "snapshot-threshold": "20" });
  const done = await rest.add("mail");
  await rest.take("mail");
  await rest.post(`ack/${done}`, {});
  const ids = {
    done,
    waits: await rest.add("mail", { payload: { n: 1 } }),
    later: await rest.add("mail", { scheduled_at: "2100-01-01T00:00:00Z" }),
  };
  await rest.post("queues/mail/pause");
  const snapshots = join(dir, "snapshots");
  for (let i = 0; i < 200 && snapshotsIn(snapshots).length < 2; i++) await rest.add("filler");
  await stop();
  const copy = temporaryDirectory();
  cpSync(snapshots, join(copy, "snapshots"), { recursive: true });
  return { dir: copy, names: snapshotsIn(snapshots), ids };
}

it("a directory with nothing but copied snapshots is served: every job as it was", async () => {
  const { dir, names, ids } = await copies();
  mkdirSync(join(dir, "lost+found"));
  const first = await serve(flags, dir);
  expect(await first.rest.job(ids.waits)).toMatchObject({ state: "pending", payload: { n: 1 } });
  expect(await first.rest.job(ids.later)).toMatchObject({ state: "scheduled", scheduled_at: "2100-01-01T00:00:00Z" });
  expect(await first.rest.job(ids.done)).toMatchObject({ state: "completed" });
  const queue = async (rest: typeof first.rest) =>
    (await rest.get("queues")).json.find(({ name }: { name: string }) => name === "mail");
  expect(await queue(first.rest)).toMatchObject({ paused: true, pending: 1, scheduled: 1, completed: 1 });
  expect(snapshotsIn(join(dir, "before-restore/snapshots"))).toEqual(names);
  // It is a normal data directory: jobs finish, and exist after a restart.
  await first.rest.post("queues/mail/resume");
  await first.rest.take("mail");
  await first.rest.post(`ack/${ids.waits}`, {});
  await first.stop();
  const again = await serve(flags, dir);
  expect(await again.rest.job(ids.waits)).toMatchObject({ state: "completed" });
  expect(await queue(again.rest)).toMatchObject({ pending: 0, completed: 2 });
});

it("the older copy is used when the newest is damaged; without an intact one nothing is touched and nothing served", async () => {
  const { dir, names, ids } = await copies();
  const damage = (name: string): void => {
    const path = join(dir, "snapshots", name);
    const bytes = readFileSync(path);
    bytes[bytes.length >> 1] ^= 1;
    writeFileSync(path, bytes);
  };
  const both = temporaryDirectory();
  damage(names[1]);
  cpSync(dir, both, { recursive: true });
  const served = await serve(flags, dir);
  expect(await served.rest.job(ids.waits)).toMatchObject({ state: "pending" });

  writeFileSync(join(both, "snapshots", names[0]), "not a snapshot");
  const refused = spawnServer(both);
  expect(await refused.exit).toBe(1);
  expect(refused.lines.join("\n")).toMatch(/a copied snapshot is damaged.*identity: the file is missing/s);
  expect([snapshotsIn(join(both, "snapshots")), existsSync(join(both, "identity"))]).toEqual([names, false]);
});

it("copies for several shards are refused, and stay as they are", async () => {
  const { dir, names } = await copies();
  const root = temporaryDirectory();
  for (const shard of ["shard-00", "shard-01"]) cpSync(dir, join(root, shard), { recursive: true });
  await expect(serve({ ...flags, "raft-shards": "2" }, root)).rejects.toThrow("corvo backup create");
  expect(snapshotsIn(join(root, "shard-00/snapshots"))).toEqual(names);
});

it("copies of one shard are refused with several, and are served without the flag afterwards", async () => {
  const { dir, ids } = await copies();
  await expect(serve({ ...flags, "raft-shards": "2" }, dir)).rejects.toThrow("omit --raft-shards");
  expect(await (await serve(flags, dir)).rest.job(ids.waits)).toMatchObject({ state: "pending" });
});

it("a shard whose first start ended after its directories starts again", async () => {
  const root = temporaryDirectory();
  mkdirSync(join(root, "shard-01/snapshots/archive"), { recursive: true });
  expect((await (await serve({ ...flags, "raft-shards": "2" }, root)).rest.get("queues")).json).toEqual([]);
});

it("a copy is served although retention has dropped the finished jobs of its snapshot", async () => {
  const { rest, dir, stop, advance } = await serve({ ...flags, retention: "2s", "retention-interval": "1s" });
  const finishOne = async () => {
    const id = await rest.add("mail");
    await rest.take("mail");
    await rest.post(`ack/${id}`, {});
  };
  await finishOne();
  const waits = await rest.add("later");
  await rest.get("admin/backup"); // writes a snapshot
  const hasDropped = () => advance(1000).then(() => existsSync(join(dir, "snapshots/archive/dropped")));
  await expect.poll(hasDropped).toBe(true);
  await finishOne();
  await stop();
  const copy = temporaryDirectory();
  cpSync(join(dir, "snapshots"), join(copy, "snapshots"), { recursive: true });
  expect(await (await serve(flags, copy)).rest.job(waits)).toMatchObject({ state: "pending" });
});
