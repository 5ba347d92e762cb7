// A real server with default settings loses its bucket for ten minutes under load, while a real Prometheus evaluates the
// unchanged alerting rules. The load writes about 600 MB meanwhile, which would show if it piled up in memory.
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { afterAll, expect, type TestContext, test, vi } from "vitest";
import { ServerProcess } from "../../../packages/bench/src/server-process.js";
import { median } from "../../../packages/bench/src/test-bed.js";
import { listBackupPeriods, RestoreWarnings, resolveBucket, restoreFromBucket } from "../../../server/src/index.js";
import { backupKey } from "../../../server/test/backup-bucket.js";
import { cleanUps } from "../../../server/test/clean-up.js";
import { serve, temporaryDirectory } from "../../../server/test/harness.js";
import { corvo } from "../../../server/test/process.js";
import { Rest } from "../../../server/test/rest.js";
import { withoutSearch } from "../../../server/test/small-files.js";
import { rulesPath } from "../../deploy/monitoring.js";
import { root } from "../../deploy/programs.js";
import { runPrometheus } from "../../deploy/prometheus.js";
import { asArguments } from "./nodes.js";
import { awsEnv, startS3 } from "./seaweedfs.js";

const outageMinutes = 10;
const jobsPerSecond = 20;
const payloadBytes = 50_000;
/** How much the memory may grow from the third minute of the outage to the last, in which time 420 MB arrive. */
const growthMegabytesMax = 60;
const patiently = { interval: 2000, timeout: 600_000 };

afterAll(() => void vi.unstubAllEnvs());

/** Enqueues, fetches and completes jobs at a fixed rate. It never retries a request. */
function startLoad(rest: Rest) {
  const completed: { id: string; startMs: number; endMs: number }[] = [];
  const failures: unknown[] = [];
  const runOne = async (queue: string): Promise<void> => {
    const startMs = Date.now();
    await rest.add(queue, { payload: randomBytes(payloadBytes * 0.75).toString("base64") });
    const { job_id, fence } = await rest.take(queue, 600);
    expect((await rest.post(`ack/${job_id}`, { fence })).status).toBe(200);
    completed.push({ id: job_id, startMs, endMs: Date.now() });
  };
  let isRunning = true;
  const callers = Array.from({ length: jobsPerSecond }, async (_, i) => {
    for (let dueMs = Date.now() + (1000 * i) / jobsPerSecond; isRunning; dueMs += 1000) {
      await delay(Math.max(0, dueMs - Date.now()));
      await runOne(`queue-${i}`).catch((error) => failures.push(error));
    }
  });
  const stop = async (): Promise<void> => {
    isRunning = false;
    await Promise.all(callers);
  };
  cleanUps.push(stop);
  return { completed, failures, stop };
}

/** Returns a function that asks Prometheus whether the backup's alert is firing. */
async function watchAlert(context: TestContext, { port }: Rest): Promise<() => Promise<boolean>> {
  const folder = temporaryDirectory();
  const config = {
    global: { scrape_interval: "15s", evaluation_interval: "15s" },
    rule_files: [join(root, rulesPath)],
    scrape_configs: [{ job_name: "corvo", static_configs: [{ targets: [`127.0.0.1:${port}`] }] }],
  };
  writeFileSync(join(folder, "prometheus.yml"), JSON.stringify(config));
  const api = await runPrometheus(context, folder);
  const holds = async (query: string) =>
    (await api.get(`query?query=${encodeURIComponent(query)}`)).json.data.result.length > 0;
  await expect
    .poll(() => holds('up == 1 unless on (instance) corvo_condition{kind="backup_failing"}'), patiently)
    .toBe(true);
  return () => holds('ALERTS{alertname="CorvoBackupFailing",alertstate="firing"}');
}

test("ten minutes without the bucket fail no request, fill no memory, raise the alert and leave no gap", async (context) => {
  const s3 = await startS3(context);
  for (const [name, value] of Object.entries(awsEnv)) vi.stubEnv(name, value);
  const flags = { "backup-url": "s3://acme/outage", "backup-endpoint": s3.endpoint, "backup-key": backupKey };
  const bucket = resolveBucket(flags, {});
  const server = await ServerProcess.start(corvo, temporaryDirectory(), asArguments(flags).split(" "));
  const rest = new Rest(Number(new URL(server.url).port));
  cleanUps.push(() => server.stop("SIGKILL").then(() => rest.close()));
  const { completed, failures, stop } = startLoad(rest);
  const isAlertFiring = await watchAlert(context, rest);
  await expect.poll(() => listBackupPeriods(bucket), patiently).toHaveLength(1);
  expect(await isAlertFiring()).toBe(false);

  s3.isDown = true;
  const [downMs, jobsBefore] = [Date.now(), completed.length];
  const megabytes: number[] = [];
  // On a machine that cannot keep up with the load, the outage lasts longer.
  const hasEnoughJobs = () => completed.length - jobsBefore > 0.95 * outageMinutes * 60 * jobsPerSecond;
  for (let minute = 1; minute <= outageMinutes || !hasEnoughJobs(); minute++) {
    const samples: number[] = [];
    while (Date.now() < downMs + minute * 60_000) samples.push(await delay(1000, server.memoryMegabytes("VmRSS")));
    megabytes.push(median(samples));
    const isFiring = await isAlertFiring();
    process.stdout.write(
      `Minute ${minute}: ${completed.length - jobsBefore} jobs, ${median(samples)} MB, alert ${isFiring}.\n`,
    );
    expect(failures).toEqual([]);
    if (minute > 1) expect(isFiring).toBe(true);
  }
  expect.soft(Math.max(...megabytes.slice(2)) - megabytes[2]).toBeLessThan(growthMegabytesMax);

  s3.isDown = false;
  const upMs = Date.now();
  await expect.poll(async () => (await listBackupPeriods(bucket)).at(-1)?.toMs, patiently).toBeGreaterThan(upMs);
  process.stdout.write(
    `It caught up in ${Date.now() - upMs} ms, with at most ${server.memoryMegabytes("VmHWM")} MB.\n`,
  );
  await expect.poll(isAlertFiring, patiently).toBe(false);
  await stop();
  await server.stop("SIGKILL");
  expect(failures).toEqual([]);
  expect((await listBackupPeriods(bucket)).map(({ fromMs }) => fromMs <= downMs)).toEqual([true]);

  // No base was written during the outage, so this restore replays its log.
  const [dataDir, atMs] = [temporaryDirectory(), upMs - 10_000];
  await restoreFromBucket(bucket, { dataDir, atMs, warnings: new RestoreWarnings() });
  const past = (await serve({ ...withoutSearch, inspect: "true" }, dataDir)).rest;
  const [before, after] = [
    completed.findLast(({ endMs }) => endMs < atMs - 100)!,
    completed.find(({ startMs }) => startMs > atMs + 100)!,
  ];
  expect((await past.job(before.id)).state).toBe("completed");
  expect((await past.get(`jobs/${after.id}`)).status).toBe(404);
});
