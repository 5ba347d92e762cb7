import { expect, it } from "vitest";
import { serveInRealTime } from "../../../server/test/harness.js";
import { open } from "./browser.js";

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
    await page.getByRole("heading", { name: "This page needs the role readonly, operator or admin" }).waitFor();
    await page.clock.fastForward(30_000);
    const text = await page.locator("main").innerText();
    expect(text).toContain("live:read");
    expect(text).not.toMatch(/Disconnected|Still loading/);
  }
});
