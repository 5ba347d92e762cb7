// The measurements of `npm run bench:dashboard`.
import { setTimeout as sleep } from "node:timers/promises";
import { withDemo } from "./demo-server.mjs";

const desk = { viewport: { width: 1440, height: 900 } };
const quantile = (values, share) => values.toSorted((a, b) => a - b)[Math.ceil(values.length * share) - 1];
const table = (rows) => `${["| measure | result | must | aim |", "|---|---|---|---|", ...rows].join("\n")}\n`;

/** Resolves with a table in Markdown. */
export async function measure({ runs, inputs }) {
  const rows = [];
  await withDemo(async (url, browser) => {
    const loads = [];
    for (let run = 0; run < runs; run++) loads.push(Math.round(await coldLoad(url, browser)));
    const spread = `${Math.min(...loads)} to ${Math.max(...loads)}`;
    rows.push(
      `| overview usable on a cold load, CPU slowed 4x | ${quantile(loads, 0.5)} ms (${spread}) | 1,500 | 800 |`,
    );
    const { delays, frames, busy, leftOut, rate } = await inputsInFlood(url, browser, inputs);
    rows.push(
      `| input to next paint at 1,000 events a second, p98 | ${quantile(delays, 0.98)} ms | 200 | 50 |`,
      `| frames a second meanwhile | ${Math.round(frames)} | 55 | 60 |`,
      `| main thread busy meanwhile | ${Math.round(busy * 100)} % | 60 | |`,
      `\n${Math.round(rate)} jobs were added a second. The tail says: ${leftOut}`,
    );
  });
  return table(rows);
}

/** Measures the server's processor time with and without ten tabs, while 1,000 queues change. Resolves with a table. */
export async function measureLoad() {
  const rows = [];
  const paths = ["", "", "", "queues", "queues", "queues", "queues/load-1", "jobs", "workers", "failures"];
  const measureWith = async (url, browser) => {
    const jobs = Array.from({ length: 1000 }, (_, i) => ({ queue: `load-${i}` }));
    await enqueue(url, jobs);
    const without = await coreShare(url, jobs);
    // A headless browser treats every tab as visible, so all of them poll.
    const context = await browser.newContext(desk);
    for (const path of paths) await (await context.newPage()).goto(`${url}/ui/${path}`);
    const page = await context.newPage();
    const startMs = performance.now();
    await page.goto(`${url}/ui/queues`);
    await page.locator("[data-row]").first().waitFor();
    const openMs = performance.now() - startMs;
    await page.close();
    await sleep(10_000); // The server compiles the code that polls use.
    const percent = 100 * ((await coreShare(url, jobs)) - without);
    rows.push(
      `| ten visible tabs and 1,000 queues, share of a core | ${percent.toFixed(1)} % | 10 | |`,
      `| the list of queues opens in one more tab | ${Math.round(openMs)} ms | 1,500 | |`,
    );
  };
  await withDemo(measureWith, { seed: false });
  return table(rows);
}

/** Returns the share of a core that the server uses in 20 seconds, in which each queue gets a job. */
async function coreShare(url, jobs) {
  const seconds = async () => {
    const metrics = await (await fetch(`${url}/metrics`)).text();
    return Number(/^process_cpu_seconds_total (\S+)/m.exec(metrics)[1]);
  };
  const [before, startMs] = [await seconds(), performance.now()];
  for (let at = 0; at < jobs.length; at += 50) await Promise.all([enqueue(url, jobs.slice(at, at + 50)), sleep(1000)]);
  return ((await seconds()) - before) / ((performance.now() - startMs) / 1000);
}

async function enqueue(url, jobs) {
  const request = { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify({ jobs }) };
  const response = await fetch(`${url}/corvo.v1.WorkerService/EnqueueBatch`, request);
  const text = await response.text();
  if (!response.ok) throw new Error(`the server has rejected jobs: ${text}`);
}

/** Milliseconds from the start of the navigation until the numbers of the overview are painted, with nothing in the cache. */
async function coldLoad(url, browser) {
  const page = await browser.newPage(desk);
  const session = await page.context().newCDPSession(page);
  await session.send("Emulation.setCPUThrottlingRate", { rate: 4 });
  await page.addInitScript(() => {
    window.usable = new Promise((resolve) => {
      const watcher = new MutationObserver(() => {
        if (document.querySelector(".stats dd") === null) return;
        watcher.disconnect();
        requestAnimationFrame(() => setTimeout(() => resolve(performance.now())));
      });
      watcher.observe(document, { childList: true, subtree: true });
    });
  });
  await page.goto(`${url}/ui/`, { waitUntil: "commit" });
  const ms = await page.evaluate(() => window.usable);
  await page.close();
  return ms;
}

/** Types in the filter of the live tail, clicks and scrolls. The browser measures each input, in steps of 8 ms from 16 on. */
async function inputsInFlood(url, browser, inputs) {
  const page = await browser.newPage(desk);
  await page.goto(`${url}/ui/tail`);
  const stop = flood(url);
  await page.locator('[role=table][aria-rowcount="5000"]').waitFor(); // as many as the page keeps
  await page.evaluate(watchInputs);
  await page.getByLabel("Filter").focus();
  const busyShare = await watchThread(page);
  for (let i = 0; i < inputs; i++) {
    // All events of the flood match each of these filters, so the list stays long.
    if (i % 5 === 4) await page.getByLabel("Filter").click();
    else await page.keyboard.press(["f", "l", "Backspace", "Backspace"][i % 5]);
    await page.mouse.wheel(0, i % 10 < 5 ? 20 : -20);
    await sleep(100);
  }
  const { slow, frames } = await page.evaluate(() => window.watched());
  const busy = await busyShare();
  const leftOut = await page.locator(".answer").textContent();
  const delays = [...slow, ...Array(Math.max(0, inputs - slow.length)).fill(16)];
  return { delays, frames, busy, leftOut, rate: await stop() };
}

/** Returns a function that tells the share of the time since then in which the thread of the page has computed. */
async function watchThread(page) {
  const session = await page.context().newCDPSession(page);
  await session.send("Performance.enable", { timeDomain: "threadTicks" });
  const seconds = async () => {
    const { metrics } = await session.send("Performance.getMetrics");
    return metrics.find(({ name }) => name === "TaskDuration").value;
  };
  const [before, startMs] = [await seconds(), performance.now()];
  return async () => ((await seconds()) - before) / ((performance.now() - startMs) / 1000);
}

/** Runs in the page. */
function watchInputs() {
  const slow = new Map();
  new PerformanceObserver((list) => {
    for (const { interactionId: id, duration } of list.getEntries())
      if (id > 0) slow.set(id, Math.max(duration, slow.get(id) ?? 0));
  }).observe({ type: "event", durationThreshold: 16 });
  const startMs = performance.now();
  let frames = 0;
  const count = () => requestAnimationFrame(() => count(frames++));
  count();
  window.watched = () => ({ slow: [...slow.values()], frames: (frames * 1000) / (performance.now() - startMs) });
}

/** Adds 1,000 jobs a second until the returned function is called, which resolves with the rate that was reached. */
function flood(url) {
  const startMs = performance.now();
  let isOver = false;
  const sending = (async () => {
    let added = 0;
    while (!isOver) {
      await enqueue(url, Array(50).fill({ queue: "flood" }));
      added += 50;
      await sleep(Math.max(0, startMs + added - performance.now()));
    }
    return (added * 1000) / (performance.now() - startMs);
  })();
  return () => {
    isOver = true;
    return sending;
  };
}
