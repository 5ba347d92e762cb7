// A cluster of three backs up to a bucket that accepts uploads without storing them.
import { afterAll, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { RestoreWarnings, resolveBucket, restoreFromBucket } from "../../../server/src/index.js";
import { backupKey, backupStatus } from "../../../server/test/backup-bucket.js";
import { cleanUpFromHere } from "../../../server/test/clean-up.js";
import { Buckets } from "../operator/buckets.js";
import { documentedWithoutSearch, leaderOf, threeVoters, until } from "./nodes.js";
import { awsEnv } from "./seaweedfs.js";

beforeEach(cleanUpFromHere);
afterAll(() => void vi.unstubAllEnvs());

test("a new leader uploads again what the bucket has dropped, and a follower reports the loss until then", async () => {
  const buckets = new Buckets();
  const [url, endpoint] = ["s3://acme", await buckets.listen()];
  onTestFinished(() => buckets.close());
  for (const [name, value] of Object.entries({ ...awsEnv, CORVO_BACKUP_KEY: backupKey })) vi.stubEnv(name, value);
  const backup = `--backup-url ${url} --backup-endpoint ${endpoint} --backup-interval 100ms`;
  const nodes = await threeVoters(
    undefined,
    documentedWithoutSearch.map((command) => `${command} ${backup}`),
  );
  const leader = await leaderOf(nodes);
  const followers = nodes.filter((node) => node !== leader);
  await until(async () => !(await backupStatus(followers[0])).problem);

  for (const fault of ["drops some uploads", "drops all uploads"] as const) {
    buckets.faults.set("acme", fault);
    for (let i = 0; i < 10; i++) await leader.rest.add("mail");
  }
  const acknowledgedMs = performance.now();
  await until(async () => (await backupStatus(followers[0])).problem);
  await leader.kill();
  buckets.faults.set("acme", "drops some uploads");
  await leaderOf(followers);
  buckets.faults.clear();
  await until(async () => {
    const waitedMs = performance.now() - acknowledgedMs;
    const { problem, lag_ms } = await backupStatus(followers[0]);
    return !problem && lag_ms < waitedMs;
  });

  const bucket = resolveBucket({ "backup-url": url, "backup-endpoint": endpoint, "backup-key": backupKey }, {});
  const restored = await restoreFromBucket(bucket, { warnings: new RestoreWarnings() });
  expect(restored).toMatchObject({ liveJobs: 20, damagedObjects: [] });
});
