// `corvo undelete` against a running server. The engine's transcripts `undelete*.txt` cover the rules for single jobs.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import * as server from "@corvo/server";
import { expect, test } from "vitest";
import { backupKey } from "../../../server/test/backup-bucket.js";
import { serveInRealTime, type TestServer, temporaryDirectory } from "../../../server/test/harness.js";
import type { Rest } from "../../../server/test/rest.js";
import { runCli, type Surroundings } from "./support/run-cli.js";

const large = "x".repeat(5000);

function undelete({ url }: TestServer, line: string, around?: Surroundings) {
  const surroundings = { env: { CORVO_BACKUP_KEY: backupKey }, load: { backups: async () => server }, nowMs: Date.now };
  return runCli(["undelete", ...line.split(" "), "--server", url], { ...surroundings, ...around });
}

async function serveWithBackup() {
  const url = `file://${temporaryDirectory()}`;
  return { url, live: await serveInRealTime({ "backup-url": url, "backup-key": backupKey }) };
}

function whenFound(rest: Rest, filter: object, jobs: number): Promise<void> {
  return expect.poll(async () => (await rest.post("jobs/search", filter)).json.total, { timeout: 30_000 }).toBe(jobs);
}

/** Adds a dead job and a workflow that waits for a signal to the queue `orders`. */
async function addOrders(rest: Rest) {
  const dead = await rest.add("orders", { payload: large, max_retries: 1 });
  await rest.take("orders", 60);
  await rest.post(`fail/${dead}`, { error: "declined" });
  const waiting = await rest.add("orders", { payload: large });
  const { fence } = await rest.take("orders", 60);
  const steps = [
    { name: "charge", run: { result: large } },
    { name: "paid", wait: { signals: ["paid"], timeout_ms: 3_600_000 } },
  ];
  await rest.post("steps", { updates: [{ job_id: waiting, fence, steps, suspend: { steps: ["paid"] } }] });
  expect((await rest.job(waiting)).state).toBe("scheduled");
  return { dead, waiting };
}

test("a cleared queue comes back in its order, once, and without the jobs that were deleted on purpose", async () => {
  const { url, live } = await serveWithBackup();
  const { rest } = live;
  await rest.delete(`jobs/${await rest.add("other")}`);
  const jobs = Array.from({ length: 1200 }, (_, n) => ({ queue: "mail", payload: { n }, tags: { half: `${n % 2}` } }));
  const ids: string[] = (await rest.post("enqueue/batch", { jobs })).json.job_ids;
  await rest.post("queues/mail/clear");
  const command = `${url} --queue mail --since 1h`;

  expect((await undelete(live, `${command} --dry-run`)).out).toMatch(
    /mail\s+1200\s+pending\s+pending.*Would undelete/s,
  );
  expect(await undelete(live, command)).toMatchObject({ code: 2, err: expect.stringContaining("--yes") });
  expect(await undelete(live, `${command} --until 30m --yes`)).toMatchObject({ code: 3 });
  expect(await undelete(live, `${command} --yes -o name`)).toMatchObject({ code: 0, out: `${ids.join("\n")}\n` });

  await whenFound(rest, { tags: { half: "1" } }, 600);
  expect((await rest.take("mail", 60)).job_id).toBe(ids[0]);
  await rest.post(`ack/${ids[0]}`, {});
  expect((await rest.post("admin/purge", { older_than: "0s" })).json.completed).toBe(1);
  expect(await undelete(live, `${command} --yes`)).toMatchObject({
    code: 0,
    out: expect.stringContaining("Undeleted 0 jobs"),
  });
});

test("a tenant's deleted queue comes back with its dead jobs and its steps, and can be backed up again", async () => {
  const { url, live } = await serveWithBackup();
  const rest = live.rest.with({ "x-corvo-namespace": "acme" });
  const { dead, waiting } = await addOrders(rest);
  const before = [await rest.job(dead), await rest.job(waiting)];
  expect((await rest.delete("queues/orders")).status).toBe(200);

  expect(await undelete(live, `${url} --queue orders --since 1h --yes`)).toMatchObject({
    code: 3,
    err: expect.stringContaining("in queue acme::orders at"),
  });
  expect(await undelete(live, `${url} --namespace acme --since 1h --yes`)).toMatchObject({ code: 0 });

  expect([await rest.job(dead), await rest.job(waiting)]).toEqual(before);
  expect((await rest.get(`jobs/${waiting}/steps`)).text).toContain(large);
  await live.stop();
  const around = { env: { CORVO_BACKUP_KEY: backupKey }, load: { backups: async () => server } };
  expect((await runCli(["verify", url], around)).out).toContain("intact  1 live and 1 finished");
});

test("a backup file brings unfinished jobs back held, and only to its own cluster", async () => {
  const [live, other] = [await serveInRealTime(), await serveInRealTime()];
  const { rest } = live;
  const { dead, waiting } = await addOrders(rest);
  await rest.add("kept");
  const file = join(temporaryDirectory(), "corvo.backup");
  writeFileSync(file, await (await fetch(`${live.url}/api/v1/admin/backup?format=archive`)).bytes());
  await rest.post("jobs/bulk", { action: "delete", job_ids: [dead, waiting] });
  const around = { files: { [file]: "" } };

  expect(await undelete(other, `${file} --yes`, around)).toMatchObject({
    err: expect.stringContaining("--cluster-id"),
  });
  const { out, err } = await undelete(live, `${file} --yes`, around);

  expect(out).toMatch(/dead\s+dead.*scheduled\s+held.*Undeleted 2 jobs/s);
  expect(err).toContain(`${waiting}: The backup does not show what happened`);
  expect(await rest.job(dead)).toMatchObject({ state: "dead", payload: large });
  const filter = { hold_kind: ["undeleted"] };
  await whenFound(rest, filter, 1);
  expect((await rest.post("jobs/bulk", { action: "approve", filter })).json).toMatchObject({ affected: 1 });
  expect(await rest.job(waiting)).toMatchObject({ state: "scheduled", step_count: 2 });
});
