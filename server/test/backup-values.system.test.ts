// Large payloads and results are stored in the archive's files, not in snapshots. These tests follow them through every
// way of copying a server's data.
import { cpSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createClient } from "@connectrpc/connect";
import { createConnectTransport } from "@connectrpc/connect-node";
import { AdminService } from "@corvo/gen/corvo/v1/admin_pb.js";
import { verifyDataDirectory } from "@corvo/storage";
import { expect, onTestFinished, test } from "vitest";
import { recoverCluster } from "../src/backup/continuous/commands.js";
import { restoreDirectory } from "../src/index.js";
import { admin } from "./auth-server.js";
import { damageArchive, findInArchive } from "./damage-archive.js";
import { serve, type TestServer, temporaryDirectory } from "./harness.js";
import { fourShards, within } from "./sharded.js";
import { withoutSearch } from "./small-files.js";

const large = (name: string): string => `<${name}>`.repeat(500);

async function start(flags: Record<string, string> = {}, dir = temporaryDirectory()): Promise<TestServer> {
  const server = await serve({ ...flags, ...withoutSearch }, dir);
  onTestFinished(() => server.stop());
  return server;
}

async function backupOf({ url }: TestServer): Promise<string> {
  const response = await fetch(`${url}/api/v1/admin/backup?format=archive`, { headers: admin });
  const file = join(temporaryDirectory(), "backup");
  writeFileSync(file, Buffer.from(await response.arrayBuffer()));
  return file;
}

const streamBackup = ({ url }: TestServer) =>
  createClient(AdminService, createConnectTransport({ baseUrl: url, httpVersion: "1.1" })).backup({});

/** Adds a completed and a pending job, and returns a function that checks them on any server. */
async function addJobs(rest: TestServer["rest"], name: string) {
  const completed = { payload: large(`${name} done`), result: { text: large(`${name} result`) } };
  const done = await rest.add("q", { payload: completed.payload });
  await rest.take("q");
  await rest.post(`ack/${done}`, { result: completed.result });
  const pending = await rest.add("q", { payload: large(`${name} pending`) });
  return async (restored: TestServer["rest"]): Promise<void> => {
    expect(await restored.job(done)).toMatchObject(completed);
    expect(await restored.take("q")).toMatchObject({ job_id: pending, payload: large(`${name} pending`) });
  };
}

function copySnapshots({ dir }: TestServer): string {
  const copy = temporaryDirectory();
  cpSync(join(dir, "snapshots"), join(copy, "snapshots"), { recursive: true });
  return copy;
}

test("values survive a backup, a copy of the snapshots and a recovery, with the log in LevelDB", async () => {
  const level = { "raft-store": "level" };
  const source = await start(level);
  const check = await addJobs(source.rest, "job");
  const [file, restored] = [await backupOf(source), temporaryDirectory()];
  await source.stop();
  await restoreDirectory(file, restored);
  const [copy, withoutArchive] = [copySnapshots(source), copySnapshots(source)];
  await recoverCluster(source.dir);
  for (const dir of [restored, source.dir]) expect((await verifyDataDirectory(dir)).problems).toEqual([]);
  await check((await start({}, restored)).rest);
  await check((await start({}, copy)).rest);
  await check((await start(level, source.dir)).rest);

  rmSync(join(withoutArchive, "snapshots/archive"), { recursive: true });
  await expect(serve(withoutSearch, withoutArchive)).rejects.toThrow();
});

test("a split into shards gives each shard the values of its own namespaces, and no others", async () => {
  const source = await start({ ...fourShards, "raft-shards": "1" });
  const namespaces = ["default", "beta"];
  const checks = [];
  for (const name of namespaces) checks.push(await addJobs(within(source, name), name));
  const dir = temporaryDirectory();
  await restoreDirectory(await backupOf(source), dir, { shards: 2 });
  expect((await verifyDataDirectory(dir)).problems).toEqual([]);
  for (const text of ["done", "result", "pending"]) {
    const found = namespaces.map((name) =>
      ["shard-00", "shard-01"].map((shard) => findInArchive(join(dir, shard), large(`${name} ${text}`)) !== undefined),
    );
    expect(found, text).toEqual([
      [true, false],
      [false, true],
    ]);
  }
  const divided = await start({ ...fourShards, "raft-shards": "2" }, dir);
  for (const [i, name] of namespaces.entries()) await checks[i](within(divided, name));
});

test("a single node starts with a damaged value, and its backups name that job and contain all others", async () => {
  const first = await start();
  const damaged = await first.rest.add("other", { payload: large("damaged") });
  const check = await addJobs(first.rest, "job");
  await backupOf(first); // This writes a snapshot, so that replay does not write the value again.
  await first.stop();
  damageArchive(first.dir, large("damaged"));
  expect((await verifyDataDirectory(first.dir)).problems).toMatchObject([
    { lost: expect.stringContaining("a large payload, checkpoint or result of job number") },
  ]);

  const server = await start({}, first.dir);
  const dir = temporaryDirectory();
  await restoreDirectory(await backupOf(server), dir);
  expect(server.lines).toContainEqual(expect.stringMatching(`the backup leaves out damaged records.*${damaged}`));
  const restored = await start({}, dir);
  await check(restored.rest);
  await backupOf(restored); // This waits for an attempt to repair the value.
  expect((await restored.rest.get(`jobs/${damaged}`)).json.reason).toBe("DATA_LOST");
});

test("a backup that is read slowly is logged, because it keeps deleted jobs on disk", async () => {
  const server = await start();
  const jobs = Array.from({ length: 10 }, () => ({ queue: "q", payloadJson: JSON.stringify("x".repeat(200_000)) }));
  for (let batch = 0; batch < 10; batch++) await server.rpc.worker.enqueueBatch({ jobs });
  const pieces = streamBackup(server)[Symbol.asyncIterator]();
  await pieces.next();
  await server.advance(10 * 60_000);
  expect(server.lines).toContainEqual(expect.stringContaining("a backup is still running"));
  while (!(await pieces.next()).done);
});
