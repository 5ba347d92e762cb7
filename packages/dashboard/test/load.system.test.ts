import { beforeAll, expect, it } from "vitest";
import { serveInRealTime, type TestServer } from "../../../server/test/harness.js";
import { open } from "./browser.js";

let server: TestServer;
beforeAll(async () => {
  server = await serveInRealTime();
});

const batch = (queue: string, count: number) => ({ jobs: Array.from({ length: count }, () => ({ queue })) });

it("a list of 100,000 jobs opens at once, and scrolls with few rows in the document", async () => {
  for (let i = 0; i < 10; i++) await server.rpc.worker.enqueueBatch(batch("many", 10_000));
  const { page } = await open(`${server.url}/ui/jobs?q=queue:many`);
  const rows = page.locator("[data-row]");
  await rows.first().waitFor();
  await expect.poll(() => page.getByText(/100,000 matching/).count(), { timeout: 60_000 }).toBe(1);
  const drawn: number[] = [];
  const scroll = async (): Promise<number> => {
    await page.mouse.wheel(0, 4000);
    drawn.push(await rows.count());
    return await page.getByRole("table", { name: "Jobs" }).evaluate((table) => table.scrollHeight);
  };
  // Further pages are loaded on the way.
  await expect.poll(scroll).toBeGreaterThan(12_000);
  expect(Math.max(...drawn, await rows.count())).toBeLessThan(160);
  expect(await page.getByRole("table", { name: "Jobs" }).getAttribute("aria-rowcount")).toBe("100000");
});

it("thousands of events replace no button, and are shown or counted", async () => {
  const { page } = await open(`${server.url}/ui/tail?q=flood`);
  await page.getByText("Waiting for events").waitFor();
  const flood = async (): Promise<void> => {
    for (let i = 0; i < 8; i++) await server.rpc.worker.enqueueBatch(batch("flood", 250));
  };
  await flood();
  await page.locator("[data-row]").first().waitFor();
  const pause = page.getByRole("button", { name: "Pause" });
  const button = await pause.elementHandle();
  await pause.click();
  await flood();
  await page.getByText("new events").waitFor();
  // Events change what buttons say, never the buttons.
  expect(await button!.evaluate((element) => element.isConnected)).toBe(true);
  await page.getByRole("button", { name: "Resume" }).click();
  const shownOrCounted = async (): Promise<number> => {
    const rows = Number(await page.getByRole("table").getAttribute("aria-rowcount"));
    const left = /([\d,]+) were left out/.exec(await page.locator(".answer").innerText())?.[1] ?? "0";
    return rows + Number(left.replaceAll(",", ""));
  };
  await expect.poll(shownOrCounted).toBeGreaterThanOrEqual(4000);
});
