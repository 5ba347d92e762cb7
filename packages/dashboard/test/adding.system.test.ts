import type { Page } from "playwright-core";
import { beforeAll, expect, it } from "vitest";
import { serveInRealTime, type TestServer } from "../../../server/test/harness.js";
import { open } from "./browser.js";

let server: TestServer;
beforeAll(async () => {
  server = await serveInRealTime();
});

/** Confirms the dialog, and lets someone else act while its request `write` is on its way. */
async function confirmAfter(page: Page, write: string, other: () => Promise<unknown>): Promise<void> {
  await page.route(`**/${write}`, (route) => other().then(() => route.continue()), { times: 1 });
  await page.locator("dialog [type=submit]").click();
}

it("does not replace a schedule that someone adds at the same time", async () => {
  const { page } = await open(`${server.url}/ui/schedules`);
  await page.getByRole("button", { name: "Add schedule" }).click();
  const dialog = page.getByRole("dialog");
  const field = (name: string) => dialog.getByRole("textbox", { name });
  for (const [name, text] of Object.entries({ Name: "nightly", Queue: "other", "Cron expression": "@daily" }))
    await field(name).fill(text);
  const theirs = { name: "nightly", cron: "@yearly", job: { queue: "reports" } };
  await confirmAfter(page, "PutSchedule", () => server.rest.post("schedules", theirs));
  await dialog.getByText("A schedule with this name already exists").waitFor();
  expect((await server.rest.get("schedules/nightly")).json).toMatchObject({ cron: "@yearly" });

  await field("Name").fill("free");
  await dialog.getByRole("button", { name: "Add schedule" }).click();
  await page.getByRole("status").getByText("Added free").waitFor();
});

it("does not replace a budget that someone adds at the same time", async () => {
  const { page } = await open(`${server.url}/ui/cost`);
  await page.getByRole("button", { name: "Add budget" }).click();
  await page.getByRole("textbox", { name: "Queue" }).fill("agents");
  await page.getByLabel("Daily limit in USD").fill("500");
  const theirs = { scope: "queue", target: "agents", daily_usd: 5 };
  await confirmAfter(page, "SetBudget", () => server.rest.post("budgets", theirs));
  await page.getByText("This budget already exists").waitFor();
  expect((await server.rest.get("budgets")).text).toContain('"daily_usd":5,');
});

it("does not replace a role that someone adds at the same time", async () => {
  const { page } = await open(`${server.url}/ui/roles`);
  await page.getByRole("button", { name: "Create role" }).click();
  await page.getByRole("dialog").getByLabel("Name").fill("triage");
  await page.getByRole("group", { name: "queues", exact: true }).getByLabel("pause").check();
  const theirs = { name: "triage", permissions: [{ resource: "jobs", actions: ["read"] }] };
  await confirmAfter(page, "SetRole", () => server.rest.post("auth/roles", theirs));
  await page.getByText("A role with this name already exists").waitFor();
  expect((await server.rest.get("auth/roles")).json).toMatchObject([theirs]);
});

it("adds a setting during an upgrade, while the leader knows no versions", async () => {
  const { page } = await open(`${server.url}/ui/cost`);
  // An unknown field of another name gets the error that such a leader has for this one.
  await page.route("**/SetBudget", async (route) => {
    const { expectedVersion, ...known } = route.request().postDataJSON();
    if (expectedVersion === undefined) return await route.continue();
    const response = await route.fetch({ postData: { ...known, expectedVersioX: expectedVersion } });
    const error = await response.json();
    const detail = Buffer.from(error.details[0].value, "base64").toString("latin1").replaceAll("VersioX", "Version");
    error.details[0].value = Buffer.from(detail, "latin1").toString("base64");
    await route.fulfill({ response, json: error });
  });
  await page.getByRole("button", { name: "Add budget" }).click();
  await page.getByRole("textbox", { name: "Queue" }).fill("upgraded");
  await page.getByLabel("Daily limit in USD").fill("5");
  await page.keyboard.press("Enter");
  await page.getByRole("status").getByText("Budget saved").waitFor();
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
