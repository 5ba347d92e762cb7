// `corvo undelete` against a running server. The engine's transcripts `undelete*.txt` cover the rules for single jobs.
import { once } from "node:events";
import { cpSync, writeFileSync } from "node:fs";
import { type AddressInfo, connect, createServer } from "node:net";
import { join } from "node:path";
import { systemClock } from "@corvo/protocol";
import { connect as connectClient, defineJob, Worker } from "@corvo/sdk";
import * as server from "@corvo/server";
import { expect, onTestFinished, test, vi } from "vitest";
import { backupKey, dayMs } from "../../../server/test/backup-bucket.js";
import { serve, serveInRealTime, type TestServer, temporaryDirectory } from "../../../server/test/harness.js";
import type { Rest } from "../../../server/test/rest.js";
import { completeStep, signal, suspendAt } from "../../../server/test/step-updates.js";
import { runCli, type Surroundings, shellWords } from "./support/run-cli.js";

const large = "x".repeat(5000);

function undelete({ url }: Pick<TestServer, "url">, line: string, around?: Surroundings) {
  const surroundings = { env: { CORVO_BACKUP_KEY: backupKey }, load: { backups: async () => server }, nowMs: Date.now };
  return runCli(["undelete", ...line.split(" "), "--server", url], { ...surroundings, ...around });
}

async function serveWithBackup() {
  const url = `file://${temporaryDirectory()}`;
  // The server gets a copy of the clock, so that a test can speed up the command's clock alone.
  const live = await serve({ "backup-url": url, "backup-key": backupKey }, undefined, { clock: { ...systemClock } });
  return { url, live };
}

async function backUpToFile({ url }: TestServer) {
  const file = join(temporaryDirectory(), "corvo.backup");
  writeFileSync(file, await (await fetch(`${url}/api/v1/admin/backup?format=archive`)).bytes());
  return { file, around: { files: { [file]: "" } } };
}

/** Starts a proxy that closes a connection when the client reuses it, as if it had been idle for too long. */
async function impatientProxy({ port }: TestServer) {
  const proxy = createServer((client) => {
    const upstream = client.pipe(connect(port, "127.0.0.1"));
    upstream.once("data", () => client.once("data", () => client.destroy())).pipe(client);
    client.on("error", () => {}).on("close", () => upstream.destroy());
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void proxy.close());
  return { url: `http://127.0.0.1:${(proxy.address() as AddressInfo).port}` };
}

/** Runs the command with which the output of `corvo undelete` ends. */
async function approveAsPrinted({ err }: { err: string }): Promise<void> {
  expect(await runCli(shellWords(/corvo (bulk approve .*)\n$/.exec(err)![1]))).toMatchObject({ code: 0 });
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
  await completeStep(rest, { job_id: waiting, fence }, "charge", large);
  await suspendAt(rest, { job_id: waiting, fence }, signal("paid"));
  expect((await rest.job(waiting)).state).toBe("waiting");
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

  expect((await undelete(live, `${command} --dry-run`)).out).toMatch(/mail\s+1200\s+pending\s+held.*Would undelete/s);
  let nowMs = Date.now();
  const slow = await undelete(await impatientProxy(live), `${command} --dry-run`, { nowMs: () => (nowMs += 10_000) });
  expect(slow.err).toMatch(/jobs found: 1000.*comparing with the server \S+ 41%/s);
  expect(await undelete(live, command)).toMatchObject({ code: 2, err: expect.stringContaining("--yes") });
  expect(await undelete(live, `${command} --until 30m --yes`)).toMatchObject({ code: 3 });
  const undeleted = await undelete(live, `${command} --yes -o name`);
  expect(undeleted).toMatchObject({ code: 0, out: `${ids.join("\n")}\n` });
  expect((await rest.job(ids[0])).state).toBe("held");
  await approveAsPrinted(undeleted);

  await whenFound(rest, { tags: { half: "1" } }, 600);
  expect((await rest.take("mail", 60)).job_id).toBe(ids[0]);
  await rest.post(`ack/${ids[0]}`, {});
  expect((await rest.post("admin/purge", { older_than: "0s" })).json.completed).toBe(1);
  expect(await undelete(live, `${command} --yes`)).toMatchObject({
    code: 0,
    out: expect.stringContaining("Undeleted 0 jobs"),
  });
});

test("a backup that is behind says so, and --at brings back the jobs of one moment", async () => {
  const { url, live } = await serveWithBackup();
  const { rest } = live;
  const [early, late] = [await rest.add("mail"), await rest.add("mail")];
  await rest.delete(`jobs/${early}`);
  // This waits until the backup has the first deletion.
  const preview = JSON.parse((await undelete(live, `${url} --since 1h --dry-run -o json`)).out);
  const behind = temporaryDirectory();
  cpSync(new URL(url), behind, { recursive: true, filter: (path) => !path.endsWith(".tmp") });
  await rest.delete(`jobs/${late}`);
  const fromBehind = (id: string) => {
    let nowMs = 0;
    const clock = vi.spyOn(systemClock, "monotonicMs").mockImplementation(() => (nowMs += 60_000));
    return undelete(live, `file://${behind} --since 1h --id ${id} --yes`).finally(() => clock.mockRestore());
  };

  expect(await fromBehind(early)).toMatchObject({ code: 7, err: expect.stringContaining("lacks the server's latest") });
  expect(await fromBehind(late)).toMatchObject({ code: 7, err: expect.stringContaining("no matching jobs yet") });
  const atMoment = await undelete(live, `${url} --at ${preview.groups[0].last_deleted_at} --yes -o name`);
  expect(atMoment).toMatchObject({ code: 0, out: `${late}\n` });
  expect([(await rest.job(early)).state, (await rest.job(late)).state]).toEqual(["held", "held"]);
});

test("a tenant's deleted queue comes back with its dead jobs and its steps, and its backup still works after a restore", async () => {
  const { url, live } = await serveWithBackup();
  const rest = live.rest.with({ "x-corvo-namespace": "acme" });
  const { dead, waiting } = await addOrders(rest);
  const before = [await rest.job(dead), await rest.job(waiting)];
  await rest.delete(`jobs/${waiting}?force=true`);
  expect((await rest.delete("queues/orders")).status).toBe(200);

  expect(await undelete(live, `${url} --queue orders --since 1h --yes`)).toMatchObject({
    code: 3,
    err: expect.stringContaining("in queue acme::orders at"),
  });
  await approveAsPrinted(await undelete(live, `${url} --namespace acme --since 1h --yes`));

  expect([await rest.job(dead), await rest.job(waiting)]).toEqual(before);
  expect((await rest.get(`jobs/${waiting}/steps`)).text).toContain(large);
  const deletedLast = await live.rest.add("mail");
  await live.rest.delete(`jobs/${deletedLast}`);
  await live.stop();
  const around = { env: { CORVO_BACKUP_KEY: backupKey }, load: { backups: async () => server } };
  expect((await runCli(["verify", url], around)).out).toContain("intact  1 live and 1 finished");
  const dir = join(temporaryDirectory(), "data");
  const source = JSON.parse((await runCli(["restore", url, "--data-dir", dir, "-o", "json"], around)).out);

  const restored = await serveInRealTime({}, dir);
  const command = `${url} --since 1h --yes`;
  expect((await undelete(restored, command)).err).toContain(`add --cluster-id ${source.cluster_id}`);
  expect(await undelete(restored, `${command} --cluster-id ${source.cluster_id}`)).toMatchObject({ code: 0 });
  expect((await restored.rest.job(deletedLast)).state).toBe("held");
});

test("a backup file brings unfinished jobs back held, and only to its own cluster", async () => {
  const [live, other] = [await serveInRealTime(), await serveInRealTime()];
  const { rest } = live;
  const { dead, waiting } = await addOrders(rest);
  await rest.add("kept");
  const { file, around } = await backUpToFile(live);
  await rest.post("jobs/bulk", { action: "delete", force: true, job_ids: [dead, waiting] });

  expect(await undelete(other, `${file} --yes`, around)).toMatchObject({
    err: expect.stringContaining(`belongs to cluster`),
  });
  const { cluster_id } = (await rest.post("admin/missing-jobs", {})).json;
  expect(await undelete(other, `${file} --yes --cluster-id ${cluster_id}`, around)).toMatchObject({
    err: expect.stringContaining(`was not restored from cluster ${cluster_id}`),
  });
  const { out, err } = await undelete(live, `${file} --yes`, around);

  expect(out).toMatch(/dead\s+dead.*waiting\s+held.*Undeleted 2 jobs/s);
  expect(await rest.job(dead)).toMatchObject({ state: "dead", payload: large });
  await approveAsPrinted({ err });
  expect(await rest.job(waiting)).toMatchObject({ state: "waiting", step_count: 2 });
});

test("a job just below 12 MiB comes back, and a larger or expired one is left out with the reason", async () => {
  const live = await serve({ "max-payload-size": "16000000" });
  const { rest } = live;
  const add = (bytes: number) => rest.add("q", { payload: "x".repeat(bytes) });
  const [tooLarge, fitting, expired] = [await add(12 * 1024 ** 2), await add(12 * 1024 ** 2 - 2000), await add(1)];
  await rest.post(`jobs/${expired}/cancel`);
  const { file, around } = await backUpToFile(live);
  await rest.delete("queues/q");
  live.clock.jump(400 * dayMs);

  expect(await undelete(live, `${file} --yes`, around)).toMatchObject({
    code: 7,
    out: expect.stringContaining("Undeleted 1 job (1 skipped)"),
    err: expect.stringContaining(`${tooLarge}: The job or its workflow is larger than the limit of 12 MiB.`),
  });
  expect((await rest.job(fitting)).state).toBe("held");
  expect(await undelete(live, `${file} --id ${expired} --id ${fitting} --yes`, around)).toMatchObject({
    code: 3,
    err: expect.stringContaining("all missing jobs finished longer ago"),
  });
});

test("queues that were cleared or destroyed by a pattern come back", async () => {
  const { url, live } = await serveWithBackup();
  const corvo = (line: string) => runCli([...line.split(" "), "--server", live.url]);
  for (const queue of ["t.a", "t.b", "u.a"]) await live.rest.add(queue);
  for (const line of ["clear --pattern t.*", "destroy --pattern u.*", "clear t.a --pattern t.* --yes"])
    expect(await corvo(line)).toMatchObject({ code: 2 });
  expect((await corvo("clear --pattern t.* --yes")).out).toContain("Cleared 2 queues");
  expect((await corvo("destroy --pattern u.* --confirm")).out).toContain("Destroyed 1 queue");
  await corvo("pause --pattern t.*");
  await approveAsPrinted(await undelete(live, `${url} --queue t.a --queue t.b --queue u.a --since 1h --yes`));
  expect((await corvo("queues --pattern *")).out).toMatch(
    /t\.a .* t\.\* .*3 queues: 3 pending.*Paused patterns: t\.\*/s,
  );
  expect((await corvo("job fetch --pattern * --wait 0")).out).toContain("u.a");
});

/** Starts an order that reserves stock and calls a child, and returns when that child has charged and is waiting. */
async function chargedOrder() {
  const url = `file://${temporaryDirectory()}`;
  const live = await serveInRealTime({ "backup-url": url, "backup-key": backupKey });
  const [order, charge] = [defineJob("orders"), defineJob("charges")];
  const undo = defineJob<string>("undos");
  const effects: string[] = [];
  const record = (effect: string) => () => void effects.push(effect);
  const client = connectClient({ url: live.url });
  const worker = new Worker(client, { shutdownSignals: false, onEvent() {} });
  worker.handle(order, async (_, job) => {
    await job.step("reserve", record("reserve"), { undo: { job: undo, payload: "release" } });
    await job.call("payment", charge, {});
  });
  worker.handle(charge, async (_, job) => {
    await job.step("charge", record("charge"), { undo: { job: undo, payload: "refund" } });
    await job.sleep("settle", dayMs);
  });
  worker.handle(undo, (effect) => record(effect)());
  const running = worker.run();
  onTestFinished(async () => {
    worker.stop();
    await running;
    client.close();
  });
  const parent = (await client.enqueue(order, {})).id;
  await whenFound(live.rest, { queue: "charges", state: ["waiting"] }, 1);
  const child: string = (await live.rest.get(`jobs/${parent}/steps`)).json.steps[1].child_job_id;
  return {
    ...{ parent, child, effects, rest: live.rest },
    undeleteAll: (flags = "") => undelete(live, `${url} --since 1h --yes${flags}`),
    corvo: (line: string, stdin?: string) => runCli([...shellWords(line), "--server", live.url], { stdin }),
    until: (id: string, state: string) =>
      expect.poll(async () => (await live.rest.job(id)).state, { timeout: 30_000 }).toBe(state),
  };
}

test("a deleted order comes back with its child, which has not rolled back", async () => {
  const { parent, child, effects, rest, undeleteAll, corvo, until } = await chargedOrder();
  await corvo(`job delete ${parent} --force`);
  expect((await rest.get(`jobs/${child}`)).status).toBe(404);

  await approveAsPrinted(await undeleteAll());
  for (const id of [parent, child]) await until(id, "waiting");
  expect(effects).toEqual(["reserve", "charge"]);
});

test.each([false, true])(
  "an order whose child was deleted first comes back whole, unless it has run: %s",
  async (runs) => {
    const { parent, child, effects, rest, undeleteAll, corvo, until } = await chargedOrder();
    if (!runs) await corvo("pause orders");
    await corvo(`job delete ${child} --force`);
    if (runs) await expect.poll(async () => (await rest.job(parent)).state, { timeout: 30_000 }).toMatch(/dead|parked/);
    await corvo(`job delete ${parent} --force`);

    expect((await undeleteAll(" --queue charges")).err).toContain(`job ${parent} still exists, or does not match`);
    const result = await undeleteAll();
    if (runs) return expect(result).toMatchObject({ code: 7, err: expect.stringContaining(`job ${parent} has run`) });
    await approveAsPrinted(result);
    for (const id of [parent, child]) await until(id, "waiting");
    expect(effects).toEqual(["reserve", "charge"]);
  },
);

test("a parent comes back with the child that was deleted with it, and gets its result", async () => {
  const { url, live } = await serveWithBackup();
  const { rest } = live;
  const parent = await rest.add("orders");
  const start = [{ name: "ship", kind: "call", child: { queue: "shipping", payload: {} } }];
  const { job_id, fence } = await rest.take("orders", 60);
  await rest.post("steps", { updates: [{ job_id, fence, start, suspend: { count: 1 } }] });
  const child = (await rest.get(`jobs/${parent}/steps`)).json.steps[0].child_job_id;
  const { stable_key } = await rest.job(child);
  await rest.delete(`jobs/${parent}?force=true`);
  expect((await rest.get(`jobs/${child}`)).status).toBe(404);

  await approveAsPrinted(await undelete(live, `${url} --since 1h --yes`));
  expect([(await rest.job(child)).stable_key, stable_key === child]).toEqual([stable_key, false]);
  await rest.post(`ack/${child}`, { fence: (await rest.take("shipping", 60)).fence });
  expect((await rest.take("orders", 60)).job_id).toBe(parent);
});
