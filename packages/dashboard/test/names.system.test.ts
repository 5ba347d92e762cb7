import { expect, it } from "vitest";
import { serveInRealTime } from "../../../server/test/harness.js";
import { copied, open } from "./browser.js";
import { choose } from "./steps.js";

it("commands and forms mean the namespace, the key and the queues that the page shows", async () => {
  const { url, rest } = await serveInRealTime({ "admin-password": "correct horse" });
  const acme = { "x-api-key": "correct horse", "x-corvo-namespace": "acme" };
  const hook = "https://example.com/h";
  await rest.post("auth/keys", { name: "ada", role: "worker" }, acme);
  await rest.post("webhooks", { url: hook, enabled: false, queues: ["eu, payments"], retry_limit: 7 }, acme);
  const { job_id } = (await rest.post("enqueue", { queue: "payments " }, acme)).json;
  await rest.post("enqueue", { queue: "pay*" }, acme);
  const { page } = await open(`${url}/ui/jobs?ns=acme`);
  await page.getByLabel("API key or admin password").fill("correct horse");
  await page.keyboard.press("Enter");
  const dialog = page.getByRole("dialog");
  const command = () => copied(page, () => dialog.getByRole("button", { name: "Copy as CLI command" }).click());
  const visit = (path: string) => page.goto(`${url}/ui/${path}?ns=acme`);

  expect(await copied(page, () => choose(page, "this page", "Copy export command"))).toBe(
    "corvo list -o ndjson -n acme > jobs.ndjson",
  );
  await page.getByTitle("pay*", { exact: true }).getByRole("checkbox").click();
  await page.getByText("1 matching job.").waitFor();

  await visit("workers");
  expect(await page.locator(".snippet code").innerText()).toBe("corvo run -q hello -n acme -- cat");

  await visit("api-keys");
  await choose(page, "ada", "Delete");
  const [{ key_hash }] = (await rest.get("auth/keys", acme)).json;
  expect(await command()).toBe(`corvo key revoke ${key_hash} -y -n acme`);

  await visit("webhooks");
  await choose(page, hook, "Edit");
  expect(await command()).toContain("--queue 'eu, payments' --retry-limit 7");
  await dialog.getByRole("button", { name: "Save" }).click();
  await dialog.waitFor({ state: "detached" });
  expect((await rest.get("webhooks", acme)).text).toContain(`"queues":["eu, payments"]`);

  await visit(`jobs/${job_id}`);
  await choose(page, "this page", "Duplicate");
  await dialog.getByRole("button", { name: "Add job" }).click();
  await dialog.waitFor({ state: "detached" });
  expect((await rest.get("queues", acme)).json).toContainEqual(
    expect.objectContaining({ name: "payments ", pending: 2 }),
  );
});
