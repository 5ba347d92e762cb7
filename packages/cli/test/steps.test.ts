// Steps, signals and output on the command line, against a real server.
import { beforeAll, expect, test } from "vitest";
import { serve, type TestServer } from "../../../server/test/harness.js";
import {
  call,
  completeStep,
  exhaustStep,
  question,
  signal,
  sleep,
  startJob,
  suspendAt,
  writeSteps,
} from "../../../server/test/step-updates.js";
import { exitCodes } from "../src/core/failure.js";
import { runCli, shellWords } from "./support/run-cli.js";

let server: TestServer;
beforeAll(async () => {
  server = await serve();
});

const corvo = (line: string) => runCli(shellWords(line), { env: { CORVO_SERVER: server.url } });

const runningJob = (queue: string) => startJob(server.rest, queue, { unique_key: "1042" });

/** Starts the order of the documentation, which reserves stock and charges a card in two branches. */
async function preparedOrder(queue: string) {
  const lease = await startJob(server.rest, queue);
  await writeSteps(server.rest, lease, { start: [{ name: "prepare", kind: "group" }] });
  for (const [branch, name, undo] of [
    ["prepare/stock/", "reserve", "release"],
    ["prepare/money/", "charge", "refund"],
  ])
    await completeStep(server.rest, lease, branch + name, null, { branch, undo: { queue: `${queue}.${undo}` } });
  return lease;
}

test("an operator sees what a job waits for, signals it and answers it", async () => {
  const lease = await runningJob("orders");
  const id = lease.job_id;
  await completeStep(server.rest, lease, "quote", 40);
  await writeSteps(server.rest, lease, { start: [signal("paid"), question("review", "Ship it?")] });
  expect((await corvo(`job steps ${id}`)).out).toMatch(
    /quote +completed +40\n.*waiting for signal paid until .*\n.*asking "Ship it\?" until/,
  );

  expect((await corvo("job signal unique:orders=1042 paid 12345678901234567890")).out).toContain(
    "received by step paid",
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
});

test("an operator follows a rollback, and gives up the undo that has parked it", async () => {
  const lease = await preparedOrder("shop");
  const id = lease.job_id;
  const details = async () => (await corvo("list --queue shop")).out;
  await suspendAt(server.rest, lease, signal("packed"));
  expect(await details()).toMatch(/waiting .* for signal packed\n/);
  await corvo(`cancel ${id}`);
  expect((await corvo(`job steps ${id}`)).out.split("\n").slice(0, 3)).toEqual([
    expect.stringMatching(/^STEP +STATE +UNDO +DETAILS$/),
    expect.stringMatching(/^prepare\/stock\/reserve +completed +queued next/),
    expect.stringMatching(/^prepare\/money\/charge +completed +job_\w+ is pending: No worker .* shop.refund/),
  ]);

  await corvo(`job ack ${(await server.rest.take("shop.refund")).job_id}`);
  expect(await details()).toMatch(/rolling_back .* 1 of 2 undone\n/);
  const release = (await server.rest.take("shop.release")).job_id;
  await server.rest.post(`fail/${release}`, { error: "no such item", final: true });
  expect(await details()).toMatch(/parked .* 1 of 2 undone: .*no such item/);
  expect((await corvo(`job steps ${id}`)).out).toMatch(new RegExp(`${release} is dead.*\\n.*undone by job_`));

  await corvo(`retry ${id} --skip-undo`);
  expect(await details()).toMatch(/cancelled .* rolled back\n/);
  expect((await corvo(`job steps ${id}`)).out).toMatch(/reserve +completed +skipped/);
});

test("an operator sees why a job that would complete is parked, and keeps its failed step", async () => {
  const lease = await startJob(server.rest, "late");
  const id = lease.job_id;
  const charge = { name: "charge", kind: "run", max_attempts: 1, undo: { queue: "late.refund" } };
  await writeSteps(server.rest, lease, { start: [charge] });
  await writeSteps(server.rest, lease, { finish: [{ name: "charge", run: 1, error: "timeout" }] });
  await writeSteps(server.rest, lease, {
    start: [{ name: "paid", kind: "wait", wait: { signals: ["paid"], timeout_ms: 0 } }],
  });
  await corvo(`job signal ${id} paid 1200`);
  await corvo(`job ack ${id}`);
  expect((await corvo(`explain ${id}`)).out).toMatch(/"charge" ran out of attempts/);
  const { out, err } = await corvo(`job steps ${id}`);
  expect(out).toMatch(/charge +failed +undecided/);
  expect(err).toContain("Signal paid came after its wait had timed out: 1200");

  await corvo(`retry ${id} --skip-undo`);
  await corvo(`job ack ${(await server.rest.take("late")).job_id}`);
  expect((await corvo("list --queue late")).out).toMatch(/completed/);
  expect((await corvo(`job steps ${id}`)).out).toMatch(/charge +failed +kept/);
});

test("an order that has shipped is rolled back or deleted only on request", async () => {
  const lease = await preparedOrder("shipped");
  const id = lease.job_id;
  await completeStep(server.rest, lease, "ship", 1, { irreversible: true });
  await suspendAt(server.rest, lease, signal("delivered"));
  expect((await corvo(`job steps ${id}`)).out).toMatch(
    /charge +completed +shipped.refund.*\nship +completed +point of no return/,
  );

  expect(await corvo(`cancel ${id}`)).toMatchObject({
    code: exitCodes.wrongState,
    err: expect.stringContaining('"ship"'),
  });
  expect((await corvo(`cancel ${id} --undo-anyway`)).out).toContain("cancelling");
  expect((await corvo(`job delete ${id}`)).code).toBe(exitCodes.wrongState);
  expect((await corvo("bulk delete --state rolling_back --yes")).err).toContain("only with --force");
  expect((await corvo(`job delete ${id} --force`)).code).toBe(0);
});

test("an operator finds parked workflows by their error, and continues them", async () => {
  const leases = [await preparedOrder("outage"), await preparedOrder("outage")];
  for (const lease of leases) await exhaustStep(server.rest, lease, "pack", "'north' is down\nsince noon");
  expect((await corvo("status")).out).toContain("queue outage has 2 parked workflows");
  expect((await corvo(`wait ${leases[0].job_id} --for parked`)).err).toContain("is parked: 'north' is down");
  expect((await corvo("error list --queue outage")).out).toMatch(/ \[pack\] 'north' is down\n$/);
  expect((await corvo("error list --parked --queue other")).out).toBe("No parked workflows\n");
  const { out } = await corvo("error list --parked");
  expect(out).toMatch(/outage +2 +\[pack\] 'north' is down\n/);
  const [group] = /v2:\w+(?= +outage)/.exec(out)!;
  const message = "'north' is down since noon";
  expect((await corvo(`error messages ${group}`)).out).toContain(`2  ${message}\n`);
  const retry = `bulk retry --state parked --error-group ${group}`;
  expect((await corvo(`${retry} --dry-run`)).out).toContain(`2 with "${message}"`);
  expect((await corvo(`${retry} --error-message another`)).out).toContain("Affected: 0 jobs");
  expect((await corvo(`${retry} --error-message "${message}"`)).out).toContain("Affected: 2 jobs");
});

test.each([
  ["queue list", "http", "/ui", /\/ui \(.*not come from Corvo's API\)\nhint: .*CORVO_SERVER/],
  ["enqueue q {}", "http", "/ui", /not come from Corvo's API.*\nhint: .*CORVO_SERVER/],
  ["queue list", "https", "", /the TLS handshake failed.*\nhint: .*http:\/\//],
])("%s with the address %s://HOST%s says what is wrong with it", async (line, scheme, path, message) => {
  const CORVO_SERVER = server.url.replace("http", scheme) + path;
  expect(await runCli(line.split(" "), { env: { CORVO_SERVER } })).toMatchObject({
    code: exitCodes.unreachable,
    err: expect.stringMatching(message),
  });
});

test("a retry as a new job first lists the steps that run again", async () => {
  const lease = await runningJob("again");
  const id = lease.job_id;
  for (const name of ["quote", "charge"]) await completeStep(server.rest, lease, name);
  await corvo(`job ack ${id}`);
  expect(await corvo(`retry ${id}`)).toMatchObject({
    code: exitCodes.wrongState,
    err: expect.stringContaining("--as-new"),
  });

  const answer = (typed: string) =>
    runCli(["retry", id, "--as-new", "--from-step", "charge"], { env: { CORVO_SERVER: server.url }, tty: true, typed });
  expect(await answer("n")).toMatchObject({
    code: exitCodes.failed,
    err: expect.stringContaining("  Run again: charge (completed)\n  Kept: quote (completed)\n"),
    asked: [expect.stringContaining("Repeat 1 step that was not undone")],
  });
  const [newId] = /(?<=retried as )job_\w+/.exec((await answer("y")).out)!;
  expect((await corvo(`job steps ${newId} -o name`)).out).toBe("quote\n");
  expect(JSON.parse((await corvo(`inspect ${id}`)).out).retried_as).toBe(newId);
});

test("a dry run shows the call that a retry continues, and a child points to its parent", async () => {
  const lease = await runningJob("parents");
  const id = lease.job_id;
  const { steps } = await suspendAt(server.rest, lease, call("pay", { queue: "pay" }));
  await corvo(`cancel ${id} --force`);
  expect((await corvo(`retry ${id} --dry-run`)).out).toContain("Run again: pay (cancelled)");
  const child = steps[0].child_job_id;
  expect((await corvo(`retry ${child}`)).err).toMatch(new RegExp(`hint: .* corvo explain ${child}\n$`));
});

test("the preview of a bulk delete leaves out a dead child that its workflow may resume", async () => {
  await suspendAt(server.rest, await startJob(server.rest, "trips"), call("book", { queue: "book" }));
  await server.rest.post(`fail/${(await server.rest.take("book")).job_id}`, { error: "full", final: true });
  const preview = async (flags: string) => (await corvo(`bulk delete --queue book --dry-run ${flags}`)).out;
  expect(await preview("")).toContain("1 job will be skipped");
  expect(await preview("--force")).not.toContain("skipped");
});

test("the preview of a bulk delete counts a completed child that retention keeps for its workflow", async () => {
  await suspendAt(server.rest, await startJob(server.rest, "tours"), call("plan", { queue: "plan" }));
  await server.rest.post(`ack/${(await server.rest.take("plan")).job_id}`, { result_error: "it is too large" });
  expect((await corvo("bulk delete --queue plan --dry-run")).out).toMatch(/^delete: 1 job\n/);
  expect(await corvo("bulk delete --queue plan --yes")).toMatchObject({
    code: 0,
    out: expect.stringContaining("Affected: 1 jobs"),
  });
});

test("enqueue --wait fails if the job has completed without its result", async () => {
  const waiting = corvo("enqueue renders {} --wait");
  await server.rest.post(`ack/${(await server.rest.take("renders")).job_id}`, { result_error: "it is too large" });
  expect(await waiting).toMatchObject({ code: exitCodes.failed, out: "", err: expect.stringContaining("too large") });
});

test("a reviewer reads a question without its control characters, and copies the command that answers it", async () => {
  const lease = await runningJob("refunds");
  const id = lease.job_id;
  const text = "Refund \u202e5\u009b\u001b[8m000?";
  await suspendAt(server.rest, lease, question("review", text));
  const inspected = (await corvo(`inspect ${id}`)).out;
  const [hold] = JSON.parse(inspected).holds;
  expect(hold.reason).toBe(text);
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

test("logs indents the later lines of a message, so that they cannot pass for entries", async () => {
  const lease = await runningJob("traces");
  const entries = [
    { kind: "log", level: "error", text: "Failed:\n\tat main" },
    { kind: "text", text: "One\n" },
    { kind: "text", text: "Two\n\nThree" },
  ];
  await server.rest.post("output", { chunks: [{ ...lease, entries }] });
  const { out } = await corvo(`logs ${lease.job_id}`);
  expect(out.replace(/^\S+Z +/gm, "")).toBe("error     Failed:\n  \tat main\ntext      One\n  Two\n  \n  Three\n");
});

test("workflows and queues show the jobs that are waiting at a step", async () => {
  await suspendAt(server.rest, await runningJob("trials"), sleep("remind-7"));
  await server.advance(90_000);
  expect((await corvo("job waiting-steps --queue trials")).out).toBe(
    "QUEUE   STEP      WAITING FOR  JOBS  LONGEST  TYPICAL\ntrials  remind-*  sleep           1      90s      90s\n",
  );
  const lines = (await corvo("queues")).out.split("\n");
  const cell = (title: string) =>
    lines.find((line) => line.startsWith("trials"))![lines[0].indexOf(title) + title.length - 1];
  expect([cell("SCHEDULED"), cell("WAITING")]).toEqual(["0", "1"]);
});
