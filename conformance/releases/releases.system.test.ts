// Opens what each release has recorded, checks its content, and finishes its jobs. The servers' clocks start where the
// recording ended, so nothing expires however late these tests run.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { ManualClock } from "@corvo/protocol";
import { backupFile, examineBackup } from "@corvo/replica";
import { RestoreWarnings, restoreDirectory, restoreFromBucket } from "@corvo/server";
import { nodeDisk, partsOfBackup, verifyDataDirectory } from "@corvo/storage";
import { beforeEach, expect, describe as group, test } from "vitest";
import type { State } from "../../packages/engine/src/core/state.js";
import { cleanUpFromHere } from "../../server/test/clean-up.js";
import { serve, type TestServer } from "../../server/test/harness.js";
import { withoutSearch } from "../../server/test/small-files.js";
import { Api, describe, withoutTransient } from "./api.js";
import { adminPassword, backupKey, folderOf, layouts, releases, unpack } from "./recordings.js";
import type { Scenario } from "./scenario.js";
import { hourMs, large, withWorker } from "./workflows.js";

type Recording = Omit<Scenario, "paths"> & { flags: Record<string, string>; endMs: number; responses: object };

beforeEach(cleanUpFromHere);

for (const release of releases())
  group.each(Object.keys(layouts))(`${release} with %s`, (layout) => {
    const file = join(folderOf(release), layout);
    const recording: Recording = JSON.parse(readFileSync(`${file}.json`, "utf8"));
    const logBackend = recording.flags["raft-store"] === "level" ? "level" : "segments";

    async function checkAndFinish(dataDir: string, flags: Record<string, string> = withoutSearch): Promise<TestServer> {
      const all = { ...recording.flags, "admin-password": adminPassword, ...flags };
      const server = await serve(all, dataDir, { clock: new ManualClock(recording.endMs) });
      const expected = withoutTransient(recording.responses) as { errors: { groups: { step?: string }[] } };
      // Only the search index knows the step of an error group.
      if (flags === withoutSearch) for (const group of expected.errors.groups) delete group.step;
      // A later version may add fields.
      expect(await describe(server, Object.keys(recording.responses))).toMatchObject(expected);
      await finishJobs(server, recording);
      return server;
    }

    test("the data directory continues, with its search index and its continuous backup", async () => {
      const { data, bucket } = unpack(`${file}.zip`);
      const report = await verifyDataDirectory(data);
      expect(report.problems).toEqual([]);
      expect(report.files.map(({ kind }) => kind)).toEqual(expect.arrayContaining(["snapshot", "log", "archive"]));
      const snapshots = report.files.flatMap(({ path }) => /(\d+)-\d+\.snap$/.exec(path)?.[1] ?? []).map(Number);
      if (report.log !== undefined) expect(Math.max(...snapshots)).toBeLessThan(report.log.lastIndex);
      const server = await checkAndFinish(data, { "backup-url": bucket, "backup-key": backupKey });
      const api = new Api(server);
      await server.advance(1000);
      const { jobs } = await api.post("jobs/search", { tags: { tenant: "acme" } });
      expect(jobs).toMatchObject([{ id: recording.jobs.completed }]);
      expect((await api.get("cluster/status")).nodes[0].continuous_backup.problem).toBeUndefined();
      await server.stop();
      expect((await verifyDataDirectory(data)).problems).toEqual([]);
    });

    test("the backup file is restored", async () => {
      const { root, backup } = unpack(`${file}.zip`);
      await restoreDirectory(backup, join(root, "restored"), { logBackend });
      await checkAndFinish(join(root, "restored"));
    });

    // The bucket's first base is empty, so this replays the whole log, and compares the state hashes that it has recorded.
    test("the continuous backup is restored", async () => {
      const { root, bucket } = unpack(`${file}.zip`);
      const options = {
        url: bucket,
        endpoint: "",
        region: "",
        addressing: "auto" as const,
        keys: [Buffer.from(backupKey, "hex")],
      };
      const request = { dataDir: join(root, "restored"), logBackend, warnings: new RestoreWarnings() } as const;
      expect((await restoreFromBucket(options, request)).damagedObjects).toEqual([]);
      await checkAndFinish(request.dataDir);
    });

    test("the export is imported", async () => {
      const server = await serve(withoutSearch, undefined, { clock: new ManualClock(recording.endMs) });
      await server.rest.call("PUT", "limits/customer", { queues: ["limited"], concurrency: 1 });
      const exported = readFileSync(unpack(`${file}.zip`).export);
      expect((await server.rest.post("admin/restore", exported)).json.error).toContain("--skip-workflows");
      const { status, text, json } = await server.rest.post("admin/restore?skip_workflows=true", exported);
      expect(status, text).toBe(200);
      expect(json.restored_jobs).toBeGreaterThan(0);
      expect((await server.rest.get("queues")).text).not.toContain('"invoice"');
    });
  });

async function finishJobs(server: TestServer, { jobs, leases, tenantKey }: Recording): Promise<void> {
  const api = new Api(server);
  await api.post("workers/w1/resume");
  for (const { job_id, fence } of leases) await api.post(`ack/${job_id}`, { fence });
  expect(await api.add("plain", { unique_key: "only" })).toBe(jobs.pending);
  expect(await api.add("plain", { payload: large, tags: { tenant: "acme" }, idempotency_key: "once" })).toBe(
    jobs.completed,
  );
  const ofTenant = server.rest.with({ "X-API-Key": tenantKey });
  expect((await ofTenant.take("tenant")).payload).toBe(large);

  await api.post("signals", { job_id: jobs.invoice, name: "paid", value: 500 });
  await api.post("queues/-/patterns/paused.*/resume");
  await api.post("budgets", { scope: "queue", target: "costly", daily_usd: 100 });
  for (const id of [jobs.article, jobs.held])
    await api.post(`jobs/${id}/approve`, { hold_id: (await api.get(`jobs/${id}`)).holds[0].id });
  await api.post(`jobs/${jobs.parcel}/retry`);
  await server.advance(hourMs + 1000);
  const ran = await withWorker(server.url, async () => {
    for (const name of ["order", "invoice", "article", "report", "parcel"]) await api.until(jobs[name], "completed");
    await api.until(jobs.trip, "dead");
    await api.until(jobs.rental, "cancelled");
    await api.until(jobs.newReminder, "waiting", "pause");
  });
  // Only the reminder starts over, because an operator has asked for that.
  expect(ran).toEqual([
    "article/publish",
    "delivery/send",
    "order/ship",
    "refund/notify",
    "reminder/send",
    "unbook/room 7/true",
  ]);
  expect((await api.get(`jobs/${jobs.order}`)).result).toEqual({ receipt: large.length, early: "unread" });
  expect((await api.get(`jobs/${jobs.report}`)).result).toEqual(["quick", "slow"]);

  if (jobs.handedBack !== undefined) {
    await api.until(jobs.handedBack, "parked");
    await api.post(`jobs/${jobs.handedBack}/retry`);
    await api.post(`ack/${jobs.handedBack}`, { fence: (await api.take("redeployed")).fence });
  }

  if (jobs.encoded !== undefined) {
    expect(await api.take("encoded")).toBeUndefined();
    const lease = await api.post("fetch", { queues: ["encoded"], worker_id: "with-codec", can_decode: true });
    expect(lease.encoded_payload.data).toBe("c2VjcmV0");
    await api.post(`ack/${jobs.encoded}`, { fence: lease.fence });
  }

  const queues = "plain linked chain-end callbacks paused.mail agents costly limited hourly".split(" ");
  if (jobs.tripping !== undefined) {
    // The key is still tripped, so a job that has run before first lets any other job go ahead as the probe.
    expect(await api.take("outage")).toBeUndefined();
    await server.advance(1000);
    queues.push("outage");
  }
  const done: string[] = [];
  for (let lease = await api.take(...queues); lease !== undefined; lease = await api.take(...queues)) {
    await api.post(`ack/${lease.job_id}`, { fence: lease.fence });
    done.push((await api.get(`jobs/${lease.job_id}`)).queue);
  }
  expect(done).toEqual(expect.arrayContaining(queues));
  const unfinished: string[] = [];
  for (const [name, id] of Object.entries(jobs))
    if ((await api.get(`jobs/${id}`)).state !== "completed") unfinished.push(name);
  expect(unfinished.sort()).toEqual([
    "cancelled",
    "dead",
    "newReminder",
    "reminder",
    "rental",
    "stopping",
    "trip",
    "undeleted",
  ]);
}

/** The kinds of the tables that have no row in a recording, with the reason. */
const alwaysEmpty: Record<number, string> = {
  23: "only a chain whose definition exceeds 1 KiB has these rows",
  29: "its rows are timers that are already due",
  34: "its rows exist only while a deleted queue's groups are being removed",
  39: "only a restored server has these rows, which consist of a cluster's ID",
  52: "only a cluster has nodes, and a cluster does not start while its clock stands still",
  56: "the leader continues these calls at once",
  57: "it needs a workflow whose retention has passed",
  64: "it needs a memory that is nearly full",
  65: "it needs a memory that is more than half full",
  77: "its rows last only for the moment for which a fetch has postponed a job",
  80: "its rows exist only while the events of a deleted webhook are being removed",
  92: "the leader copies these results at once",
};

test("the newest recording has rows in every table of the engine", async () => {
  const empty = new Set<number | string>();
  const used = new Set<number | string>();
  for (const layout of Object.keys(layouts)) {
    const { root } = unpack(join(folderOf(releases().at(-1)!), `${layout}.zip`));
    const file = await nodeDisk(root).open("corvo.backup", "read");
    const parts = await partsOfBackup(file);
    for (const [shard, part] of parts.entries()) {
      const place = parts.length > 1 ? { shard, shards: parts.length } : undefined;
      const { state } = (await examineBackup(backupFile(part, place))).engine as unknown as { state: State };
      for (const table of state.registry.tables) (table.count(state) > 0 ? used : empty).add(table.kind);
      for (const [slot, { rows }] of state.pagedTables.entries()) (rows > 0 ? used : empty).add(`paged ${slot}`);
    }
    await file.close();
  }
  const missing = [...empty].filter((kind) => !used.has(kind)).map(String);
  expect(missing.sort(), "use the table in scenario.ts").toEqual(Object.keys(alwaysEmpty).sort());
});
