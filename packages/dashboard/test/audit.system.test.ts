// The audit log, and the settings whose changes it records, as two people see them.
import { expect, it } from "vitest";
import { serveInRealTime } from "../../../server/test/harness.js";
import { expectAccessible, open, patience } from "./browser.js";

const laptop = { viewport: { width: 1280, height: 800 } };

it("shows who changed what from which value, and the jobs of a bulk action, on a laptop", async () => {
  const { rest, url } = await serveInRealTime();
  const inAcme = { "X-Corvo-Namespace": "acme" };
  const job = { queue: "billing.invoices.reminders" };
  await rest.post("schedules", { name: "remind-customers-of-their-overdue-invoices", cron: "@daily", job });
  for (const daily_usd of [5, 50])
    await rest.post("budgets", { scope: "queue", target: "research", daily_usd }, inAcme);
  const jobs = Array.from({ length: 30 }, () => ({ queue: "orders" }));
  const { job_ids } = (await rest.post("enqueue/batch", { jobs })).json;
  await rest.post("jobs/bulk", { action: "cancel", job_ids, note: "INC-7" });

  const { page, faults } = await open(`${url}/ui/audit-logs`, laptop);
  const [bulk, budget] = [0, 1].map((row) => page.locator("[data-row]").nth(row));
  await budget.waitFor();
  expect(await budget.innerText()).toMatch(/anonymous\s+acme\s+Set budget queue research\s+daily_usd: 5 → 50/);
  expect(await bulk.innerText()).toContain("cancel 30 jobs in orders by ID: 30 changed, 0 skipped; “INC-7”");
  const isCut = (cells: Element[]) => cells.some((cell) => cell.scrollWidth > cell.clientWidth);
  expect(await page.getByRole("cell").evaluateAll(isCut)).toBe(false);

  await bulk.getByRole("button", { name: "Details" }).click();
  await expect.poll(() => page.getByRole("dialog").getByRole("link").count(), patience).toBe(30);
  await expectAccessible(page);
  await page.keyboard.press("Escape");
  await page.getByLabel("Filter by subject").fill(job_ids[29]);
  await page.getByText("1 entry.").waitFor();
  expect(faults).toEqual([]);
});

it("does not overwrite a queue's limit that someone changes while the request is on its way", async () => {
  const { rest, url } = await serveInRealTime();
  await rest.post("queues/mail/concurrency", { max: 5 });
  const { page } = await open(`${url}/ui/queues/mail`);
  await page.route("**/SetConcurrency", async (route) => {
    await rest.post("queues/mail/concurrency", { max: 1 });
    await route.continue();
  });
  await page.getByRole("button", { name: "Edit: Concurrency limit" }).click();
  await page.getByRole("textbox", { name: "Concurrency limit" }).fill("50");
  await page.keyboard.press("Enter");
  await page.getByRole("status").getByText("this queue was changed while you were editing").waitFor();
  expect((await rest.get("queues/mail")).json.max_concurrency).toBe(1);

  expect(await page.getByRole("region", { name: "Notification" }).innerText()).toContain("max_concurrency: 1");
  await page.keyboard.press("Enter");
  await page.getByRole("status").getByText("set to 50").waitFor();
  expect((await rest.get("queues/mail")).json.max_concurrency).toBe(50);
});

it("leads from a budget to the jobs that it holds, and rejects a pattern", async () => {
  const { rest, url } = await serveInRealTime();
  const held: string[] = [];
  for (const tenant of ["a", "b"]) {
    await rest.post("budgets", { scope: "tag", target: `tenant:${tenant}`, daily_usd: 0 });
    held.push(await rest.add("agents", { tags: { tenant } }));
  }
  await rest.post("fetch", { queues: ["agents"], worker_id: "w", timeout: 1 });
  const { page } = await open(`${url}/ui/cost`);
  await page.getByRole("link", { name: "2 jobs are held" }).waitFor();
  await page.getByRole("button", { name: "Add budget" }).click();
  await page.getByRole("textbox", { name: "Queue" }).fill("research.*");
  await page.getByLabel("Daily limit in USD").fill("5");
  await page.keyboard.press("Enter");
  await page.getByRole("status").getByText("* is not a wildcard here").waitFor();
  await page.locator("dialog [data-cancel]").click();

  await page.getByRole("link", { name: "tag tenant:b" }).click();
  await page.getByLabel(`Select ${held[1]}`).waitFor();
  expect(await page.locator("[data-row]").count()).toBe(1);
});

it("shows all roles of a key, tells namesakes apart, keeps the last admin, and offers namespaces", async () => {
  const { rest, url } = await serveInRealTime();
  const { page } = await open(`${url}/ui/api-keys`, laptop);
  const own = (await rest.post("auth/keys", { name: "ops", role: "admin" })).json;
  const admin = { "X-API-Key": own.api_key };
  const twin = (await rest.post("auth/keys", { name: "ops" }, admin)).json;
  await rest.post("auth/roles", { name: "deleter", permissions: [{ resource: "jobs", actions: ["delete"] }] }, admin);
  await rest.post(`auth/keys/${twin.key_hash}/roles`, { role: "deleter" }, admin);
  await rest.post("namespaces", { name: "acme" }, admin);
  await page.request.post(`${url}/api/v1/auth/session`, { data: { key: own.api_key } });
  await page.reload();

  const row = ({ key_hash }: { key_hash: string }) => page.locator(`[data-row="${key_hash}"]`);
  expect(await row(twin).innerText()).toMatch(new RegExp(`ops ${twin.key_hash.slice(0, 8)}\\s+readonly, deleter`));
  const dialog = page.getByRole("dialog");
  for (const key of [twin, own]) {
    await row(key).getByRole("button").click();
    await page.getByRole("menuitem", { name: /^Delete/ }).click();
    expect((await dialog.innerText()).includes("You are signed in with this key")).toBe(key === own);
    await dialog.getByRole("textbox").fill("ops");
    await dialog.locator(".danger:not([aria-disabled])").click();
    if (key === twin) await row(twin).waitFor({ state: "detached" });
  }
  await page.getByRole("status").getByText("would lock everyone out").waitFor();
  await dialog.locator("[data-cancel]").click();

  await page.getByRole("button", { name: "Create key" }).click();
  await dialog.getByLabel("Namespace").selectOption("acme");
  await dialog.getByRole("textbox").first().fill("tenant");
  await page.keyboard.press("Enter");
  await page.getByRole("status").getByText("Created tenant").waitFor();
  expect((await rest.get("auth/keys", admin)).json[0]).toMatchObject({ name: "tenant", namespace: "acme" });
});
