// An operator finds the workflows that are waiting at a step, and cancels them, or retries those that are parked.

import { expect, it } from "vitest";
import { serveInRealTime } from "../../../server/test/harness.js";
import { expectAccessible, open, patience } from "./browser.js";
import { serveDemo } from "./demo.js";
import { takeJob } from "./worker.js";

it("leads from a queue to its waiting steps, to their jobs, and to a bulk action for one step", async () => {
  const server = await serveDemo();
  for (const name of ["remind-1", "remind-22"]) {
    await server.rest.add("orders.fulfil");
    const job = await takeJob(server, "orders.fulfil");
    await job.suspend({ name, kind: "sleep", wait: { timeout_ms: 3_600_000 } });
  }
  const { page, faults } = await open(`${server.ui}queues/orders.fulfil`);
  await page.getByRole("tab", { name: "Scheduled 0" }).waitFor();
  await page.getByRole("tab", { name: "Waiting 3" }).waitFor();
  await page.getByRole("link", { name: "3 jobs are waiting at a step" }).click();
  await page.getByRole("link", { name: "remind-*" }).click();
  await page.getByText("2 matching jobs").waitFor();
  await page.goBack();

  await page.getByRole("button", { name: "Actions for the jobs at remind-* in orders.fulfil" }).click();
  await page.getByRole("menuitem", { name: "Cancel jobs" }).click();
  await page.getByRole("button", { name: "Cancel 2 jobs" }).click();
  await page.getByText("1 job is waiting at a step in orders.fulfil.").waitFor();
  expect((await server.rest.get("jobs/waiting-steps")).json.steps).toMatchObject([{ step: "delivery", jobs: 1 }]);
  expect(faults).toEqual([]);
});

it("leads from the overview to the parked workflows, and retries those of one error, and then all", async () => {
  const server = await serveInRealTime();
  const ids: string[] = [];
  for (const error of ["warehouse is down", "warehouse is down", "address is missing", "card is missing"]) {
    ids.push(await server.rest.add("orders"));
    const job = await takeJob(server, "orders");
    await job.run("charge", { undo: { queue: "refunds" } });
    await job.fail(error);
  }
  const { page, faults } = await open(`${server.url}/ui/`);
  await page.getByText("has 4 parked workflows").waitFor();
  await page.getByRole("link", { name: "View errors: orders" }).click();
  const row = page.getByRole("row").filter({ hasText: "warehouse is down" });
  await row.waitFor();
  await expectAccessible(page, { bothThemes: true });
  await row.getByRole("button", { name: "Retry 2 jobs" }).click();
  await page.getByRole("dialog").getByRole("button", { name: "Retry 2 jobs" }).click();

  const states = () => Promise.all(ids.map(async (id) => (await server.rest.job(id)).state));
  await expect.poll(states, patience).toEqual(["pending", "pending", "parked", "parked"]);
  await row.waitFor({ state: "detached" });
  await page.getByText("2 workflows are parked").waitFor();
  await page.getByRole("button", { name: "Retry all" }).click();
  await page.getByRole("dialog").getByRole("button", { name: "Retry 2 jobs" }).click();
  await expect.poll(states, patience).toEqual(Array(4).fill("pending"));
  expect(faults).toEqual([]);
});
