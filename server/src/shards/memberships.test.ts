// Tests how a node with several shards starts when some of its data is missing or its flags have changed.

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ManualClock } from "@corvo/protocol";
import { afterEach, beforeEach, expect, test } from "vitest";
import { prepareRejoin } from "../cluster/bootstrap.js";
import { readClusterFile, writeClusterFile } from "../cluster/cluster-file.js";
import { damageIn } from "../cluster/damage.js";
import type { ServerOptions } from "../config/options.js";
import { directoryOfShard, optionsOfShard, settleShards, shardOfFailure } from "../config/shard-directories.js";
import { openLog } from "../util/log.js";
import { findClusters } from "./memberships.js";

let dataDir: string;
beforeEach(() => {
  dataDir = mkdtempSync(join(tmpdir(), "corvo-shards-"));
});
afterEach(() => rmSync(dataDir, { recursive: true }));

const log = openLog("error", "text");
const optionsWith = (shards: number) =>
  ({
    dataDir,
    shards,
    clock: new ManualClock(),
    cluster: { peerBind: { host: "", port: 9000 }, peerAddress: "" },
  }) as unknown as ServerOptions;

/** Prepares a node of a cluster with three shards. */
async function makeMember(): Promise<void> {
  await settleShards(optionsWith(3));
  for (let shard = 0; shard < 3; shard++) {
    const dir = directoryOfShard(dataDir, shard);
    mkdirSync(dir);
    writeFileSync(join(dir, "identity"), "");
    const [peerAddress, other] = ["a", "b"].map((host) => `${host}:${9000 + shard}`);
    const known = { clusterId: "c", member: 5, founders: [1], key: "", hasData: true };
    await writeClusterFile(dir, { ...known, peerAddress, others: [other] });
  }
}

test.each([0, 1, 2])("when the data of shard %i are lost, this one joins again, and no other", async (lost) => {
  await makeMember();
  rmSync(directoryOfShard(dataDir, lost), { recursive: true });
  const options = optionsWith(3);
  const start = findClusters(options, 8080, log, new AbortController().signal, { reason: "", isAlone: false }, false);
  const cause = await start.then(
    () => undefined,
    (error: Error) => error,
  );
  expect(damageIn(cause)).toContain("the file is missing");
  expect(shardOfFailure(cause)).toBe(lost);
  expect(await prepareRejoin(cause, optionsOfShard(options, lost), log)).toBe(true);
  const files = await Promise.all([0, 1, 2].map((shard) => readClusterFile(directoryOfShard(dataDir, shard))));
  expect(files.map((file) => file?.rejoin !== undefined)).toEqual([0, 1, 2].map((shard) => shard === lost));
  expect(files[lost]).toMatchObject({ member: 5, peerAddress: `a:${9000 + lost}`, others: [`b:${9000 + lost}`] });
});

test.each([
  ["deleted", (path: string) => rmSync(path)],
  ["damaged", (path: string) => writeFileSync(path, Buffer.alloc(14, 0x84))],
])("the number of shards is still known when its file is %s", async (_, damage) => {
  await makeMember();
  damage(join(dataDir, "shards.json"));
  await expect(settleShards(optionsWith(2))).rejects.toThrow("the data directory has 3 shards, not 2");
  await settleShards(optionsWith(3));
});

test("another --raft-shards is no damage that other members could repair", async () => {
  await makeMember();
  const cause = await settleShards(optionsWith(4)).catch((error: Error) => error);
  expect((cause as Error).name).toBe("DataDirectoryError");
  expect(damageIn(cause)).toBeUndefined();
});
