import { beforeAll, expect, it } from "vitest";
import type { TestServer } from "../../../server/test/harness.js";
import { open } from "./browser.js";
import { serveDemo } from "./demo.js";

let server: TestServer & { ui: string };
beforeAll(async () => {
  server = await serveDemo();
});

const queue = async (name: string) => (await server.rpc.queue.listQueues({})).queues.find((each) => each.name === name);

it("pauses a queue from its row, and takes it back", async () => {
  const { page } = await open(`${server.ui}queues`);
  await page.getByRole("button", { name: "More for emails.send" }).click();
  await page.getByRole("menuitem", { name: /^Pause start/ }).click();
  const row = page.getByRole("row", { name: /emails\.send/ });
  await page.getByRole("button", { name: "Undo" }).waitFor();
  expect((await queue("emails.send"))?.paused).toBe(true);
  await row.getByText("paused").waitFor();
  await page.getByRole("button", { name: "Undo" }).click();
  await row.getByText("paused").waitFor({ state: "detached" });
  expect((await queue("emails.send"))?.paused).toBe(false);
});

it("destroys a queue only after its name was typed", async () => {
  const { page } = await open(`${server.ui}queues`);
  await page.getByRole("button", { name: "More for thumbnails" }).click();
  await page.getByRole("menuitem", { name: /Destroy/ }).click();
  const dialog = page.getByRole("dialog");
  expect(await dialog.getByRole("button", { name: "Cancel" }).evaluate((it) => it === document.activeElement)).toBe(
    true,
  );
  await dialog.getByRole("textbox").fill("thumbnail");
  await page.keyboard.press("Enter");
  await dialog.getByRole("button", { name: "Destroy" }).click({ force: true }); // it is disabled
  expect(await queue("thumbnails")).toBeDefined();
  await dialog.getByRole("textbox").fill("thumbnails");
  await page.keyboard.press("Enter");
  expect(await queue("thumbnails")).toBeDefined();
  await dialog.getByRole("button", { name: "Destroy" }).click();
  await dialog.waitFor({ state: "detached" });
  expect(await queue("thumbnails")).toBeUndefined();
});
