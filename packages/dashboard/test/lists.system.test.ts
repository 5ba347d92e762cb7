import type { Locator, Page } from "playwright-core";
import { beforeAll, expect, it } from "vitest";
import type { TestServer } from "../../../server/test/harness.js";
import { money } from "../src/words/numbers.js";
import { expectAccessible, open } from "./browser.js";
import { serveDemo } from "./demo.js";

let server: TestServer & { ui: string };
beforeAll(async () => {
  server = await serveDemo();
});

const idsOf = (page: Page) =>
  page.locator("[data-row]").evaluateAll((rows) => rows.map((row) => row.getAttribute("data-row")));

it("rows stay where they are and selected while jobs arrive; new ones wait behind a button", async () => {
  const { page } = await open(`${server.ui}jobs?q=queue:steady`);
  await page.getByText("No matching jobs").waitFor();
  const first = await server.rest.add("steady");
  // Where there is no row that could move, the first one appears by itself.
  await page.getByLabel(`Select ${first}`).check();
  const before = await idsOf(page);
  for (let i = 0; i < 5; i++) await server.rest.add("steady");
  await page.getByRole("button", { name: "5 new" }).waitFor();
  expect(await idsOf(page)).toEqual(before);
  expect(await page.getByLabel(`Select ${first}`).isChecked()).toBe(true);
  await page.keyboard.press("n");
  await expect.poll(() => idsOf(page)).toHaveLength(6);
  expect(await page.getByLabel(`Select ${first}`).isChecked()).toBe(true);
});

it("a search that fails is not shown as an empty list", async () => {
  const { page } = await open(`${server.ui}jobs`);
  await page.route("**/SearchJobs", (route) => {
    if (!route.request().postDataJSON().payloadJq) return route.continue();
    return route.fulfill({ status: 400, json: { code: "invalid_argument", message: "The filter is unsupported." } });
  });
  await page.getByLabel("Add a filter").fill("payload.a:1");
  await page.keyboard.press("Enter");
  await page.getByRole("alert").getByText("unsupported").waitFor();
  expect(await page.getByText("No matching jobs").count()).toBe(0);
});

it("a search that stops early goes on for a while, and then offers to continue", async () => {
  const id = await server.rest.add("haystack", { payload: "needle" });
  const { page } = await open(`${server.ui}jobs`);
  await page.route("**/SearchJobs", (route) => {
    const request = route.request().postDataJSON();
    const part = Number(request.cursor ?? 0);
    if (!request.payloadContains || !request.allowPartial) return route.continue();
    if (part === 10) return route.continue({ postData: { ...request, cursor: "" } });
    return route.fulfill({ json: { partial: true, hasMore: true, totalAtLeast: true, cursor: String(part + 1) } });
  });
  const lastAutomatic = page.waitForResponse(
    (one) => one.url().endsWith("/SearchJobs") && one.request().postDataJSON().cursor === "7",
  );
  await page.getByLabel("Add a filter").fill('payload~"needle"');
  await page.keyboard.press("Enter");
  await lastAutomatic;
  await page.getByText("Older jobs have not been searched yet.").waitFor();
  expect(await page.getByText("No matching jobs").count()).toBe(0);
  await page.getByRole("button", { name: "Keep searching" }).click();
  await page.getByText("1 matching job.").waitFor();
  expect(await idsOf(page)).toEqual([id]);
});

it("all pages have the same numbers as the API", async () => {
  const { page } = await open(server.ui);
  // Read for each comparison: retries of the sample jobs become due meanwhile.
  const showsWaiting = async (place: Locator): Promise<boolean> => {
    const { queues } = await server.rpc.queue.listQueues({});
    const waiting = String(queues.reduce((sum, queue) => sum + queue.pending, 0n));
    return (await place.getByText(waiting, { exact: true }).count()) === 1;
  };
  await expect.poll(() => showsWaiting(page.locator("dl", { hasText: "Pending" }))).toBe(true);
  await page.getByRole("link", { name: "Queues", exact: true }).click();
  const sums = page.getByRole("row", { name: /^All queues/ });
  await expect.poll(() => showsWaiting(sums.getByRole("cell").nth(2))).toBe(true);
});

it("finds a job by its id, by a part of its payload and by its queue", async () => {
  const id = await server.rest.add("lookup", { payload: { customer: "Globex 4711" } });
  const { page } = await open(`${server.ui}jobs`);
  const field = page.getByLabel("Add a filter");
  await field.fill("globex 4711");
  await page.keyboard.press("Enter");
  await expect.poll(() => idsOf(page)).toEqual([id]);
  await field.fill(id);
  await page.keyboard.press("Enter");
  await page.getByRole("heading", { name: id }).waitFor();
  await page.keyboard.press("Control+k");
  await page.keyboard.type("looku");
  await page.getByRole("option", { name: "lookup" }).waitFor();
  await expectAccessible(page);
  await page.getByRole("option", { name: "lookup" }).click();
  await page.getByRole("heading", { name: "lookup", level: 1 }).waitFor();
});

it("narrows a search by a tag that its jobs have, suggests its values, and keeps the search as a view", async () => {
  const ids: string[] = [];
  for (const relay of ["smtp-1", "smtp-1", "smtp 2"]) ids.push(await server.rest.add("tagged", { tags: { relay } }));
  const { page } = await open(`${server.ui}jobs?q=queue:tagged`);
  const facet = page.getByRole("group", { name: "tag.relay" });
  await facet.getByRole("checkbox", { name: "smtp 2 1" }).check();
  await expect.poll(() => idsOf(page)).toEqual([ids[2]]);
  await facet.getByRole("checkbox", { name: "smtp-1 2" }).check();
  await expect.poll(() => idsOf(page)).toEqual([ids[1], ids[0]]);
  await page.getByRole("button", { name: "Saved searches" }).click();
  await page.getByRole("menuitem", { name: "Save this search" }).click();
  await page.getByRole("dialog").getByLabel("Name").fill("first relay");
  await page.keyboard.press("Enter");
  await page.getByRole("dialog").waitFor({ state: "detached" });
  await page.goto(`${server.ui}scheduled`); // an address of Corvo v0.3
  await page.waitForURL("**/ui/jobs?q=state:scheduled");
  await page.getByLabel("Add a filter").fill("tag.relay:smtp-");
  await page.locator('datalist option[value="tag.relay:smtp-1"][label="2 jobs"]').waitFor({ state: "attached" });
  await page.getByRole("button", { name: "Saved searches" }).click();
  await page.getByRole("menuitem", { name: "first relay" }).click();
  await expect.poll(() => idsOf(page)).toEqual([ids[1], ids[0]]);
});

it("narrows a search on a phone", async () => {
  const [, held] = [await server.rest.add("pocket"), await server.rest.add("pocket")];
  await server.rest.post(`jobs/${held}/hold`);
  const { page } = await open(`${server.ui}jobs?q=queue:pocket`, { viewport: { width: 390, height: 844 } });
  await page.getByRole("button", { name: "Filters" }).click();
  await page.getByRole("dialog").getByRole("checkbox", { name: "held 1" }).check();
  await expectAccessible(page);
  await page.getByRole("button", { name: "Show jobs" }).click();
  await expect.poll(() => idsOf(page)).toEqual([held]);
});

it("shows the columns that were chosen, also parts of the payload and tags, and remembers them", async () => {
  await server.rest.add("wide", { priority: "high", payload: { invoice: { id: 42 } }, tags: { "a.b": "c" } });
  const { page } = await open(`${server.ui}jobs?q=queue:wide`);
  await page.getByRole("button", { name: "Columns" }).click();
  const dialog = page.getByRole("dialog");
  for (const name of ["Details", "Age", "Duration", "Attempt", "Priority"])
    await dialog.getByRole("checkbox", { name }).click();
  await dialog.getByRole("textbox").fill("invoice");
  await dialog.getByText("Invalid column").waitFor();
  await expectAccessible(page);
  await dialog.getByRole("textbox").fill("payload.invoice.id, tag.a.b");
  await page.keyboard.press("Enter");
  const cells = async () => (await page.locator("[data-row] [role=cell]").allTextContents()).slice(2);
  await expect.poll(cells).toEqual(["wide", "pending", "high", "42", "c"]);
  await page.reload();
  await expect.poll(cells).toEqual(["wide", "pending", "high", "42", "c"]);
});

it("shows the values of a chart as a table, each in the row of its time", async () => {
  const { groups } = (await server.rest.get("usage/summary?period=24h&group_by=hour")).json;
  const { key, cost_usd: dollars } = groups.find((group: { cost_usd?: number }) => group.cost_usd);
  const { page } = await open(`${server.ui}cost?period=24h`, { timezoneId: "UTC" });
  await page.getByRole("button", { name: "Cost per hour as a table" }).click();
  const row = page.getByRole("region", { name: "Cost per hour" }).getByRole("row", { name: key.slice(11, 16) });
  await row.getByRole("cell", { name: money(dollars) }).waitFor();
  await page.goto(`${server.ui}queues/emails.send?range=15m`);
  await page.getByRole("button", { name: "Run time as a table" }).click();
  await expect.poll(() => page.getByRole("region", { name: "Run time" }).getByRole("rowheader").count()).toBe(15);
  await expectAccessible(page);
});

it("tells a queue without workers from one that is too slow", async () => {
  await server.rest.add("deserted");
  const { page } = await open(`${server.ui}queues`);
  await page
    .getByRole("row", { name: /deserted/ })
    .getByText("no worker")
    .waitFor();
  await page
    .getByRole("row", { name: /maintenance/ })
    .getByText("paused")
    .waitFor();
});

it("says in words why something was refused, and what to do", async () => {
  const id = await server.rest.add("changing");
  const { page } = await open(`${server.ui}jobs/${id}`);
  const cancel = page.getByRole("button", { name: "Cancel" });
  await cancel.waitFor();
  await page.route("**/GetJob", (route) => route.abort()); // the page stays as it is
  await server.rest.post(`jobs/${id}/cancel`);
  await cancel.click();
  await page.getByRole("status").getByText("was not cancelled, because it is cancelled").waitFor();
});

it("shows what each step of an agent has cost, with the same sum everywhere", async () => {
  const { json } = await server.rest.post("jobs/search", { agent: true, state: ["held"], queue: "agents.outreach" });
  const [{ id, agent }] = json.jobs;
  const steps = (await server.rest.get(`jobs/${id}/iterations`)).json.iterations as { cost_usd?: number }[];
  const sum = steps.reduce((all, { cost_usd: cost = 0 }) => all + cost, 0);
  expect(agent.total_cost_usd).toBeCloseTo(sum, 9);
  const { page } = await open(`${server.ui}jobs?q=agent:true`);
  await page.getByRole("button", { name: "Columns" }).click();
  for (const name of ["Cost", "Iteration"]) await page.getByRole("checkbox", { name }).check();
  await page.getByRole("button", { name: "Show columns" }).click();
  await page.locator(`[data-row="${id}"]`).getByText(`${agent.iteration}/${agent.max_iterations}`).first().waitFor();
  const text = `$${sum.toFixed(2)}`;
  await page.locator(`[data-row="${id}"]`).getByText(text).waitFor();
  await page.locator(`[data-row="${id}"]`).getByRole("link").click();
  await expect
    .poll(() => page.getByRole("region", { name: "Iterations" }).getByRole("listitem").count())
    .toBe(steps.length);
  await page.goto(`${server.ui}inbox?job=${id}`);
  await page.locator("dl", { hasText: "Cost so far" }).getByText(text).waitFor();
});

it("draws a long history in parts", async () => {
  const id = await server.rest.add("long");
  for (let i = 0; i < 90; i++) {
    await server.rest.post(`jobs/${id}/hold`);
    await server.rest.post(`jobs/${id}/approve`);
  }
  const { page } = await open(`${server.ui}jobs/${id}`);
  await page.getByRole("tab", { name: "Events 181" }).click();
  await page.getByRole("table", { name: "Events" }).waitFor();
  await expect.poll(async () => (await idsOf(page)).length).toBeLessThan(150);
});
