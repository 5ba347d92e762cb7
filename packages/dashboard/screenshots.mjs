// Takes pictures of a server with sample data and busy workers.
//   node packages/dashboard/screenshots.mjs            those of the README, after three minutes of work
//   node packages/dashboard/screenshots.mjs FOLDER     all pages, on a desk and a phone, light and dark
import { mkdirSync } from "node:fs";
import { root, withDemo } from "./demo-server.mjs";

const desk = { viewport: { width: 1440, height: 900 } };
const phone = { viewport: { width: 390, height: 844 }, hasTouch: true, isMobile: true };
const [folder] = process.argv.slice(2);

/** Paths below `/ui/`. */
async function allPages(url) {
  const body = JSON.stringify({ state: ["dead"], limit: 1 });
  const headers = { "content-type": "application/json" };
  const found = await fetch(`${url}/api/v1/jobs/search`, { method: "POST", headers, body });
  const [{ id }] = (await found.json()).jobs;
  return [
    ...["", "queues", "queues/emails.send", "jobs", `jobs/${id}`, "failures", "schedules", "workers", "tail", "inbox"],
    ...[
      "runs",
      "cost",
      "cluster",
      "operations",
      "webhooks",
      "api-keys",
      "roles",
      "namespaces",
      "audit-logs",
      "settings",
    ],
  ];
}

async function picturesWanted(url) {
  if (folder === undefined)
    return [
      { file: `${root}docs/images/overview.png`, path: "?range=15m", ...desk, colorScheme: "light" },
      { file: `${root}docs/images/jobs.png`, path: "jobs", ...desk, colorScheme: "dark" },
    ];
  const pages = await allPages(url);
  return Object.entries({ desk, phone }).flatMap(([size, device]) =>
    ["light", "dark"].flatMap((colorScheme) =>
      pages.map((path) => {
        const name = path.replace(/^jobs\/.*/, "job").replaceAll("/", "-") || "overview";
        return { file: `${folder}/${name}-${size}-${colorScheme}.png`, path, colorScheme, ...device };
      }),
    ),
  );
}

/** Pictures that are taken at the same time. */
const atOnce = 4;

await withDemo(async (url, browser) => {
  await new Promise((resolve) => setTimeout(resolve, folder === undefined ? 180_000 : 20_000));
  mkdirSync(folder ?? `${root}docs/images`, { recursive: true });
  const wanted = await picturesWanted(url);
  const take = async () => {
    for (let next = wanted.shift(); next !== undefined; next = wanted.shift()) {
      const { file, path, ...look } = next;
      const page = await browser.newPage(look);
      await page.goto(`${url}/ui/${path}`);
      await page.getByRole("heading", { level: 1 }).first().waitFor();
      await page.waitForFunction(() => document.querySelector("[aria-busy=true]") === null);
      await page.waitForTimeout(1000);
      await page.screenshot({ path: file });
      await page.close();
    }
  };
  await Promise.all(Array.from({ length: atOnce }, take));
});
