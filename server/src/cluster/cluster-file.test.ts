// Tests that cluster.json stays private, and is repaired from its copy when it is damaged.

import { mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { ClusterFileStore, clusterFileNames, readClusterFile, writeClusterFile } from "./cluster-file.js";

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "corvo-cluster-file-"));
});
afterEach(() => rmSync(dir, { recursive: true }));

const file = { clusterId: "a".repeat(32), member: 5, founders: [1], key: "b".repeat(64), peerAddress: "host:9000" };

test("only the server's user reads the key", async () => {
  expect(await readClusterFile(dir)).toBeUndefined();
  writeFileSync(join(dir, "cluster.json.tmp"), "left by a crash", { mode: 0o644 });
  await writeClusterFile(dir, file);
  expect(await readClusterFile(dir)).toEqual(file);
  for (const name of clusterFileNames) expect(statSync(join(dir, name)).mode & 0o777).toBe(0o600);
});

const damages: Record<string, (path: string) => void> = {
  deleted: (path) => rmSync(path),
  cut: (path) => truncateSync(path, 40),
  "of another member": (path) => writeFileSync(path, readFileSync(path, "utf8").replace('"member": 5', '"member": 6')),
};

test.each(Object.keys(damages))("one copy that is %s is written again", async (damage) => {
  await writeClusterFile(dir, file);
  const [whole] = clusterFileNames.map((name) => readFileSync(join(dir, name), "utf8"));
  for (const name of clusterFileNames) {
    damages[damage](join(dir, name));
    expect(await readClusterFile(dir)).toEqual(file);
    expect(readFileSync(join(dir, name), "utf8")).toBe(whole);
  }
});

test("two damaged copies are an error that names the file", async () => {
  for (const name of clusterFileNames) writeFileSync(join(dir, name), "{}");
  await expect(readClusterFile(dir)).rejects.toThrow(/cluster\.json is damaged/);
});

test("a running member notes where the others are; if that fails, it tries again", async () => {
  const all = [5, 6, 7].map((id) => ({ id, peerAddress: `host-${id}:9000` }));
  const kept = new ClusterFileStore(join(dir, "later"), file);
  await expect(kept.saveNodes(all)).rejects.toThrow(/ENOENT/);
  mkdirSync(join(dir, "later"));
  await kept.saveNodes(all);
  expect((await readClusterFile(join(dir, "later")))?.others).toEqual(["host-6:9000", "host-7:9000"]);
});

test.each([
  { given: "", left: "a" },
  { given: "a", left: "a" },
  { given: "b", left: "" },
  { given: "ba", left: "" },
])("after a member has accepted the keys $given, the key of the file is $left", async ({ given, left }) => {
  const known = { clusterId: "c".repeat(32), member: 1, founders: [1], key: "a".repeat(64), peerAddress: "h:1" };
  await writeClusterFile(dir, known);
  const kept = new ClusterFileStore(dir, known);
  kept.keysAccepted([...given].map((digit) => Buffer.from(digit.repeat(64), "hex")));
  await kept.settled();
  expect((await readClusterFile(dir))?.key).toBe(left.repeat(64));
});
