// Each store gets a small disk of its own, which becomes full while the others have room.
import { execFile } from "node:child_process";
import { existsSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, expect, it } from "vitest";
import { staging } from "../src/backup/restore.js";
import { cleanUpFromHere, cleanUps } from "./clean-up.js";
import { serve, type TestServer, temporaryDirectory } from "./harness.js";
import { corvoArgs, type ServerProcess, startProcess } from "./process.js";
import { Rest } from "./rest.js";
import { canMountDisks, fillDisk, mountDisk, resizeDisk } from "./small-disk.js";
import { withoutSearch } from "./small-files.js";

beforeEach(cleanUpFromHere);

const home = temporaryDirectory();
const possible = canMountDisks();
const sizes = { "log-segment-size": "64KiB", "archive-reserve": "64MiB" };
const oftenSnapshots = { ...sizes, "snapshot-threshold": "20", "snapshot-log-min": "64KiB", ...withoutSearch };

/** Starts a server that the test can kill. */
async function start(dir: string): Promise<{ server: ServerProcess; rest: Rest }> {
  const server = await startProcess(dir, oftenSnapshots);
  const rest = new Rest(server.port);
  cleanUps.push(() => rest.close());
  return { server, rest };
}

/** Polls until the condition holds. The clock of `server` moves meanwhile, so that it tries its disk again. */
async function until(holds: () => Promise<boolean>, server?: TestServer): Promise<void> {
  while (!(await holds())) {
    server?.clock.advance(100);
    await new Promise((resolve) => setTimeout(resolve, 10));
  }
}

async function add(rest: Rest, count: number, payload = ""): Promise<string[]> {
  const { status, json, text } = await rest.post("enqueue/batch", {
    jobs: Array.from({ length: count }, () => ({ queue: "q", payload })),
  });
  if (status !== 201) throw new Error(`${status} ${text}`);
  return json.job_ids;
}

it.skipIf(!possible)(
  "a full archive: new jobs are refused, acks go on, and with room again everything does",
  async () => {
    const dir = join(home, "a");
    const archive = join(dir, "snapshots", "archive");
    mountDisk(archive, 68 * 1024); // its reserve, and some more
    const { server, rest } = await start(dir);
    await until(async () => existsSync(join(archive, "reserve")));
    const ids = await add(rest, 200);
    const filler = fillDisk(archive);
    const acked: string[] = [];
    const ackOne = async (): Promise<void> => {
      const job = await rest.take("q");
      const done = await rest.post(`ack/${job.job_id}`, { result: "r".repeat(50_000), fence: job.fence });
      expect([done.status, done.text]).toEqual([200, expect.anything()]);
      acked.push(job.job_id);
    };
    let refused = await rest.post("enqueue", { queue: "q" });
    while (refused.status === 201) {
      ids.push(refused.json.job_id);
      await ackOne();
      refused = await rest.post("enqueue", { queue: "q" });
    }
    expect([refused.status, refused.json.code]).toEqual([503, "DISK_FULL"]);
    for (let i = 0; i < 20; i++) await ackOne();
    expect((await rest.job(acked[0])).result).toBe("r".repeat(50_000));
    rmSync(filler);
    await server.line(/no longer reported" condition=disk_full /);
    ids.push(await rest.add("q"));
    await ackOne();
    expect(await server.signal("SIGKILL")).toBe("SIGKILL");
    const again = await serve(oftenSnapshots, dir);
    for (const id of ids) expect((await again.rest.job(id)).state).toBe(acked.includes(id) ? "completed" : "pending");
    await again.stop();
  },
);

it.skipIf(!possible)(
  "no room for snapshots: jobs go on, the log keeps all of it, and with room again snapshots are cut",
  async () => {
    const dir = join(home, "s");
    const snapshots = join(dir, "snapshots");
    mountDisk(snapshots, 128);
    mountDisk(join(snapshots, "archive"), 68 * 1024); // finished jobs still have room
    const { server, rest } = await start(dir);
    const ids: string[] = [];
    const payload = "x".repeat(1000); // a payload of 1 KiB or more would be in the archive, and not in the snapshot
    for (let i = 0; i < 8; i++) ids.push(...(await add(rest, 100, payload)));
    // A snapshot is due when the log is larger than the state: jobs are added and deleted.
    const churn = async (one: Rest): Promise<void> => {
      const job_ids = await add(one, 100, payload);
      expect((await one.post("jobs/bulk", { action: "delete", job_ids })).json.affected).toBe(100);
    };
    const told = (): boolean =>
      server.lines.some((line) => line.includes('level=WARN msg="no disk space for a snapshot'));
    while (!told()) await churn(rest);
    const { job_id, fence } = await rest.take("q");
    expect((await rest.post(`ack/${job_id}`, { fence })).status).toBe(200);
    expect(await server.signal("SIGKILL")).toBe("SIGKILL");

    const again = await serve(oftenSnapshots, dir);
    expect((await again.rest.get("queues")).json).toMatchObject([{ name: "q", pending: ids.length - 1, completed: 1 }]);
    const index = async (): Promise<number> => (await again.rest.get("cluster/status")).json.snapshot.latest_index ?? 0;
    const before = await index();
    resizeDisk(snapshots, 64 * 1024);
    await until(() => churn(again.rest).then(async () => (await index()) > before), again);
    await again.stop();
    const last = await serve(oftenSnapshots, dir);
    expect((await last.rest.get("queues")).json).toMatchObject([{ name: "q", pending: ids.length - 1, completed: 1 }]);
    await last.stop();
  },
);

it.skipIf(!possible)(
  "no room for the read view: searches are refused, nothing else is, and with room again it is made anew without a restart",
  async () => {
    const dir = join(home, "v");
    const view = join(dir, "view");
    mountDisk(view, 1024);
    const server = await serve(sizes, dir);
    const { rest } = server;
    const ids: string[] = [];
    const search = (): ReturnType<Rest["post"]> => rest.post("jobs/search", { queue: "q", limit: 1 });
    while (!server.lines.some((line) => line.includes("cannot write to the search index"))) {
      ids.push(...(await add(rest, 100, "x".repeat(1000))));
      await server.idle();
    }
    // A search waits for the index to catch up before it gives up, so time must pass.
    const moving = setInterval(() => server.clock.advance(100), 10);
    const refused = await search().finally(() => clearInterval(moving));
    expect([refused.status, refused.json.code]).toEqual([503, "UNAVAILABLE"]);
    ids.push(...(await add(rest, 100)));
    const { job_id, fence } = await rest.take("q");
    expect((await rest.post(`ack/${job_id}`, { fence })).status).toBe(200);
    expect((await rest.job(job_id)).state).toBe("completed");
    resizeDisk(view, 64 * 1024);
    await server.advance(60_000);
    expect((await search()).json.total).toBe(ids.length);
    await server.stop();
  },
);

const corvo = (...args: string[]): Promise<{ code: number; err: string }> =>
  new Promise((resolve) =>
    execFile(process.execPath, [...corvoArgs, ...args], (error, _out, err) =>
      resolve({ code: error ? Number(error.code) : 0, err }),
    ),
  );

it.skipIf(!possible)(
  "no room for a backup, or for what is restored: a sentence, nothing is left, and the server goes on",
  async () => {
    const source = await serve(withoutSearch, join(home, "b"));
    for (let i = 0; i < 20; i++) await add(source.rest, 20, "x".repeat(20_000));
    const small = join(home, "small");
    mountDisk(small, 1024);
    const url = source.url;
    expect(await corvo("backup", "create", join(small, "one.backup"), "--server", url)).toMatchObject({
      code: 1,
      err: expect.stringMatching(/cannot be written: ENOSPC/),
    });
    expect(readdirSync(small)).toEqual([]);
    const backup = join(home, "one.backup");
    expect((await corvo("backup", "create", backup, "--server", url)).code).toBe(0);
    const offline = await corvo("restore", backup, "--data-dir", join(small, "data"));
    expect(offline.code).not.toBe(0);
    expect(offline.err).toMatch(/^error: .*(ENOSPC|not enough disk space|full)/);
    expect(readdirSync(small)).toEqual([]);

    // An empty server on disks with room for the backup, but not for the restored files, or not even for the backup.
    for (const sizeKiB of [80 * 1024, 72 * 1024]) {
      const dir = join(home, `into-${sizeKiB}`);
      mountDisk(dir, sizeKiB);
      const target = await serve({ ...sizes, ...withoutSearch }, dir);
      await until(async () => existsSync(join(dir, "snapshots", "archive", "reserve")), target);
      const told = await corvo("restore", backup, "--yes", "--server", target.url);
      expect(told.code).not.toBe(0);
      expect(told.err).toMatch(/not enough disk space|full/);
      expect(readdirSync(dir)).not.toContain(staging);
      await until(async () => (await target.rest.post("enqueue", { queue: "q" })).status === 201, target);
      await target.stop();
    }
  },
);
