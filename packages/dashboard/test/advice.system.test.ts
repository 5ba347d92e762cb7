// The Failures page says what has become of an error's jobs, and offers only what can be done with them.
import type { Page } from "playwright-core";
import { expect, it } from "vitest";
import { serveInRealTime } from "../../../server/test/harness.js";
import { expectAccessible, open, patience } from "./browser.js";
import { takeJob } from "./worker.js";

const details = (page: Page) => page.getByRole("region", { name: "Selected error" });

it("counts the parked workflows of an error, and retries them", async () => {
  const server = await serveInRealTime();
  const ids = [await server.rest.add("orders"), await server.rest.add("orders")];
  for (const _ of ids) {
    const job = await takeJob(server, "orders");
    await job.run("charge", { undo: { queue: "refunds" } });
    await job.fail("warehouse is down");
  }
  const { page, faults } = await open(`${server.url}/ui/failures`);
  await details(page).getByText("2 workflows are parked. Fix the cause").waitFor();
  await page.getByText("This queue has no other completed jobs to compare with").waitFor();
  await expectAccessible(page);
  await page.getByRole("button", { name: "Retry 2 jobs" }).click();
  await page.getByRole("dialog").getByRole("button", { name: "Retry 2 jobs" }).click();
  await page.getByRole("status").getByText("2 jobs retried").waitFor();
  for (const id of ids) expect((await server.rest.job(id)).state).toBe("pending");
  expect(faults).toEqual([]);
});

it("offers no retry of a job that was retried as new", async () => {
  const server = await serveInRealTime();
  const id = await server.rest.add("orders");
  await (await takeJob(server, "orders")).fail("warehouse is down");
  expect((await server.rest.post(`jobs/${id}/retry`, { as_new: true })).status).toBe(200);
  const { page } = await open(`${server.url}/ui/failures`);
  await details(page).getByText("1 job is dead. 1 job cannot be retried here").waitFor();
  expect(await page.getByRole("button", { name: /^Retry/ }).count()).toBe(0);
});

it("counts the jobs that died of a rejection, although they have no error", async () => {
  const { url, rest } = await serveInRealTime();
  const id = await rest.add("refunds");
  for (const action of ["hold", "reject"]) await rest.post(`jobs/${id}/${action}`);
  const { page } = await open(`${url}/ui/failures`);
  await page.getByText("1 job is dead.").waitFor();
  await page.getByRole("link", { name: "all dead jobs" }).click();
  await page.getByLabel(`Select ${id}`).waitFor();
});

it("asks for no fix after a reviewer has rejected a question, and a retry asks it again", async () => {
  const server = await serveInRealTime();
  const id = await server.rest.add("replies");
  await (await takeJob(server, "replies")).suspend({
    name: "review/17",
    kind: "question",
    wait: { question: "Send?" },
  });
  await server.rest.post(`jobs/${id}/reject`, { hold_id: (await server.rest.job(id)).holds[0].id });
  const { fence } = await server.rest.take("replies");
  const failure = { fence, error: "A reviewer has said no.", reason: "rejected", failed_steps: ["review/17"] };
  expect((await server.rest.post(`fail/${id}`, { ...failure, final: true })).status).toBe(200);
  const { page } = await open(`${server.url}/ui/failures`);
  await details(page).getByText("there is nothing to fix. A retry asks again.").waitFor();
  await page.getByRole("button", { name: "Retry 1 job" }).click();
  await page.getByRole("dialog").getByRole("button", { name: "Retry 1 job" }).click();
  const question = async () => (await server.rest.get(`jobs/${id}/steps`)).json.steps[0].state;
  await expect.poll(question, patience).toBe("open");
});

it.each([390, 1280])("shows the end of each error at a width of %d", async (width) => {
  const server = await serveInRealTime();
  for (const status of [503, 422]) {
    await server.rest.add("mail");
    const error = `MailProviderError: the request to send a transactional message has failed with status ${status}`;
    await (await takeJob(server, "mail")).fail(error);
  }
  const { page } = await open(`${server.url}/ui/failures`, { viewport: { width, height: 800 } });
  for (const status of [503, 422]) {
    const cell = page.getByRole("cell", { name: `status ${status}` });
    expect(await cell.evaluate(({ scrollWidth, clientWidth }) => scrollWidth - clientWidth)).toBe(0);
  }
});

it("reports a spread action when it is stopped, also on another page", async () => {
  const server = await serveInRealTime();
  for (let n = 0; n < 3; n++) {
    await server.rest.add("mail");
    await (await takeJob(server, "mail")).fail("down");
  }
  const { page } = await open(`${server.url}/ui/failures`);
  await page.getByRole("button", { name: "Retry 3 jobs" }).click();
  await page.getByLabel("Minutes", { exact: true }).fill("600");
  await page.getByRole("dialog").getByRole("button", { name: "Retry 3 jobs" }).click();
  await page.getByRole("link", { name: "View progress" }).click();
  await page.getByRole("heading", { name: "Bulk operations", level: 1 }).waitFor();
  await server.rest.post(`bulk/${(await server.rest.get("bulk")).json[0].id}/cancel`);
  await page
    .getByRole("status")
    .getByText(/retried, \d unchanged because the operation was stopped/)
    .waitFor();
});
