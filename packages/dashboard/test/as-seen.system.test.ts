// An action does what the person saw, once: after a double click, a lost response, or a change by someone else.
import type { Page } from "playwright-core";
import { beforeAll, expect, it } from "vitest";
import { serveInRealTime, type TestServer } from "../../../server/test/harness.js";
import { expectAccessible, open, patience } from "./browser.js";
import { choose, confirm } from "./steps.js";
import { takeJob } from "./worker.js";

let server: TestServer;
beforeAll(async () => {
  server = await serveInRealTime();
});

const visit = async (path: string): Promise<Page> => (await open(`${server.url}/ui/${path}`)).page;
const message = (page: Page) => page.getByRole("region", { name: "Notification" }).innerText();
const statesOf = (ids: string[]) => Promise.all(ids.map(async (id) => (await server.rest.job(id)).state));
const total = async (queue: string) => (await server.rest.post("jobs/search", { queue })).json.total;

async function run(queue: string, end: "ack" | "fail"): Promise<string> {
  const job = await takeJob(server, queue);
  await job[end]("down");
  return job.id;
}

async function finished(queue: string, end: "ack" | "fail"): Promise<string> {
  await server.rest.add(queue);
  return await run(queue, end);
}

/** Ticks all jobs of a queue, and opens the dialog of an action. */
async function tickAll(queue: string, action: string): Promise<Page> {
  const page = await visit(`jobs?q=queue:${queue}`);
  await page.getByLabel("Select all loaded jobs").click();
  await page.getByRole("region", { name: "Selected jobs" }).getByRole("button", { name: action }).click();
  return page;
}

const submit = (page: Page) => page.locator("dialog .main").click();

/** Lets the server execute the requests of a method, and drops its responses. */
const loseResponses = (page: Page, method: string) =>
  page.route(`**/${method}`, async (route) => {
    await route.fetch();
    await route.abort();
  });

it("retries ticked jobs that have completed only if the person asks for that", async () => {
  const ids = [await finished("mixed", "ack"), await finished("mixed", "fail")];
  const page = await tickAll("mixed", "Retry");
  await page.keyboard.type("is fixed\n");
  expect(await message(page)).toBe("1 job retried");
  expect(await statesOf(ids)).toEqual(["completed", "pending"]);

  const again = await tickAll("mixed", "Retry");
  await again.getByLabel("Also run 1 completed job a second time").check();
  await expectAccessible(again);
  await submit(again);
  await message(again);
  expect(await statesOf(ids)).toEqual(["pending", "pending"]);
});

it("skips the jobs that a second person has retried while the dialog was open", async () => {
  const ids = [await finished("both", "fail"), await finished("both", "fail")];
  const [first, second] = [await tickAll("both", "Retry"), await tickAll("both", "Retry")];
  await submit(first);
  await message(first);
  await run("both", "ack");
  await run("both", "fail");
  await submit(second);
  expect(await message(second)).toContain("0 jobs retried, 2 skipped");
  expect(await statesOf(ids)).toEqual(["completed", "dead"]);
});

it("does not retry or cancel one job that has run since its page was drawn", async () => {
  const [dead, pending] = [await finished("stale", "fail"), await server.rest.add("started")];
  const pages = [await visit(`jobs/${dead}`), await visit(`jobs/${pending}`)];
  const buttons = ["Retry", "Cancel"].map((name, i) => pages[i].getByRole("button", { name, exact: true }));
  for (const [i, page] of pages.entries()) {
    await buttons[i].waitFor();
    await page.route(/GetJob|Poll|ListEvents/, () => {});
  }
  await server.rest.post(`jobs/${dead}/retry`);
  await run("stale", "fail");
  await takeJob(server, "started");
  for (const button of buttons) await button.click();
  expect(await message(pages[0])).toContain("it has run again");
  expect(await message(pages[1])).toContain("was not cancelled, because it is active");
  expect(await statesOf([dead, pending])).toEqual(["dead", "active"]);
});

it("changes only what was edited, once, and not after a colleague's change", async () => {
  const id = await server.rest.add("planned", { payload: { room: "A" }, delay: "1h" });
  const [first, second] = [await visit(`jobs/${id}`), await visit(`jobs/${id}`)];
  for (const page of [first, second]) await choose(page, "this page", "Change");
  const before = await server.rest.job(id);
  await first.getByLabel("Payload (JSON)").fill('{"room": "B"}');
  await expectAccessible(first);
  await loseResponses(first, "ChangeJob");
  await submit(first);
  expect(await message(first)).toContain("You can try again");
  await first.unrouteAll();
  await submit(first);
  await first.getByRole("dialog").waitFor({ state: "detached" });
  await first.reload();

  await second.getByLabel("Run at").fill("");
  await submit(second);
  expect(await message(second)).toContain("someone has changed it");
  expect(await server.rest.job(id)).toMatchObject({ payload: { room: "B" }, scheduled_at: before.scheduled_at });

  await choose(first, "this page", "Change");
  await first.getByLabel("Run at").fill("2099-01-02T03:04");
  await submit(first);
  await expect.poll(async () => (await server.rest.job(id)).scheduled_at).toMatch(/^2099-01-0/);
});

it("says why ticked jobs cannot be cancelled", async () => {
  await finished("over", "ack");
  const page = await tickAll("over", "Cancel");
  await page.getByText("1 job cannot be cancelled").waitFor();
  expect(await page.getByRole("dialog").innerText()).toContain("You have selected 1 completed");
  expect(await page.locator("dialog .main").getAttribute("aria-disabled")).toBe("true");
});

async function inboxWithOrders() {
  const { url, rest } = await serveInRealTime();
  const ids: string[] = [];
  for (const order of [1, 2, 3]) {
    ids.push(await rest.add("orders", { payload: { order } }));
    await rest.post(`jobs/${ids.at(-1)}/hold`);
  }
  const { page } = await open(`${url}/ui/inbox?job=${ids[0]}`);
  const approve = page.locator(".decision").getByRole("button", { name: "Approve" });
  await approve.click({ trial: true });
  const states = () => Promise.all(ids.map(async (id) => (await rest.job(id)).state));
  return { page, approve, states };
}

it("approves one order on a double click, and names it", async () => {
  const { page, approve, states } = await inboxWithOrders();
  await approve.click();
  await page.getByRole("heading", { name: "Order: 2" }).waitFor();
  // This waits until the next order's button is ready, so that only the count of the clicks protects it.
  await approve.click({ trial: true });
  await approve.hover();
  await page.mouse.down({ clickCount: 2 });
  await page.mouse.up({ clickCount: 2 });
  expect(await message(page)).toBe("Approved “order: 1”. The job will continue");
  expect(await states()).toEqual(["pending", "held", "held"]);
});

it("keeps the buttons of the next order blocked at first", async () => {
  const { approve } = await inboxWithOrders();
  const firstTitleOfNext = await approve.evaluate((button: HTMLElement) => {
    const { promise, resolve } = Promise.withResolvers<string>();
    new MutationObserver(() => {
      const next = document.querySelector<HTMLElement>(".decide .main");
      if (next !== null && next !== button) resolve(next.title);
    }).observe(document.body, { childList: true, subtree: true });
    button.click();
    return promise;
  });
  expect(firstTitleOfNext).toContain("Available in a moment");
});

it.each(["bad address", "a bad address"])("puts %j into the note if no field has the focus", async (text) => {
  const { page, states } = await inboxWithOrders();
  await page.keyboard.type(`${text}\n`);
  expect(await page.getByLabel("Note for the agent").inputValue()).toBe(text);
  expect(await states()).toEqual(["held", "held", "held"]);
  await page.getByRole("heading", { name: "Order: 1" }).click();
  await page.keyboard.type("d\n");
  expect(await message(page)).toBe("Rejected “order: 1”. The job is now dead");
  expect(await states()).toEqual(["dead", "held", "held"]);
});

it("does not promise that a job continues after its question was rejected", async () => {
  await server.rest.add("asking");
  const job = await takeJob(server, "asking");
  await job.suspend({ name: "review", kind: "question", wait: { question: "Ship it?" } });
  const page = await visit(`inbox?job=${job.id}`);
  await page.getByRole("button", { name: "Reject" }).last().click();
  expect(await message(page)).toMatch(/^Rejected “Ship it\?.*The job rolls back/);
});

it("sends one signal if two people answer the same wait", async () => {
  await server.rest.add("paying");
  const job = await takeJob(server, "paying");
  await job.suspend({ name: "payment", kind: "wait", wait: { signals: ["paid"] } });
  const pages = [await visit(`jobs/${job.id}`), await visit(`jobs/${job.id}`)];
  for (const page of pages) {
    await page.getByRole("button", { name: "Send signal" }).first().click();
    await page.route(/GetJob|Steps/, () => {});
  }
  for (const page of pages) {
    await submit(page);
    await message(page);
  }
  expect((await server.rest.get(`jobs/${job.id}/steps`)).json.unread_signals).toBeUndefined();
});

it("deletes no more waiting jobs than its button says, and reports the count", async () => {
  const add = (length: number) => server.rpc.worker.enqueueBatch({ jobs: Array(length).fill({ queue: "flood" }) });
  await add(259);
  const page = await visit("queues/flood");
  await choose(page, "this page", "Delete waiting jobs");
  await page.getByRole("button", { name: "Delete up to 259 jobs" }).waitFor();
  await add(500);
  await confirm(page);
  expect(await total("flood")).toBe(500);
  expect(await message(page)).toBe("Deleted 259 waiting jobs in flood, and kept 500 jobs");
});

it.each(["in the address", "typed"])("exports nothing with a misspelled filter that is %s", async (where) => {
  const page = await visit(where === "typed" ? "jobs" : "jobs?q=stat:dead");
  if (where === "typed") {
    await page.locator("[data-query]").fill("stat:dead");
    await page.keyboard.press("Enter");
  }
  await choose(page, "this page", "Export as CSV");
  expect(await message(page)).toContain("Nothing was exported");
});

async function addJobDialog(queue: string): Promise<Page> {
  const page = await visit("jobs");
  await page.getByRole("button", { name: "Add job" }).click();
  await page.getByRole("dialog").getByLabel("Queue").fill(queue);
  return page;
}

it("rejects a date without a time", async () => {
  const page = await addJobDialog("dated");
  await page.getByLabel("Run at").focus();
  await page.keyboard.type("01022099");
  await submit(page);
  expect(await page.getByRole("alert").innerText()).toMatch(/Run at.* is incomplete/);
  expect(await total("dated")).toBe(0);
});

it("adds one job if the button is pressed again after a lost response, and another when asked afterwards", async () => {
  const page = await addJobDialog("lost");
  await loseResponses(page, "Enqueue");
  await submit(page);
  const failure = await message(page);
  await page.unrouteAll();
  await submit(page);
  await page.waitForURL("**/jobs/job_*");
  expect(await total("lost")).toBe(1);
  expect(failure).toContain("it will not be applied twice");
  await choose(page, "this page", "Duplicate");
  await submit(page);
  await expect.poll(() => total("lost"), patience).toBe(2);
});

it("pauses a queue on a double click, although its button turns into Resume", async () => {
  await server.rest.add("toggled");
  const page = await visit("queues/toggled");
  await page.getByRole("button", { name: "Pause" }).click();
  await page.getByRole("button", { name: "Resume" }).first().hover();
  const sent: string[] = [];
  page.on("request", (request) => sent.push(request.url()));
  await page.mouse.down({ clickCount: 2 });
  await page.mouse.up({ clickCount: 2 });
  await page.waitForResponse("**/Poll");
  expect(sent.filter((url) => url.endsWith("ResumeQueue"))).toEqual([]);
});

it.each(["its button", "a selection of all its jobs"])("retries the dead jobs of a batch with %s", async (how) => {
  const queue = `batch${how.length}`;
  const batch = { jobs: [{ queue }, { queue }], batch: { callback_queue: "done" } };
  const { batch_id } = (await server.rest.post("enqueue/batch", batch)).json;
  const ids = [await run(queue, "ack"), await run(queue, "fail")];
  const page = await visit(`batches/${batch_id}`);
  if (how === "its button") await page.getByRole("button", { name: "Retry dead jobs" }).click();
  else {
    await page.getByLabel(`Select ${ids[1]}`).click();
    await page.getByRole("button", { name: "Select all matching jobs" }).click();
    await page.getByRole("region", { name: "Selected jobs" }).getByRole("button", { name: "Retry" }).click();
  }
  await page.getByRole("button", { name: "Retry 1 job" }).click();
  await expect.poll(() => statesOf(ids), patience).toEqual(["completed", "pending"]);
});
