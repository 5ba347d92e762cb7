import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { endOfParts } from "@corvo/storage";
import { expect, onTestFinished, test } from "vitest";
import { examineBackupFile, restoreDirectory } from "../src/index.js";
import { serve, type TestServer, temporaryDirectory } from "./harness.js";

async function backupOf({ url }: TestServer): Promise<Buffer> {
  return Buffer.from(await (await fetch(`${url}/api/v1/admin/backup?format=archive`)).arrayBuffer());
}

function partsOf(backup: Buffer): Buffer[] {
  const [, first, second] = /CORVOPARTS (\d+) (\d+)\n$/.exec(backup.toString("latin1"))!.map(Number);
  return [backup.subarray(0, first), backup.subarray(first, first + second)];
}

const joined = (...parts: Buffer[]): Buffer => Buffer.concat([...parts, endOfParts(parts.map(({ length }) => length))]);

test("parts of different backups are refused by everything that reads a backup", async () => {
  const [server, single] = [
    await serve({ "raft-shards": "2", "read-view": "false" }),
    await serve({ "read-view": "false" }),
  ];
  onTestFinished(async () => void (await Promise.all([server.stop(), single.stop()])));
  const earlier = partsOf(await backupOf(server));
  await server.rest.post("enqueue", { queue: "between" });
  const later = partsOf(await backupOf(server));
  const whole = await backupOf(single);
  const dir = temporaryDirectory();
  const file = join(dir, "backup");
  writeFileSync(file, joined(...later));
  expect(await examineBackupFile(file)).toMatchObject({ liveJobs: 1 });

  const why = "its parts belong to different backups";
  for (const mixed of [joined(earlier[0], later[1]), joined(whole, later[1]), joined(whole, whole)]) {
    writeFileSync(file, mixed);
    await expect(examineBackupFile(file)).rejects.toThrow(why);
    await expect(restoreDirectory(file, join(dir, "data"))).rejects.toThrow(why);
    expect(existsSync(join(dir, "data"))).toBe(false);
    for (const path of ["admin/restore", "admin/restore?validate_only=true"]) {
      const { text } = await server.rest.post(path, mixed);
      expect(text).toContain("BACKUP_DAMAGED");
      expect(text).toContain(why);
    }
  }
});
