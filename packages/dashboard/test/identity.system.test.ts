import type { Page } from "playwright-core";
import { beforeAll, expect, it } from "vitest";
import { serveInRealTime, type TestServer } from "../../../server/test/harness.js";
import { open } from "./browser.js";

const admin = { "x-api-key": "correct horse" };
const keys: Record<string, string> = {};
let server: TestServer;
let ui: string;

const as = (name: string) => ({ "x-api-key": keys[name] });

beforeAll(async () => {
  server = await serveInRealTime({ "admin-password": "correct horse" });
  ui = `${server.url}/ui/`;
  const users = { alice: ["admin", "acme"], bob: ["admin", "beta"], will: ["worker", "beta"] };
  for (const [name, [role, namespace]] of Object.entries(users))
    keys[name] = (await server.rest.post("auth/keys", { name, role, namespace }, admin)).json.api_key;
  const { json } = await server.rest.post("enqueue", { queue: "mail", payload: { card: "4111" } }, as("alice"));
  await server.rest.post(`jobs/${json.job_id}/hold`, {}, as("alice"));
});

const keyField = (page: Page) => page.getByLabel("API key or admin password");
const user = (page: Page, name: string) => page.getByTitle("Sign out").getByText(name);

async function signIn(page: Page, name: string): Promise<void> {
  await keyField(page).fill(keys[name]);
  await page.keyboard.press("Enter");
  await user(page, name).waitFor();
}

async function secondTab(first: Page, path: string): Promise<Page> {
  const page = await first.context().newPage();
  await page.goto(ui + path);
  return page;
}

/** Does something after which these tabs have to load the first page again. */
async function replacing(tabs: Page[], action: () => Promise<void>): Promise<void> {
  await Promise.all([...tabs.map((tab) => tab.waitForEvent("load")), action()]);
  for (const tab of tabs) await expect.poll(() => tab.url()).toBe(ui);
}

it("after a sign-out, no tab has anything of the last user", async () => {
  const { page } = await open(`${ui}queues/mail`);
  await signIn(page, "alice");
  const other = await secondTab(page, "inbox");
  await other.getByText("4111").first().waitFor();
  await page.getByRole("button", { name: "Pause", exact: true }).click();
  await page.getByRole("button", { name: "Undo" }).waitFor();
  await replacing([page, other], () => user(page, "alice").click());
  await keyField(other).waitFor();
  await signIn(page, "will");
  await user(other, "will").waitFor();
  expect(await page.getByRole("button", { name: "Undo" }).count()).toBe(0);
  await other.goto(`${ui}inbox`);
  await other.getByRole("heading", { name: "Inbox", level: 1 }).waitFor();
  expect(await other.locator("body").innerText()).not.toMatch(/4111|mail/);
});

it("a page goes on when its user signs in again, and gives way to another user", async () => {
  const { page } = await open(`${ui}queues/mail`);
  await signIn(page, "alice");
  await page.context().clearCookies();
  await page.evaluate(() => document.dispatchEvent(new Event("visibilitychange", { bubbles: true })));
  await signIn(page, "alice");
  await expect.poll(() => page.url()).toBe(`${ui}queues/mail`);
  await page.context().clearCookies();
  const other = await secondTab(page, "queues");
  await replacing([page], () => signIn(other, "bob"));
  await user(page, "bob").waitFor();
  await expect.poll(() => other.url()).toBe(`${ui}queues`);
});

it("a page that has not heard of another user neither reads nor changes their namespace", async () => {
  const { page } = await open(`${ui}api-keys`, { ownClock: true });
  await signIn(page, "alice");
  const table = page.getByRole("table", { name: "Keys" });
  await table.waitFor();
  await page.request.post(`${server.url}/api/v1/auth/session`, { data: { key: keys.bob } });
  await page.clock.fastForward(30_000);
  await page.getByRole("alert").getByText("only works in the namespace beta").waitFor();
  expect(await table.count()).toBe(0);
  await page.getByRole("button", { name: "Create key" }).click();
  await page.getByRole("dialog").getByLabel("Name").fill("for acme");
  await replacing([page], () => page.getByRole("dialog").getByRole("button", { name: "Create key" }).click());
  await user(page, "bob").waitFor();
  expect((await server.rest.get("auth/keys", admin)).text).not.toContain("for acme");
});
