// A reviewer with many approvals decides on them from the inbox, and learns which ones need their own answers.
import { expect, it } from "vitest";
import { serveInRealTime, type TestServer } from "../../../server/test/harness.js";
import { expectAccessible, open } from "./browser.js";
import { takeJob } from "./worker.js";

async function hold({ rest }: TestServer, queue: string): Promise<string> {
  const id = await rest.add(queue);
  await rest.post(`jobs/${id}/hold`);
  return id;
}

async function ask(server: TestServer, queue: string): Promise<string> {
  await server.rest.add(queue);
  const job = await takeJob(server, queue);
  await job.suspend({ name: "review", kind: "question", wait: { question: "Ship it?" } });
  return job.id;
}

it("approves the counted jobs of the chosen queue, and says that it has skipped a question", async () => {
  const server = await serveInRealTime();
  const ids = [await hold(server, "orders"), await hold(server, "orders")];
  ids.push(await ask(server, "orders"), await hold(server, "refunds"));
  const { page, faults } = await open(`${server.url}/ui/inbox?queue=orders`);
  await page.getByText("Questions and budget reservations cannot be approved in bulk").waitFor();
  await page.getByRole("button", { name: "Approve all" }).click();
  const dialog = page.getByRole("dialog", { name: "Approve 2 jobs" });
  await dialog.getByText("This skips 1 job with a question").waitFor();
  await dialog.locator(".main:not([aria-disabled])").waitFor();
  await expectAccessible(page);
  ids.push(await hold(server, "orders"));
  await dialog.getByRole("button", { name: "Approve 2 jobs" }).click();
  await page.getByRole("status").getByText("2 jobs approved, 1 skipped (a question").waitFor();
  const states = await Promise.all(ids.map(async (id) => (await server.rest.job(id)).state));
  expect(states).toEqual(["pending", "pending", "held", "held", "held"]);
  expect(faults).toEqual([]);
});

it.each(["ticked", "matching"])("leads to the inbox if all %s jobs are questions", async (which) => {
  const server = await serveInRealTime();
  for (const queue of ["orders", "refunds"]) await ask(server, queue);
  const { page } = await open(`${server.url}/ui/jobs?q=state:held`);
  await page.getByLabel("Select all loaded jobs").click();
  if (which === "matching") await page.getByRole("button", { name: "Select all matching jobs" }).click();
  await page.getByRole("button", { name: "Approve" }).click();
  const dialog = page.getByRole("dialog", { name: "None of these jobs can be approved in bulk" });
  await dialog.getByText("This skips 2 jobs with a question").waitFor();
  await dialog.getByRole("link", { name: "in the inbox" }).click();
  await page.getByText("Questions and budget reservations cannot be approved in bulk").waitFor();
  expect(await page.getByRole("button", { name: "Approve all" }).count()).toBe(0);
});
