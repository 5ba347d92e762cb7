import { cp, mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, describe, expect, it } from "vitest";
import { sampleIdentity, seededRandom } from "../../test/exercise.js";
import { assertEntries, exerciseLogStore, readAll, sampleEntries } from "../../test/exercise-log-store.js";
import { nodeDisk } from "../disk/node-disk.js";
import { createLevelLog, openLevelLog } from "./level-log.js";
import { LogDamaged } from "./log-store.js";

const roots: string[] = [];
afterEach(async () => {
  for (const root of roots.splice(0)) await rm(root, { recursive: true });
});

async function made(): Promise<{ root: string; options: Parameters<typeof openLevelLog>[0] }> {
  const root = await mkdtemp(join(tmpdir(), "corvo-level-"));
  roots.push(root);
  const options = { disk: nodeDisk(root), identity: sampleIdentity, levelPath: join(root, "log-level") };
  await createLevelLog(options);
  return { root, options };
}

exerciseLogStore(
  "level",
  async () => {
    const { options } = await made();
    return { open: (more) => openLevelLog({ ...options, ...more }) };
  },
  { describe, it },
);

describe("level log", () => {
  it("one flipped bit in LevelDB's files is refused or harmless, and never loses or alters an entry", async () => {
    const { root, options } = await made();
    const log = await openLevelLog(options);
    for (let index = 1; index <= 40; index++) await log.append({ entries: sampleEntries(index, index, 1, 200) });
    await log.close();
    const random = seededRandom(5);
    let rejected = 0;
    for (let sample = 0; sample < 40; sample++) {
      const copy = await mkdtemp(join(tmpdir(), "corvo-level-"));
      roots.push(copy);
      await cp(root, copy, { recursive: true });
      const names = (await readdir(join(copy, "log-level"))).filter((name) => !/LOCK|LOG/.test(name)).sort();
      const path = join(copy, "log-level", names[random() % names.length]);
      const bytes = await readFile(path);
      if (bytes.length === 0) continue;
      bytes[random() % bytes.length] ^= 1 << (random() % 8);
      await writeFile(path, bytes);
      try {
        const again = await openLevelLog({ ...options, disk: nodeDisk(copy), levelPath: join(copy, "log-level") });
        const found = await readAll(again);
        assertEntries(found, sampleEntries(1, 40, 1, 200));
        await again.close();
      } catch (error) {
        expect(error).toBeInstanceOf(LogDamaged);
        rejected++;
      }
    }
    expect(rejected).toBeGreaterThan(0);
  });

  it("leaves no dropped entry in LevelDB's files after a roll", async () => {
    const { root, options } = await made();
    const log = await openLevelLog(options);
    const isStored = async (data: Uint8Array): Promise<boolean> => {
      const names = await readdir(join(root, "log-level"));
      const files = await Promise.all(names.map((name) => readFile(join(root, "log-level", name))));
      return files.some((bytes) => bytes.includes(Buffer.from(data)));
    };
    for (const first of [1, 11]) {
      const entries = sampleEntries(first, first + 9, 1, 200);
      await log.append({ entries });
      await log.dropThrough(first + 2);
      await log.roll();
      expect(await isStored(entries[5].data)).toBe(true);
      await log.dropThrough(first + 9);
      for (const { data } of entries) expect(await isStored(data)).toBe(false);
    }
    await log.close();
  });

  it("refuses another node's data", async () => {
    const { options } = await made();
    await expect(openLevelLog({ ...options, identity: { ...sampleIdentity, nodeId: 2 } })).rejects.toThrow(LogDamaged);
  });
});
