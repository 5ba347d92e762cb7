import { expect, it } from "vitest";
import { serveInRealTime } from "../../../server/test/harness.js";
import { expectAccessible, open } from "./browser.js";

it("a phone shows each job's queue, and how a schedule's runs have ended", async () => {
  const { rest, url } = await serveInRealTime();
  await rest.post("schedules", { name: "nightly", cron: "@yearly", job: { queue: "reports", max_attempts: 1 } });
  for (const end of ["ack", "fail"]) {
    await rest.post("schedules/nightly/run", {});
    await rest.post(`${end}/${(await rest.take("reports")).job_id}`, {});
  }
  const { page } = await open(`${url}/ui/jobs`, { viewport: { width: 390, height: 800 } });
  expect(await page.getByRole("row", { name: /dead/ }).innerText()).toContain("reports");
  await page.goto(`${url}/ui/schedules`);
  await page.getByRole("row", { name: /nightly.*dead.*Before that: completed/ }).waitFor();
  await expectAccessible(page);
});

it.each([390, 1440])("a notification does not cover the inbox's buttons at a width of %d", async (width) => {
  const { rest, url } = await serveInRealTime();
  const ids = [await rest.add("refunds"), await rest.add("refunds")];
  for (const id of ids) await rest.post(`jobs/${id}/hold`);
  const { page } = await open(`${url}/ui/inbox?job=${ids[0]}`, { viewport: { width, height: 800 } });
  const approve = page.locator(".decision").getByRole("button", { name: /^Approve/ });
  const buttons = (await approve.boundingBox())!;
  await approve.click();
  const toast = (await page.getByRole("region", { name: "Notification" }).boundingBox())!;
  expect(toast.y + toast.height).toBeLessThan(buttons.y);
});

it("a phone shows what an entry of the audit log has changed", async () => {
  const { rest, url } = await serveInRealTime();
  for (const daily_usd of [5, 70]) await rest.post("budgets", { scope: "queue", target: "agents", daily_usd });
  const { page } = await open(`${url}/ui/audit-logs`, { viewport: { width: 390, height: 800 } });
  expect(await page.locator("[data-row]").first().innerText()).toMatch(/5.*→.*70/);
  await expectAccessible(page);
});
