import { mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { ArtifactSpace, folderOf } from "../src/codeq/artifact-space.js";
import { temporaryDirectory } from "./harness.js";

/** A directory on a disk of 1,000 bytes, so 100 must stay free. */
function smallDisk() {
  const directory = temporaryDirectory();
  const disk = { freeBytes: 1000, totalBytes: 1000, term: 1 };
  const open = (cluster = "one") => {
    const space = new ArtifactSpace(
      directory,
      cluster,
      () => disk.term,
      async () => ({ ...disk }),
    );
    const store = (namespace: string, bytes: number, taskId = "a"): Promise<string> =>
      space
        .take({ taskId, namespace, bytes }, async () => {
          mkdirSync(folderOf(directory, taskId), { recursive: true });
          disk.freeBytes -= bytes;
        })
        .then(
          () => "stored",
          ({ reason }) => reason,
        );
    return { space, store };
  };
  return { disk, open, tasks: () => readdirSync(join(directory, "results")).sort() };
}

test("a tenant holds at most as much as stays free, also with results that come together", async () => {
  const { store } = smallDisk().open();
  const together = await Promise.all([store("acme", 400), store("acme", 400)]);
  expect(together.sort()).toEqual(["QUOTA_EXCEEDED", "stored"]);
  expect([await store("acme", 51), await store("acme", 50)]).toEqual(["QUOTA_EXCEEDED", "stored"]);
  expect(await store("other", 200)).toBe("stored");
});

test("the last part of the disk stays free", async () => {
  const { disk, open } = smallDisk();
  disk.freeBytes = 100;
  expect(await open().store("acme", 1)).toBe("DISK_FULL");
});

test("what other leaders have stored counts, too", async () => {
  const { disk, open } = smallDisk();
  const [first, second] = [open(), open()];
  await first.store("acme", 50);
  await second.store("acme", 400);
  disk.term++;
  expect([await first.store("acme", 1), await open().store("acme", 1)]).toEqual(Array(2).fill("QUOTA_EXCEEDED"));
});

test("a sweep deletes the files of its own cluster whose tasks were missing twice in a row", async () => {
  const { open, tasks } = smallDisk();
  const { space, store } = open();
  await open("two").store("acme", 1, "c");
  await store("acme", 1, "b");
  await store("acme", 440, "a");
  await space.sweep(async () => false);
  expect([tasks(), await store("acme", 100, "d")]).toEqual([["a", "b", "c"], "QUOTA_EXCEEDED"]);
  await space.sweep(async (id) => id === "b");
  await space.sweep(async () => false);
  expect([tasks(), await store("acme", 100, "d")]).toEqual([["b", "c"], "stored"]);
});
