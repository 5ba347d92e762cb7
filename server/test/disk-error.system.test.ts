import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { serve, temporaryDirectory } from "./harness.js";
import { spawnServer, startProcess } from "./process.js";
import { Rest } from "./rest.js";

/** Returns the environment of a server whose disk can fail, and a function that breaks it. See failing-disk.mjs. */
function failingDisk(): { env: Record<string, string>; breakDisk: (fault: string) => void } {
  const trigger = join(temporaryDirectory(), "fault");
  const env = { NODE_OPTIONS: `--import=${new URL("failing-disk.mjs", import.meta.url)}`, CORVO_TEST_FAULT: trigger };
  return { env, breakDisk: (fault) => writeFileSync(trigger, fault) };
}

it.each([
  ["a failed fdatasync", "sync"],
  ["a failed write", "write"],
  ["a failed write while the search index writes", "late"],
])("%s stops the process, and a restart has every job that was acknowledged", async (_name, fault) => {
  const dir = temporaryDirectory();
  const { env, breakDisk } = failingDisk();
  const server = await startProcess(dir, {}, env);
  const rest = new Rest(server.port);
  const ids: string[] = [];
  const addUntilExit = async (): Promise<void> => {
    while (!server.gone) {
      const answer = await rest.post("enqueue", { queue: "errors" }).catch(() => undefined);
      if (answer?.status === 201 && ids.push(answer.json.job_id) === 50) breakDisk(fault);
    }
  };
  await Promise.all(Array.from({ length: 8 }, addUntilExit));
  rest.close();
  expect(await server.exit).toBe(1);
  expect(server.lines.join("\n")).toMatch(/level=ERROR msg="exiting because of a storage or replication failure".*EIO/);

  const again = await serve({}, dir);
  expect(ids.length).toBeGreaterThanOrEqual(50);
  for (const id of ids) expect((await again.rest.job(id)).state).toBe("pending");
  await again.rest.add("errors");
  await again.stop();
});

it("a disk that fails during the start is reported in a sentence", async () => {
  const { env, breakDisk } = failingDisk();
  breakDisk("sync");
  const server = spawnServer(temporaryDirectory(), {}, env);
  expect(await server.exit).toBe(1);
  expect(server.lines.join("\n")).toMatch(/^error: the disk that holds .* reported an I\/O error \(EIO\)$/m);
});
