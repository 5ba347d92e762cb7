// What the page of a job with durable steps shows, and what a user can do there and in the inbox.
import { beforeAll, expect, it } from "vitest";
import { serveInRealTime, type TestServer } from "../../../server/test/harness.js";
import { expectAccessible, open } from "./browser.js";
import { answer } from "./steps.js";

let server: TestServer;
beforeAll(async () => {
  server = await serveInRealTime();
});

/** Fetches the next job of a queue, and returns functions that act as its worker. */
async function work(queue: string) {
  const [{ job_id, fence }] = (
    await server.rest.post("fetch/batch", { queues: [queue], count: 1, worker_id: "w", timeout: 600 })
  ).json.jobs;
  let [version, offset] = [0, 0];
  const send = async (path: string, list: string, item: object) => {
    const { json } = await server.rest.post(path, { [list]: [{ job_id, fence, ...item }] });
    expect(json.error ?? json.results[0].error).toBeUndefined();
    return json.results[0];
  };
  return {
    id: job_id as string,
    async record(writes: object[], suspend?: object) {
      const steps = writes.map((write) => ({ ...write, after_version: version }));
      ({ version } = await send("steps", "updates", { steps, suspend }));
    },
    async write(...entries: object[]) {
      await send("output", "chunks", { offset, entries });
      offset += entries.length;
    },
    ack: () => server.rpc.worker.ack({ jobId: job_id, fence: BigInt(fence) }),
  };
}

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

  await job.record([{ name: "draft", run: { result: "On crows" } }]);
  await job.record(
    [
      { name: "payment", wait: { signals: ["paid"] } },
      { name: "review", wait: { question: "Publish?" } },
    ],
    { steps: ["payment", "review"], count: 2 },
  );
  await page.getByRole("heading", { name: "This job is waiting for an answer" }).waitFor();
  await button("draft").click();
  await expectAccessible(page, { bothThemes: true });
  await button("Approve").click();
  await answer(page, "fine");
  await page.getByRole("heading", { name: "This job is waiting for the signal “paid”." }).waitFor();
  await button("Send signal").click();
  await page.getByLabel("Value (JSON)").fill('{"usd": 5}');
  await answer(page, "paid");
  expect(await stepsOf(job.id)).toMatchObject([{}, { approved: true, note: "fine" }, { result: { usd: 5 } }]);

  await page.getByLabel("Filter by level").selectOption("warn");
  await expect.poll(() => output.locator("p").allTextContents()).toEqual(["slow model"]);

  const resumed = await work("order");
  await resumed.record([]);
  await resumed.record([{ name: "publish", run: {} }]);
  await resumed.ack();
  await button("review").click();
  await button("Retry from this step").click();
  const listed = (name: string) =>
    page.getByRole("list", { name, exact: true }).getByRole("listitem").allTextContents();
  await expect.poll(() => listed("Run again with a new key")).toEqual(["publish"]);
  expect([await listed("Run again"), await listed("Kept")]).toEqual([["review"], ["draft", "payment"]]);
  await button("Retry job").click();
  await expect
    .poll(() => page.getByRole("list", { name: "Timeline" }).getByRole("button").allTextContents())
    .toEqual(["draft", "payment"]);
  expect(faults).toEqual([]);
});

it("does not let a user retry a refunded order without choosing where it starts", async () => {
  const job = await start("shop");
  await job.record([{ name: "quote", run: {} }]);
  await job.record([{ name: "charge", run: {} }]);
  await job.record([{ name: "ship", run: { error: "no stock" } }]);
  await job.record([{ name: "ship", handled: true }]);
  await job.record([{ name: "refund", run: {} }]);
  await server.rpc.worker.fail({ jobId: job.id, error: "no stock", final: true });

  const { page } = await open(`${server.url}/ui/jobs/${job.id}`);
  const button = (name: string) => page.getByRole("button", { name, exact: true });
  await button("Retry from this step").click();
  await page.getByText('would rely on the steps "quote", "charge"').last().waitFor();
  await page.getByLabel("none of the kept steps was undone").check();
  await page.getByRole("list", { name: "Run again with a new key" }).waitFor();
  await page.getByLabel("Keep the steps that followed").check();
  await page.getByRole("list", { name: "Kept" }).getByText("refund").waitFor();
  await button("Cancel").click();

  await button("Retry").click();
  await page.getByText("it may have undone its earlier work").waitFor();
  await button("Retry from the start").click();
  await button("Retry job").click();
  await expect.poll(() => stepsOf(job.id)).toEqual([]);
});

it("does not retry a workflow whose state has changed since the preview", async () => {
  const job = await start("outdated");
  await job.record([{ name: "charge", run: {} }]);
  await server.rpc.worker.fail({ jobId: job.id, error: "no stock", final: true });

  const { page } = await open(`${server.url}/ui/jobs/${job.id}`);
  await page.getByRole("button", { name: "Retry", exact: true }).click();
  await page.getByRole("list", { name: "Kept" }).waitFor();
  await server.rpc.job.retryJob({ jobId: job.id });
  await page.getByRole("button", { name: "Retry job", exact: true }).click();
  await page.getByText("because it is pending instead of dead").last().waitFor();
});

it("names a failed refund before it lets a user charge again, even while the steps are loading", async () => {
  const job = await start("unrefunded");
  await job.record([{ name: "charge", run: {} }]);
  await job.record([{ name: "ship", run: { error: "no stock" } }]);
  await job.record([{ name: "ship", handled: true }]);
  await job.record([{ name: "refund", run: { error: "declined" } }]);
  await job.record([{ name: "refund", handled: true }]);
  await job.record([{ name: "mail", run: {} }]);
  await server.rpc.worker.fail({ jobId: job.id, error: "no stock", final: true });

  const { page } = await open(`${server.url}/healthz`);
  await page.route("**/ListSteps", () => {});
  await page.goto(`${server.url}/ui/jobs/${job.id}`);
  const button = (name: string) => page.getByRole("button", { name, exact: true });
  await button("Retry").click();
  await button("Retry from the start").click();
  await page.getByText('its earlier work, because step "refund" did not complete').last().waitFor();
  await page.getByLabel("nothing is left to undo").check();
  await page.getByRole("list", { name: "Run again with a new key" }).waitFor();
  await button("Retry job").click();
  await expect.poll(() => stepsOf(job.id)).toEqual([]);
});

it("says that a retry only continues a rollback that has stopped", async () => {
  const job = await start("half-undone");
  await job.record([{ name: "charge", begin: true, undo_key: "charge" }]);
  await server.rpc.worker.fail({ jobId: job.id, error: "no stock", final: true });
  await server.rest.post(`jobs/${job.id}/cancel`, { force: true });

  const { page } = await open(`${server.url}/ui/jobs/${job.id}`);
  await page.getByRole("button", { name: "Retry", exact: true }).click();
  await page.getByText("does not resume the job").waitFor();
});

it("asks a job with steps to cancel, and then stops it at once", async () => {
  const job = await start("refundable");
  await job.record(
    [
      { name: "charge", run: {} },
      { name: "pause", wait: {} },
    ],
    { steps: ["pause"] },
  );
  const { page } = await open(`${server.url}/ui/jobs/${job.id}`);
  const button = (name: string) => page.getByRole("button", { name, exact: true });
  await button("Cancel").click();
  await page.getByRole("heading", { name: "This job is being cancelled" }).waitFor();
  await button("Stop now").click();
  await button("Stop job").click();
  await expect.poll(() => server.rest.job(job.id)).toMatchObject({ state: "cancelled" });
});

it("leads from a child to its parent's step, and draws the children as one node, on a phone", async () => {
  const parent = await start("article");
  await parent.record([0, 1].map((i) => ({ name: `translate/${i}`, call: { job: { queue: "translate" } } })));
  const child = await work("translate");
  await child.record([{ name: "glossary", run: {} }]);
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
  await job.record(Array.from({ length: 10_000 }, (_, i) => ({ name: `page-${i}`, run: {} })));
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
  await job.record(
    names.map((name) => ({ name, wait: { question: `Send a ${name}?`, timeout_ms: 9_000_000 } })),
    { steps: names, count: 2 },
  );
  const { page, faults } = await open(`${server.url}/ui/inbox?job=${job.id}`);
  await page.getByRole("link", { name: /Send a refund\?.*2h \d+m left/ }).waitFor();
  await page.getByText(/times out in 2h/).waitFor();
  await expectAccessible(page);
  await server.rpc.job.approveJob({ jobId: job.id, holdId: (await stepsOf(job.id))[0].hold_id });
  await page.getByRole("button", { name: "Review the new hold" }).click();
  await page.getByRole("heading", { name: "Send a voucher?" }).waitFor();
  await page.getByRole("button", { name: "Reject" }).click();
  await page.getByText("No jobs are waiting for approval").waitFor();
  const [, voucher] = await stepsOf(job.id);
  expect([voucher.name, voucher.trigger, voucher.approved]).toEqual(["voucher", "answer", undefined]);
  expect(faults).toEqual([]);
});

it("shows a reservation on its step and on the budget", async () => {
  await server.rest.post("budgets", { scope: "queue", target: "model", daily_usd: 5 });
  const job = await start("model");
  await job.record([{ name: "think", reserve_usd: 1.25 }]);
  const { page } = await open(`${server.url}/ui/jobs/${job.id}`);
  await page.getByText("running a step, $1.25 reserved").waitFor();
  await page.getByRole("link", { name: "Cost and budgets" }).click();
  await page.getByRole("cell", { name: "$1.25" }).waitFor();
});

it("lets a reviewer choose which steps of a job run again", async () => {
  const job = await start("revised");
  for (const name of ["research", "draft"]) await job.record([{ name, run: { result: 1 } }]);
  await server.rest.post(`jobs/${job.id}/hold`);
  const { page } = await open(`${server.url}/ui/inbox?job=${job.id}`);
  await page.getByLabel("Note for the agent").fill("Shorter, please");
  await page.getByRole("button", { name: "Send back" }).click();
  await page.getByLabel("Steps to run again").selectOption({ label: "From “draft”" });
  await page.getByRole("dialog").getByRole("button", { name: "Send back" }).click();
  await page.getByRole("dialog").waitFor({ state: "detached" });
  expect(await stepsOf(job.id)).toMatchObject([{ name: "research" }]);
});

it("shows the root cause of a wait, and lets the user fix it", async () => {
  const job = await start("trip");
  await job.record([{ name: "hotel", call: { job: { queue: "hotels" } } }], { steps: ["hotel"] });
  const child = await work("hotels");
  await child.record([{ name: "pay", call: { job: { queue: "cards" } } }], { steps: ["pay"] });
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
  await job.record([{ name: "payment", wait: { signals: ["paid"] } }], { steps: ["payment"] });
  for (const name of ["payed", "chat", "chat"]) await server.rest.post("signals", { job_id: job.id, name });
  const { page, faults } = await open(`${server.url}/ui/jobs/${job.id}`);
  await page.getByRole("button", { name: "Delete signals" }).click();
  await page.getByRole("dialog").getByLabel("Name").selectOption({ label: "chat (2)" });
  await page.getByRole("dialog").getByRole("button", { name: "Delete", exact: true }).click();
  await page.getByText("1 unread signal: payed").waitFor();
  expect(faults).toEqual([]);
});
