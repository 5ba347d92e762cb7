// An operator finds the workflows that are waiting at a step, and cancels them, on the sample data.

import { expect, it } from "vitest";
import { open } from "./browser.js";
import { serveDemo } from "./demo.js";

it("leads from a queue to its waiting steps, to their jobs, and to a bulk action for one step", async () => {
  const server = await serveDemo();
  for (const name of ["remind-1", "remind-22"]) {
    await server.rest.add("orders.fulfil");
    const { job_id, fence } = await server.rest.take("orders.fulfil");
    const steps = [{ name, wait: { timeout_ms: 3_600_000 } }];
    await server.rest.post("steps", { updates: [{ job_id, fence, steps, suspend: { steps: [name] } }] });
  }
  const { page, faults } = await open(`${server.ui}queues/orders.fulfil`);
  await page.getByRole("tab", { name: "Scheduled 0" }).waitFor();
  await page.getByRole("tab", { name: "Suspended 3" }).waitFor();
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
