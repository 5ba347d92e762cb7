import { beforeAll, expect, it } from "vitest";
import { serveInRealTime, type TestServer } from "../../../server/test/harness.js";
import { expectAccessible, open } from "./browser.js";
import { choose, confirm } from "./steps.js";

let server: TestServer;
beforeAll(async () => {
  server = await serveInRealTime();
});

it("creates a key that can do what was chosen, and deletes it", async () => {
  const { url, rest } = await serveInRealTime({ "admin-password": "correct horse" });
  const { page } = await open(`${url}/ui/api-keys`);
  await page.getByLabel("API key or admin password").fill("correct horse");
  await page.keyboard.press("Enter");
  await page.getByRole("button", { name: "Create key" }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByLabel("Name").fill("mailer");
  await dialog.getByLabel("Role").selectOption("operator");
  await dialog.getByLabel("Allowed queues").fill("emails.*");
  await dialog.getByLabel("Expires").selectOption("30");
  await expectAccessible(page);
  await dialog.getByRole("button", { name: "Create key" }).click();
  await dialog.getByText("Copy the key now").waitFor();
  const key = { "x-api-key": await dialog.locator("code").innerText() };
  await dialog.getByRole("button", { name: "Close" }).click();
  const [stored] = (await rest.get("auth/keys", { "x-api-key": "correct horse" })).json;
  expect(stored).toMatchObject({ name: "mailer", role: "operator", queue_scope: "emails.*" });
  expect(Math.round((Date.parse(stored.expires_at) - Date.parse(stored.created_at)) / 86_400_000)).toBe(30);
  const adding = async (queue: string) => (await rest.post("enqueue", { queue }, key)).status;
  expect([await adding("emails.send"), await adding("reports")]).toEqual([201, 403]);
  await choose(page, "mailer", "Delete");
  await dialog.getByRole("textbox").fill("mailer");
  await confirm(page);
  expect(await adding("emails.send")).toBe(401);
});

it("creates a namespace, looks into it, and deletes it", async () => {
  const names = async () => (await server.rest.get("namespaces")).json.map(({ name }: { name: string }) => name);
  const { page } = await open(`${server.url}/ui/namespaces`);
  await page.getByRole("button", { name: "Create namespace" }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByLabel("Name").fill("Acme");
  await dialog.getByText("lowercase letters").waitFor();
  await expectAccessible(page);
  await dialog.getByLabel("Name").fill("acme");
  await page.keyboard.press("Enter");
  await dialog.waitFor({ state: "detached" });
  expect(await names()).toContain("acme");
  await server.rest.post("enqueue", { queue: "theirs" }, { "x-corvo-namespace": "acme" });
  await choose(page, "acme", "Switch to namespace");
  await page.getByRole("table", { name: "Queues" }).getByRole("link", { name: "theirs" }).waitFor();
  // Links and the address name the namespace, so they show the same in another tab.
  const link = page.getByRole("table", { name: "Queues" }).getByRole("link", { name: "theirs" });
  expect(await link.getAttribute("href")).toBe("/ui/queues/theirs?ns=acme");
  await link.click();
  await page.waitForURL("**/ui/queues/theirs?ns=acme");
  await page.goto(`${server.url}/ui/namespaces`);
  await choose(page, "acme", "Delete");
  await dialog.getByText("Its queues, jobs and all other data are kept").waitFor();
  await dialog.getByRole("textbox").fill("acme");
  await confirm(page);
  await expect.poll(names).toEqual(["default"]);
});

it("adds, runs, pauses, resumes and deletes a schedule", async () => {
  const schedules = async () => (await server.rest.get("schedules")).json.schedules;
  const { page, faults } = await open(`${server.url}/ui/schedules`, { timezoneId: "UTC" });
  await page.getByRole("button", { name: "Add schedule" }).click();
  const dialog = page.getByRole("dialog");
  const typed = {
    Name: "leap",
    Queue: "reports",
    "Time zone": "Asia/Tokyo",
    "Cron expression": "0 12 29 2 *",
    Payload: '{"a":1}',
  };
  for (const [name, text] of Object.entries(typed)) await dialog.getByRole("textbox", { name }).fill(text);
  await dialog.getByRole("combobox").selectOption("skip");
  await dialog.getByText(/^Next runs in UTC: (29 Feb( \d{4})?, )?03:00 · 29 Feb \d{4}, 03:00/).waitFor();
  await expectAccessible(page);
  await dialog.getByRole("button", { name: "Add schedule" }).click();
  await dialog.waitFor({ state: "detached" });
  const job = { queue: "reports", payload: { a: 1 } };
  expect(await schedules()).toMatchObject([
    { cron: typed["Cron expression"], timezone: "Asia/Tokyo", overlap: "skip", job },
  ]);
  await choose(page, "leap", "Run now");
  await page.getByRole("status").getByText("Enqueued a job for leap").waitFor();
  expect((await server.rest.post("jobs/search", { queue: "reports" })).json.total).toBe(1);
  const paused = page.getByRole("table").getByText("paused");
  await choose(page, "leap", "Pause");
  await paused.waitFor();
  expect(await schedules()).toMatchObject([{ paused: true }]);
  await choose(page, "leap", "Resume");
  await paused.waitFor({ state: "detached" });
  expect(await schedules()).toMatchObject([{ paused: false }]);
  await choose(page, "leap", "Delete");
  await confirm(page);
  expect(await schedules()).toEqual([]);
  expect(faults).toEqual([]);
});

it("edits a schedule, and keeps what its dialog does not show", async () => {
  const { url, rest } = server;
  const job = { queue: "reports", payload: { a: 1 }, priority: "high", max_retries: 7, tags: { team: "a" } };
  const more = { overlap: "allow", catch_up: "none", jitter: "30s", description: "sums", paused: true };
  await rest.post("schedules", { name: "sums", cron: "@daily", timezone: "Asia/Tokyo", job, ...more });
  const { page, faults } = await open(`${url}/ui/schedules`);
  await choose(page, "sums", "Edit");
  const dialog = page.getByRole("dialog");
  await dialog.getByRole("textbox", { name: "Cron expression" }).fill("@weekly");
  await dialog.getByRole("textbox", { name: "Payload" }).fill('{"a":2}');
  // It would drop the priority.
  expect(await dialog.getByRole("button", { name: "Copy as CLI command" }).count()).toBe(0);
  await dialog.getByRole("button", { name: "Save schedule" }).click();
  await page.getByRole("table").getByText("@weekly").waitFor();
  const saved = { cron: "@weekly", timezone: "Asia/Tokyo", job: { ...job, payload: { a: 2 } }, ...more };
  expect((await rest.get("schedules")).json.schedules).toMatchObject([saved]);
  await rest.delete("schedules/sums");
  expect(faults).toEqual([]);
});

it("shows schedules beyond the first page, and does not replace one of them by a new one", async () => {
  const { url, rest } = await serveInRealTime();
  const job = { queue: "reports", payload: "x".repeat(250_000) };
  for (let i = 0; i < 20; i++) await rest.post("schedules", { name: `large-${i}`, cron: "@yearly", job });
  const { page } = await open(`${url}/ui/schedules`);
  await page.getByRole("button", { name: "Add schedule" }).click();
  await page.getByRole("dialog").getByRole("textbox", { name: "Name" }).fill("large-19");
  await page.getByText("A schedule with this name already exists").waitFor();
  await page.keyboard.press("Escape");
  expect(await page.getByRole("table").getByText("large-19").count()).toBe(0);
  await page.getByRole("button", { name: "Show more" }).click();
  await page.getByRole("table").getByText("large-19").waitFor();
});

it("gives a worker no new jobs, gives it jobs again, and stops it", async () => {
  await server.rpc.worker.heartbeat({ worker: { workerId: "mail-3", queues: ["work"] } });
  const workers = async () => (await server.rpc.cluster.listWorkers({})).workers;
  const { page, faults } = await open(`${server.url}/ui/workers`);
  for (const [item, status, order] of [
    ["Quiet", "quiet", "quiet"],
    ["Resume", "idle", ""],
    ["Stop", "stopping", "stop"],
  ]) {
    await choose(page, "mail-3", item);
    await expect.poll(workers).toMatchObject([{ id: "mail-3", order }]);
    await page.getByRole("table").getByText(status).waitFor();
  }
  expect(faults).toEqual([]);
});
