import type { Page } from "playwright-core";
import { beforeAll, expect, it } from "vitest";
import { serveInRealTime, type TestServer } from "../../../server/test/harness.js";
import { open } from "./browser.js";

let server: TestServer;
beforeAll(async () => {
  server = await serveInRealTime();
});

/** Confirms the dialog while the calls of `reads` are held, then lets them go. Resolves with the number of calls of `writes`. */
async function confirmEarly(page: Page, reads: string, writes: string, fill: () => Promise<void>): Promise<number> {
  let release = (): void => {};
  const released = new Promise<void>((resolve) => (release = resolve));
  await page.route(`**/${reads}`, (route) => released.then(() => route.continue()));
  let written = 0;
  page.on("request", (request) => {
    if (request.url().endsWith(`/${writes}`)) written++;
  });
  await fill();
  await page.locator("dialog [type=submit]").click();
  release();
  await page.locator("dialog .spin").waitFor({ state: "detached" });
  return written;
}

it("does not replace a schedule of a later page while the check of its name is under way, or has failed", async () => {
  const job = { queue: "reports", payload: "x".repeat(250_000) };
  for (let i = 0; i < 20; i++) await server.rest.post("schedules", { name: `large-${i}`, cron: "@yearly", job });
  const { page } = await open(`${server.url}/ui/schedules`);
  await page.getByRole("button", { name: "Add schedule" }).click();
  const dialog = page.getByRole("dialog");
  const field = (name: string) => dialog.getByRole("textbox", { name });
  const written = await confirmEarly(page, "GetSchedule", "PutSchedule", async () => {
    for (const [name, text] of Object.entries({ Name: "large-19", Queue: "other", "Cron expression": "@daily" }))
      await field(name).fill(text);
  });
  expect(written).toBe(0);
  await dialog.getByText("A schedule with this name already exists").waitFor();

  await page.route("**/GetSchedule", (route) => route.abort());
  await field("Name").fill("large-18");
  await dialog.getByRole("button", { name: "Add schedule" }).click();
  await page.getByRole("status").getByText("Cannot reach the server.").waitFor();
  await dialog.locator(".spin").waitFor({ state: "detached" });
  expect((await server.rest.get("schedules/large-18")).json).toMatchObject({ cron: "@yearly" });

  await page.unroute("**/GetSchedule");
  await field("Name").fill("free");
  await dialog.getByRole("button", { name: "Add schedule" }).click();
  await page.getByRole("status").getByText("Added free").waitFor();
});

it("does not replace a budget that the list does not show yet", async () => {
  const { page } = await open(`${server.url}/ui/cost`);
  await page.getByText("No budgets yet").waitFor();
  await page.getByRole("button", { name: "Add budget" }).click();
  const written = await confirmEarly(page, "ListBudgets", "SetBudget", async () => {
    await server.rest.post("budgets", { scope: "queue", target: "agents", daily_usd: 5 });
    await page.getByRole("textbox", { name: "Queue" }).fill("agents");
    await page.getByLabel("Daily limit in USD").fill("500");
  });
  expect(written).toBe(0);
  await page.getByText("This budget already exists").waitFor();
});

it("does not replace a role that the list does not show yet", async () => {
  const { page } = await open(`${server.url}/ui/roles`);
  await page.getByText("No custom roles yet").waitFor();
  await page.getByRole("button", { name: "Create role" }).click();
  const written = await confirmEarly(page, "ListRoles", "SetRole", async () => {
    await server.rest.post("auth/roles", { name: "triage", permissions: [{ resource: "jobs", actions: ["read"] }] });
    await page.getByRole("dialog").getByLabel("Name").fill("triage");
    await page.getByRole("group", { name: "queues", exact: true }).getByLabel("pause").check();
  });
  expect(written).toBe(0);
  await page.getByText("A role with this name already exists").waitFor();
});

it("neither replaces nor drops a view that another tab has saved", async () => {
  const { page } = await open(`${server.url}/ui/jobs?q=queue:ours`);
  await page.getByRole("button", { name: "Saved searches" }).click();
  await page.getByRole("menuitem", { name: "Save this search" }).click();
  const theirs = { name: "mine", query: "queue:theirs" };
  await page.evaluate((view) => localStorage.setItem("jobs.views", JSON.stringify([view])), theirs);
  const save = async (name: string): Promise<unknown> => {
    await page.getByRole("dialog").getByRole("textbox").fill(name);
    await page.keyboard.press("Enter");
    return JSON.parse((await page.evaluate(() => localStorage.getItem("jobs.views")))!);
  };
  expect(await save("mine")).toEqual([theirs]);
  await page.getByText("A saved search with this name already exists").waitFor();
  expect(await save("other")).toEqual([theirs, { name: "other", query: "queue:ours" }]);
});
