import type { Page } from "playwright-core";
import { beforeAll, expect, it } from "vitest";
import { navigation } from "../src/navigation.js";
import { routes } from "../src/router/routes.js";
import { expectAccessible, open } from "./browser.js";
import { serveDemo } from "./demo.js";

let ui: string;
/** Addresses of routes with parameters. */
let examples: Readonly<Record<string, string>>;
beforeAll(async () => {
  const demo = await serveDemo();
  ui = demo.ui;
  const dead = (await demo.rest.post("jobs/search", { state: ["dead"], limit: 1 })).json.jobs[0].id;
  examples = { "queues/:name": "queues/emails.send", "jobs/:id": `jobs/${dead}` };
});

/** Fails if a page is wider than a phone, or has rows there without text or without their controls. */
async function expectFitsPhone(page: Page): Promise<void> {
  await page.setViewportSize({ width: 390, height: 844 });
  const found = await page.evaluate(() => {
    const { scrollWidth, clientWidth } = document.documentElement;
    const rows = [...document.querySelectorAll<HTMLElement>("main [data-row]")];
    const empty = rows.filter((row) => row.checkVisibility() && row.innerText.trim() === "");
    const controls = rows
      .filter((row) => row.checkVisibility())
      .flatMap((row) => [...row.querySelectorAll("button, input")]);
    return {
      lost: controls.filter((control) => !control.checkVisibility()).map((control) => control.ariaLabel),
      tooWide: scrollWidth - clientWidth,
      empty: empty.map((row) => row.parentElement?.parentElement?.ariaLabel),
    };
  });
  expect(found).toEqual({ lost: [], tooWide: 0, empty: [] });
}

it.each(routes.map(([pattern]) => pattern))(
  "/ui/%s loads without a fault and is accessible in both themes",
  async (pattern) => {
    const { page, faults } = await open(ui + (examples[pattern] ?? pattern));
    await page.getByRole("heading", { level: 1 }).waitFor();
    await page.waitForFunction(() => document.querySelector("[aria-busy=true]") === null);
    await expectAccessible(page);
    await expectFitsPhone(page);
    expect(faults).toEqual([]);
  },
);

it("lists every page for an admin, so each names a method that exists", async () => {
  const { page } = await open(ui);
  for (const { label } of navigation.flatMap(({ pages }) => pages))
    await page.getByRole("navigation").getByRole("link", { name: label }).first().waitFor();
});
