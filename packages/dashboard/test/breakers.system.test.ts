// Someone adds a circuit breaker after an outage, and watches and steers the next one.

import { beforeAll, expect, it } from "vitest";
import { serve, type TestServer } from "../../../server/test/harness.js";
import { expectAccessible, open } from "./browser.js";
import { answer, choose } from "./steps.js";

let server: TestServer;
beforeAll(async () => {
  server = await serve();
});

it.each([
  ["a new limit", "crm:sync", "crm-sync", "Add limit"],
  ["the queue's limit", "mail", "customer", "Save limit"],
])("the Failures page offers a circuit breaker in %s after many jobs have died", async (_, queue, name, action) => {
  if (name === "customer") await server.rest.call("PUT", "limits/customer", { queues: [queue], concurrency: 3 });
  for (let n = 0; n < 10; n++) {
    const id = await server.rest.add(queue, { max_retries: 1 });
    await server.rest.take(queue);
    await server.rest.post(`fail/${id}`, { error: "connection refused" });
  }
  await server.advance(1000);
  const { groups } = (await server.rest.get(`errors?queue=${queue}`)).json;
  const { page, faults } = await open(`${server.url}/ui/failures?group=${groups[0].id}`);
  const offer = page.getByRole("button", { name: "Add a circuit breaker" });
  await offer.click();
  await page.getByRole("dialog").getByRole("button", { name: action }).click();
  await offer.waitFor({ state: "detached" });
  const { queues, breaker, concurrency } = (await server.rest.get(`limits/${name}`)).json;
  expect([queues, breaker, concurrency]).toEqual([[queue], true, name === "customer" ? 3 : undefined]);
  expect(faults).toEqual([]);
});

it("adds a circuit breaker, shows its outage, keeps it in an edit, and probes and resets the key", async () => {
  const { page, faults } = await open(`${server.url}/ui/limits`);
  await page.getByRole("button", { name: "Add limit" }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByRole("textbox", { name: /^Queues/ }).fill("outage");
  await dialog.getByRole("checkbox", { name: /^Circuit breaker/ }).check();
  await dialog.getByRole("textbox", { name: "Failures in a row" }).fill("1");
  await expectAccessible(page);
  await answer(page, "provider");
  await page.getByRole("link", { name: "provider" }).click();
  const id = await server.rest.add("outage", { flow: { limits: [{ name: "provider", key: "acme" }] } });
  await server.rest.take("outage");
  await server.rest.post(`fail/${id}`, { error: "connection refused" });
  await page.getByText(/acme tripped at .* Latest error: connection refused/).waitFor();

  await page.getByRole("button", { name: "Edit limit" }).click();
  await dialog.getByRole("textbox", { name: /^Concurrency/ }).fill("4");
  await dialog.getByRole("button", { name: "Save limit" }).click();
  await page.getByText("4 at a time, with a circuit breaker").waitFor();
  expect((await server.rest.get("limits/provider")).json).toMatchObject({ breaker_failures: 1, tripped_keys: 1 });

  const acme = page.locator('[data-row="acme"]');
  await choose(page, "acme", "Probe now");
  await acme.getByText("tripped, probe due").waitFor();
  await choose(page, "acme", "Reset circuit breaker");
  await acme.getByText("open").waitFor();
  expect(faults).toEqual([]);
});
