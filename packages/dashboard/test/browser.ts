import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { type Browser, type BrowserContextOptions, chromium, type Page } from "playwright-core";
import { expect, onTestFinished } from "vitest";
import { cleanUps } from "../../../server/test/clean-up.js";
import { launchOptions } from "../../../tools/browser.mjs";
import { proving } from "../../../tools/scale.js";

/** For what has to happen, but may take long on a busy machine. */
export const patience = { timeout: 90_000 };

let browser: Promise<Browser> | undefined;

/** One browser for all tests of a file. */
function sharedBrowser(): Promise<Browser> {
  if (browser === undefined) {
    browser = chromium.launch(launchOptions());
    cleanUps.push(async () => {
      const last = browser;
      browser = undefined;
      await (await last)?.close();
    });
  }
  return browser;
}

interface OpenOptions extends BrowserContextOptions {
  /** The test can advance the time of the page. */
  ownClock?: boolean;
}

/** Opens a page, until the test ends. What goes wrong in it is in `faults`: exceptions, errors in the console, refused and foreign requests. */
export async function open(
  url: string,
  { ownClock, ...options }: OpenOptions = {},
): Promise<{ page: Page; faults: string[] }> {
  const context = await (await sharedBrowser()).newContext({ viewport: { width: 1440, height: 900 }, ...options });
  onTestFinished(() => context.close());
  context.setDefaultTimeout(patience.timeout);
  if (ownClock) await context.clock.install();
  const page = await context.newPage();
  const faults: string[] = [];
  page.on("pageerror", (error) => faults.push(`exception: ${error.message}`));
  page.on("console", (message) => {
    if (message.type() === "error" || message.type() === "warning") faults.push(`console: ${message.text()}`);
  });
  const { origin } = new URL(url);
  page.on("request", (request) => {
    if (!request.url().startsWith(origin)) faults.push(`request elsewhere: ${request.url()}`);
  });
  await page.goto(url);
  return { page, faults };
}

/** What an action copies. */
export async function copied(page: Page, action: () => Promise<void>): Promise<string> {
  await page.context().grantPermissions(["clipboard-read", "clipboard-write"]);
  const read = () => page.evaluate(() => navigator.clipboard.readText());
  await page.evaluate(() => navigator.clipboard.writeText("nothing"));
  await action();
  await expect.poll(read).not.toBe("nothing");
  return await read();
}

const axe = readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");

/**
 * Fails with the rule and the elements if axe finds that a page, or its open dialog, breaks WCAG 2.2 AA. A proof also
 * checks the contrast of the dark theme everywhere; a system test does so only where a test asks for `bothThemes`.
 */
export async function expectAccessible(page: Page, { bothThemes = false } = {}): Promise<void> {
  await page.evaluate(axe);
  const found: string[] = [];
  for (const colorScheme of bothThemes || proving ? (["light", "dark"] as const) : (["light"] as const)) {
    await page.emulateMedia({ colorScheme });
    // The themes differ in their colours only.
    const rules = colorScheme === "light" ? ["wcag2a", "wcag2aa", "wcag21aa", "wcag22aa", "best-practice"] : [];
    const violations = await page.evaluate(async (tags) => {
      // Elements that fade in have less contrast for a moment.
      const ending = document.getAnimations().filter((each) => each.effect?.getTiming().iterations !== Infinity);
      await Promise.all(ending.map((animation) => animation.finished.catch(() => {})));
      const { run } = (window as unknown as { axe: typeof import("axe-core") }).axe;
      const runOnly = tags.length > 0 ? tags : { type: "rule" as const, values: ["color-contrast"] };
      const { violations } = await run(document.querySelector("dialog[open]") ?? document, {
        runOnly,
        // This WCAG 2.1 A rule is off by default, because axe still calls it experimental.
        rules: { "label-content-name-mismatch": { enabled: tags.length > 0 } },
        resultTypes: ["violations"],
      });
      return violations.map(({ id, nodes }) => `${id}: ${nodes.map((node) => node.html.slice(0, 160)).join("\n  ")}`);
    }, rules);
    found.push(...violations.map((each) => `${colorScheme}: ${each}`));
  }
  expect(found).toEqual([]);
}
