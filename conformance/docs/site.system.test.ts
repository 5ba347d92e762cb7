// Builds the documentation site, which fails on a dead link, and uses it in a browser.
import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { promisify } from "node:util";
import { chromium } from "playwright-core";
import { expect, onTestFinished, test } from "vitest";
import { launchOptions } from "../../tools/browser.mjs";
import { allPages, root } from "./pages.js";

test("the site builds, searches, remembers the reader's language and draws every diagram", async () => {
  await promisify(execFile)(process.execPath, [`${root}tools/docs.mjs`, "--build"]);
  const browser = await chromium.launch(launchOptions());
  onTestFinished(() => browser.close());
  const page = await browser.newPage();
  const errors: Error[] = [];
  page.on("pageerror", (error) => errors.push(error));
  await page.route("**", (route) => {
    const path = `${root}docs/.vitepress/dist${new URL(route.request().url()).pathname}`;
    return existsSync(path) ? route.fulfill({ path }) : route.abort();
  });

  await page.goto("http://localhost/concepts/jobs.html");
  await page.locator(".diagram svg").waitFor();
  await page.locator(".tabs label", { hasText: "Python" }).first().click();
  await page.getByRole("button", { name: "Search" }).click();
  await page.getByRole("searchbox").fill("fencing tokens");
  await page.locator('.results a[href*="concepts/workers"]').first().click();
  await page.locator(".language-python.active", { hasText: "make_thumbnail" }).waitFor();

  const diagrams = allPages().flatMap(({ text }) => [...text.matchAll(/^```mermaid\n([\s\S]*?)^```$/gm)]);
  for (const [, source] of diagrams) await page.evaluate(`mermaid.parse(${JSON.stringify(source)})`);
  expect(errors).toEqual([]);
}, 600_000);
