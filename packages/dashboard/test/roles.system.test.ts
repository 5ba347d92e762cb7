import { expect, it } from "vitest";
import { serveInRealTime } from "../../../server/test/harness.js";
import { expectAccessible, open } from "./browser.js";
import { choose } from "./steps.js";

/** Opens the page of the keys as an admin. */
async function openKeys(prepare: (post: (path: string, body: object) => Promise<unknown>) => Promise<unknown>) {
  const { url, rest } = await serveInRealTime({ "admin-password": "correct horse" });
  const admin = { "x-api-key": "correct horse" };
  await prepare((path, body) => rest.post(path, body, admin));
  const { page } = await open(`${url}/ui/api-keys`);
  await page.getByLabel("API key or admin password").fill("correct horse");
  await page.keyboard.press("Enter");
  return { page, keys: async () => (await rest.get("auth/keys", admin)).json };
}

it("somebody who may only read meets no refused call on any page, and sees why buttons are off", async () => {
  const { url, rest } = await serveInRealTime({ "admin-password": "correct horse" });
  const admin = { "x-api-key": "correct horse" };
  const made = await rest.post("auth/keys", { name: "looker", role: "readonly" }, admin);
  await rest.post("enqueue", { queue: "emails.send", payload: {} }, admin);
  const { page } = await open(`${url}/ui/`);
  await page.getByLabel("API key or admin password").fill(made.json.api_key);
  await page.keyboard.press("Enter");
  await page.getByRole("heading", { name: "Overview" }).waitFor();
  const refused: string[] = [];
  page.on("response", (response) => {
    if (response.status() >= 400) refused.push(`${response.status()} ${response.url()}`);
  });
  const rail = page.getByRole("navigation", { name: "Pages" });
  const names = await rail.getByRole("link").evaluateAll((links) => links.map((link) => link.getAttribute("title")));
  for (const name of names.filter((each) => each !== null)) {
    await rail.getByRole("link", { name }).click();
    await page.waitForFunction(() => document.querySelector("[aria-busy=true]") === null);
  }
  await page.goto(`${url}/ui/queues/emails.send`); // still signed in
  const pause = page.getByRole("button", { name: "Pause" });
  await pause.waitFor();
  expect(await pause.getAttribute("title")).toContain("queues:pause");
  expect(refused).toEqual([]);
  // The server decides, not the button.
  const answer = await page.evaluate(async () => {
    const headers = { "content-type": "application/json", "connect-protocol-version": "1" };
    const body = '{"name":"emails.send"}';
    return (await fetch("/corvo.v1.QueueService/PauseQueue", { method: "POST", headers, body })).status;
  });
  expect(answer).toBe(403);
});

it("tells somebody with an application's key which role the live pages need", async () => {
  const { url, rest } = await serveInRealTime({ "admin-password": "correct horse" });
  const made = await rest.post("auth/keys", { name: "shop", role: "app" }, { "x-api-key": "correct horse" });
  const { page } = await open(`${url}/ui/`, { ownClock: true });
  await page.getByLabel("API key or admin password").fill(made.json.api_key);
  await page.keyboard.press("Enter");
  await page.getByText("No live updates").waitFor();
  for (const path of ["", "queues", "workers"]) {
    await page.goto(`${url}/ui/${path}`);
    await page
      .getByRole("heading", { name: "This page needs the role readonly, on-call, operator or admin" })
      .waitFor();
    await page.clock.fastForward(30_000);
    const text = await page.locator("main").innerText();
    expect(text).toContain("live:read");
    expect(text).not.toMatch(/Disconnected|Still loading/);
  }
});

it("assigns a custom role to a key, removes it, and shows the key's credentials for SQS", async () => {
  const { page, keys } = await openKeys(async (post) => {
    await post("auth/keys", { name: "shop", role: "app" });
    await post("auth/roles", { name: "pauser", permissions: [{ resource: "queues", actions: ["pause"] }] });
  });
  await choose(page, "shop", "Assign a role");
  await page.getByLabel("Custom role").selectOption("pauser");
  await page.getByText("also gets queues:pause").waitFor();
  await expectAccessible(page);
  await page.getByRole("button", { name: "Assign role" }).click();
  await page.getByRole("cell", { name: "app, pauser" }).waitFor();
  expect(await keys()).toMatchObject([{ roles: ["pauser"] }]);
  await choose(page, "shop", "Remove the role pauser");
  await page.getByRole("cell", { name: "app", exact: true }).waitFor();
  expect(JSON.stringify(await keys())).not.toContain("pauser");
  await choose(page, "shop", "SQS credentials");
  await page.getByRole("button", { name: "Show credentials" }).click();
  await page.getByText(/^AWS_SECRET_ACCESS_KEY=\w{40}$/).waitFor();
});

it("creates one key with an expiry if the button is pressed again after a lost response", async () => {
  const { page, keys } = await openKeys(async () => {});
  await page.getByRole("button", { name: "Create key" }).click();
  await page.getByLabel("Name (shown").fill("shop");
  await page.getByLabel("Expires").selectOption("30");
  await page.route("**/SetApiKey", (route) => route.fetch().then(() => route.abort()));
  await page.locator("dialog .main").click();
  await page.getByRole("status").getByText("it will not be applied twice").waitFor();
  await page.unrouteAll();
  await page.locator("dialog .main").click();
  await page.getByRole("status").getByText("Created shop").waitFor();
  expect(await keys()).toMatchObject([{ name: "shop" }]);
});
