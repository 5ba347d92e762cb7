// A server that fills its own disk. `disk-filling.proof.test.ts` does the same with real processes and many more loads.
import { readdirSync, statfsSync, statSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, expect, test } from "vitest";
import { cleanUpFromHere } from "./clean-up.js";
import { serve, type TestServer, temporaryDirectory } from "./harness.js";
import { canMountDisks, fillDisk, mountDisk } from "./small-disk.js";
import { withoutSearch } from "./small-files.js";

beforeEach(cleanUpFromHere);

const possible = canMountDisks();
const payload = "x".repeat(200_000);

function smallDisk(sizeMiB: number): string {
  const dir = temporaryDirectory();
  mountDisk(dir, sizeMiB * 1024);
  return dir;
}

const enqueue = (server: TestServer) => server.rest.post("enqueue", { queue: "q", payload });

async function completeOne({ rest }: TestServer, result?: string): Promise<void> {
  const { job_id, fence } = await rest.take("q", 3600);
  expect((await rest.post(`ack/${job_id}`, { fence, result })).status).toBe(200);
}

/** Lets the server's clock run, a second at a time, until the condition holds. */
const eventually = (server: TestServer, holds: () => Promise<boolean>): Promise<void> =>
  expect.poll(() => server.advance(1000).then(holds), { interval: 5 }).toBe(true);

const acceptsJobs = (server: TestServer): Promise<void> =>
  eventually(server, async () => (await enqueue(server)).status === 201);

test.runIf(possible)(
  "a backlog that has filled the disk drains across restarts, and a purge ends the rejections",
  async () => {
    const dir = smallDisk(16);
    let server = await serve(withoutSearch, dir);
    const ids: string[] = [];
    let answer = await enqueue(server);
    for (; answer.status === 201; answer = await enqueue(server)) ids.push(answer.json.job_id);
    expect(answer.json.code).toBe("DISK_FULL");
    // The finished jobs take several times the archive's reserve.
    expect(ids.length).toBeGreaterThan(30);
    for (const _ of ids) await completeOne(server);
    await server.advance(1000);
    await server.stop();

    fillDisk(dir);
    server = await serve(withoutSearch, dir);
    await server.advance(1000);
    for (const id of [ids[0], ids.at(-1)!])
      expect(await server.rest.job(id)).toMatchObject({ state: "completed", payload });
    expect((await enqueue(server)).json.code).toBe("DISK_FULL");
    expect((await server.rest.post("admin/purge", { older_than: "0s" })).json.completed).toBe(ids.length);
    await acceptsJobs(server);
    await completeOne(server);
  },
);

test.runIf(possible)("a size limit frees a disk that has no room for the newest archive segment", async () => {
  const dir = smallDisk(16);
  const flags = { ...withoutSearch, "archive-reserve": "128KiB" };
  let server = await serve(flags, dir);
  const ids: string[] = [];
  for (let answer = await enqueue(server); answer.status === 201; answer = await enqueue(server))
    ids.push(answer.json.job_id);
  fillDisk(dir);
  // These results are larger than the archive's reserve, so some of them wait in memory.
  const result = "y".repeat(Math.ceil(300_000 / ids.length));
  for (const _ of ids) await completeOne(server, result);
  expect((await server.rest.post("queues/q/retention", { max_bytes: 2_000_000 })).status).toBe(200);
  await acceptsJobs(server);
  await server.stop();

  server = await serve(flags, dir);
  expect((await server.rest.get(`jobs/${ids[0]}`)).status).toBe(404);
  expect(await server.rest.job(ids.at(-1)!)).toMatchObject({ state: "completed", payload, result });
});

test.runIf(possible)("a purge frees a full disk although the segment has a job that stays", async () => {
  const dir = smallDisk(24);
  const server = await serve(withoutSearch, dir);
  const staying = await server.rest.add("later", { payload });
  const jobs = 60;
  for (let i = 0; i < jobs; i++) {
    await acceptsJobs(server);
    await completeOne(server);
  }
  const archiveBytes = (): number => {
    const folder = join(dir, "snapshots", "archive");
    const segments = readdirSync(folder).filter((name) => name.endsWith(".seg"));
    return segments.reduce((sum, name) => sum + statSync(join(folder, name)).blocks * 512, 0);
  };
  fillDisk(dir);
  while ((await enqueue(server)).status === 201);
  expect((await server.rest.post("admin/purge", { older_than: "0s" })).json.completed).toBe(jobs);
  await eventually(server, async () => archiveBytes() < (jobs * payload.length) / 2);
  await acceptsJobs(server);
  expect((await server.rest.job(staying)).payload).toBe(payload);
});

test.runIf(possible)(
  "the search index and the log give way to jobs, and the index returns when there is room",
  async () => {
    const dir = smallDisk(28);
    const server = await serve({}, dir);
    const search = () => server.rest.post("jobs/search", { queue: "q", limit: 1 });
    // These jobs take most of the disk, and as much again in the log and in the search index.
    const jobs = 80;
    for (let i = 0; i < jobs; i++) {
      await acceptsJobs(server);
      await completeOne(server);
    }
    expect(readdirSync(join(dir, "view"))).toEqual([]);
    const rejected = await search();
    expect([rejected.status, rejected.json.error]).toEqual([503, expect.stringMatching(/disk is almost full/)]);
    expect((await server.rest.get("queues")).json).toMatchObject([{ completed: jobs }]);

    // Deleting the jobs is enough, because the server reclaims their space by itself.
    fillDisk(dir);
    await server.rest.delete("queues/q");
    await eventually(server, async () => statfsSync(dir).bfree * statfsSync(dir).bsize > jobs * payload.length);
    await server.advance(60_000);
    await acceptsJobs(server);
    await eventually(server, async () => (await search()).json.total === 1);
  },
);

test.runIf(possible)(
  "when the log's reserve is used up too, writes are rejected, but the server stays up and starts",
  async () => {
    const dir = smallDisk(16);
    // The archive's reserve must have room for the snapshot of an empty server.
    const flags = { ...withoutSearch, "archive-reserve": "4MiB" };
    let server = await serve(flags, dir);
    while ((await enqueue(server)).status === 201);
    const { job_id } = await server.rest.take("q", 3600);
    fillDisk(dir);
    const beat = (n: number) =>
      server.rest.post("heartbeat", { jobs: { [job_id]: { checkpoint: { n, fill: "x".repeat(100_000) } } } });
    let beats = 0;
    let answer = await beat(beats);
    while (answer.status === 200) answer = await beat(++beats);
    expect([answer.json.code, answer.json.error]).toEqual([
      "DISK_FULL",
      expect.stringMatching(/reserved space is used up/),
    ]);
    expect(beats).toBeGreaterThan(2);
    await server.stop();

    server = await serve(flags, dir);
    expect((await server.rest.job(job_id)).checkpoint.n).toBe(beats - 1);
    expect((await server.rest.post("admin/purge")).status).toBe(200);
    expect((await server.rest.delete("queues/q")).status).toBe(200);
    await acceptsJobs(server);
  },
);
