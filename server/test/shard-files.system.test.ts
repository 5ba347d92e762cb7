import { existsSync, mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { verifyDataDirectory } from "@corvo/storage";
import { expect, test } from "vitest";
import { withShard } from "../src/config/shard-directories.js";
import { recoverCluster } from "../src/index.js";
import { serve, type TestServer, temporaryDirectory } from "./harness.js";
import { withoutSearch } from "./small-files.js";

/** Damaged and missing files of one node with several shards. */

const flags = { ...withoutSearch, "raft-shards": "3" };

/** Their first jobs put these namespaces into shards 0, 1 and 2. */
const namespaces = ["default", "acme", "beta"];
const within = ({ rest }: TestServer, namespace: string) => rest.with({ "x-corvo-namespace": namespace });

/** Returns the directory of a stopped server, and the ID of a job in each shard. */
async function stopped(): Promise<{ dir: string; ids: string[] }> {
  const server = await serve(flags);
  const ids: string[] = [];
  for (const namespace of namespaces) ids.push(await within(server, namespace).add("mail"));
  await server.stop();
  return { dir: server.dir, ids };
}

test("a data directory keeps its number of shards", async () => {
  const { dir } = await stopped();
  await expect(serve(withoutSearch, dir)).rejects.toThrow(
    "the data directory has 3 shards, not 1; use --raft-shards 3",
  );
  const single = await serve(withoutSearch);
  await single.stop();
  await expect(serve(flags, single.dir)).rejects.toThrow("the data directory has one shard, not 3");
});

test("the data of a stopped node become a cluster of their own", async () => {
  const { dir, ids } = await stopped();
  const counts = { liveJobs: 3, queues: 3 };
  expect(await recoverCluster(dir, { examine: true })).toMatchObject(counts);
  expect(await recoverCluster(dir)).toMatchObject(counts);
  const server = await serve(flags, dir);
  for (const [i, id] of ids.entries()) expect((await within(server, namespaces[i]).take("mail")).job_id).toBe(id);
  await server.stop();
});

test("verify checks and repairs every shard", async () => {
  const { dir } = await stopped();
  const intact = await verifyDataDirectory(dir);
  expect(intact.problems).toEqual([]);
  const identities = intact.files.filter(({ kind }) => kind === "identity").map(({ path }) => path);
  expect(identities).toEqual(["shard-00/identity", "shard-01/identity", "shard-02/identity"]);
  writeFileSync(join(dir, "shard-01", "identity"), "damaged");
  const repaired = await verifyDataDirectory(dir, { repair: true });
  expect(repaired.problems).toMatchObject([{ path: "shard-01/identity", repaired: true }]);
  rmSync(join(dir, "shard-02"), { recursive: true });
  expect((await verifyDataDirectory(dir)).problems).toMatchObject([{ path: "shard-02/identity" }]);
});

test("verify refuses the directory of a shard whose server runs", async () => {
  const { dir, stop } = await serve(flags);
  await expect(verifyDataDirectory(join(dir, "shard-02"), { repair: true })).rejects.toThrow("is in use");
  await stop();
});

test("a failed start names the shard with the damage", async () => {
  const { dir } = await stopped();
  writeFileSync(join(dir, "shard-02", "identity"), "damaged");
  const cause = await serve(flags, dir).catch((thrown) => thrown);
  expect(withShard(cause.message, cause, { shards: 3 })).toBe("shard-02: identity: the checksum is wrong");
});

test.each(["shard-00", "shard-02"])("a node does not start without %s, and does not create it", async (name) => {
  const { dir, ids } = await stopped();
  const away = join(temporaryDirectory(), name);
  renameSync(join(dir, name), away);
  await expect(serve(flags, dir)).rejects.toThrow(`${name}: the directory is missing or empty`);
  expect(existsSync(join(dir, name))).toBe(false);
  renameSync(away, join(dir, name));
  const server = await serve(flags, dir);
  for (const [i, id] of ids.entries()) expect((await within(server, namespaces[i]).job(id)).state).toBe("pending");
  await server.stop();
});

test("a first start that ended before all shards existed is continued", async () => {
  const dir = temporaryDirectory();
  mkdirSync(join(dir, "shard-02"));
  writeFileSync(join(dir, "shard-02", "log"), ""); // so its log cannot be created
  await expect(serve(flags, dir)).rejects.toThrow();
  expect(existsSync(join(dir, "shard-00", "identity"))).toBe(true);
  rmSync(join(dir, "shard-02"), { recursive: true });
  await (await serve(flags, dir)).stop();
});
