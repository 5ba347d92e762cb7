import type { Page } from "playwright-core";
import { expect, it } from "vitest";
import { serverVersion } from "../../../server/src/util/version.js";
import { serveInRealTime } from "../../../server/test/harness.js";
import { open, patience } from "./browser.js";
import { startProxy } from "./proxy.js";

const watch = ".LiveService/Watch";

/** Advances the clock of a page, and counts the searches that it begins. In the page, because a browser holds back a seventh request. */
async function searchesIn(page: Page, ms: number): Promise<number> {
  const searches = await page.evaluateHandle(() => {
    const [send, begun] = [fetch, [] as unknown[]];
    window.fetch = (address, options) => {
      if (/(Search|Count)Jobs$/.test(String(address))) begun.push(address);
      return send(address, options);
    };
    return begun;
  });
  await page.clock.runFor(ms);
  return await searches.evaluate((begun) => begun.length);
}

it("eight tabs share one stream, and go on when the first is closed", async () => {
  const { port, rest } = await serveInRealTime();
  await rest.add("first");
  const proxy = await startProxy(port);
  const { page: first } = await open(`${proxy.url}/ui/queues`);
  const context = first.context();
  const others = await Promise.all(Array.from({ length: 7 }, () => context.newPage()));
  await Promise.all(others.map((page) => page.goto(`${proxy.url}/ui/queues`)));
  for (const page of [first, ...others]) await page.getByRole("link", { name: "first", exact: true }).waitFor();
  await expect.poll(() => proxy.open(watch), patience).toBe(1);
  await first.close();
  await rest.add("second");
  for (const page of others) await page.getByRole("link", { name: "second", exact: true }).waitFor();
  await expect.poll(() => proxy.open(watch), patience).toBe(1);
});

it("an idle page sends nothing, and tells when the server is gone and back", async () => {
  const { port, rest } = await serveInRealTime();
  await rest.add("first");
  const proxy = await startProxy(port);
  const { page } = await open(`${proxy.url}/ui/queues`);
  await page.getByRole("link", { name: "first", exact: true }).waitFor();
  await expect.poll(() => proxy.total("/ListNamespaces")).toBe(1); // the frame asks once
  const before = proxy.total("");
  await rest.add("second");
  await page.getByRole("link", { name: "second", exact: true }).waitFor();
  expect(proxy.total("")).toBe(before);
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
  expect(await searchesIn(page, 11_000)).toBe(0);
  for (const go of release) go();
  await page.getByText("1 job.").waitFor();
});

it("rows of jobs follow the stream, without a search", async () => {
  const { port, rest } = await serveInRealTime();
  const [held, deleted] = [await rest.add("followed"), await rest.add("followed"), await rest.add("followed")];
  const proxy = await startProxy(port);
  const { page } = await open(`${proxy.url}/ui/jobs?q=state:pending`);
  await page.locator(`[data-row="${held}"]`).getByText("no worker").waitFor();
  await page.route("**/SearchJobs", (route) => route.abort());
  await rest.post(`jobs/${held}/hold`);
  await rest.call("DELETE", `jobs/${deleted}`);
  await page.locator(`[data-row="${held}"].gone`).getByText("held", { exact: true }).first().waitFor();
  await page.locator(`[data-row="${deleted}"].gone`).waitFor();
  expect(await page.locator("[data-row]:not(.gone)").count()).toBe(1);
});

it("a list of jobs searches again only after the stream has shown a change", async () => {
  const { url, rest } = await serveInRealTime();
  const { page } = await open(`${url}/ui/queues`, { ownClock: true });
  await page.getByText("No queues yet").waitFor();
  await page.getByRole("link", { name: "Jobs", exact: true }).click();
  await page.getByText("No jobs yet").waitFor();
  expect(await searchesIn(page, 11_000)).toBe(0);
  await page.locator(`[data-row="${await rest.add("first")}"]`).waitFor();
});

it("the tail says that it waits only when no event can be missed, and shows none twice when a tab opens", async () => {
  const { port, rest } = await serveInRealTime();
  const proxy = await startProxy(port);
  const connect = proxy.hold(watch);
  const { page } = await open(`${proxy.url}/ui/tail?q=enqueued`);
  await page.getByRole("main").getByText("Connecting").waitFor();
  connect();
  await page.getByText("Waiting for events").waitFor();
  const queues = page.locator('[data-row] a[href*="queues/"]');
  await rest.add("first");
  await queues.getByText("first").waitFor();

  // The old stream goes on while the one for both tabs is on its way.
  const [streams, replace] = [proxy.total(watch), proxy.hold(watch)];
  const other = await page.context().newPage();
  await other.goto(`${proxy.url}/ui/queues`);
  await expect.poll(() => proxy.total(watch)).toBeGreaterThan(streams);
  await rest.post(`jobs/${await rest.add("second")}/hold`, { note: "look" });
  await page.getByRole("link", { name: /Inbox.*1/ }).waitFor();
  replace();
  await expect.poll(() => proxy.open(watch)).toBe(1);
  await rest.add("third");
  await queues.getByText("third").waitFor();
  expect(await queues.allTextContents()).toEqual(["third", "second", "first"]);
});

it("the page of a job follows it without asking from time to time, until it is deleted", async () => {
  const { url, rest, rpc } = await serveInRealTime();
  const id = await rest.add("followed");
  const { page } = await open(`${url}/healthz`);
  await page.addInitScript("window.setInterval = () => 0"); // nothing is polled
  await page.goto(`${url}/ui/jobs/${id}`);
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
