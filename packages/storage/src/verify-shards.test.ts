import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { openStorage } from "./data-directory.js";
import { nodeDisk } from "./node-disk.js";
import { verifyDataDirectory } from "./verify.js";

test("all shards of a data directory are checked, and a missing one is damage", async () => {
  const root = mkdtempSync(join(tmpdir(), "corvo-verify-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  writeFileSync(join(root, "shards.json"), '{"shards":3}\n');
  for (const shard of [0, 1, 2]) {
    const random = { fill: (bytes: Uint8Array) => void bytes.fill(7) };
    const sizes = { segmentBytes: 1 << 20, archiveReserveBytes: 1 << 20 };
    const disk = nodeDisk(join(root, `shard-0${shard}`));
    await (await openStorage({ disk, random, identity: { shard }, ...sizes, onFailure() {} })).close();
  }
  const intact = await verifyDataDirectory(root);
  expect(intact.problems).toEqual([]);
  expect(intact.files.map(({ path }) => path)).toContain("shard-02/identity");
  expect(intact.totals.files).toBe(intact.files.length);

  writeFileSync(join(root, "shard-01/identity"), "damaged");
  rmSync(join(root, "shard-02"), { recursive: true });
  const { problems } = await verifyDataDirectory(root, { repair: true });
  expect(problems.map(({ path, repaired }) => [path, repaired === true])).toEqual([
    ["shard-01/identity", true],
    ["shard-02/identity", false],
  ]);
});
