// Takes screenshots of a server with sample data and busy workers.
//   node packages/dashboard/screenshots.mjs                  the images in docs/images
//   node packages/dashboard/screenshots.mjs FOLDER [PAGE…]   all pages, or the named ones, on a desktop and a phone
import { mkdirSync } from "node:fs";
import { root, withDemo } from "./demo-server.mjs";

const desktop = { viewport: { width: 1280, height: 800 } };
const phone = { viewport: { width: 390, height: 844 }, hasTouch: true, isMobile: true };
/** Long lists are cut off here. */
const heightMax = 2000;
const [folder, ...only] = process.argv.slice(2);

/** Returns the path below `/ui/` of each page, by name. */
async function allPages(url) {
  const api = async (path, body) => {
    const post = body && {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(body),
    };
    // On a busy machine, a search can run out of time while the sample data is still being indexed.
    for (let attempt = 1; ; attempt++) {
      const response = await fetch(`${url}/api/v1/${path}`, post);
      if (response.ok) return response.json();
      const failure = `${path}: ${response.status} ${await response.text()}`;
      if (attempt === 5) throw new Error(failure);
      console.warn(failure);
      await new Promise((resolve) => setTimeout(resolve, 2000));
    }
  };
  const job = async (filter, test = () => true) =>
    `jobs/${(await api("jobs/search", { ...filter, limit: 500 })).jobs.find(test).id}`;
  const plain = `queues limits jobs workflows failures schedules batches workers tail inbox cost cluster
    operations webhooks api-keys roles namespaces audit-logs settings`.split(/\s+/);
  return {
    overview: "",
    ...Object.fromEntries(plain.map((name) => [name, name])),
    queue: "queues/emails.send",
    "queue-settings": "queues/emails.send?tab=settings",
    "queue-with-groups": "queues/documents.summarize",
    "queue-with-workflows": "queues/orders.return",
    "waiting-jobs": "jobs?q=state:waiting",
    limit: "limits/tenant",
    "limited-job": await job({ limit_name: "tenant", limit_key: "acme", state: ["pending"] }),
    job: await job({ queue: "emails.send", state: ["completed"] }, ({ attempt }) => attempt > 1),
    run: await job({ queue: "orders.fulfil" }),
    "running-job": await job({ state: ["active"], queue: "videos.encode" }),
    "dead-job": await job({ state: ["dead"] }),
    "blocked-job": await job({ queue: "reports.generate" }, ({ payload }) => payload.part === "all"),
    worker: `workers/${(await api("workers"))[0].id}`,
    batch: `batches/${(await api("batches")).batches[0].id}`,
  };
}

await withDemo(async (url, browser) => {
  const pages = await allPages(url);
  mkdirSync(folder ?? `${root}docs/images`, { recursive: true });
  // Adding the sample data causes a spike in the rates. Let it pass before taking the images for the documentation.
  await new Promise((resolve) => setTimeout(resolve, folder === undefined ? 45_000 : 0));
  const page = await browser.newPage(desktop);
  const take = async (page, name, path) => {
    await page.goto(`${url}/ui/${pages[name]}`);
    await page.getByRole("heading", { level: 1 }).first().waitFor({ state: "attached" });
    await page.waitForFunction(() => document.querySelector("[aria-busy=true]") === null);
    // The documentation shows the dashboard as it looks with authentication turned on.
    if (folder === undefined) await page.locator(".banner").evaluate((banner) => (banner.style.display = "none"));
    await page.waitForTimeout(800);
    const size = page.viewportSize();
    if (folder !== undefined) {
      // The option `fullPage` would end the emulation of touch, and draw the phone's bar in the middle of the page.
      const height = await page.evaluate(() => document.documentElement.scrollHeight);
      await page.setViewportSize({ ...size, height: Math.min(height, heightMax) });
    }
    await page.screenshot({ path });
    await page.setViewportSize(size);
  };
  if (folder === undefined) {
    for (const [name, height] of Object.entries({ overview: 820, run: 820, workflows: 440 })) {
      await page.setViewportSize({ width: 1440, height });
      await take(page, name, `${root}docs/images/${name}.png`);
    }
    return;
  }
  const small = await browser.newPage(phone);
  for (const name of only.length > 0 ? only : Object.keys(pages))
    await Promise.all([
      take(page, name, `${folder}/${name}-desktop.png`),
      take(small, name, `${folder}/${name}-phone.png`),
    ]);
});
