import { expect, it } from "vitest";
import { serveInRealTime } from "../../../server/test/harness.js";
import { expectAccessible, open, patience } from "./browser.js";

it("a laptop's sidebar has labels in groups, and lists a feature's page once the feature is used", async () => {
  const { rest, url } = await serveInRealTime();
  const { page, faults } = await open(`${url}/ui/`, { viewport: { width: 1280, height: 720 } });
  const rail = page.getByRole("navigation", { name: "Pages" });
  const readable = () =>
    rail
      .locator("h2, .label")
      .evaluateAll((all) => all.filter((each) => each.clientWidth > 10).map((each) => each.textContent));
  await rail.getByText("log index").waitFor();
  expect(await readable()).toEqual([
    ...["Corvo", "Monitor", "Overview", "Queues", "Jobs", "Workers", "Live tail", "Resolve", "Failures", "Inbox"],
    ...["System", "Cluster", "Access", "Audit log", "Settings", "More features"],
  ]);

  await rail.getByRole("button", { name: "More features" }).click();
  await expectAccessible(page);
  await rail.getByRole("link", { name: "Schedules" }).click();
  await page.getByRole("heading", { level: 1, name: "Schedules" }).waitFor();

  await page.goto(`${url}/ui/`);
  await rest.post("schedules", { name: "nightly", cron: "@yearly", job: { queue: "reports" } });
  await expect.poll(readable, patience).toContain("Schedules");
  // A page stays, so that the sidebar does not change whenever a feature's last object goes.
  await rest.delete("schedules/nightly");
  await page.reload();
  await rail.getByText("log index").waitFor();
  expect(await readable()).toContain("Schedules");
  expect(faults).toEqual([]);
});

it("a phone lists all pages under More, without opening the keyboard", async () => {
  const { url } = await serveInRealTime();
  const { page } = await open(`${url}/ui/`, { viewport: { width: 390, height: 844 } });
  await page.getByRole("button", { name: "More", exact: true }).click();
  const sheet = page.getByRole("dialog", { name: "All pages" });
  await sheet.waitFor();
  await expectAccessible(page);
  expect(await sheet.locator("input").count()).toBe(0);
  await sheet.getByRole("link", { name: "Webhooks" }).click();
  await page.getByRole("heading", { level: 1, name: "Webhooks" }).waitFor();
  expect(await sheet.count()).toBe(0);
});

it("a cell that has no room for its text shows all of it in a tooltip", async () => {
  const { rest, url } = await serveInRealTime();
  const queue = "a.queue.whose.name.is.much.longer.than.its.column";
  await rest.add(queue);
  const { page } = await open(`${url}/ui/jobs`, { viewport: { width: 1280, height: 720 } });
  const cell = page.getByRole("cell", { name: queue, exact: true });
  await cell.hover({ force: true });
  expect(await page.locator("[title]:hover").last().getAttribute("title")).toBe(queue);
});
