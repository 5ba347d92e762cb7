import type { Page } from "playwright-core";
import { expect, it } from "vitest";
import { serverVersion } from "../../../server/src/util/version.js";
import { serve, serveInRealTime } from "../../../server/test/harness.js";
import { open, patience } from "./browser.js";
import { startProxy } from "./proxy.js";

const subscribe = ".WorkerService/Subscribe";

/** Advances the clock of a page, and counts the requests that it begins. In the page, because a browser holds back a seventh request. */
async function requestsIn(page: Page, ms: number, pattern: RegExp): Promise<number> {
  const requests = await page.evaluateHandle((pattern) => {
    const [send, begun] = [fetch, [] as unknown[]];
    window.fetch = (address, options) => {
      if (pattern.test(String(address))) begun.push(address);
      return send(address, options);
    };
    return begun;
  }, pattern);
  await page.clock.runFor(ms);
  return await requests.evaluate((begun) => begun.length);
}

const setVisibility = (page: Page, value: "hidden" | "visible") =>
  page.evaluate((value) => {
    Object.defineProperty(document, "visibilityState", { value, configurable: true });
    document.dispatchEvent(new Event("visibilitychange", { bubbles: true }));
  }, value);

it("a hidden tab neither polls nor keeps a stream open, and misses no event", async () => {
  const { port, rest } = await serveInRealTime();
  await rest.add("before");
  const proxy = await startProxy(port);
  const { page } = await open(`${proxy.url}/ui/tail?q=enqueued`, { ownClock: true });
  await page.getByText("Waiting for events").waitFor();
  const queues = page.locator('[data-row] a[href*="queues/"]');
  await rest.add("first");
  await queues.getByText("first").waitFor();
  await setVisibility(page, "hidden");
  await expect.poll(() => proxy.open(subscribe), patience).toBe(0);
  expect(await requestsIn(page, 11_000, /./)).toBe(0);
  await rest.add("second");
  await setVisibility(page, "visible");
  await queues.getByText("second").waitFor();
  expect(await queues.allTextContents()).toEqual(["second", "first"]);

  // It skips what it could not keep anyway.
  await setVisibility(page, "hidden");
  await expect.poll(() => proxy.open(subscribe), patience).toBe(0);
  await rest.post("enqueue/batch", { jobs: Array(6000).fill({ queue: "flood" }) });
  await setVisibility(page, "visible");
  await page.getByText(/6,00\d events skipped/).waitFor();
});

it("shows the effect of an action at once, although the server has cached the state before it", async () => {
  // The server's clock stands still, so its cache never expires.
  const { url, rest } = await serve();
  await rest.add("mail");
  const { page } = await open(`${url}/ui/queues/mail`);
  await page.getByRole("button", { name: "Pause", exact: true }).click();
  await page.getByRole("button", { name: "Resume" }).waitFor();
});

it("a page follows the server, and tells when it is gone and back", async () => {
  const { port, rest } = await serveInRealTime();
  await rest.add("first");
  const proxy = await startProxy(port);
  const { page } = await open(`${proxy.url}/ui/queues`);
  await page.getByRole("link", { name: "first", exact: true }).waitFor();
  await rest.add("second");
  await page.getByRole("link", { name: "second", exact: true }).waitFor();
  proxy.connect(false);
  await page.getByRole("alert").getByText("Disconnected").waitFor();
  await page.getByRole("link", { name: "first", exact: true }).waitFor();
  await rest.add("third");
  proxy.connect(true);
  await page.getByRole("link", { name: "third", exact: true }).waitFor();
  await page.getByRole("alert").waitFor({ state: "detached" });
});

it("goes on after the server was started again, without signing in anew", async () => {
  const first = await serveInRealTime({ "admin-password": "correct horse" });
  const admin = { "x-api-key": "correct horse" };
  await first.rest.post("enqueue", { queue: "first" }, admin);
  // The address stays that of the proxy: another program may take a port that has become free.
  const proxy = await startProxy(first.port);
  const { page } = await open(`${proxy.url}/ui/queues`);
  await page.getByLabel("API key or admin password").fill("correct horse");
  await page.keyboard.press("Enter");
  await page.getByRole("link", { name: "first", exact: true }).waitFor();
  await first.stop();
  await page.getByRole("alert").getByText("Disconnected").waitFor();
  proxy.connect(false);
  const second = await serveInRealTime({ "admin-password": "correct horse" }, first.dir);
  proxy.moveTo(second.port);
  proxy.connect(true);
  await second.rest.post("enqueue", { queue: "second" }, admin);
  await page.getByRole("link", { name: "second", exact: true }).waitFor();
  await page.getByRole("link", { name: "first", exact: true }).waitFor();
});

it("asks for a key again as soon as the one in use is revoked", async () => {
  const { url, rest } = await serveInRealTime({ "admin-password": "correct horse" });
  const admin = { "x-api-key": "correct horse" };
  const { json: key } = await rest.post("auth/keys", { name: "ada", role: "operator" }, admin);
  const { page } = await open(`${url}/ui/queues`);
  const field = page.getByLabel("API key or admin password");
  await field.fill(key.api_key);
  await page.keyboard.press("Enter");
  await page.getByText("No queues yet").waitFor();
  const [{ key_hash }] = (await rest.get("auth/keys", admin)).json;
  expect((await rest.call("DELETE", "auth/keys", { key_hash }, admin)).status).toBe(200);
  await field.waitFor();
  expect(await page.getByText("No queues yet").count()).toBe(0);
});

it("a slow server gets no second call of a kind, and the frame of the page waits for none", async () => {
  const { port, rest } = await serveInRealTime();
  await rest.add("first");
  const proxy = await startProxy(port);
  const release = ["/SearchJobs", "/ListNamespaces", "/CountJobs"].map((path) => proxy.hold(path));
  const { page } = await open(`${proxy.url}/ui/jobs`, { ownClock: true });
  await page.getByRole("heading", { name: "Jobs", level: 1 }).waitFor();
  await page.getByRole("button", { name: "Add job" }).waitFor();
  await page.getByText("Still loading").waitFor();
  // The list, and what it is compared with.
  await expect.poll(() => proxy.total("/SearchJobs")).toBe(2);
  expect(await requestsIn(page, 11_000, /(Search|Count)Jobs$/)).toBe(0);
  for (const go of release) go();
  await page.getByText("1 job.").waitFor();
});

it("rows of jobs that no longer match show what has become of them", async () => {
  const { port, rest } = await serveInRealTime();
  const [held, deleted] = [await rest.add("followed"), await rest.add("followed"), await rest.add("followed")];
  const proxy = await startProxy(port);
  const { page } = await open(`${proxy.url}/ui/jobs?q=state:pending`);
  await page.locator(`[data-row="${held}"]`).getByText("no worker").waitFor();
  await rest.post(`jobs/${held}/hold`);
  await rest.call("DELETE", `jobs/${deleted}`);
  await page.locator(`[data-row="${held}"].gone`).getByText("held", { exact: true }).first().waitFor();
  await page.locator(`[data-row="${deleted}"].gone`).waitFor();
  expect(await page.locator("[data-row]:not(.gone)").count()).toBe(1);
});

it("an empty list of jobs shows the first one by itself", async () => {
  const { url, rest } = await serveInRealTime();
  const { page } = await open(`${url}/ui/jobs`);
  await page.getByText("No jobs yet").waitFor();
  await page.locator(`[data-row="${await rest.add("first")}"]`).waitFor();
});

it("the page of a job follows it until it is deleted", async () => {
  const { url, rest, rpc } = await serveInRealTime();
  const id = await rest.add("followed");
  const { page } = await open(`${url}/ui/jobs/${id}`);
  const state = page.locator(".answer .chip");
  await state.getByText("pending").waitFor();
  await page.getByRole("tab", { name: "Events 1" }).waitFor();
  const { fence } = await rpc.worker.fetch({ queues: ["followed"], workerId: "w" });
  await state.getByText("active").waitFor();
  await rpc.worker.ack({ jobId: id, fence });
  await state.getByText("completed").waitFor();
  await page.getByRole("heading", { name: /This job completed/ }).waitFor();
  await rest.call("DELETE", `jobs/${id}`);
  await page.getByText("This job was deleted").waitFor();
});

it("offers to load the pages again when they are of another version than the server", async () => {
  const { url } = await serveInRealTime();
  const { page } = await open(`${url}/healthz`);
  await page.route("**/index-*.js", async (route) => {
    const script = await (await route.fetch()).text();
    await route.fulfill({ contentType: "text/javascript", body: script.replaceAll(serverVersion, "0.0.1") });
  });
  await page.goto(`${url}/ui/queues`);
  await page
    .getByRole("alert")
    .getByText(`The server is now running version ${serverVersion}. This page is from version 0.0.1.`)
    .waitFor();
  await page.unrouteAll();
  await Promise.all([page.waitForEvent("load"), page.getByRole("button", { name: "Reload" }).click()]);
  await page.getByText("No queues yet").waitFor();
  expect(await page.getByRole("alert").count()).toBe(0);
});

it("offers to load the pages again when the server no longer has a page's script", async () => {
  const { url } = await serveInRealTime();
  const { page } = await open(`${url}/ui/queues`);
  await page.route("**/workers-*.js", (route) => route.fulfill({ status: 404 }));
  await page.getByRole("link", { name: "Workers", exact: true }).click();
  await page.getByText("A newer version of the dashboard is available.").waitFor();
});
