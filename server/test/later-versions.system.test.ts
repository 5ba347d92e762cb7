// What this version must store and do, so that users can return to it after they have tried a later one.
import { existsSync, readFileSync, rmSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { Engine } from "@corvo/engine";
import { engineLevel } from "@corvo/protocol";
import { formats, OtherVersion } from "@corvo/protocol/formats";
import { verifyDataDirectory } from "@corvo/storage";
import { beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { Bucket } from "../src/backup/continuous/bucket.js";
import { addAndUpload, TestBucket } from "./backup-bucket.js";
import { cleanUpFromHere } from "./clean-up.js";
import { serve } from "./harness.js";
import { withoutSearch } from "./small-files.js";

beforeEach(cleanUpFromHere);

const levels = { max: engineLevel + 1, neededBy: () => 1, waitMs: 0 };
const levelOf = (dir: string): number =>
  JSON.parse(readFileSync(join(dir, "identity"), "utf8").split("\n")[0]).engineLevel;

test("a time before an upgrade can be restored after a later storage format has reached the bucket", async () => {
  const bucket = new TestBucket();
  const server = await bucket.serve();
  await addAndUpload(server);
  const atMs = bucket.clock.nowMs();
  await addAndUpload(server, 3);
  await server.stop();

  const later = new Bucket(bucket.options, bucket.clock);
  const paths = [...bucket.paths("timelines/"), ...bucket.paths("status/"), bucket.paths("/log/").at(-1)!];
  const contents = await Promise.all(paths.map((path) => later.get(path)));
  const { storage } = formats;
  Object.assign(formats, { storage: storage + 1 });
  try {
    for (const [i, path] of paths.entries()) await later.put(path, contents[i]);
  } finally {
    Object.assign(formats, { storage });
  }
  expect(await bucket.restore({ atMs })).toMatchObject({ timeMs: atMs });
  await expect(bucket.restore()).rejects.toThrow(OtherVersion);
  expect(formats.backupCatalog, "this version must never change").toBe(2);
});

test("--inspect with a later version leaves the engine level as it is", async () => {
  const { dir, rest, stop } = await serve(withoutSearch);
  const id = await rest.add("mail");
  await stop();
  await (await serve({ ...withoutSearch, inspect: "true" }, dir, { levels })).stop();
  expect(levelOf(dir)).toBe(engineLevel);
  expect((await (await serve(withoutSearch, dir)).rest.job(id)).state).toBe("pending");
});

test("a server logs that the engine level has risen, but not again at its next start", async () => {
  const { dir, stop } = await serve(withoutSearch);
  await stop();
  for (const count of [1, 0]) {
    const later = await serve(withoutSearch, dir, { levels });
    await later.rest.add("mail");
    await later.stop();
    expect(later.lines.filter((line) => line.startsWith("info the engine level has risen"))).toHaveLength(count);
  }
});

test("a restored directory has the engine level of its data", async () => {
  const bucket = new TestBucket();
  await (await bucket.serve()).stop();
  const spy = vi.spyOn(Engine.prototype, "level", "get").mockReturnValue(levels.max);
  onTestFinished(() => spy.mockRestore());
  expect(levelOf((await bucket.restore()).dir)).toBe(levels.max);
});

test.each(["log", "snapshot"])("a lost identity is not repaired if the %s has a later engine level", async (place) => {
  const { dir, url, stop } = await serve(withoutSearch, undefined, { levels });
  if (place === "snapshot") await (await fetch(`${url}/api/v1/admin/backup?format=archive`)).arrayBuffer();
  await stop();
  rmSync(join(dir, "identity"));
  if (place === "snapshot") truncateSync(join(dir, "log", "0000000001.seg"), 4096);
  await expect(verifyDataDirectory(dir, { repair: true })).rejects.toThrow(`engine level ${levels.max}`);
  expect(existsSync(join(dir, "identity"))).toBe(false);
});
