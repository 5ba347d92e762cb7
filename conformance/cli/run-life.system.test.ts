import { spawn } from "node:child_process";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { connect, Worker } from "@corvo/sdk";
import { expect, test } from "vitest";
import { RunTools, runs, until } from "./run-tools.js";

const tools = new RunTools();
const { folder } = tools;
const corvo = tools.corvo.bind(tools);
const added = tools.added.bind(tools);
const jobIs = tools.jobIs.bind(tools);
const script = tools.script.bind(tools);
const untilActive = (id: string) => tools.untilState(id, "active");
const bin = fileURLToPath(new URL("../../packages/cli/bin/corvo.mjs", import.meta.url));

test("Ctrl-C lets a running program finish, and takes no other job", async () => {
  const ids = [await added("calm"), await added("calm")];
  const stop = new AbortController();
  const wait = script("wait.sh", `echo begun >&2\nwhile [ ! -e ${folder}/go ]; do sleep 0.05; done`);
  const running = corvo(`run -q calm -- ${wait}`, { interrupt: stop.signal });
  await untilActive(ids[0]);
  stop.abort();
  writeFileSync(join(folder, "go"), "");
  expect((await running).code).toBe(0);
  expect([(await jobIs(ids[0])).state, (await jobIs(ids[1])).state]).toEqual(["completed", "pending"]);
});

test.each([
  [0, "dead", undefined],
  [1, "dead", undefined],
  [1, "pending", { page: 3 }],
])("a job with --max-retries %i is %s after a shutdown, with the checkpoint %j", async (max, state, checkpoint) => {
  const id = JSON.parse((await corvo(`enqueue once-${state} '{}' --max-retries ${max} -o json`)).out).job_id;
  const stop = new AbortController();
  const program = script("once.sh", `touch ${folder}/${id}\nexec sleep 1000`);
  const running = corvo(`run -q once-${state} --shutdown-timeout 0s -- ${program}`, { interrupt: stop.signal });
  await until(() => existsSync(join(folder, id)));
  await tools.server.rest.post("heartbeat", { jobs: { [id]: { checkpoint } } });
  stop.abort();
  expect((await running).out.includes("is not started again")).toBe(state === "dead");
  expect((await jobIs(id)).state).toBe(state);
});

test("a program that exits with 0 when a shutdown stops it does not complete its job", async () => {
  const id = JSON.parse((await corvo("enqueue obliging '{}' -o json")).out).job_id;
  const stop = new AbortController();
  const program = script("obliging.sh", `trap 'echo 2; exit 0' TERM\ntouch ${folder}/${id}\nsleep 1000 & wait`);
  const running = corvo(`run -q obliging --shutdown-timeout 0s -- ${program}`, { interrupt: stop.signal });
  await until(() => existsSync(join(folder, id)));
  stop.abort();
  await running;
  expect(await jobIs(id)).toMatchObject({ state: "pending", attempt: 0 });
});

test("a program that does not hear SIGTERM is ended by SIGKILL", async () => {
  const id = await added("deaf");
  const stop = new AbortController();
  const deaf = script("deaf.sh", `trap '' TERM\ntouch ${folder}/deaf\nwhile :; do sleep 0.05; done`);
  const running = corvo(`run -q deaf --shutdown-timeout 0s -- ${deaf}`, { interrupt: stop.signal });
  await until(() => existsSync(join(folder, "deaf")));
  stop.abort();
  expect(await running).toMatchObject({ code: 1, err: `job ${id} released\n` });
  expect((await jobIs(id)).state).toBe("pending");
});

/** A program that logs its start and its end. It outlasts SIGTERM by half a second, and ends at once in later runs. */
function lingering(name: string, exitCode: number): { program: string; log: () => string } {
  const file = join(folder, `${name}.log`);
  const program = script(
    `${name}.sh`,
    `trap 'sleep 0.5; echo end >> ${file}; echo 7; exit ${exitCode}' TERM
    if [ -e ${file} ]; then echo again >> ${file}; exit; fi
    echo start >> ${file}
    while :; do sleep 0.05; done`,
  );
  return { program, log: () => (existsSync(file) ? readFileSync(file, "utf8") : "") };
}

test("a program that succeeds after its time limit completes the job", async () => {
  const id = await added("late", { time_limit_ms: 1000 });
  const { program, log } = lingering("late", 0);
  const running = corvo(`run -q late --lease 3s --limit 1 -- ${program}`);
  await until(() => log() !== "");
  await tools.server.advance(1001);
  await running;
  expect(await jobIs(id)).toMatchObject({ state: "completed", attempt: 1, result: 7 });
});

test("a program that its time limit stops has not succeeded just because it exits with 0", async () => {
  const id = await added("polite", { time_limit_ms: 1000, max_retries: 1 });
  const program = script("polite.sh", "trap 'kill $!; exit 0' TERM\nsleep 60 &\nwait");
  const { out } = await corvo(`run -q polite --limit 1 -- ${program}`);
  expect(out).toMatch(/ dead .* time limit of 1000 ms/);
  expect((await jobIs(id)).state).toBe("dead");
});

test("no program starts for a job that has steps", async () => {
  const id = await added("workflow", { max_retries: 1 });
  const client = connect({ url: tools.server.url });
  const worker = new Worker(client, { shutdownSignals: false });
  worker.handle("workflow", async (_, job) => {
    await job.step("first", () => void worker.stop());
    await job.step("second", () => {});
  });
  await worker.run().finally(() => client.close());
  const mark = join(folder, "workflow.ran");
  const { out } = await corvo(`run -q workflow --limit 1 -- touch ${mark}`);
  expect([existsSync(mark), (await jobIs(id)).state]).toEqual([false, "parked"]);
  expect(out).toContain("corvo run cannot run steps");
});

test.each(["time-limit", "cancel", "retry"])(
  "after a %s, the next program starts when the first has ended",
  async (cause) => {
    const limit = cause === "time-limit" ? { time_limit_ms: 1000, retry_backoff: "none" } : {};
    const id = await added(cause, limit);
    await corvo(`queue set-concurrency ${cause} 1`);
    if (cause === "cancel") await added(cause);
    const { program, log } = lingering(cause, 3);
    const running = corvo(`run -q ${cause} -c 2 --limit 2 -- ${program}`);
    await until(() => log() !== "");
    if (cause === "time-limit") await tools.server.advance(1001);
    else await corvo(`${cause} ${id} --yes`);
    await until(async () => log().includes("end") && (await jobIs(id)).state !== "active");
    await tools.server.advance(1000); // The server looks for due retries once a second.
    const { code, out } = await running;
    expect([code, log()]).toEqual([0, "start\nend\nagain\n"]);
    expect(out).toMatch(cause === "time-limit" ? / retrying .* time limit of 1000 ms/ : / lost .* The job was /);
    expect((await jobIs(id)).state).toBe(cause === "cancel" ? "cancelled" : "completed");
  },
);

test("it is listed before its first job, obeys quiet, resume and stop, and is forgotten when it leaves", async () => {
  let said = "";
  const running = corvo("run -q orders -c 3 --lease 3s --worker w-run -- cat", { onError: (text) => (said = text) });
  const row = async () =>
    (await tools.server.rest.get("workers")).json.find(({ id }: { id: string }) => id === "w-run");
  await until(async () => (await row()) !== undefined);
  expect(await row()).toMatchObject({
    sdk: "corvo-typescript",
    slots: 3,
    queues: '["orders"]',
    capabilities: ["quiet", "stop"],
  });

  await corvo("worker quiet w-run");
  await until(() => said.includes("quiet: not fetching new jobs until you run corvo worker resume w-run\n"));
  const id = await added("orders");
  await corvo("worker resume w-run");
  await tools.untilState(id, "completed");
  expect(said).toContain("resumed: fetching jobs again\n");

  await corvo("worker stop w-run");
  expect(await running).toMatchObject({
    code: 0,
    err: expect.stringContaining("asked to stop: no longer fetching new jobs\n"),
  });
  expect((await row())?.order ?? "").toBe("");
});

test("kill -9: its programs end with it", async () => {
  const id = await added("killed", { max_retries: 5 });
  // The child of a script must end too, even if it ignores SIGTERM. A program is guarded when its input arrives.
  const stay = script(
    "stay.sh",
    `cat > /dev/null\ntrap '' TERM\n(trap '' TERM; while :; do sleep 0.05; done) &\necho "$$ $! $CORVO_FENCE" > ${folder}/pids.new\nmv ${folder}/pids.new ${folder}/pids\nwait\nwhile :; do sleep 0.05; done`,
  );
  const child = spawn(process.execPath, [bin, "run", "-q", "killed", "--lease", "3s", "--", stay], {
    env: { ...process.env, CORVO_SERVER: tools.server.url },
    stdio: "ignore",
  });
  const gone = new Promise((resolve) => child.once("exit", resolve));
  await until(() => existsSync(join(folder, "pids")));
  const [script1, script2, fence] = readFileSync(join(folder, "pids"), "utf8").trim().split(" ").map(Number);
  expect([runs(script1), runs(script2), (await jobIs(id)).fence]).toEqual([true, true, fence]);
  child.kill("SIGKILL");
  await gone;
  await until(() => !runs(script1) && !runs(script2));
});
