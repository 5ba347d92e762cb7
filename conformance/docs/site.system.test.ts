// Builds the documentation site, which fails on a dead link, and uses it in a browser.
import { execFile } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { promisify } from "node:util";
import { type Browser, chromium, type Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, expect, test } from "vitest";
import { launchOptions } from "../../tools/browser.mjs";
import { sdkModules } from "../../tools/sdk-modules.js";
import { allPages, root } from "./pages.js";

const site = `${root}docs/.vitepress/dist`;
const errors: Error[] = [];
let browser: Browser | undefined;
let page: Page;

beforeAll(async () => {
  await promisify(execFile)(process.execPath, [`${root}tools/docs.mjs`, "--build"]);
  browser = await chromium.launch(launchOptions());
  page = await browser.newPage();
  page.on("pageerror", (error) => errors.push(error));
  await page.route("**", (route) => {
    const path = site + new URL(route.request().url()).pathname;
    return existsSync(path) ? route.fulfill({ path }) : route.abort();
  });
}, 900_000);
afterEach(() => expect(errors.splice(0)).toEqual([]));
afterAll(() => browser?.close());

test("the site searches, remembers the reader's language and draws every diagram", async () => {
  await page.goto("http://localhost/concepts/jobs.html");
  await page.locator(".diagram svg").waitFor();
  await page.locator(".tabs label", { hasText: "Python" }).first().click();
  await page.getByRole("button", { name: "Search" }).click();
  await page.getByRole("searchbox").fill("fencing tokens");
  await page.locator('.results a[href*="concepts/workers"]').first().click();
  await page.locator(".language-python.active", { hasText: "make_thumbnail" }).waitFor();

  const diagrams = allPages().flatMap(({ text }) => [...text.matchAll(/^```mermaid\n([\s\S]*?)^```$/gm)]);
  for (const [, source] of diagrams) await page.evaluate(`mermaid.parse(${JSON.stringify(source)})`);
});

test.each([
  ["cron", "concepts/schedules"],
  ["timeout", "concepts/retries"],
  ["dead letter", "concepts/retries"],
  ["retry", "concepts/retries"],
  ["priority", "concepts/queues"],
  ["unique", "concepts/deduplication"],
  ["rate limit", "guides/rate-limits"],
  ["graceful shutdown", "guides/deploy-workers"],
  ["backup", "operations/backup-and-restore"],
  ["metrics", "operations/monitoring"],
  ["restore deleted jobs point in time", "operations/backup-and-restore"],
])("the first search result for %j is %s", async (term, path) => {
  await page.goto("http://localhost/index.html");
  await page.evaluate("sessionStorage.clear()"); // The search box would start with the previous term and its results.
  await page.getByRole("button", { name: "Search" }).click();
  await page.getByRole("searchbox").fill(term);
  expect(await page.locator(".results a").first().getAttribute("href")).toContain(`/${path}.html`);
});

test.each([
  ["TypeScript", ["defineJob", "WorkerOptions", "startServer", "CorvoModule"]],
  ["Python", ["def wait_for", "class Limits", "The maximum number of attempts", "class Backend"]],
  ["Go", ["func (c *Client) Enqueue", "func WithMaxAttempts", "func Recorder"]],
] as const)("the %s SDK's page leads to the reference of each module", async (language, expected) => {
  let text = "";
  for (const { name, url } of sdkModules[language]) {
    await page.goto(`http://localhost/reference/sdk/${language.toLowerCase()}.html`);
    await page.getByRole("link", { name, exact: true }).click();
    await page.waitForURL(`http://localhost/${url}`);
    text += await page.locator("body").innerText();
  }
  expect(expected.filter((words) => !text.includes(words))).toEqual([]);
});

test("llms.txt links to pages in Markdown, and llms-full.txt has only what was written for readers", () => {
  const links = readFileSync(`${site}/llms.txt`, "utf8").match(/(?<=\]\()[^)]+/g)!;
  expect(links).toContain("/guides/outbox.md");
  expect(links.filter((link) => !existsSync(site + link))).toEqual([]);
  const full = readFileSync(`${site}/llms-full.txt`, "utf8");
  expect(full).toContain("\n# Jobs and their states\n");
  expect(full.match(/^(<!--.*|-->|\s*PART|# Server configuration|# Package corvo)$/gm)).toBeNull();
});
