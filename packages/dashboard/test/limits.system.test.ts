// Someone who is paged finds out whose jobs are waiting for which limit, and lets them run, on the sample data.

import { beforeAll, expect, it } from "vitest";
import type { TestServer } from "../../../server/test/harness.js";
import { expectAccessible, open } from "./browser.js";
import { serveDemo } from "./demo.js";
import { answer, choose, confirm } from "./steps.js";

let server: TestServer & { ui: string };
beforeAll(async () => {
  server = await serveDemo();
});

const read = async (path: string) => (await server.rest.get(path)).json;

it("leads from the limits to the waiting customer, to one of its jobs, and to the remedy", async () => {
  const { page, faults } = await open(`${server.ui}limits`);
  await page.getByText("The limit tenant has 1 key full, 1 paused, and 28 pending jobs.").waitFor();
  await page.getByRole("link", { name: "acme 22" }).click();
  const acme = page.locator('[data-row="acme"]');
  await acme.getByText("full").waitFor();
  expect(await acme.textContent()).toMatch(/2 \/ 2.*on seed-worker.*on seed-worker/);

  await choose(page, "acme", "Edit capacity");
  await expectAccessible(page);
  await answer(page, "3");
  await acme.getByText("open").waitFor();
  await choose(page, "acme", "Pause");
  await page.getByRole("button", { name: "Pause key" }).click();
  await acme.getByText("paused").waitFor();

  await acme.getByRole("link", { name: "22", exact: true }).click();
  await page.getByRole("row").filter({ hasText: "limit tenant for acme is paused" }).first().getByRole("link").click();
  await page.getByRole("button", { name: "Resume key" }).click();
  await page.getByRole("heading", { name: /Its group "acme" has weight 1|No worker/ }).waitFor();
  expect(await page.locator(".facts").textContent()).toMatch(
    /GroupacmeLimit tenantacmeLimit tokens\(no key\), cost [\d,]+.*Time limit1h 00m/,
  );
  expect((await read("limits/tenant/keys?key=acme")).keys).toMatchObject([{ state: "open", own: { concurrency: 3 } }]);
  expect(faults).toEqual([]);
});

it("adds a limit, changes one of its values without losing the others, and deletes it", async () => {
  const { page, faults } = await open(`${server.ui}limits`);
  await page.getByRole("button", { name: "Add limit" }).click();
  const dialog = page.getByRole("dialog");
  const field = (name: string) => dialog.getByRole("textbox", { name: new RegExp(`^${name}`) });
  const typed = { Queues: "a, b", Concurrency: "4", "Rate limit": "6000", Period: "60" };
  for (const [name, text] of Object.entries(typed)) await field(name).fill(text);
  await answer(page, "api");
  await choose(page, "api", "Edit");
  await field("Rate limit").fill("12000");
  await field("Rate limit").press("Enter");
  await page.getByText("4 at a time and 12,000 per minute").waitFor();
  expect(await read("limits/api")).toMatchObject({ queues: ["a", "b"], burst: 20 });
  await choose(page, "api", "Delete");
  await confirm(page);
  expect((await server.rest.get("limits/api")).status).toBe(404);
  expect(faults).toEqual([]);
});

it("a queue's page starts with its jobs and the limits that apply to them", async () => {
  const { page } = await open(`${server.ui}queues/documents.summarize`);
  const limits = page.getByRole("region", { name: "Limits", exact: true });
  const firstJob = page.getByRole("table", { name: "Jobs" }).locator("[data-row]").first();
  for (const early of [limits.getByRole("link", { name: "tenant" }), firstJob])
    expect((await early.boundingBox())!.y).toBeLessThan(600);
  expect(await page.getByText(/no limit|Retention/).count()).toBe(0);
});

it("shows a queue's groups and demand, and changes a weight and the ageing", async () => {
  const queue = "queues/documents.summarize";
  const { page, faults } = await open(server.ui + queue);
  await page.getByText(`Demand: ${(await read("demand?queues=documents.summarize")).demand} jobs.`).waitFor();
  await page.getByRole("button", { name: "Edit the weight of initech" }).click();
  await answer(page, "7");
  await page.locator('[data-row="initech"]').getByText("7", { exact: true }).waitFor();
  await page.getByRole("navigation", { name: "Queue" }).getByRole("link", { name: "Settings" }).click();
  await page.getByRole("button", { name: "Edit: Priority ageing" }).click();
  await page.keyboard.press("ControlOrMeta+a");
  await page.keyboard.type("90\n");
  await page.getByRole("status").getByText("Priority ageing of documents.summarize set to 90 s").waitFor();
  expect(await read(queue)).toMatchObject({ ageing_ms: 90_000, max_group_depth: 10_000 });
  await expectAccessible(page);
  expect(faults).toEqual([]);
});

it("shows which job a sequence is waiting for, and duplicates a job with its flow", async () => {
  const [last] = (await server.rest.post("jobs/search", { sequence: "order-1042" })).json.jobs;
  const { page, faults } = await open(`${server.ui}jobs/${last.id}`);
  await page.getByText("Waiting for an earlier job of sequence order-1042, which is retrying").waitFor();
  await page.locator(".related-job").getByText("retrying", { exact: true }).waitFor();
  expect(await page.getByText("the warehouse did not respond").allTextContents()).toEqual([
    expect.stringMatching(/^Root cause/),
  ]);
  await choose(page, "this page", /Duplicate/);
  await page.getByRole("button", { name: "Add job" }).click();
  await page.waitForURL((url) => !url.pathname.endsWith(last.id));
  await page.getByRole("link", { name: "order-1042", exact: true }).click();
  await expect.poll(() => page.locator("main [data-row]").count()).toBe(4);
  expect(faults).toEqual([]);
});
