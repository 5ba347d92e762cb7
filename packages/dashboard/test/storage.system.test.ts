// An operator finds the queue that fills the disk, and shortens its retention.
import { expect, it } from "vitest";
import { damageArchive } from "../../../server/test/damage-archive.js";
import { fillDisk, pretendSmallDisk } from "../../../server/test/filling-disk.js";
import { serve, serveInRealTime } from "../../../server/test/harness.js";
import { expectAccessible, open } from "./browser.js";
import { serveDemo } from "./demo.js";
import { confirm } from "./steps.js";

it("leads from the disk usage to the largest queue, and asks before a shorter retention deletes jobs", async () => {
  const { ui, rest } = await serveDemo();
  for (let i = 0; i < 10; i++) await rest.add("videos", { payload: "x".repeat(200_000) });
  const { page, faults } = await open(`${ui}cluster`);
  const largest = page.locator(".disk-share").getByRole("link").first();
  await expect.poll(() => largest.textContent()).toBe("videos");
  await largest.click();
  const storage = page.getByRole("region", { name: "Storage" });
  await storage.getByText("2 MB").waitFor();

  const save = async (label: string, text: string) => {
    await page.getByRole("button", { name: "Edit: Retention" }).click();
    await page.getByRole("textbox", { name: label }).fill(text);
    await page.keyboard.press("Enter");
  };
  await save("Keep dead jobs for", "30d");
  await storage.getByText("30d", { exact: true }).waitFor();
  await save("Size limit", "10GB");
  await page.getByText("This deletes the oldest finished jobs beyond 10GB").waitFor();
  expect((await rest.get("queues/videos")).json.retention).toEqual({ dead_ms: 30 * 86_400_000 });
  await confirm(page);
  await page.getByRole("button", { name: "Turn on" }).click();
  await storage.getByText("The index is on.").waitFor();
  expect((await rest.get("queues/videos")).json).toMatchObject({ text_index: true, retention: { max_bytes: 1e10 } });
  await expectAccessible(page);

  await page.getByRole("button", { name: "Use defaults" }).click();
  await page.getByText("This deletes dead jobs older than 7d").waitFor();
  await confirm(page);
  expect((await rest.get("queues/videos")).json.retention).toBeUndefined();
  expect(faults).toEqual([]);
});

it("leads from the overview to a disk that will be full tomorrow, a lost job and a failing backup", async () => {
  pretendSmallDisk();
  const earlier = await serve();
  await fillDisk(earlier);
  await earlier.stop();
  const backup = { "backup-url": `file://${earlier.dir}-unmounted`, "backup-key": "ab".repeat(32) };
  const { url, rest, dir, idle } = await serveInRealTime(backup, earlier.dir);
  const lost = await rest.add("mail", { payload: "<lost>" });
  await rest.post(`jobs/${lost}/cancel`);
  await idle();
  await rest.get("admin/backup?format=archive");
  damageArchive(dir, "<lost>");
  await rest.get("admin/backup?format=archive");

  const { page, faults } = await open(`${url}/ui/`);
  const problems = page.getByRole("list", { name: "Problems that need attention" });
  await problems.getByText("without any intact copy").waitFor();
  await problems.getByText("cannot access").waitFor();
  await problems.getByRole("link", { name: "View cluster" }).first().click();
  await problems.getByText("enlarge the disk, or").waitFor();
  await problems.getByText(lost).waitFor();
  await page.getByText("failing", { exact: true }).waitFor();
  await expectAccessible(page);

  await page.goto(`${url}/ui/jobs?q=${encodeURIComponent('payload~"lost"')}`);
  await page.getByRole("note").getByText(lost).waitFor();
  await page.getByRole("button", { name: "Actions for this page" }).click();
  await page.getByRole("menuitem", { name: "Export as CSV" }).click();
  await page.locator(".toast").getByText(`leaves out 1 damaged job: ${lost}`).waitFor();
  expect(faults).toEqual([]);
});
