import type { Page } from "playwright-core";
import { beforeAll, expect, it } from "vitest";
import { serve, type TestServer } from "../../../server/test/harness.js";
import { open } from "./browser.js";

let server: TestServer;
beforeAll(async () => {
  server = await serve();
});

const batch = (queue: string, count: number) => ({ jobs: Array.from({ length: count }, () => ({ queue })) });

/** Share of the time in which the page computes: time of its thread, so other programs do not count. */
async function busyShare(page: Page, during: () => Promise<unknown>): Promise<number> {
  const session = await page.context().newCDPSession(page);
  await session.send("Performance.enable", { timeDomain: "threadTicks" });
  const read = async (): Promise<number> => {
    const { metrics } = await session.send("Performance.getMetrics");
    return metrics.find(({ name }) => name === "TaskDuration")?.value ?? Number.NaN;
  };
  const [before, startMs] = [await read(), performance.now()];
  await during();
  return ((await read()) - before) / ((performance.now() - startMs) / 1000);
}

it("a list of 100,000 jobs opens at once, and scrolls with few rows in the document", async () => {
  for (let i = 0; i < 10; i++) await server.rpc.worker.enqueueBatch(batch("many", 10_000));
  const { page } = await open(`${server.url}/ui/jobs?q=queue:many`);
  const rows = page.locator("[data-row]");
  await rows.first().waitFor();
  await expect.poll(() => page.getByText(/100,000 match/).count(), { timeout: 60_000 }).toBe(1);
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

it("1,000 events a second leave the page responsive, and are shown or counted", async () => {
  const { page } = await open(`${server.url}/ui/tail?q=flood`);
  await page.getByText("Waiting for events").waitFor();
  const added = 4000;
  const flood = async (): Promise<void> => {
    for (let sent = 0; sent < added; sent += 250) {
      const nextMs = performance.now() + 250;
      await server.rpc.worker.enqueueBatch(batch("flood", 250));
      await new Promise((resolve) => setTimeout(resolve, nextMs - performance.now()));
    }
  };
  const busy = await busyShare(page, async () => {
    const flooding = flood();
    await page.locator("[data-row]").first().waitFor();
    const pause = page.getByRole("button", { name: "Pause" });
    const button = await pause.elementHandle();
    await page.mouse.wheel(0, 500);
    await pause.click();
    await page.getByText("new events wait").waitFor();
    // Events change what buttons say, never the buttons.
    expect(await button!.evaluate((element) => element.isConnected)).toBe(true);
    await page.getByRole("button", { name: "Go on" }).click();
    await flooding;
  });
  expect(busy).toBeLessThan(0.6);
  await expect
    .poll(async () => {
      const rows = Number(await page.getByRole("table").getAttribute("aria-rowcount"));
      const left = Number(
        (await page
          .getByText(/([\d,]+) were left out/)
          .textContent({ timeout: 100 })
          .catch(() => "0"))!.replace(/\D/g, ""),
      );
      return rows + left;
    })
    .toBeGreaterThanOrEqual(added);
});
