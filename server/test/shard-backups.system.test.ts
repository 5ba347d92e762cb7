// Backups, restores, exports and imports of servers with several shards and several namespaces.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { examineBackupFile, restoreDirectory } from "../src/index.js";
import { admin, as } from "./auth-server.js";
import { fillEverything, readEverything } from "./everything.js";
import { serve, type TestServer, temporaryDirectory } from "./harness.js";
import { Receiver } from "./receiver.js";
import { complete, fourShards, placement, shardsOf, within } from "./sharded.js";
import { withoutSearch } from "./small-files.js";

const oneShard = { ...fourShards, "raft-shards": "1" };
const tenants = ["default", "beta", "gamma"];

async function start(flags: Record<string, string>, dir?: string): Promise<TestServer> {
  const server = await serve({ ...flags, "webhook-allow-private": "true" }, dir);
  onTestFinished(() => server.stop());
  return server;
}

async function backupOf({ url }: TestServer): Promise<Buffer> {
  const response = await fetch(`${url}/api/v1/admin/backup?format=archive`, { headers: admin });
  expect(response.status).toBe(200);
  return Buffer.from(await response.arrayBuffer());
}

function asFile(backup: Buffer): string {
  const file = join(temporaryDirectory(), "backup");
  writeFileSync(file, backup);
  return file;
}

/** Gives each tenant a key, a finished job, and the second step of a chain of three. */
async function addTenants(server: TestServer) {
  const added = [];
  for (const namespace of tenants) {
    const { api_key } = (await server.rest.post("auth/keys", { name: "k", role: "operator", namespace }, admin)).json;
    const rest = server.rest.with(as(api_key));
    const steps = ["one", "two", "three"].map((queue) => ({ queue }));
    await rest.add("one", { chain: { steps }, idempotency_key: "kept" });
    added.push({ key: as(api_key), finished: await complete(rest, "one") });
  }
  return added;
}

/** Checks that each tenant has its own jobs and no others, and finishes its chain. */
async function expectTenants(server: TestServer, added: Awaited<ReturnType<typeof addTenants>>): Promise<void> {
  for (const { key, finished } of added) {
    const rest = server.rest.with(key);
    for (const other of added)
      expect((await rest.get(`jobs/${other.finished}`)).json.state).toBe(
        other.finished === finished ? "completed" : undefined,
      );
    expect((await rest.post("enqueue", { queue: "one", idempotency_key: "kept" })).json.job_id).toBe(finished);
    for (const queue of ["two", "three"]) await complete(rest, queue);
  }
}

describe("a server with four shards", () => {
  const flags = { ...fourShards, ...withoutSearch };
  const shards = { default: 0, beta: 3, gamma: 1 };
  let source: TestServer;
  let added: Awaited<ReturnType<typeof addTenants>>;
  let backup: Buffer;
  beforeAll(async () => {
    source = await serve(flags);
    await source.rest.post("namespaces", { name: "beta", shard: 3 }, admin);
    added = await addTenants(source);
    backup = await backupOf(source);
  });

  // A restore writes a log of the default size for each shard, which is too slow to do three times in an ordinary run.
  test("is restored into a directory, with each namespace in its shard", { tags: ["proof"] }, async () => {
    const [file, dir] = [asFile(backup), temporaryDirectory()];
    const examined = await examineBackupFile(file);
    expect(examined).toMatchObject({ liveJobs: 3, finishedJobs: 3 });
    expect(await restoreDirectory(file, dir)).toEqual(examined);
    const restored = await start(flags, dir);
    expect(await placement(restored)).toEqual(shards);
    await expectTenants(restored, added);
  });

  test("is restored into a running server that had the namespaces in other shards", async () => {
    const target = await start(flags);
    const replaced = await within(target, "beta").add("replaced");
    expect((await target.rest.post("admin/restore", backup, admin)).json).toMatchObject({
      status: "ok",
      finished_jobs: 3,
    });
    expect(await placement(target)).toEqual(shards);
    expect((await within(target, "beta").get(`jobs/${replaced}`)).status).toBe(404);
    await expectTenants(target, added);
    expect((await shardsOf(target)).map(({ live_jobs }) => live_jobs)).toEqual([0, 0, 0, 0]);
  });

  test("is not restored into another number of shards, or from a part of its backup", async () => {
    const single = await start({ ...oneShard, ...withoutSearch });
    const { status, json } = await single.rest.post("admin/restore", backup, admin);
    expect([status, json.error]).toEqual([501, expect.stringContaining("The backup has 4 shards")]);
    const firstPartBytes = Number(/CORVOPARTS (\d+)/.exec(backup.toString("latin1"))![1]);
    for (const end of [firstPartBytes, -5]) {
      const file = asFile(backup.subarray(0, end));
      await expect(examineBackupFile(file)).rejects.toThrow("its 4 shards are incomplete");
      await expect(restoreDirectory(file, temporaryDirectory(), { shards: 4 })).rejects.toThrow("are incomplete");
    }
  });

  test("exports a namespace of any shard, and imports it into a namespace of another", async () => {
    const root = source.rest.with(admin);
    const exported = (await root.get("admin/backup?namespace=beta")).json;
    expect(exported).toMatchObject({ namespace: "beta", jobs: [{ queue: "two" }, { id: added[1].finished }] });
    expect((await within(source, "beta").get("admin/backup")).json.jobs).toEqual(exported.jobs);

    // The namespace of an import comes from the query, the header or the file, and it may be new.
    const path = "admin/restore?state=pending";
    const imports = [
      await root.post(`${path}&namespace=by-query`, exported),
      await within(source, "gamma").post(path, exported),
      await root.post(path, { ...exported, namespace: "by-file" }),
    ];
    expect(imports.map(({ json }) => [json.namespace, json.restored_jobs])).toEqual([
      ["by-query", 1],
      ["gamma", 1],
      ["by-file", 1],
    ]);
    for (const namespace of ["by-query", "gamma", "gamma", "by-file"])
      for (const queue of ["two", "three"]) await complete(within(source, namespace), queue);
    expect((await shardsOf(source)).map(({ live_jobs }) => live_jobs)).toEqual([1, 0, 0, 1]);
    await source.stop();
  });
});

test("a backup of one shard is divided among four, and each namespace keeps everything", async () => {
  const receiver = await new Receiver().start();
  onTestFinished(() => receiver.stop());
  const source = await start(oneShard);
  const { jobs } = await fillEverything(within(source, "acme"));
  const added = await addTenants(source);
  await source.rest.post(
    "webhooks",
    { url: receiver.url, enabled: true, events: ["cancelled"], all_namespaces: true },
    admin,
  );
  const readAcme = async (server: TestServer) => {
    await server.idle();
    const { namespaces: _withShards, ...all } = await readEverything(within(server, "acme"), jobs);
    return all;
  };
  const before = await readAcme(source);
  const [file, dir] = [asFile(await backupOf(source)), temporaryDirectory()];
  await source.stop();

  await restoreDirectory(file, dir, { shards: 4 });
  const divided = await start(fourShards, dir);
  expect((await shardsOf(divided)).map(({ namespaces }) => namespaces.length)).toEqual([1, 1, 1, 1]);

  expect(await readAcme(divided)).toEqual(before);
  await expectTenants(divided, added);
  // A dependency, a batch with its callback and a chain go on, and so does the webhook of the whole server.
  const acme = within(divided, "acme");
  await acme.post("workers/w1/resume");
  for (const queue of ["family", "family", "batched", "after", "second"]) await complete(acme, queue);
  expect((await acme.post(`jobs/${jobs.scheduled}/cancel`)).status).toBe(200);
  await divided.idle();
  expect(receiver.received.map(({ json }) => json.event.queue)).toEqual(["acme::work"]);
});
