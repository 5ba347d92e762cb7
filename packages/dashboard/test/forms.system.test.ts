import { join } from "node:path";
import { beforeAll, expect, it } from "vitest";
import { restoreDirectory } from "../../../server/src/index.js";
import { cleanUps } from "../../../server/test/clean-up.js";
import { serveInRealTime, type TestServer, temporaryDirectory } from "../../../server/test/harness.js";
import { Receiver } from "../../../server/test/receiver.js";
import { expectAccessible, open } from "./browser.js";

let server: TestServer;
beforeAll(async () => {
  server = await serveInRealTime({ "webhook-allow-private": "true" });
});

it("adds a job with every field as it was typed", async () => {
  const { page } = await open(`${server.url}/ui/jobs`);
  await page.getByRole("button", { name: "Add job" }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByLabel("Queue").fill("typed");
  await dialog.getByLabel("Payload").fill("{");
  await dialog.getByText("Invalid JSON").waitFor();
  await dialog.getByLabel("Payload").fill(`{"a":1}`);
  await dialog.getByLabel("Priority").selectOption("critical");
  await dialog.getByLabel("Max attempts").fill("9");
  await dialog.getByLabel("Unique key").fill("only one");
  await dialog.getByLabel("Run at").fill("2099-05-04T03:02");
  await expectAccessible(page);
  await dialog.getByRole("button", { name: "Add job" }).click();
  await page.getByRole("heading", { name: /^job_/ }).waitFor();
  const job = await server.rest.job(new URL(page.url()).pathname.split("/").at(-1)!);
  const startsAt = await page.evaluate(() => new Date("2099-05-04T03:02").toISOString());
  expect(job).toMatchObject({ queue: "typed", payload: { a: 1 }, priority: 0, max_retries: 9, unique_key: "only one" });
  expect(new Date(job.scheduled_at as string).toISOString()).toBe(startsAt);
});

it("creates a role, changes what it may do, and deletes it", async () => {
  const { page } = await open(`${server.url}/ui/roles`);
  const roles = async () => (await server.rest.get("auth/roles")).json;
  await page.getByRole("button", { name: "Create role" }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByLabel("Name").fill("triage");
  await dialog.getByRole("group", { name: "queues", exact: true }).getByLabel("pause").check();
  await dialog.getByRole("group", { name: "jobs", exact: true }).getByLabel("all changes").check();
  await expectAccessible(page);
  await dialog.getByRole("button", { name: "Create role" }).click();
  await page.getByText("jobs:write, queues:pause").waitFor();
  expect((await roles())[0]).toMatchObject({
    name: "triage",
    permissions: [
      { resource: "jobs", actions: ["write"] },
      { resource: "queues", actions: ["pause"] },
    ],
  });
  await page.getByRole("button", { name: "Actions for triage" }).click();
  await page.getByRole("menuitem", { name: "Edit" }).click();
  await dialog.getByRole("group", { name: "queues", exact: true }).getByLabel("pause").uncheck();
  await dialog.getByRole("button", { name: "Save role" }).click();
  await dialog.waitFor({ state: "detached" });
  expect((await roles())[0].permissions).toEqual([{ resource: "jobs", actions: ["write"] }]);
  await page.getByRole("button", { name: "Actions for triage" }).click();
  await page.getByRole("menuitem", { name: "Delete" }).click();
  await dialog.getByRole("button", { name: "Delete role" }).click();
  await page.getByText("No custom roles yet").waitFor();
  expect(await roles()).toEqual([]);
});

it("shows the events that a webhook has not got, and sends one again", async () => {
  const receiver = await new Receiver().start();
  cleanUps.push(() => receiver.stop());
  receiver.behave = () => 500;
  const url = `${receiver.url}/hook`;
  const { page } = await open(`${server.url}/ui/webhooks`);
  await page.getByRole("button", { name: "Add webhook" }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByLabel("URL").fill(url);
  await dialog.getByLabel("Event types").fill("enqueued");
  await dialog.getByLabel("Queues").fill("hooked");
  await expectAccessible(page);
  await dialog.getByRole("button", { name: "Add webhook" }).click();
  await dialog.getByText(/^whsec_/).waitFor();
  await dialog.getByRole("button", { name: "Close" }).last().click();
  const [{ id }] = (await server.rest.get("webhooks")).json;
  await server.rest.post("webhooks", {
    id,
    url,
    events: ["enqueued"],
    queues: ["hooked"],
    enabled: true,
    retry_limit: 1,
  });
  await server.rest.add("hooked");
  await server.rest.add("elsewhere");
  await page.getByText("failed", { exact: true }).waitFor();
  const [{ event_id: event }] = (await server.rest.get(`webhooks/${id}/deliveries`)).json.deliveries;
  receiver.behave = () => 200;
  await page.getByRole("button", { name: "Redeliver", exact: true }).click();
  await expect.poll(() => receiver.received.at(-1)).toMatchObject({ status: 200, json: { event: { id: event } } });
  await page.getByText("No undelivered events").waitFor();
});

it("shows a callback secret in the spelling of Standard Webhooks, and requires that form for a new one", async () => {
  await server.rest.post("webhooks/callback-secret/set", { secret: "abc" });
  const { page } = await open(`${server.url}/ui/webhooks`);
  await page.getByRole("button", { name: "Callback secret" }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByText("whsec_YWJj").waitFor();
  const replace = dialog.getByRole("button", { name: "Replace secret" });
  await dialog.getByLabel("New secret").fill("5f4dcc3b5aa765d61d8327deb882cf995f4dcc3b5aa765d6");
  expect(await replace.isDisabled()).toBe(true);
  const secret = `whsec_${"A".repeat(32)}`;
  await dialog.getByLabel("New secret").fill(secret);
  await replace.click();
  await page.getByRole("status").getByText("Callback secret replaced").waitFor();
  expect((await server.rest.post("webhooks/callback-secret/reveal", {})).json.secret).toBe(secret);
});

it("shows the jobs of the namespace that was chosen, and times in the zone that was chosen", async () => {
  await server.rest.post("namespaces", { name: "acme" });
  await server.rest.post("enqueue", { queue: "theirs" }, { "x-corvo-namespace": "acme" });
  await server.rest.add("ours");
  const { page, faults } = await open(`${server.url}/ui/queues`);
  await page.getByRole("link", { name: "ours" }).waitFor();
  await page.getByRole("button", { name: "default" }).click();
  await Promise.all([page.waitForEvent("load"), page.getByRole("menuitem", { name: "acme" }).click()]);
  await page.getByRole("link", { name: "Queues", exact: true }).click();
  await page.getByRole("link", { name: "theirs" }).waitFor(); // from a poll
  expect(await page.getByRole("link", { name: "ours" }).count()).toBe(0);
  await page.getByRole("link", { name: "Jobs", exact: true }).click();
  await page.getByText("1 job.").waitFor(); // from a call
  await page.getByRole("link", { name: "Settings" }).click();
  await page.getByLabel("Show times in").selectOption("Asia/Tokyo");
  await page.getByRole("button", { name: "UTC+9" }).waitFor();
  await page.reload();
  await page.getByRole("button", { name: "UTC+9" }).waitFor();
  const { json } = await server.rest.get("audit-logs?limit=1");
  const there = new Date(json.audit_logs[0].created_at).toLocaleTimeString("en-GB", { timeZone: "Asia/Tokyo" });
  await page.getByRole("button", { name: "acme" }).click();
  await Promise.all([page.waitForEvent("load"), page.getByRole("menuitem", { name: "default" }).click()]);
  await page.getByRole("link", { name: "Audit" }).click();
  await page.getByText(there).first().waitFor();
  expect(faults).toEqual([]);
});

it("writes times in the zone of the computer until another is chosen", async () => {
  await server.rest.post("namespaces", { name: "audited" });
  const timeZone = "Pacific/Marquesas";
  const { page } = await open(`${server.url}/ui/audit-logs`, { timezoneId: timeZone });
  const { json } = await server.rest.get("audit-logs?limit=1");
  const there = new Date(json.audit_logs[0].created_at).toLocaleTimeString("en-GB", { timeZone });
  await page.getByText(there).first().waitFor();
  await page.getByRole("button", { name: "UTC-9:30" }).click();
  await page.getByRole("menuitem", { name: `Browser time zone (${timeZone})` }).waitFor();
});

it("saves a backup that can be restored, and draws how long commits take", async () => {
  const source = await serveInRealTime({ "admin-password": "correct horse" });
  await source.rest.post("enqueue", { queue: "saved" }, { "x-api-key": "correct horse" });
  const { page } = await open(`${source.url}/ui/cluster`);
  await page.getByLabel("API key or admin password").fill("correct horse");
  await page.keyboard.press("Enter");
  const saved = page.waitForEvent("download");
  await page.getByRole("button", { name: "Download backup" }).click();
  expect(await restoreDirectory(await (await saved).path(), join(temporaryDirectory(), "data"))).toMatchObject({
    liveJobs: 1,
  });
  await source.rest.post("enqueue", { queue: "later" }, { "x-api-key": "correct horse" });
  await page.getByRole("img", { name: /^Commit latency \(p99\): now p99 \d/ }).waitFor();
});

it("sets the limits of a queue and a budget, with every field as it was typed", async () => {
  const own = await serveInRealTime();
  await own.rest.add("limited");
  const { page } = await open(`${own.url}/ui/queues/limited?tab=settings`);
  const dialog = page.getByRole("dialog");
  for (const [title, value] of Object.entries({
    "Concurrency limit": 3,
    "Rate limit (per second)": 5,
    "Maximum queue size": 70,
  })) {
    await page.getByRole("button", { name: `Edit: ${title}` }).click();
    const field = page.getByRole("textbox", { name: title });
    await field.fill(String(value));
    await field.press("Enter");
    await field.waitFor({ state: "detached" });
  }
  const [queue] = (await own.rpc.queue.listQueues({})).queues;
  expect(queue).toMatchObject({ maxConcurrency: 3, rateLimit: 5, rateWindowMs: 1000, maxDepth: 70 });

  await page.getByRole("button", { name: "More features" }).click();
  await page.getByRole("link", { name: "Cost and budgets" }).click();
  await page.getByRole("button", { name: "Add budget" }).click();
  await dialog.getByRole("combobox").first().selectOption("tag");
  await dialog.getByLabel("Tag (for example").fill("tenant:acme");
  await dialog.getByLabel("Daily limit in USD").fill("12.5");
  await dialog.getByLabel("Limit per job in USD").fill("0.25");
  await dialog.getByLabel("When the budget is exceeded").selectOption("reject");
  await expectAccessible(page);
  await dialog.getByRole("button", { name: "Set budget" }).click();
  await dialog.waitFor({ state: "detached" });
  expect((await own.rest.get("budgets")).json).toMatchObject([
    { scope: "tag", target: "tenant:acme", daily_usd: 12.5, per_job_usd: 0.25, on_exceed: "reject" },
  ]);
});
