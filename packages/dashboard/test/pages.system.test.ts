import type { Page } from "playwright-core";
import { beforeAll, expect, it } from "vitest";
import { moved, routes } from "../src/routes.js";
import { navigation } from "../src/shell/navigation.js";
import { expectAccessible, open } from "./browser.js";
import { serveDemo } from "./demo.js";

let ui: string;
/** Addresses of routes with parameters. */
let examples: Readonly<Record<string, string>>;
beforeAll(async () => {
  const demo = await serveDemo();
  ui = demo.ui;
  const dead = (await demo.rest.post("jobs/search", { state: ["dead"], limit: 1 })).json.jobs[0].id;
  const [batch] = (await demo.rest.get("batches")).json.batches;
  const [worker] = (await demo.rest.get("workers")).json;
  examples = {
    "workers/:id": `workers/${worker.id}`,
    "queues/:name": "queues/emails.send",
    "limits/:name": "limits/tenant",
    "jobs/:id": `jobs/${dead}`,
    "batches/:id": `batches/${batch.id}`,
  };
});

/** Fails if a page is wider than its window, or has rows there without text or without their controls. */
async function expectFits(page: Page, width: number): Promise<void> {
  await page.setViewportSize({ width, height: 844 });
  const found = await page.evaluate(() => {
    const { scrollWidth, clientWidth } = document.documentElement;
    const rows = [...document.querySelectorAll<HTMLElement>("main [data-row]")];
    // biome-ignore lint/performance/useDomNodeTextContent: only text that is visible counts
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
  expect({ width, ...found }).toEqual({ width, lost: [], tooWide: 0, empty: [] });
}

/** Lists the column headings, times and statistics that are cut off, after setting every age to the widest possible one. */
function cutOff(page: Page): Promise<string[]> {
  return page.evaluate(() => {
    const ages = [...document.querySelectorAll("main [role=cell].n time")].map((time) => time.firstChild!);
    const texts = ages.map((age) => age.nodeValue);
    for (const age of ages) age.nodeValue = "48m 48s";
    const cells = document.querySelectorAll(
      "main :is([role=columnheader]:not(:has(.hidden)), [role=cell].n, .stat dd)",
    );
    const cut = [...cells].filter((cell) => cell.scrollWidth > cell.clientWidth);
    const found = cut.map((cell) => `${cell.closest("[aria-label]")?.ariaLabel}: ${cell.textContent}`);
    for (const [i, age] of ages.entries()) age.nodeValue = texts[i];
    return [...new Set(found)];
  });
}

/** Classes of the elements that have a transition or an animation, except the spinner, which only gets slower. */
async function moving(page: Page, reducedMotion: "reduce" | "no-preference"): Promise<string[]> {
  await page.emulateMedia({ reducedMotion });
  return await page.evaluate(() =>
    [...document.querySelectorAll("body :not(.spin)")]
      .filter((element) => {
        const { transitionDuration, animationDuration } = getComputedStyle(element);
        return /[1-9]/.test(transitionDuration + animationDuration);
      })
      .map((element) => element.classList.value),
  );
}

it.each(routes.map(([pattern]) => pattern))("/ui/%s loads without a fault and is accessible", async (pattern) => {
  const { page, faults } = await open(ui + (examples[pattern] ?? pattern));
  await page.getByRole("heading", { level: 1 }).waitFor();
  await page.waitForFunction(() => document.querySelector("[aria-busy=true]") === null);
  await expectAccessible(page, { bothThemes: true });
  expect.soft(await cutOff(page)).toEqual([]);
  // Beside the sidebar's labels, pages have the least room at these widths.
  for (const width of [1366, 1280, 1100]) {
    await expectFits(page, width);
    expect.soft({ width, cut: await cutOff(page) }).toEqual({ width, cut: [] });
  }
  expect(await moving(page, "no-preference")).not.toEqual([]);
  expect(await moving(page, "reduce")).toEqual([]);
  // These are the widths of a small laptop, of 200 % zoom, of a phone, and of 400 % zoom.
  for (const width of [1024, 720, 390, 320]) await expectFits(page, width);
  expect(faults).toEqual([]);
});

it("lists every page for an admin, so each names a method that exists", async () => {
  const { page } = await open(ui);
  await page.getByRole("button", { name: "Find a job, queue or page" }).click();
  for (const { label } of navigation.flatMap(({ pages }) => pages))
    await page.getByRole("option", { name: label }).first().waitFor();
});

it("leads from the addresses of Corvo v0.3 to their successors", async () => {
  const titles = { scheduled: "Jobs", "dead-letter": "Failures", held: "Inbox", events: "Live tail", sso: "Access" };
  const { page } = await open(`${ui}settings`);
  await page.getByRole("heading", { name: "Settings" }).waitFor();
  const visit = (path: string): void => {
    history.pushState(null, "", path);
    dispatchEvent(new PopStateEvent("popstate"));
  };
  for (const [old, title] of Object.entries(titles)) {
    await page.evaluate(visit, old);
    await page.getByRole("heading", { level: 1, name: title }).waitFor();
    await expect.poll(() => page.url()).toBe(ui + moved[old]);
  }
});

it("shows the focus and what is chosen with the colours of the system, which have no shadows", async () => {
  const { page } = await open(`${ui}settings`, { forcedColors: "active" });
  const outline = (name: string) =>
    page.getByRole("button", { name, exact: true }).evaluate((button) => getComputedStyle(button).outlineStyle);
  await page.getByRole("button", { name: "System" }).press("Tab");
  expect([await outline("System"), await outline("Light"), await outline("Dark")]).toEqual(["solid", "solid", "none"]);
});
