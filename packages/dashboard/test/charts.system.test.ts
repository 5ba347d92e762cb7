import { beforeAll, expect, it } from "vitest";
import { serveInRealTime, type TestServer } from "../../../server/test/harness.js";
import { periodText } from "../src/words/zoom.js";
import { open } from "./browser.js";

const minuteMs = 60_000;
let server: TestServer;
/** A period of 21 minutes that is over, so that nothing in it depends on the clock. */
let fromMs: number;
beforeAll(async () => {
  server = await serveInRealTime();
  await server.rest.add("drawn");
  fromMs = (Math.floor(Date.now() / minuteMs) - 40) * minuteMs;
});

const period = (from: number, to: number) => periodText([fromMs + from * minuteMs, fromMs + to * minuteMs]);
const time = (minute: number) => new Date(fromMs + minute * minuteMs).toISOString().slice(11, 16);

it("marks the time under the pointer in all charts, zooms to a drag, and goes back", async () => {
  const { page, faults } = await open(`${server.url}/ui/queues/drawn?range=${period(0, 21)}`, { timezoneId: "UTC" });
  const range = () => new URL(page.url()).searchParams.get("range");
  const chart = page.getByRole("img", { name: /^Jobs per second/ }).locator(".reach");
  const { width } = (await chart.boundingBox())!;
  const pointAt = (minute: number) => chart.hover({ position: { x: (width * minute) / 20, y: 60 } });
  await pointAt(15);
  await expect.poll(() => page.locator(".crosshair").getByText(time(15)).count()).toBe(2);
  await page.mouse.down();
  await pointAt(5);
  await page.mouse.up();
  await page.getByRole("button", { name: `${time(5)} to ${time(16)}` }).waitFor();
  expect(range()).toBe(period(5, 16));
  await page.goBack();
  await page.getByRole("button", { name: `${time(0)} to ${time(21)}` }).waitFor();
  await page.getByRole("button", { name: "Reset zoom" }).press("Enter");
  await page.getByRole("button", { name: "Last hour" }).and(page.locator(":focus")).waitFor();
  expect([range(), faults]).toEqual([null, []]);
});

it("zooms and moves with keys alone", async () => {
  const { page } = await open(`${server.url}/ui/?range=${period(0, 20)}`, { timezoneId: "UTC" });
  const zoom = async (name: string): Promise<void> => {
    await page.getByRole("button", { name: "Zoom Jobs per second" }).press("Enter");
    await page.getByRole("menuitem", { name }).press("Enter");
  };
  await page.getByRole("button", { name: "Jobs per second as a table" }).press("Enter");
  const table = page.getByRole("region", { name: "Jobs per second" });
  const minutes = () => table.getByRole("rowheader").allTextContents();
  const latestFirst = (from: number, to: number) => Array.from({ length: to - from }, (_, i) => time(to - 1 - i));
  await zoom("Zoom in");
  await expect.poll(minutes).toEqual(latestFirst(5, 15));
  await zoom("Earlier");
  await expect.poll(minutes).toEqual(latestFirst(0, 10));
  await zoom("Last 15 minutes");
  await expect.poll(async () => (await minutes()).length).toBe(15);
});

it("does not draw numbers that could not be read as a quiet hour", async () => {
  const { page } = await open(`${server.url}/ui/settings`);
  const body = JSON.stringify({ code: "internal", message: "the view is damaged" });
  await page.route("**/GetStats*", (route) => route.fulfill({ status: 500, contentType: "application/json", body }));
  await page.getByRole("link", { name: "Overview" }).click();
  await page.getByRole("alert").getByText("The view is damaged.").waitFor();

  // The error also stays while the next request is waiting for its response.
  await page.route("**/GetStats*", () => {});
  await page.getByRole("button", { name: "Last hour" }).click();
  await page.getByRole("menuitem").last().click();
  await page.getByRole("region", { name: "Last hour" }).waitFor({ state: "detached" });
  expect(await page.getByRole("img", { name: /^Jobs per second/ }).count()).toBe(0);
});

it.each(["", "queues/drawn"])("draws no chart at /%s while its numbers are loading", async (path) => {
  const { page } = await open(`${server.url}/ui/workers`);
  const { promise: released, resolve: release } = Promise.withResolvers<void>();
  await page.route(/GetStats/, (route) => released.then(() => route.continue()));
  await page.goto(`${server.url}/ui/${path}`);
  const figure = page.getByRole("figure").first();
  expect(await figure.innerText()).toContain("Loading");
  expect(await page.locator("svg.chart").count()).toBe(0);
  release();
  await figure.locator("svg.chart").waitFor();
});
