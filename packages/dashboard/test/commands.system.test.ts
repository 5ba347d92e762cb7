import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import type { Page } from "playwright-core";
import { beforeAll, expect, it } from "vitest";
import type { TestServer } from "../../../server/test/harness.js";
import { bulkCommand } from "../src/features/bulk/command.js";
import { copied, open } from "./browser.js";
import { serveDemo } from "./demo.js";

const bin = fileURLToPath(new URL("../../../bin", import.meta.url));
/** A name that every layer has to quote in its own way. */
const name = `a/b%2F 'it' "c" 🦉?#&`;

let server: TestServer & { ui: string };
beforeAll(async () => {
  server = await serveDemo();
  await server.rest.add(name, { payload: { text: `it's "ok" 🦉` } });
});

/** Runs a copied line in a shell, and returns what it prints. */
async function run(line: string): Promise<string> {
  const env = { ...process.env, PATH: `${bin}:${process.env.PATH}`, CORVO_SERVER: server.url };
  return (await promisify(execFile)("/bin/sh", ["-c", line], { env })).stdout;
}

const press = (page: Page, key: "Y" | "C") => copied(page, () => page.keyboard.press(`Shift+${key}`));
const copyFromDialog = (page: Page) =>
  copied(page, () => page.getByRole("dialog").getByRole("button", { name: "Copy as CLI command" }).click());

it("every page copies what it shows as a command and for curl with one key, and both run", async () => {
  const { page } = await open(server.ui);
  const rail = page.getByRole("navigation", { name: "Pages" });
  await rail.getByRole("link", { name: "Queues", exact: true }).waitFor();
  const titles = await rail.getByRole("link").evaluateAll((links) => links.map((link) => link.getAttribute("title")));
  const lines: string[] = [];
  for (const title of titles.filter((each) => each !== null && each !== "Settings")) {
    await rail.getByRole("link", { name: title! }).click();
    await page.getByRole("button", { name: "Actions for this page" }).waitFor();
    await page.mouse.move(700, 5);
    const [command, curl] = [await press(page, "Y"), await press(page, "C")];
    expect([title, command, curl]).toEqual([
      title,
      expect.stringMatching(/^corvo /),
      expect.stringMatching(/^curl http/),
    ]);
    lines.push(command === "corvo event tail" ? "corvo event tail --after 0 --limit 1" : command, curl);
  }
  const results = await Promise.all(
    lines.map((line) =>
      run(line.startsWith("curl") ? `${line} -s --fail-with-body` : line).catch((cause) => `failed: ${cause}`),
    ),
  );
  expect(results.filter((result) => result.startsWith("failed"))).toEqual([]);
}, 300_000);

it("copies the action under the pointer, with a name that has quotes, slashes and an owl", async () => {
  const { page, faults } = await open(`${server.ui}queues`);
  const queue = async () => (await server.rpc.queue.listQueues({})).queues.find((each) => each.name === name);
  await page.getByRole("link", { name }).click();
  await page.getByRole("heading", { name, level: 1 }).waitFor();
  await page.getByRole("button", { name: "Pause" }).hover();
  await run(await press(page, "Y"));
  expect((await queue())?.paused).toBe(true);
  await page.getByRole("button", { name: "Resume" }).hover();
  await run(await press(page, "C"));
  await expect.poll(async () => (await queue())?.paused).toBe(false);
  // In a menu, and in a dialog with what was typed.
  await page.getByRole("button", { name: "Actions for this page" }).click();
  await page.getByRole("menuitem", { name: "Pause with a note" }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByLabel("Note for the audit log").fill(`it's "late" 🦉`);
  await run(await copyFromDialog(page));
  await dialog.getByRole("button", { name: "Cancel" }).click();
  await page.getByText(`it's "late" 🦉`).first().waitFor();
  expect(faults).toEqual([]);
});

it("copies a job as it will be added, and a search with its conditions", async () => {
  const { page } = await open(`${server.ui}jobs`);
  await page.getByRole("button", { name: "Add job" }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByLabel("Queue").fill(name);
  await dialog.getByLabel("Payload").fill(`{"to":"o'hara","n":9007199254740993}`);
  await dialog.getByLabel("Priority").selectOption("high");
  await dialog.getByLabel("Max attempts").fill("7");
  await dialog.getByLabel("Unique key").fill("copied 1");
  const [, id] = /(job_\w+)/.exec(await run(await copyFromDialog(page)))!;
  const text = (await server.rest.get(`jobs/${id}`)).text;
  expect(text).toContain("9007199254740993");
  expect(await server.rest.job(id)).toMatchObject({ queue: name, max_retries: 7, unique_key: "copied 1", priority: 1 });
  await dialog.getByRole("button", { name: "Cancel" }).click();
  await page.getByLabel("Add a filter").fill(`payload.to:"o'hara"`);
  await page.keyboard.press("Enter");
  await page.getByText("1 matching job.").waitFor();
  await page.getByRole("heading", { level: 1 }).click();
  expect(await run(await press(page, "Y"))).toContain(id);
});

it("copies the state and the note of a cause as commands", async () => {
  const [{ id }] = (await server.rest.get("errors")).json.groups;
  const { page } = await open(`${server.ui}failures?group=${id}`);
  await page.getByLabel("Note for your team").fill("it's known");
  await page.getByRole("button", { name: "Save note" }).focus();
  const note = await press(page, "Y");
  await page.getByRole("button", { name: "Actions for this error" }).click();
  await page.getByRole("menuitem", { name: "Mute" }).hover();
  const mute = await press(page, "Y");
  expect(mute).toBe(`corvo error mute ${id}`);
  await run(`${note} && ${mute}`);
  const { groups } = (await server.rest.get("errors")).json;
  expect(groups).toContainEqual(expect.objectContaining({ id, state: "muted", note: "it's known" }));
});

it("copies a schedule as it will be added", async () => {
  const { page } = await open(`${server.ui}schedules`);
  await page.getByRole("button", { name: "Add schedule" }).click();
  const dialog = page.getByRole("dialog");
  const typed = {
    Name: name,
    Queue: name,
    "Time zone": "Asia/Tokyo",
    "Cron expression": "0 12 29 2 *",
    Payload: `{"to":"o'hara"}`,
  };
  for (const [label, text] of Object.entries(typed)) await dialog.getByRole("textbox", { name: label }).fill(text);
  await dialog.getByRole("combobox").selectOption("buffer_one");
  await run(await copyFromDialog(page));
  const stored = async () => (await server.rest.get(`schedules/${encodeURIComponent(name)}`)).json;
  const job = { queue: name, payload: { to: "o'hara" } };
  expect(await stored()).toMatchObject({
    name,
    cron: typed["Cron expression"],
    timezone: "Asia/Tokyo",
    overlap: "buffer_one",
    job,
  });
});

it("copies where browsers have no clipboard, as over plain HTTP", async () => {
  const { page } = await open(`${server.ui}queues`);
  await page.evaluate(() => Object.defineProperty(navigator, "clipboard", { value: undefined, configurable: true }));
  await page.getByRole("heading", { level: 1 }).click();
  await page.keyboard.press("Shift+Y");
  await page.getByRole("status").getByText("Copied").waitFor();
  const field = page.getByLabel("Filter by name");
  await field.focus();
  await page.keyboard.press("Control+V");
  await expect.poll(() => field.inputValue()).toBe("corvo queue list");
});

it("the command for many jobs has the pace and the note of its dialog", async () => {
  const ids = [await server.rest.add("paced"), await server.rest.add("paced")];
  const choices = { ids, queue: "", minutes: 0, note: "it's late" };
  expect(await run(bulkCommand("hold", choices))).toContain("Affected: 2 jobs");
  const paced = bulkCommand("cancel", { ...choices, where: "queue:paced", minutes: 10 });
  const id = await run(`${paced} --detach -o name`);
  expect((await server.rest.get(`bulk/${id.trim()}`)).json).toMatchObject({ spread_ms: 600_000, note: "it's late" });
});
