// Two people handle one incident at the same time, and a worker records every side effect.
import type { Page } from "playwright-core";
import { expect, it } from "vitest";
import { serveInRealTime } from "../../../server/test/harness.js";
import { open, patience } from "./browser.js";

it("runs nothing twice and approves nothing unseen if two browsers act at once", async () => {
  const { url, rest, rpc } = await serveInRealTime();
  const effects: string[] = [];
  /** Runs the waiting jobs of a queue. `errorOf` returns the error of a job that fails. */
  const work = async (queue: string, errorOf: (n: number) => string = () => ""): Promise<void> => {
    const { pending } = (await rest.get(`queues/${queue}`)).json;
    const request = { queues: [queue], count: pending, worker_id: "w", timeout: 600 };
    for (const { job_id, payload } of pending > 0 ? (await rest.post("fetch/batch", request)).json.jobs : []) {
      const error = errorOf(payload.n);
      if (error === "") effects.push(`${queue} ${payload.n}`);
      await rest.post(error ? `fail/${job_id}` : `ack/${job_id}`, error ? { error, final: true } : {});
    }
  };
  const add = async (queue: string, length: number) => {
    const jobs = Array.from({ length }, (_, n) => ({ queue, payloadJson: JSON.stringify({ n }) }));
    return (await rpc.worker.enqueueBatch({ jobs })).jobIds;
  };
  const hold = (job_ids: string[]) => rest.post("jobs/bulk", { action: "hold", job_ids });
  const pages = [(await open(`${url}/ui`)).page, (await open(`${url}/ui`)).page];
  const both = (step: (page: Page) => Promise<unknown>) => Promise.all(pages.map(step));
  const confirm = async (page: Page): Promise<void> => {
    await page.locator("dialog .main").dblclick();
    await page.getByRole("dialog").waitFor({ state: "detached" });
  };
  const pendingIn = async (queue: string) => (await rest.get(`queues/${queue}`)).json.pending;

  // An outage hides some invalid input. The second person confirms when the first one's retry has already run.
  await add("mail", 30);
  await work("mail", (n) => (n < 24 ? "Service unavailable" : "Invalid recipient address"));
  await both(async (page) => {
    await page.goto(`${url}/ui/failures`);
    await page.getByRole("link", { name: "Service unavailable" }).first().click();
    await page.getByRole("button", { name: "Retry 24 jobs" }).click();
    await page.getByRole("dialog", { name: "Retry 24 jobs" }).waitFor();
  });
  await confirm(pages[0]);
  await expect.poll(() => pendingIn("mail"), patience).toBe(24);
  await work("mail");
  await confirm(pages[1]);

  // Both retry the ticked jobs of a broken deploy in the same moment.
  await add("invoices", 20);
  await work("invoices", (n) => (n % 2 === 0 ? "TypeError: total is not a function" : ""));
  await both(async (page) => {
    await page.goto(`${url}/ui/jobs?q=queue:invoices`);
    await page.getByLabel("Select all loaded jobs").click();
    await page.getByRole("region", { name: "Selected jobs" }).getByRole("button", { name: "Retry" }).click();
  });
  await both(confirm);
  await work("invoices");

  // Both approve 600 orders. One order gets another hold behind their dialogs, and more orders arrive.
  const orders = await add("orders", 600);
  await hold(orders);
  await both(async (page) => {
    await page.goto(`${url}/ui/jobs?q=queue:orders state:held`);
    await page.locator("[data-row] input").first().click();
    await page.getByRole("button", { name: "Select all matching jobs" }).click();
    await page.getByRole("button", { name: "Actions for the selected jobs" }).click();
    await page.getByRole("menuitem", { name: "Approve" }).click();
    await page.getByRole("dialog", { name: "Approve 600 jobs" }).waitFor();
  });
  await rest.post(`jobs/${orders[0]}/approve`);
  await hold([orders[0], ...(await add("orders", 5))]);
  await both(confirm);

  const isRunning = async () =>
    (await rest.get("bulk")).json.some((task: { status: string }) => task.status === "running");
  await expect.poll(isRunning, patience).toBe(false);
  for (const queue of ["mail", "invoices"]) await work(queue);
  expect(effects).toHaveLength(24 + 20);
  expect(new Set(effects).size).toBe(effects.length);
  expect((await rest.get("queues/orders")).json).toMatchObject({ pending: 599, held: 6 });
  expect((await rest.get("queues/mail")).json).toMatchObject({ dead: 6 });
});
