import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, createReadStream, existsSync, readdirSync, readFileSync, statSync, watch } from "node:fs";
import { createServer, request } from "node:http";
import { join } from "node:path";
import { beforeAll, expect, test } from "vitest";
import { temporaryDirectory } from "../../../server/test/harness.js";
import { corvoArgs } from "../../../server/test/process.js";
import { withoutSearch } from "../../../server/test/small-files.js";
import { scaled } from "../../../tools/scale.js";
import { add, corvo, counts, killedAt, living, verified } from "./aimed.js";

const flags = withoutSearch;
const home = temporaryDirectory();
const backup = join(home, "whole.backup");
const source = join(home, "source");
let ids: string[] = [];
/** Some jobs wait and some are finished. The payloads make the backup several chunks long. */
const expected = { pending: 260, completed: 40 };

beforeAll(async () => {
  ids = await living(source, flags, async ({ rest, url }) => {
    const all = await add(rest, "q", 300, { payload: "x".repeat(20_000) });
    for (let i = 0; i < 40; i++) {
      const { job_id, fence } = (await rest.post("fetch", { queues: ["q"], worker_id: "w", timeout: 30 })).json;
      await rest.post(`ack/${job_id}`, { fence });
    }
    expect(await corvo(["backup", "create", backup, "--server", url])).toMatchObject({ code: 0 });
    return all;
  });
});

/** Sends the backup to the server. Resolves with the response's status. */
function upload(port: number): Promise<number> {
  return new Promise((resolve, reject) => {
    const call = request({
      host: "127.0.0.1",
      port,
      method: "POST",
      path: "/api/v1/admin/restore",
      headers: { "content-length": statSync(backup).size },
    });
    call.once("error", reject);
    call.once("response", (response) => {
      response.resume().once("error", reject);
      response.once("end", () => resolve(response.statusCode ?? 0));
    });
    createReadStream(backup).pipe(call);
  });
}

/** The restored node has all jobs unchanged, works, and its files are intact. */
async function hasAll(dir: string): Promise<void> {
  await living(dir, flags, async ({ rest }) => {
    expect(await counts(rest, ids)).toEqual(expected);
    expect(readdirSync(dir)).not.toContain("corvo-restore.tmp");
    await rest.add("after");
  });
}

test("a restore that dies leaves the old content or the new one, wherever that was", async () => {
  const dir = temporaryDirectory();
  const kept = await living(dir, flags, ({ rest }) => rest.add("kept"));
  // Each run starts with the data from before the restore.
  for (const place of ["restore-received", "restore-made", "restore-ready"])
    await killedAt(place, 1, dir, flags, async ({ server, rest }) => {
      expect(await counts(rest, [kept])).toEqual({ pending: 1 });
      await upload(server.port);
    });
  // Step 1 is the first, and step 11 is the last.
  for (const step of scaled([7], [1, 7, 11])) {
    const copy = temporaryDirectory();
    cpSync(dir, copy, { recursive: true });
    await killedAt("restore-step", step, copy, flags, () => Promise.resolve());
    await hasAll(copy);
  }
  await verified(dir);
});

// In an ordinary run, server/test/restore.system.test.ts checks this with a smaller backup.
test("a restore over HTTP that nothing ends", { tags: ["proof"] }, async () => {
  const dir = temporaryDirectory();
  await living(dir, flags, async ({ port, lines }) => {
    expect(await upload(port)).toBe(200);
    await expect.poll(() => lines.join("\n")).toContain("switched to the data from the restored backup");
  });
  await hasAll(dir);
});

test.each(["restore-made", "restore-ready"])("corvo restore that dies at %s can be finished", async (place) => {
  const dir = join(temporaryDirectory(), "data");
  const died = await corvo(["restore", backup, "--data-dir", dir], { CORVO_FAILPOINT: `${place}:1` });
  expect(died.code).toBe("SIGKILL");
  // Complete data is moved into place by the next start.
  if (place === "restore-made") expect(await corvo(["restore", backup, "--data-dir", dir])).toMatchObject({ code: 0 });
  expect(readdirSync(join(dir, ".."))).toEqual(["data"]);
  await hasAll(dir);
  await verified(dir);
});

test("a backup whose server dies in the middle fails, and leaves no file", async () => {
  const folder = temporaryDirectory();
  for (const piece of scaled([3], [1, 3])) {
    await killedAt("backup-piece", piece, source, flags, async ({ server }) => {
      const told = await corvo(["backup", "create", join(folder, "broken.backup"), "--server", server.url]);
      expect(told.code).not.toBe(0);
      expect(told.err).toContain("error:");
    });
    expect(readdirSync(folder)).toEqual([]);
  }
});

test("a backup whose own process dies in the middle leaves nothing under its name, and nothing that could be restored", async () => {
  const whole = readFileSync(backup);
  // Sends half of it, then stops.
  const half = createServer((_request, response) => {
    response.writeHead(200, { "content-type": "application/vnd.corvo.backup" });
    response.write(whole.subarray(0, whole.length / 2));
  }).listen(0, "127.0.0.1");
  await once(half, "listening");
  const { port } = half.address() as { port: number };
  const folder = temporaryDirectory();
  const path = join(folder, "killed.backup");
  const incoming = `${path}.incoming`;
  const watcher = watch(folder);
  const child = spawn(process.execPath, [
    ...corvoArgs,
    "backup",
    "create",
    path,
    "--server",
    `http://127.0.0.1:${port}`,
  ]);
  while (!existsSync(incoming) || statSync(incoming).size < 1_000_000) await once(watcher, "change");
  watcher.close();
  child.kill("SIGKILL");
  await once(child, "exit");
  half.closeAllConnections();
  half.close();
  expect(readdirSync(folder)).toEqual(["killed.backup.incoming"]);
  expect(await corvo(["verify", incoming])).toMatchObject({ code: 1 });
  const target = join(folder, "data");
  expect((await corvo(["restore", incoming, "--data-dir", target])).code).not.toBe(0);
  expect(existsSync(target)).toBe(false);
  // The same command again.
  await living(source, flags, async (server) => {
    expect(await corvo(["backup", "create", path, "--server", server.url])).toMatchObject({ code: 0 });
    expect(await corvo(["backup", "create", path, "--server", server.url])).toMatchObject({
      code: 5,
      err: expect.stringContaining("already exists"),
    });
  });
  expect(readdirSync(folder)).toEqual(["killed.backup"]);
  expect(await corvo(["verify", path])).toMatchObject({ code: 0 });
});
