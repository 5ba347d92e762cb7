// What the page of a job with durable steps shows, and what a user can do there and in the inbox.
import { beforeAll, expect, it } from "vitest";
import { serveInRealTime, type TestServer } from "../../../server/test/harness.js";
import { expectAccessible, open, patience } from "./browser.js";
import { answer, choose, confirm } from "./steps.js";
import { takeJob } from "./worker.js";

let server: TestServer;
beforeAll(async () => {
  server = await serveInRealTime();
});

const work = (queue: string) => takeJob(server, queue);
const start = (queue: string) => server.rest.add(queue).then(() => work(queue));
const stepsOf = async (id: string) => (await server.rest.get(`jobs/${id}/steps`)).json.steps;

it("follows a run, says why it is waiting, and lets the user signal, answer and retry it", async () => {
  const job = await start("order");
  const { page, faults } = await open(`${server.url}/ui/jobs/${job.id}`);
  const button = (name: string) => page.getByRole("button", { name, exact: true });
  const output = page.getByRole("log");
  await job.write({ kind: "text", step: "draft", text: "First try", reset: true });
  await output.getByText("First try").waitFor();
  await job.write(
    { kind: "text", step: "draft", text: "On ", reset: true },
    { kind: "log", level: "warn", text: "slow model" },
    { kind: "text", step: "draft", text: "crows" },
  );
  await output.getByText("On crows").waitFor();
  expect(await output.getByText("First try").isVisible()).toBe(false);

  await job.run("draft");
  await job.suspend(
    { name: "both", kind: "group" },
    { name: "both/a/payment", branch: "both/a/", kind: "wait", wait: { signals: ["paid"] } },
    { name: "both/b/review", branch: "both/b/", kind: "question", wait: { question: "Publish?" } },
  );
  await page.getByRole("heading", { name: "This job is waiting for an answer" }).waitFor();
  await button("draft").click();
  await expectAccessible(page, { bothThemes: true });
  await button("Approve").click();
  await answer(page, "fine");
  await (await work("order")).suspend();
  await page.getByRole("heading", { name: "This job is waiting for the signal “paid”." }).waitFor();
  await button("Send signal").click();
  await page.getByLabel("Value (JSON)").fill('{"usd": 5}');
  await answer(page, "paid");
  expect((await stepsOf(job.id)).slice(2)).toMatchObject([{ note: "fine" }, { result: { usd: 5 } }]);

  await page.getByLabel("Filter by level").selectOption("warn");
  await expect.poll(() => output.locator("p").allTextContents()).toEqual(["slow model"]);

  const resumed = await work("order");
  await resumed.run("publish", { irreversible: true });
  await resumed.ack();
  await page.getByRole("list", { name: "Timeline" }).getByText("point of no return").waitFor();
  await button("publish").click();
  await button("Retry as new from here").click();
  const listed = (name: string) =>
    page.getByRole("list", { name, exact: true }).getByRole("listitem").allTextContents();
  await expect.poll(() => listed("Run again")).toEqual(["publish"]);
  expect(await listed("Kept")).toEqual(["draft", "both/a/payment", "both/b/review"]);
  await button("Start new job").click();
  await page.locator(".facts div").filter({ hasText: "Retried as" }).getByRole("link").click();
  await expect
    .poll(() => page.getByRole("list", { name: "Timeline" }).locator(".select").allTextContents(), patience)
    .toEqual(["draft", "both", "a/payment", "b/review"]);
  expect(faults).toEqual([]);
});

it("does not retry a workflow whose state has changed since the preview", async () => {
  const job = await start("outdated");
  await job.run("charge");
  await job.fail("no stock");

  const { page } = await open(`${server.url}/ui/jobs/${job.id}`);
  await page.getByRole("button", { name: "Retry", exact: true }).click();
  await page.getByRole("list", { name: "Kept" }).waitFor();
  await server.rpc.job.retryJob({ jobId: job.id });
  await page.getByRole("button", { name: "Retry job", exact: true }).click();
  await page.getByText("because it is pending instead of parked").last().waitFor();
});

it("follows a rollback, leads to its undo jobs and back, and lets the user skip one that has failed", async () => {
  const job = await start("shop");
  await job.run("reserve", { undo: { queue: "release" } });
  await job.run("charge", { undo: { queue: "repay" } });
  await job.suspend({ name: "packed", kind: "wait", wait: { signals: ["packed"] } });
  const { page, faults } = await open(`${server.url}/ui/jobs/${job.id}`);
  const button = (name: string) => page.getByRole("button", { name, exact: true });
  await button("Cancel").click();
  await confirm(page);
  await page.getByRole("heading", { name: "This job is rolling back, 0 of 2 undone" }).waitFor();

  await (await work("repay")).fail("declined");
  await page.getByRole("heading", { name: /This job is parked.*declined/ }).waitFor();
  await expectAccessible(page, { bothThemes: true });
  await page.getByRole("list", { name: "Timeline" }).getByRole("link").click();
  const workflow = page.locator(".facts div").filter({ hasText: "Workflow" }).getByRole("link");
  await workflow.waitFor();
  expect(await button("Retry").count()).toBe(0);
  await workflow.click();
  await page.getByRole("region", { name: "Details of charge" }).waitFor();

  await button("Skip undo").click();
  await confirm(page);
  await (await work("release")).ack();
  await page.getByRole("heading", { name: /This job was cancelled.*rolled back/ }).waitFor();
  await button("Retry as new").waitFor();
  expect(await button("Retry").count()).toBe(0);
  expect(faults).toEqual([]);
});

it("offers only overrides after a point of no return, and deletes a workflow without its undos", async () => {
  const job = await start("shipped");
  await job.run("charge", { undo: { queue: "unserved" } });
  await job.run("ship", { irreversible: true });
  await job.fail("no mail");
  const { page } = await open(`${server.url}/ui/jobs/${job.id}`);
  const button = (name: string) => page.getByRole("button", { name, exact: true });
  await button("Undo anyway").waitFor();
  expect(await button("Cancel").count()).toBe(0);
  await button("Undo anyway").click();
  await confirm(page);
  await button("Stop now").waitFor();
  await choose(page, "this page", "Delete");
  await button("Delete without undoing").click();
  await page.getByText("Job deleted").first().waitFor();
});

it("deletes the cancelled child of an unfinished workflow after a warning", async () => {
  const job = await start("trip");
  await job.suspend({ name: "book", kind: "call", child: { queue: "booking" } });
  const child = await work("booking");
  await server.rest.post(`jobs/${child.id}/cancel`, { force: true });
  const { page } = await open(`${server.url}/ui/jobs/${child.id}`);
  await choose(page, "this page", "Delete");
  await page.getByText("Delete this part of a workflow").waitFor();
  await page.getByRole("button", { name: "Delete without undoing" }).click();
  await page.getByText("Job deleted").first().waitFor();
});

it("stops a workflow without undoing its steps", async () => {
  const job = await start("refundable");
  await job.run("charge", { undo: { queue: "unserved" } });
  const { page } = await open(`${server.url}/ui/jobs/${job.id}`);
  await choose(page, "this page", "Stop without undoing steps");
  await confirm(page);
  expect(await server.rest.job(job.id)).toMatchObject({ state: "cancelled", undo_count: 1 });
});

it("leads from a child to its parent's step, and draws its siblings, on a phone", async () => {
  const parent = await start("article");
  await parent.suspend(
    { name: "translate", kind: "group" },
    ...[0, 1].map((i) => ({ name: `translate/${i}`, kind: "call", child: { queue: "translate" } })),
  );
  const child = await work("translate");
  await child.run("glossary");
  await child.ack();

  const { page, faults } = await open(`${server.url}/ui/jobs/${child.id}`, { viewport: { width: 320, height: 800 } });
  const pageWidth = () => page.evaluate(() => document.documentElement.scrollWidth);
  await page.getByRole("link", { name: "translate/0" }).click();
  await page.getByRole("region", { name: "Details of translate/0" }).waitFor();
  await page.getByRole("button", { name: "Expand translate/0" }).click();
  await page.getByRole("button", { name: "glossary" }).waitFor();
  expect(await pageWidth()).toBe(320);
  await page.getByRole("button", { name: "Graph" }).click();
  await page.getByRole("button", { name: "translate 1 of 2 completed" }).waitFor();
  expect(await pageWidth()).toBe(320);
  await page.setViewportSize({ width: 320, height: 2400 });
  await expectAccessible(page);
  expect(faults).toEqual([]);
});

it("renders only the visible part of 10,000 steps", async () => {
  const job = await start("long");
  await job.update({ start: Array.from({ length: 10_000 }, (_, i) => ({ name: `page-${i}`, kind: "patch" })) });
  const { page } = await open(`${server.url}/ui/jobs/${job.id}?step=page-9999`);
  const rows = page.getByRole("list", { name: "Timeline" }).getByRole("listitem");
  await rows.getByText("page-9999").waitFor();
  expect(await rows.count()).toBeLessThan(100);
  await page.getByLabel("Filter steps").fill("page-4321");
  await expect.poll(() => rows.getByRole("button").allTextContents()).toEqual(["page-4321"]);
});

it("shows questions with their deadlines in the inbox, and never swaps the one that the user is reading", async () => {
  const job = await start("refund");
  const names = ["refund", "voucher"];
  await job.suspend(
    { name: "ask", kind: "group" },
    ...names.map((name) => ({
      name: `ask/${name}/send`,
      branch: `ask/${name}/`,
      kind: "question",
      wait: { question: `Send a ${name}?`, timeout_ms: 9_000_000 },
    })),
  );
  const { page, faults } = await open(`${server.url}/ui/inbox?job=${job.id}`);
  await page.getByRole("link", { name: /Send a refund\?.*2h \d+m left/ }).waitFor();
  await page.getByText(/times out in 2h/).waitFor();
  await expectAccessible(page);
  await server.rpc.job.approveJob({ jobId: job.id, holdId: (await stepsOf(job.id))[1].hold_id });
  await (await work("refund")).suspend();
  await page.getByRole("button", { name: "Review the new hold" }).click();
  await page.getByRole("heading", { name: "Send a voucher?" }).waitFor();
  await page.locator(".decision").getByRole("button", { name: "Reject" }).click();
  await page.getByText("No jobs are waiting for approval").waitFor();
  expect((await stepsOf(job.id))[2]).toMatchObject({ name: "ask/voucher/send", reason: "rejected" });
  expect(faults).toEqual([]);
});

it("shows a reservation on its step and on the budget", async () => {
  await server.rest.post("budgets", { scope: "queue", target: "model", daily_usd: 5 });
  const job = await start("model");
  await job.update({ start: [{ name: "think", kind: "run", reserve_usd: 1.25 }] });
  const { page } = await open(`${server.url}/ui/jobs/${job.id}`);
  await page.getByText("running a step, $1.25 reserved").waitFor();
  await page.getByRole("link", { name: "Cost and budgets" }).click();
  await page.getByRole("cell", { name: "$1.25" }).waitFor();
});

it("shows the root cause of a wait, and lets the user fix it", async () => {
  const job = await start("trip");
  await job.suspend({ name: "hotel", kind: "call", child: { queue: "hotels" } });
  const child = await work("hotels");
  await child.suspend({ name: "pay", kind: "call", child: { queue: "cards" } });
  await server.rest.post("queues/cards/pause");
  const { page, faults } = await open(`${server.url}/ui/jobs/${job.id}`);
  const root = page.getByRole("listitem").filter({ hasText: "Root cause" });
  await root.getByText("queue paused").waitFor();
  await root.getByRole("button", { name: "Resume queue" }).click();
  await root.getByText("no workers").waitFor();
  expect(faults).toEqual([]);
});

it("deletes the unread signals of one name", async () => {
  const job = await start("chatty");
  await job.suspend({ name: "payment", kind: "wait", wait: { signals: ["paid"] } });
  for (const name of ["payed", "chat", "chat"]) await server.rest.post("signals", { job_id: job.id, name });
  const { page, faults } = await open(`${server.url}/ui/jobs/${job.id}`);
  await page.getByRole("button", { name: "Delete signals" }).click();
  await page.getByRole("dialog").getByLabel("Name").selectOption({ label: "chat (2)" });
  await page.getByRole("dialog").getByRole("button", { name: "Delete", exact: true }).click();
  await page.getByText("1 unread signal: payed").waitFor();
  expect(faults).toEqual([]);
});

it("shows the failed step and the late signal that keep a job from completing, and lets the user keep the step", async () => {
  const job = await start("checkout");
  await job.update({ start: [{ name: "charge", kind: "run", max_attempts: 1, undo: { queue: "voids" } }] });
  await job.update({ finish: [{ name: "charge", run: 1, error: "timeout" }] });
  await job.update({ start: [{ name: "paid", kind: "wait", wait: { signals: ["paid"], timeout_ms: 0 } }] });
  await server.rest.post("signals", { job_id: job.id, name: "paid", value: 1200 });
  await job.ack();

  const { page, faults } = await open(`${server.url}/ui/jobs/${job.id}`);
  await page.getByText("after its wait had timed out: 1200").waitFor();
  await page.getByRole("button", { name: "Undo failed step" }).waitFor();
  await page.getByRole("button", { name: "Keep failed step" }).click();
  await confirm(page);
  await (await work("checkout")).ack();
  await page.getByRole("heading", { name: /This job completed/ }).waitFor();
  expect((await stepsOf(job.id)).flatMap(({ undos = [] }) => undos)).toMatchObject([{ state: "recorded", kept: true }]);
  expect(faults).toEqual([]);
});
