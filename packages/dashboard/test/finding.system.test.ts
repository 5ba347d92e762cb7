import type { Page } from "playwright-core";
import { beforeAll, expect, it } from "vitest";
import { serveInRealTime, type TestServer } from "../../../server/test/harness.js";
import { expectAccessible, open, patience } from "./browser.js";

let server: TestServer;
beforeAll(async () => {
  server = await serveInRealTime();
});

const queryOf = (page: Page): string | null => new URL(page.url()).searchParams.get("q");

it("searches between two times, with a link that means the same in another time zone", async () => {
  for (const time of ["08:59:59", "09:00:00", "09:59:59", "10:00:00"])
    await server.rest.add("later", { scheduled_at: `2099-01-05T${time}Z` });
  const { page, faults } = await open(`${server.url}/ui/jobs?q=queue:later+age<1h`, { timezoneId: "Asia/Kolkata" });
  await page.getByRole("button", { name: "Last hour" }).click();
  await page.getByRole("menuitem", { name: "Between two times" }).click();
  await page.getByLabel("Jobs that").selectOption("scheduled");
  await page.getByLabel("Until").fill("2099-01-05T15:30");
  // This empties only the month.
  await page.getByLabel("From").press("Backspace");
  await page.getByRole("button", { name: "Show jobs" }).click();
  await page.getByText("“From” is incomplete").waitFor();
  await expectAccessible(page);
  await page.getByLabel("From").fill("2099-01-05T14:30");
  await page.getByRole("button", { name: "Show jobs" }).click();
  await page.getByText("2 matching jobs").waitFor();
  expect(queryOf(page)).toBe("queue:later scheduled>=2099-01-05T14:30+05:30 scheduled<2099-01-05T15:30+05:30");
  const { page: colleague } = await open(page.url(), { timezoneId: "America/New_York" });
  await colleague.getByText("2 matching jobs").waitFor();
  await colleague.getByRole("button", { name: "5 Jan 2099, 04:00 to 5 Jan 2099, 05:00" }).waitFor();
  expect(faults).toEqual([]);
});

it("finds jobs from any value of a job's payload", async () => {
  const payload = String.raw`{"orderId":"71234","zip":"007","note":"null","ship to.name":"Zu\u00f1iga \"Z\"\n"}`;
  const { job_id: id } = (await server.rest.post("enqueue", `{"queue":"orders","payload":${payload}}`)).json;
  await server.rest.add("orders", { payload: { orderId: 71234, zip: 7 } });
  const { page } = await open(`${server.url}/ui/jobs/${id}`);
  for (const [key, matches] of Object.entries({ orderId: 2, zip: 1, note: 1, "ship to.name": 1 })) {
    await page.getByText(`"${key}"`, { exact: true }).click();
    await page.getByRole("button", { name: "Find jobs with this value" }).click();
    await expect.poll(() => page.locator(".answer").innerText(), patience).toContain("matching job");
    expect(await page.locator(".answer").innerText(), key).toContain(`${matches} matching job`);
    await page.goBack();
  }
});

it("keeps a refused filter in the field, whether it was typed or came in a link", async () => {
  const { page } = await open(`${server.url}/ui/jobs?q=queue:mail+stat:dead`);
  const field = page.getByLabel("Add a filter");
  await page.getByRole("alert").getByText("did you mean state?").waitFor();
  await expect.poll(() => field.inputValue()).toBe("queue:mail stat:dead");
  await field.fill("queue:mail state:dead");
  await field.press("Enter");
  await expect.poll(() => queryOf(page)).toBe("queue:mail state:dead");
  await field.fill("attempt>many");
  await field.press("Enter");
  await page.getByRole("alert").getByText("needs a number").waitFor();
  expect(await field.inputValue()).toBe("attempt>many");
});

it("shows a job's progress as a bar, which still moves after more events than the page lists", async () => {
  const id = await server.rest.add("render");
  await server.rest.take("render");
  const report = (progress: object) => server.rest.post("heartbeat", { jobs: { [id]: { progress } } });
  await Promise.all(Array.from({ length: 510 }, (_, frame) => report({ percent: 10, frame })));
  const { page } = await open(`${server.url}/ui/jobs/${id}`);
  const percent = () => page.getByRole("progressbar", { name: "Progress" }).getAttribute("aria-valuenow");
  await page.getByRole("tab", { name: /Events\s*500/ }).waitFor();
  expect(await percent()).toBe("10");
  for (const current of [2, 3]) {
    await report({ current, total: 4, message: "Encoding" });
    await expect.poll(percent, { timeout: 20_000 }).toBe(String(25 * current));
  }
  await page.getByText("75% · 3 of 4 · Encoding").waitFor();
  await expectAccessible(page);
});

it("finds the failed jobs by each value that they have in common", async () => {
  const shared = `"payload":{"shop":9007199254740993,"is gift":true,"zip":"007"},"tags":{"app:env":"prod"}`;
  for (let i = 0; i < 2; i++) {
    await server.rest.post("enqueue", `{"queue":"gifts","max_attempts":1,${shared}}`);
    await server.rest.post(`fail/${(await server.rest.take("gifts")).job_id}`, { error: "out of paper" });
  }
  await server.rest.add("gifts");
  await server.rest.post(`ack/${(await server.rest.take("gifts")).job_id}`, {});
  const { page } = await open(`${server.url}/ui/failures`);
  const links = page.getByRole("link", { name: /^Filter by/ });
  await expect.poll(() => links.count(), patience).toBe(4);
  for (const address of await links.evaluateAll((all) => all.map((link) => (link as HTMLAnchorElement).href))) {
    await page.goto(address);
    await page.locator(".answer:has-text('matching job'), .query-fault").waitFor();
    expect(await page.locator("main").innerText(), queryOf(page)!).toContain("2 matching jobs");
  }
});
