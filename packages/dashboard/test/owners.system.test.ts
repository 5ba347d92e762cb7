import type { Page } from "playwright-core";
import { beforeAll, expect, it } from "vitest";
import { cleanUps } from "../../../server/test/clean-up.js";
import { serveInRealTime, type TestServer } from "../../../server/test/harness.js";
import { Receiver } from "../../../server/test/receiver.js";
import { open } from "./browser.js";
import { choose, confirm } from "./steps.js";

const admin = "correct horse";
let server: TestServer;
let operator: string;

async function post(path: string, body: object, key = admin) {
  const { status, json } = await server.rest.post(path, body, { "x-api-key": key });
  expect(status, JSON.stringify(json)).toBeLessThan(300);
  return json;
}

beforeAll(async () => {
  server = await serveInRealTime({ "admin-password": admin, "webhook-allow-private": "true" });
  operator = (await post("auth/keys", { name: "olga", role: "operator" })).api_key;
});

async function openAs(key: string, path: string): Promise<Page> {
  const { page } = await open(`${server.url}/ui/${path}`);
  await page.getByLabel("API key or admin password").fill(key);
  await page.keyboard.press("Enter");
  return page;
}

/** The items of a row's menu that can be used. */
async function offered(page: Page, row: string): Promise<number> {
  await page.getByRole("button", { name: `Actions for ${row}`, exact: true }).click();
  await page.getByRole("menuitem").first().waitFor();
  const count = await page.getByRole("menuitem", { disabled: false }).count();
  await page.keyboard.press("Escape");
  return count;
}

it("an operator is offered no action on a webhook of the whole server", async () => {
  const receiver = await new Receiver().start();
  cleanUps.push(() => receiver.stop());
  receiver.behave = () => 500;
  const [shared, own] = [`${receiver.url}/shared`, `${receiver.url}/own`];
  const { id } = await post("webhooks", { url: shared, enabled: true, retry_limit: 1, all_namespaces: true });
  await post("webhooks", { url: own, enabled: false }, operator);
  await post(`webhooks/${id}/test`, {});
  const page = await openAs(operator, "webhooks");
  const again = page.getByRole("button", { name: /^Redeliver/ });
  await expect.poll(() => again.count()).toBeGreaterThan(1);
  expect(await offered(page, shared)).toBe(0);
  expect(await offered(page, own)).toBe(5);
  for (const button of await again.all()) expect(await button.getAttribute("title")).toContain("a server admin key");
});

it("a budget of the whole server is for admins, who change the one that they have chosen", async () => {
  const budget = { scope: "tag", target: "team:a" };
  await post("budgets", { ...budget, daily_usd: 2 }, operator);
  const page = await openAs(admin, "cost");
  await page.getByRole("button", { name: "Add budget" }).click();
  await page.getByRole("combobox", { name: "Applies to" }).selectOption(budget.scope);
  await page.getByLabel("Tag (for example").fill(budget.target);
  await page.getByLabel("Share between all namespaces").check();
  await page.getByLabel("Daily limit in USD").fill("1");
  await page.keyboard.press("Enter");
  await page.getByRole("dialog").waitFor({ state: "detached" });
  const theirs = await openAs(operator, "cost");
  await theirs.getByRole("table", { name: "Budgets" }).waitFor();
  expect(await theirs.getByText("tag team:a (whole server)").count()).toBe(1);
  expect(await offered(theirs, "tag team:a (whole server)")).toBe(0);
  expect(await offered(theirs, "tag team:a")).toBe(2);

  const budgets = async () => (await server.rest.get("budgets", { "x-api-key": admin })).json;
  await choose(page, "tag team:a (whole server)", "Edit");
  await page.getByLabel("Daily limit in USD").fill("3");
  await page.keyboard.press("Enter");
  await page.getByRole("dialog").waitFor({ state: "detached" });
  expect(await budgets()).toMatchObject([{ daily_usd: 3 }, { daily_usd: 2, namespace: "default" }]);
  await choose(page, "tag team:a (whole server)", "Delete");
  await confirm(page);
  expect(await budgets()).toMatchObject([{ daily_usd: 2 }]);
});

it("an operator is offered no role of another namespace, no grant beyond its own, and no other namespace", async () => {
  await post("namespaces", { name: "acme" });
  for (const name of ["theirs", "ours"])
    await post("auth/roles", { name, permissions: [{ resource: "jobs", actions: ["read"] }] });
  await post("auth/keys", { name: "app", role: "theirs", namespace: "acme" });
  const page = await openAs(operator, "roles");
  expect(await offered(page, "theirs")).toBe(0);
  await choose(page, "ours", "Edit");
  const dialog = page.getByRole("dialog");
  await dialog.waitFor();
  const isOff = (name: string) =>
    dialog.getByRole("group", { name, exact: true }).getByLabel("all changes").isDisabled();
  expect([await isOff("auth"), await isOff("jobs")]).toEqual([true, false]);
  // All that is offered is accepted.
  await dialog.evaluate((element) => {
    for (const box of element.querySelectorAll("input")) if (!box.checked) box.click();
  });
  await dialog.getByRole("button", { name: "Save role" }).click();
  await page.getByRole("status").getByText("Saved ours").waitFor();

  await page.getByRole("link", { name: "Namespaces" }).click();
  expect(await offered(page, "acme")).toBe(1); // Delete
  expect(await page.getByRole("button", { name: "default", exact: true }).count()).toBe(0);
});

it("a key that creates keys is offered none that could do more, or live longer", async () => {
  const permissions = [{ resource: "auth", actions: ["*"] }];
  await post("auth/roles", { name: "keymaker", permissions });
  const limits = { queue_scope: "emails.*", expires_at: "2099-01-01T00:00:00Z" };
  const page = await openAs((await post("auth/keys", { name: "k", role: "keymaker", ...limits })).api_key, "api-keys");
  await page.getByRole("button", { name: "Create key" }).click();
  await page.getByLabel("Name (shown").fill("made");
  await page.getByRole("combobox", { name: "Role" }).selectOption("keymaker");
  expect(await page.getByRole("option", { name: /^admin|Never/ }).count()).toBe(0);
  expect(await page.getByRole("link", { name: "Namespaces" }).count()).toBe(0);
  await page.getByRole("dialog").getByRole("button", { name: "Create key" }).click();
  await page.getByRole("status").getByText("Created made").waitFor();
});
