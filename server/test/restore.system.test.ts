import { once } from "node:events";
import { cpSync, mkdirSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { request } from "node:http";
import { join } from "node:path";
import { engineLevel } from "@corvo/protocol";
import { expect, it } from "vitest";
import { staging } from "../src/backup/restore.js";
import { isDataFile } from "../src/cluster/data-files.js";
import { examineBackupFile, restoreDirectory } from "../src/index.js";
import { cleanUps } from "./clean-up.js";
import { AdminRest, fillEverything, readEverything } from "./everything.js";
import { serve, temporaryDirectory } from "./harness.js";
import { startProcess } from "./process.js";
import { withoutSearch } from "./small-files.js";

const flags = { "admin-password": "the password of these tests", "shutdown-timeout": "2s" };

it("the runbook's two lines bring back exactly what was saved, on the same server and on a fresh one", async () => {
  const server = await startProcess(temporaryDirectory(), flags);
  const rest = new AdminRest(server.port, flags["admin-password"]);
  const { jobs, apiKey } = await fillEverything(rest);
  const saved = await readEverything(rest, jobs);
  const backup = await rest.get("admin/backup");
  expect(backup.status).toBe(200);

  // Changes, completions and deletions after the backup are undone by the restore.
  await rest.post("queues/mail/resume");
  await rest.post("queues/work/clear");
  await rest.post(`jobs/${jobs.completed}/retry`);
  await rest.add("later");
  const octets = { "content-type": "application/octet-stream" };
  expect((await rest.post("admin/restore", backup.text, octets)).json).toMatchObject({
    status: "ok",
    restored_jobs: Object.keys(jobs).length + 1,
  });
  expect(await readEverything(rest, jobs)).toEqual(saved);

  const fresh = await serve(flags);
  const there = new AdminRest(fresh.port, flags["admin-password"]);
  expect((await there.post("admin/restore", backup.text, octets)).status).toBe(200);
  expect(await readEverything(there, jobs)).toEqual(saved);
  expect((await there.get("queues", { "x-api-key": apiKey })).status).toBe(200);
  for (const one of [rest, there]) one.close();
  await fresh.stop();
  expect(await server.signal("SIGTERM")).toBe(0);
});

it("workers go on over a restore, and what they held before it is refused", async () => {
  const server = await serve(withoutSearch);
  const { rest } = server;
  for (let i = 0; i < 50; i++) await rest.add("busy", { payload: i });
  const before = await rest.take("busy", 600);
  const backup = await rest.get("admin/backup");
  const taken = await rest.take("busy", 600);
  let restored = false;
  const work = async (): Promise<void> => {
    while (!restored) {
      // A call ends with its connection when the server restarts. The worker repeats it.
      const one = await rest.take("busy", 600).catch(() => undefined);
      if (one !== undefined) await rest.post(`ack/${one.job_id}`, { fence: one.fence }).catch(() => undefined);
    }
  };
  const workers = [work(), work()];
  const answers = await Promise.all([rest.post("admin/restore", backup.text), rest.post("admin/restore", backup.text)]);
  restored = true;
  expect(answers.map(({ status }) => status).sort()).toEqual([200, 409]);
  expect(answers.find(({ status }) => status === 409)?.json.code).toBe("RESTORE_RUNNING");
  await Promise.all(workers);
  expect((await rest.job(before.job_id)).state).toBe("active");
  expect((await rest.post(`ack/${taken.job_id}`, { fence: taken.fence })).status).toBe(400);
  // Its lease was saved and is still valid.
  expect((await rest.post(`ack/${before.job_id}`, { fence: before.fence })).status).toBe(200);
  await server.stop();
});

it("a restore that begins while the server restarts leaves the restored data alone", async () => {
  const server = await serve({ "shutdown-timeout": "60s" });
  const id = await server.rest.add("kept");
  const backup = await server.rest.get("admin/backup");
  await server.rest.post("queues/kept/clear");
  // The old server waits for this request.
  const late = request(`${server.url}/api/v1/admin/restore`, { method: "POST", headers: { expect: "100-continue" } });
  await once(late, "continue");
  expect((await server.rest.post("admin/restore", backup.text)).status).toBe(200);
  late.end(backup.text.slice(0, 2000));
  const [response] = await once(late, "response");
  response.resume();
  expect((await server.rest.job(id)).state).toBe("pending");
  expect(response.statusCode).toBe(409);
  await server.stop();
});

it("files that are cut or damaged anywhere change nothing, and the answer says why", async () => {
  const server = await serve(withoutSearch);
  const id = await server.rest.add("kept");
  const whole = Buffer.from((await server.rest.get("admin/backup")).text);
  const archiveEnd = whole.indexOf("]");
  const damaged = Buffer.from(whole);
  damaged[archiveEnd >> 1] = damaged[archiveEnd >> 1] === 0x41 ? 0x42 : 0x41;
  for (const [what, file, says] of [
    ["cut in the archive", whole.subarray(0, archiveEnd >> 1), /the file ends/],
    ["cut behind the first bytes", whole.subarray(0, 20), /the header is truncated/],
    ["a changed character", damaged, /cannot be used/],
    ["no text in the archive", Buffer.from('{"archive":[17]}'), /a list of strings/],
    ["an empty archive", Buffer.from('{"archive":[]}'), /cannot be used/],
    ["compressed", Buffer.from([0x1f, 0x8b, 8, 0]), /compressed/],
    ["nothing", Buffer.alloc(0), /JSON/],
  ] as const) {
    const { status, json } = await server.rest.post("admin/restore", file);
    expect([what, status, json.error]).toEqual([what, 400, expect.stringMatching(says)]);
  }
  expect((await server.rest.job(id)).state).toBe("pending");
  expect(readdirSync(server.dir)).not.toContain(staging);
  // An editor may have reformatted it, and jobs after the archive do not matter.
  const formatted = `\n${JSON.stringify(JSON.parse(whole.toString()), undefined, 2)}`;
  expect((await server.rest.post("admin/restore?validate_only=true", formatted)).json).toMatchObject({ live_jobs: 1 });
  expect(
    (await server.rest.post("admin/restore?validate_only=true", whole.subarray(0, archiveEnd + 5))).json,
  ).toMatchObject({ live_jobs: 1 });
  await server.stop();
});

it("the command line verifies and restores the file that curl wrote", async () => {
  const server = await serve(withoutSearch);
  const id = await server.rest.add("mail", { payload: { a: 1 } });
  const file = join(server.dir, "..", `${id}.tar.gz`);
  const dir = temporaryDirectory();
  writeFileSync(file, (await server.rest.get("admin/backup")).text);
  cleanUps.push(() => rmSync(file));
  expect(await examineBackupFile(file)).toMatchObject({ liveJobs: 1 });
  expect(await restoreDirectory(file, join(dir, "data"))).toMatchObject({ liveJobs: 1 });
  expect(readdirSync(dir)).toEqual(["data"]);
  const restored = await serve(withoutSearch, join(dir, "data"));
  expect(await restored.rest.job(id)).toEqual(await server.rest.job(id));
  for (const one of [server, restored]) await one.stop();
});

it("the command line restores into a directory that exists without replacing it, as a mount point needs", async () => {
  const server = await serve(withoutSearch);
  const id = await server.rest.add("mail");
  const [file, bad] = ["good", "bad"].map((name) => join(temporaryDirectory(), name));
  writeFileSync(file, (await server.rest.get("admin/backup")).text);
  writeFileSync(bad, "CORVOSEG");
  await server.stop();
  const dir = temporaryDirectory();
  const { ino } = statSync(dir);
  mkdirSync(join(dir, "lost+found"));
  await expect(restoreDirectory(bad, dir)).rejects.toThrow("cannot be used");
  expect(readdirSync(dir).sort()).toEqual(["lock", "lost+found"]);
  mkdirSync(join(dir, staging, "data", "log"), { recursive: true }); // of a restore that was killed
  expect(await restoreDirectory(file, dir)).toMatchObject({ liveJobs: 1 });
  expect(statSync(dir).ino).toBe(ino);
  const restored = await serve({}, dir);
  expect((await restored.rest.job(id)).state).toBe("pending");
  await restored.stop();
  // A name that is missing here would survive a restore. The flags and the signing key belong to the node, not to its data.
  expect(
    readdirSync(dir)
      .filter((name) => !isDataFile(name))
      .sort(),
  ).toEqual(["lock", "lost+found", "signing-key", "sso-flags"]);
});

it("a node that starts with copied snapshots has everything that they hold", async () => {
  const server = await serve(flags);
  const rest = new AdminRest(server.port, flags["admin-password"]);
  const { jobs } = await fillEverything(rest);
  const saved = await readEverything(rest, jobs);
  await rest.get("admin/backup"); // writes a snapshot
  const copy = temporaryDirectory();
  cpSync(join(server.dir, "snapshots"), join(copy, "snapshots"), { recursive: true }); // while the server works
  await rest.add("later");

  for (let start = 0; start < 2; start++) {
    const started = await serve(flags, copy);
    const there = new AdminRest(started.port, flags["admin-password"]);
    expect(await readEverything(there, jobs)).toEqual(saved);
    there.close();
    await started.stop();
  }
  rest.close();
  await server.stop();
});

it("snapshots that were copied without the finished jobs give the live ones, and say so", async () => {
  const server = await serve(withoutSearch);
  const ids = [await server.rest.add("mail"), await server.rest.add("mail")];
  const done = await server.rest.take("mail");
  await server.rest.post(`ack/${done.job_id}`, { fence: done.fence });
  await server.rest.get("admin/backup");
  const copy = temporaryDirectory();
  mkdirSync(join(copy, "snapshots"));
  for (const name of readdirSync(join(server.dir, "snapshots")).filter((each) => each.endsWith(".snap")))
    cpSync(join(server.dir, "snapshots", name), join(copy, "snapshots", name));
  const started = await serve(withoutSearch, copy);
  expect(started.lines.join("\n")).toContain("has no finished jobs, because snapshots/archive was not copied");
  expect((await started.rest.get(`jobs/${done.job_id}`)).status).toBe(404);
  const next = await started.rest.take("mail");
  expect(ids).toContain(next.job_id);
  await started.rest.post(`ack/${next.job_id}`, { fence: next.fence });
  expect((await started.rest.get("queues")).json).toMatchObject([{ name: "mail", pending: 0, completed: 1 }]);
  await started.stop();
  const again = await serve(withoutSearch, copy);
  expect((await again.rest.job(next.job_id)).state).toBe("completed");
  for (const one of [again, server]) await one.stop();
});

it("a backup of a later engine level is refused as unsupported, not as damaged", async () => {
  const later = await serve(withoutSearch, undefined, {
    levels: { max: engineLevel + 1, neededBy: () => 1, waitMs: 0 },
  });
  await later.advance(10_000);
  expect((await later.rest.get("cluster/status")).json.engine_level).toBe(engineLevel + 1);
  const backup = await later.rest.get("admin/backup");
  const { rest } = await serve(withoutSearch);
  const { json } = await rest.post("admin/restore", backup.text, { "content-type": "application/octet-stream" });
  expect(json).toMatchObject({ code: "UNSUPPORTED", error: expect.stringContaining("is too old for the backup") });
});
