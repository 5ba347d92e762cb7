import { readFileSync } from "node:fs";
import { beforeAll, expect, it } from "vitest";
import type { TestServer } from "../../../server/test/harness.js";
import { open, patience } from "./browser.js";
import { serveDemo } from "./demo.js";

let server: TestServer & { ui: string };
beforeAll(async () => {
  server = await serveDemo({ "max-payload-size": "8MiB" });
});

const jobsWhere = async (filter: object): Promise<{ id: string }[]> =>
  (await server.rest.post("jobs/search", { ...filter, limit: 100 })).json.jobs;

it("finds jobs by a typed condition, and retries exactly those that match", async () => {
  const { page } = await open(`${server.ui}jobs`);
  const dead = await jobsWhere({ state: ["dead"], error_contains: "SMTP" });
  const others = await jobsWhere({ state: ["dead"] });
  expect(others.length).toBeGreaterThan(dead.length);
  const field = page.getByLabel("Add a filter");
  await field.fill("stat:dead");
  await page.keyboard.press("Enter");
  await page.getByRole("alert").getByText("did you mean state?").waitFor();
  for (const condition of ["state:dead", 'error~"SMTP 535"']) {
    await field.fill(condition);
    await page.keyboard.press("Enter");
  }
  await page.getByText(`${dead.length} matching job`).waitFor();
  await page.getByLabel("Select all loaded jobs").check();
  await page.getByRole("button", { name: "Select all matching jobs" }).click();
  await page.getByRole("region", { name: "Selected jobs" }).getByRole("button", { name: "Retry" }).click();
  await page
    .getByRole("dialog")
    .getByRole("button", { name: `Retry ${dead.length} jobs` })
    .click();
  await page.getByRole("dialog").waitFor({ state: "detached" });
  await expect
    .poll(async () => (await jobsWhere({ state: ["dead"] })).length, patience)
    .toBe(others.length - dead.length);
  await page.goto(`${server.ui}operations`);
  await page.getByText(`Retry ${dead.length} jobs`).waitFor();
});

it("saves the jobs of a search as a table", async () => {
  const { page } = await open(`${server.ui}jobs?q=state:cancelled`);
  const cancelled = await jobsWhere({ state: ["cancelled"] });
  await page.getByText(`${cancelled.length} matching job`).waitFor();
  await page.getByRole("button", { name: "Actions for this page" }).click();
  const saved = page.waitForEvent("download");
  await page.getByRole("menuitem", { name: "Export as CSV" }).click();
  const rows = readFileSync(await (await saved).path(), "utf8")
    .trimEnd()
    .split("\r\n");
  expect(rows.slice(1).map((row) => row.split(",")[0])).toEqual(cancelled.map(({ id }) => id));
});

it("says why a job waits, and removes the reason", async () => {
  await server.rest.post("queues/stuck/pause");
  const id = await server.rest.add("stuck", { payload: { big: 1 } });
  const { page, faults } = await open(`${server.ui}jobs/${id}`);
  await page.getByRole("heading", { level: 2, name: /paused/ }).waitFor();
  await page.getByRole("button", { name: "Resume queue" }).click();
  await page.getByRole("heading", { level: 2, name: /no worker/i }).waitFor();
  await page.getByRole("button", { name: "Cancel" }).click();
  await expect.poll(async () => (await server.rest.job(id)).state, patience).toBe("cancelled");
  await page.getByRole("button", { name: "Retry" }).click();
  await expect.poll(async () => (await server.rest.job(id)).state, patience).toBe("pending");
  expect(faults).toEqual([]);
});

it("shows all digits of large numbers, and opens a payload of megabytes without a pause", async () => {
  const text = `{"queue":"viewer","payload":{"id":9007199254740993,"price":1.50}}`;
  const answer = await fetch(`${server.url}/api/v1/enqueue`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: text,
  });
  const { job_id: id } = (await answer.json()) as { job_id: string };
  const { page } = await open(`${server.ui}jobs/${id}`);
  await page.getByText("9007199254740993").waitFor();
  await page.getByText("1.50").waitFor();
  const large = await server.rest.add("viewer", { payload: { text: "x".repeat(5_000_000) } });
  await page.goto(`${server.ui}jobs/${large}`);
  await page.getByRole("button", { name: "Download" }).waitFor();
});

it("approves a held job from a window of the size of a phone", async () => {
  const [held] = await jobsWhere({ state: ["held"], queue: "agents.research" });
  const { page } = await open(`${server.ui}inbox?job=${held.id}`, { viewport: { width: 390, height: 844 } });
  await page
    .locator(".decision")
    .getByRole("button", { name: /^Reject/ })
    .click({ force: true });
  expect((await server.rest.job(held.id)).state).toBe("held"); // a reason is needed
  await page
    .locator(".decision")
    .getByRole("button", { name: /^Approve/ })
    .click();
  await expect.poll(async () => (await server.rest.job(held.id)).state, patience).toBe("pending");
  await page.getByRole("status").getByText("Approved").waitFor();
});

it("shows an approver a payload that is too large for the inbox's polls", async () => {
  const id = await server.rest.add("large.held", { payload: { text: `needle ${"x".repeat(300_000)}` } });
  await server.rest.post(`jobs/${id}/hold`);
  const { page } = await open(`${server.ui}inbox?job=${id}`);
  await page.getByText("needle").waitFor();
  await server.rest.post(`jobs/${id}/approve`);
});

it("works with the keyboard alone", async () => {
  const { page } = await open(`${server.ui}queues`);
  await page.getByRole("link", { name: "emails.send" }).waitFor();
  await page.keyboard.press("g");
  await page.keyboard.press("j");
  await page.getByRole("heading", { name: "Jobs", level: 1 }).waitFor();
  await page.getByRole("table", { name: "Jobs" }).waitFor();
  await page.keyboard.press("j");
  await page.keyboard.press("j");
  await page.keyboard.press("x");
  await page.getByText("1 selected").waitFor();
  await page.keyboard.press("Control+k");
  await page.keyboard.type("thumbn");
  await page.getByRole("option", { name: "thumbnails" }).waitFor();
  await page.keyboard.press("Enter");
  await page.getByRole("heading", { name: "thumbnails", level: 1 }).waitFor();
});

it("cannot select all jobs without a condition, and the server refuses it as well", async () => {
  const { page } = await open(`${server.ui}jobs`);
  // The box does not stay checked if more jobs are loaded.
  await page.getByLabel("Select all loaded jobs").click();
  await page.getByRole("region", { name: "Selected jobs" }).waitFor();
  expect(await page.getByRole("button", { name: "Select all matching jobs" }).count()).toBe(0);
  expect((await server.rest.post("jobs/bulk", { action: "delete", filter: {} })).status).toBe(400);
});
