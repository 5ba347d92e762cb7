// Steps, signals and output on the command line, against a real server.
import { beforeAll, expect, test } from "vitest";
import { serve, type TestServer } from "../../../server/test/harness.js";
import { withoutSearch } from "../../../server/test/small-files.js";
import { exitCodes } from "../src/core/failure.js";
import { runCli, shellWords } from "./support/run-cli.js";

let server: TestServer;
beforeAll(async () => {
  server = await serve(withoutSearch);
});

const corvo = (line: string) => runCli(shellWords(line), { env: { CORVO_SERVER: server.url } });

async function runningJob(queue: string) {
  await server.rest.add(queue, { unique_key: "1042" });
  return fetched(queue);
}

async function fetched(queue: string) {
  const { job_id, fence } = await server.rest.take(queue);
  return { job_id, fence };
}

test("an operator sees what a job waits for, signals it, answers it, and retries it from a step", async () => {
  const lease = await runningJob("orders");
  const id = lease.job_id;
  const steps = [
    { name: "payment", wait: { signals: ["paid"] } },
    { name: "quote", run: { result: 40, duration_ms: 250 } },
    { name: "review", wait: { question: "Ship it?" } },
  ];
  await server.rest.post("steps", { updates: [{ ...lease, steps }] });
  expect((await corvo(`job steps ${id}`)).out).toMatch(
    /waiting for signal paid until .*\nquote +run +completed +250ms +40\n.*asking "Ship it\?" until/,
  );

  expect((await corvo("job signal --queue orders 1042 paid 12345678901234567890")).out).toContain(
    "received by step payment",
  );
  expect((await corvo(`job signal ${id} late`)).out).toContain("kept until a step waits for it");
  const [holdId] = /hold_\w+/.exec((await corvo(`job steps ${id}`)).err)!;
  await corvo(`reject ${id} --hold-id ${holdId} --note "Not yet"`);
  expect(await corvo(`job steps ${id}`)).toMatchObject({
    out: expect.stringMatching(/rejected.*: Not yet/),
    err: "Unread signals: late\n",
  });
  expect((await corvo(`job steps ${id} -o json`)).out).toContain("12345678901234567890");
  expect((await corvo(`job delete-signals ${id} late`)).out).toBe(`Unread signals deleted from ${id}: 1\n`);
  expect((await corvo(`job steps ${id}`)).err).toBe("");

  await corvo(`job ack ${id}`);
  expect((await corvo(`job signal ${id} late`)).code).toBe(exitCodes.wrongState);
  await corvo(`retry ${id} --from-step review`);
  expect((await corvo(`job steps ${id} -o name`)).out).toBe("payment\nquote\n");
});

test("a retry says whether a call continues its child, and asks before it starts a new one", async () => {
  const lease = await runningJob("parents");
  const id = lease.job_id;
  await server.rest.post("steps", {
    updates: [{ ...lease, steps: [{ name: "pay", call: { job: { queue: "pay" } } }] }],
  });
  await corvo(`cancel ${id} --force`);
  expect((await corvo(`retry ${id} --dry-run`)).out).toContain("Continues its child: pay (cancelled)");
  const child = (await server.rest.get(`jobs/${id}/steps`)).json.steps[0].child_job_id;
  expect((await corvo(`retry ${child}`)).err).toMatch(new RegExp(`hint: .* corvo explain ${child}\n$`));
  const options = { env: { CORVO_SERVER: server.url }, tty: true, typed: "n" };
  expect(await runCli(["retry", id, "--from-start"], options)).toMatchObject({
    err: expect.stringContaining("Starts a new child: pay (cancelled)"),
    asked: [expect.stringContaining("Run 1 child job again")],
  });
});

test("a refunded order needs a choice, and the operator sees which steps run again before they do", async () => {
  const lease = await runningJob("shop");
  const id = lease.job_id;
  const steps = [
    { name: "charge", run: {} },
    { name: "ship", after_version: 1, run: { error: "no stock" } },
    { name: "ship", handled: true },
    { name: "refund", after_version: 3, run: {} },
  ];
  for (const step of steps) await server.rest.post("steps", { updates: [{ ...lease, steps: [step] }] });
  await server.rest.post(`fail/${id}`, { error: "no stock", final: true });

  const rejected = { code: exitCodes.wrongState, err: expect.stringMatching(/"ship".*--from-start.*--from-step/) };
  expect(await corvo(`retry ${id}`)).toMatchObject(rejected);
  expect(await corvo(`retry ${id} --dry-run`)).toMatchObject(rejected);
  const bulk = await runCli(["bulk", "retry", "--yes"], { env: { CORVO_SERVER: server.url }, stdin: id });
  expect(bulk.err).toContain("skipped: 1 with completed or compensated steps");
  expect((await server.rest.get(`jobs/${id}/explain`)).json.reasons).toMatchObject([
    { message: expect.stringContaining("no stock. A plain retry"), remedy: `corvo job steps ${id}` },
  ]);

  expect((await corvo(`retry ${id} --from-step ship`)).err).toContain('would rely on step "charge"');
  expect((await corvo(`retry ${id} --from-step ship --force --dry-run`)).out).toContain(
    "  Run again with a new key: ship (failed), refund (completed)\n  Kept: charge (completed)\n  If a later step has undone",
  );
  const answer = (typed: string) =>
    runCli(["retry", id, "--from-start"], { env: { CORVO_SERVER: server.url }, tty: true, typed });
  expect(await answer("n")).toMatchObject({
    code: exitCodes.failed,
    err: expect.stringContaining("new key: charge (completed), ship (failed), refund (completed)"),
    asked: [expect.stringContaining("Run 2 completed steps and 1 failed or cancelled step again")],
  });
  expect((await corvo(`job steps ${id} -o name`)).out).toBe("charge\nship\nrefund\n");
  expect((await answer("y")).code).toBe(0);
  expect((await corvo(`job steps ${id}`)).out).toBe("No steps\n");
});

test("an order whose refund has failed starts over only by force", async () => {
  const lease = await runningJob("unrefunded");
  const id = lease.job_id;
  const steps = [
    { name: "charge", run: {} },
    { name: "ship", after_version: 1, run: { error: "no stock" } },
    { name: "ship", handled: true },
    { name: "refund", after_version: 3, run: { error: "declined" } },
  ];
  for (const step of steps) await server.rest.post("steps", { updates: [{ ...lease, steps: [step] }] });
  await server.rest.post(`fail/${id}`, { error: "no stock", final: true });

  expect((await corvo(`explain ${id}`)).out).toContain('"refund"');
  expect(await corvo(`retry ${id} --from-start`)).toMatchObject({
    code: exitCodes.wrongState,
    err: expect.stringMatching(/"refund".*--keep-steps.*--force/),
  });
  expect((await corvo(`retry ${id} --force`)).err).toContain("no effect by itself");
  expect(await corvo(`retry ${id} --from-start --force`)).toMatchObject({
    code: 0,
    err: expect.stringContaining("new key: charge (completed)"),
  });
});

test("explain says where a cancellation has stopped a job that undid nothing", async () => {
  const lease = await runningJob("stopped");
  const id = lease.job_id;
  await server.rest.post("steps", { updates: [{ ...lease, steps: [{ name: "charge", run: {} }] }] });
  await corvo(`cancel ${id}`);
  await server.rest.post("steps", {
    updates: [{ ...lease, steps: [{ name: "refund", after_version: 1, begin: true }] }],
  });
  await server.rest.post(`fail/${id}`, { error: "cancelled", final: true });
  expect((await server.rest.get(`jobs/${id}/explain`)).json.summary).toMatch(/"refund".*undid nothing.*"charge"/);
});

test("a reviewer reads a question without its control characters, and copies the command that answers it", async () => {
  const lease = await runningJob("refunds");
  const id = lease.job_id;
  const question = "Refund \u202e5\u009b\u001b[8m000?";
  const steps = [{ name: "review", wait: { question } }];
  await server.rest.post("steps", { updates: [{ ...lease, steps, suspend: { steps: ["review"] } }] });
  const inspected = (await corvo(`inspect ${id}`)).out;
  const [hold] = JSON.parse(inspected).holds;
  expect(hold.reason).toBe(question);
  expect(inspected).toContain("Refund \\u202e5\\u009b");
  const approve = `approve ${id} --hold-id ${hold.id}`;
  for (const command of ["explain", "job steps", "logs", "wait --for held"]) {
    const { out, err } = await corvo(`${command} ${id}`);
    expect(out + err, command).toContain("Refund \\u202e5\\u009b");
    expect(out + err, command).toContain(`corvo ${approve}`);
    expect(out + err, command).not.toMatch(/[^\n -~]/);
  }

  const rejected = { code: exitCodes.wrongState, err: expect.stringContaining(`run: corvo explain ${id}`) };
  expect(await corvo(`approve ${id}`)).toMatchObject(rejected);
  await corvo(`hold ${id}`);
  expect(await corvo(approve)).toMatchObject({ code: 0, err: expect.stringContaining("still held") });
  expect(await corvo(approve)).toMatchObject(rejected);
  expect(await corvo(`reject ${id} --revise --from-start --note again`)).toMatchObject({ code: 0, err: "" });
  expect((await corvo(`job steps ${id}`)).out).toBe("No steps\n");
});

test("logs joins streamed text, removes control characters, and follows a job until it finishes", async () => {
  const lease = await runningJob("articles");
  const following = corvo(`logs -f ${lease.job_id}`);
  const entries = [
    { kind: "log", level: "warn", text: "slow\u001b[2J", data: { ms: 900 } },
    { kind: "text", step: "draft", text: "On", reset: true },
    { kind: "text", step: "draft", text: "On ", reset: true },
    { kind: "text", step: "draft", text: "crows" },
  ];
  await server.rest.post("output", { chunks: [{ ...lease, entries }] });
  const linesOf = ({ out }: { out: string }) =>
    out
      .replace(/^\S+ +/gm, "")
      .trim()
      .split("\n");
  const draft = ["text      [draft] On", "text      [draft] (started again) On crows"];
  expect(linesOf(await corvo(`logs ${lease.job_id} --step draft`))).toEqual(draft);

  await corvo(`job ack ${lease.job_id}`);
  expect(linesOf(await following)).toEqual([
    'warn      slow [2J {"ms":900}',
    ...draft,
    "end       The job is completed.",
  ]);
  expect(await corvo(`logs -f ${lease.job_id} --after 5`)).toMatchObject({ code: 0, out: "" });
});

test("workflows and queues show the jobs that are waiting at a step", async () => {
  const steps = [{ name: "remind-7", wait: { timeout_ms: 3_600_000 } }];
  const update = { ...(await runningJob("trials")), steps, suspend: { steps: ["remind-7"] } };
  await server.rest.post("steps", { updates: [update] });
  await server.advance(90_000);
  expect((await corvo("job waiting-steps --queue trials")).out).toBe(
    "QUEUE   STEP      WAITING FOR  JOBS  LONGEST  TYPICAL\ntrials  remind-*  sleep           1      90s      90s\n",
  );
  const lines = (await corvo("queues")).out.split("\n");
  const cell = (title: string) => lines.find((line) => line.startsWith("trials"))![lines[0].indexOf(title) + 8];
  expect([cell("SCHEDULED"), cell("SUSPENDED")]).toEqual(["0", "1"]);
});

test("an operator sees what a stopped rollback has left, and what a retry would run", async () => {
  const lease = await runningJob("trips");
  const id = lease.job_id;
  const steps = ["hotel", "flight"].map((name) => ({ name, begin: true, undo_key: name }));
  await server.rest.post("steps", { updates: [{ ...lease, steps }] });
  await server.rest.post(`fail/${id}`, { error: "no seats", final: true });
  await corvo(`cancel ${id} --force`);
  expect(await corvo(`job steps ${id}`)).toMatchObject({
    out: expect.stringMatching(/~rollback +rollback +started .* after this error: no seats/),
    err: "Not undone yet: hotel, flight\n",
  });
  expect((await corvo(`retry ${id} --dry-run`)).out).toMatch(/flight~undo.*hotel~undo/s);
});

test("an operator sees why the undo of a call did not run", async () => {
  const lease = await runningJob("purchases");
  const call = { name: "payment", call: { job: { queue: "charges", payload: {} } }, undo_key: "payment" };
  await server.rest.post("steps", { updates: [{ ...lease, steps: [call] }] });
  const child = await fetched("charges");
  await server.rest.post("steps", { updates: [{ ...child, steps: [{ name: "charge", begin: true, undo_key: "k" }] }] });
  await server.rest.post(`release/${child.job_id}`, { cancel: true });
  const undo = { name: "charge~undo", run: {} };
  await server.rest.post("steps", { updates: [{ ...(await fetched("charges")), steps: [undo] }] });
  for (const { job_id } of [child, lease]) await server.rest.post(`fail/${job_id}`, { error: "declined", final: true });
  expect(await corvo(`job steps ${lease.job_id}`)).toMatchObject({
    out: expect.stringMatching(/payment~undo +run +skipped .* the child's work was already undone/),
    err: "",
  });
});
