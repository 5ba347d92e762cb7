import type { Page } from "playwright-core";
import { beforeAll, expect, it } from "vitest";
import { serveInRealTime, type TestServer } from "../../../server/test/harness.js";
import { copied, open } from "./browser.js";

let server: TestServer;
beforeAll(async () => {
  server = await serveInRealTime();
});

async function press(page: Page, ...keys: string[]): Promise<void> {
  for (const key of keys) await page.keyboard.press(key);
}

it("a key presses its button, unless it is held down, the button is hidden, or keys are off", async () => {
  const { page } = await open(`${server.url}/ui/tail`);
  const pause = page.locator("[data-key=l]");
  await pause.evaluate((button) =>
    button.addEventListener("click", () => button.setAttribute("value", `${button.getAttribute("value") ?? ""}+`)),
  );
  const clicks = async () => (await pause.getAttribute("value"))?.length;
  await page.keyboard.down("l");
  await page.keyboard.down("l"); // repeated
  await page.keyboard.up("l");
  expect(await clicks()).toBe(1);
  await pause.evaluate((button) => button.style.setProperty("display", "none"));
  await press(page, "l");
  await pause.evaluate((button) => button.style.removeProperty("display"));
  expect(await clicks()).toBe(1);
  await press(page, "l");
  expect(await clicks()).toBe(2);
  await page.evaluate(() => localStorage.setItem("keys", "off"));
  await press(page, "l");
  expect(await clicks()).toBe(2);
});

it("g and a letter open a page, also if a number in the rail changes between them", async () => {
  const { page } = await open(`${server.url}/ui/tail`);
  await page.getByText("Waiting for events").waitFor();
  await press(page, "g");
  await server.rest.post(`jobs/${await server.rest.add("asks")}/hold`);
  await page.getByRole("link", { name: /Inbox.*1/ }).waitFor();
  await press(page, "w");
  await page.getByRole("heading", { name: "Workers", level: 1 }).waitFor();
});

it("selects, copies, shows and holds jobs of a list", async () => {
  const ids: string[] = [];
  for (let n = 0; n < 4; n++) ids.unshift(await server.rest.add("keyed", { payload: { text: `number ${n}` } }));
  const { page } = await open(`${server.url}/ui/jobs?q=queue:keyed`);
  const dialog = page.getByRole("dialog");
  await page.getByRole("table", { name: "Jobs" }).waitFor();
  await press(page, "j", "x", "j", "j", "Shift+X");
  await page.getByText("3 selected").waitFor();
  await press(page, "Escape");
  await page.getByText("3 selected").waitFor({ state: "detached" });
  expect(await copied(page, () => press(page, "y"))).toBe(ids[2]);
  await press(page, "Space");
  await dialog.getByText(`"number 1"`).waitFor();
  await press(page, "Escape");
  await dialog.waitFor({ state: "detached" });
  await press(page, "x", "h");
  await dialog.getByRole("button", { name: "Hold 1 job" }).click();
  await dialog.waitFor({ state: "detached" });
  expect((await server.rest.job(ids[2])).state).toBe("held");
  await press(page, ".");
  await page.getByRole("menuitem", { name: "Export as CSV" }).waitFor();
});

it("neither Enter nor a click in the first second deletes selected jobs", async () => {
  const id = await server.rest.add("kept");
  const { page } = await open(`${server.url}/ui/jobs?q=queue:kept`, { ownClock: true });
  const calls: string[] = [];
  page.on("request", (request) => {
    if (request.url().endsWith("/Bulk") && !request.postDataJSON().validateOnly)
      calls.push(request.postDataJSON().note);
  });
  await page.getByLabel(`Select ${id}`).check();
  await page.getByRole("button", { name: "Actions for the selected jobs" }).click();
  const item = page.getByRole("menuitem", { name: "Delete" });
  await item.waitFor();
  // In one task of the page, so that no time passes between the clicks.
  await item.evaluate(async (element: HTMLElement) => {
    element.click();
    await Promise.resolve();
    document.querySelector<HTMLElement>("dialog .danger")!.click();
  });
  const dialog = page.getByRole("dialog");
  await page.clock.runFor(1000);
  await dialog.locator(".danger:not([aria-disabled])").waitFor();
  await dialog.getByLabel("Note").press("Enter");
  await dialog.getByLabel("Note").fill("by the button");
  await dialog.getByRole("button", { name: "Delete 1 job" }).click();
  await dialog.waitFor({ state: "detached" });
  expect(calls).toEqual(["by the button"]);
});
