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
  await page.getByRole("button", { name: "Actions for emails.send" }).click();
  await page.getByRole("menuitem", { name: /^Pause start/ }).click();
  const row = page.getByRole("row", { name: /emails\.send/ });
  await page.getByRole("button", { name: "Undo" }).hover(); // it stays while the pointer is on it
  expect((await queue("emails.send"))?.paused).toBe(true);
  await row.getByText("paused").waitFor();
  await page.getByRole("button", { name: "Undo" }).click();
  await row.getByText("paused").waitFor({ state: "detached" });
  expect((await queue("emails.send"))?.paused).toBe(false);
});

it("does not take back a colleague's newer pause", async () => {
  const { page } = await open(`${server.ui}queues`);
  await page.getByRole("button", { name: "Actions for emails.send" }).click();
  await page.getByRole("menuitem", { name: /^Pause start/ }).click();
  await page.getByRole("button", { name: "Undo" }).hover();
  await server.rpc.queue.pauseQueue({ name: "emails.send", note: "INC-4412" });
  await page.getByRole("button", { name: "Undo" }).click();
  await page.getByRole("status").getByText("someone has paused it again").waitFor();
  expect((await queue("emails.send"))?.paused).toBe(true);

  await page.getByRole("button", { name: "Actions for emails.send" }).click();
  const resumed = page.waitForRequest("**/ResumeQueue");
  await page.getByRole("menuitem", { name: "Resume" }).click();
  expect((await resumed).postDataJSON().pauseId).toMatch(/^\d+$/);
  await server.rpc.queue.resumeQueue({ name: "emails.send" });
});

it("destroys a queue only after its name was typed", async () => {
  const { page } = await open(`${server.ui}queues`);
  await page.getByRole("button", { name: "Actions for thumbnails" }).click();
  await page.getByRole("menuitem", { name: /Delete queue/ }).click();
  const dialog = page.getByRole("dialog");
  expect(await dialog.getByRole("button", { name: "Cancel" }).evaluate((it) => it === document.activeElement)).toBe(
    true,
  );
  await dialog.getByRole("textbox").fill("thumbnail");
  await page.keyboard.press("Enter");
  await dialog.getByRole("button", { name: "Delete queue" }).click({ force: true }); // it is disabled
  expect(await queue("thumbnails")).toBeDefined();
  await dialog.getByRole("textbox").fill("thumbnails");
  await page.keyboard.press("Enter");
  expect(await queue("thumbnails")).toBeDefined();
  await dialog.getByRole("button", { name: "Delete queue" }).click();
  await dialog.waitFor({ state: "detached" });
  expect(await queue("thumbnails")).toBeUndefined();
});

it("joins queues of one prefix to a row with their sums, which opens", async () => {
  for (const name of ["shop.orders", "shop.orders", "shop.returns", "shopping"]) await server.rest.add(name);
  const { page } = await open(`${server.ui}queues?name=shop`);
  const names = () => page.locator("[data-row] > .name").allTextContents();
  const sorted = async () => (await names()).sort();
  await page.getByRole("button", { name: "Group by prefix" }).click();
  await expect.poll(sorted).toEqual(["shop.* 2", "shopping"]);
  const group = page.getByRole("row", { name: /^shop\.\*/ });
  expect(await group.getByRole("cell").nth(2).textContent()).toBe("3");
  await group.getByRole("button", { name: "shop.* 2" }).click();
  await expect.poll(sorted).toEqual(["shop.* 2", "shop.orders", "shop.returns", "shopping"]);
});

it("opens queues whose names are dots, which browsers remove from addresses", async () => {
  const names = ["..", ".", "@.."];
  for (const name of names) await server.rpc.queue.pauseQueue({ name });
  const { page } = await open(`${server.ui}queues`);
  for (const name of names) {
    await page.getByRole("link", { name, exact: true }).click();
    await page.getByRole("heading", { name, level: 1, exact: true }).waitFor();
    if (name === "..") await page.reload();
    await page.getByRole("button", { name: "Resume" }).first().waitFor();
    await page.goBack();
  }
});

it("groups a thousand queues by default, and pauses a group with its future queues", async () => {
  for (let group = 0; group < 10; group++)
    await server.rest.post("enqueue/batch", {
      jobs: Array.from({ length: 100 }, (_, i) => ({ queue: `kinds${group}.k${i}` })),
    });
  const { page } = await open(`${server.ui}queues`);
  await page.getByRole("button", { name: "Actions for kinds3.*" }).click();
  await page.getByRole("menuitem", { name: /^Pause kinds3/ }).click();
  await page
    .getByRole("row", { name: /^kinds3\.\*/ })
    .getByText("paused with kinds3.*")
    .waitFor();
  await server.rest.add("kinds3.new");
  await page.goto(`${server.ui}queues/kinds3.new`);
  await page.getByRole("button", { name: "Resume kinds3.*" }).click();
  await page.getByRole("button", { name: "Pause", exact: true }).waitFor();
  expect(await server.rpc.queue.countQueues({ pattern: "kinds3.*" })).toMatchObject({ matched: 101, paused: 0 });
});
