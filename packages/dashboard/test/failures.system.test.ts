import { beforeAll, expect, it } from "vitest";
import { serveInRealTime, type TestServer } from "../../../server/test/harness.js";
import { expectAccessible, open } from "./browser.js";
import { confirm } from "./steps.js";

const failed = 300;
let server: TestServer;
let ids: string[];
beforeAll(async () => {
  server = await serveInRealTime();
  const jobs = Array.from({ length: failed }, (_, n) => ({ queue: "mail", maxRetries: 1, payloadJson: `{"n":${n}}` }));
  ids = (await server.rpc.worker.enqueueBatch({ jobs })).jobIds;
  await failAll(failed);
});

/** Fails the jobs that wait. */
async function failAll(waiting: number): Promise<void> {
  for (let left = waiting; left > 0;) {
    const { jobs } = await server.rpc.worker.fetchBatch({ queues: ["mail"], count: 100, workerId: "w" });
    left -= jobs.length;
    for (const { jobId, fence } of jobs)
      await server.rpc.worker.fail({ jobId, fence, error: `SMTP 535 auth failed for u${fence}@example.com` });
  }
}

async function killIn(queue: string, error: string): Promise<string> {
  await server.rest.add(queue, { max_retries: 1 });
  const { jobId, fence } = await server.rpc.worker.fetch({ queues: [queue], workerId: "w" });
  await server.rpc.worker.fail({ jobId, fence, error });
  return jobId;
}

const dead = async (): Promise<number> => (await server.rest.post("jobs/search", { state: ["dead"] })).json.total;

it("retries 300 failures of one cause after a canary, exactly those that were counted", async () => {
  const { page } = await open(`${server.url}/ui/failures`);
  await page.getByRole("button", { name: `Retry up to ${failed} jobs` }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByText("Jobs counted").waitFor();
  // Much at once: the focus is on Cancel, and Enter does not start it.
  expect(await dialog.getByRole("button", { name: "Cancel" }).evaluate((it) => it === document.activeElement)).toBe(
    true,
  );
  await dialog.getByRole("textbox", { name: "Note" }).focus();
  await page.keyboard.press("Enter");
  expect(await dead()).toBe(failed);

  // One more dies after the count. It is not touched.
  const late = await server.rest.add("mail", { max_retries: 1 });
  await failAll(1);
  await dialog.getByRole("button", { name: "Retry one job first" }).click();
  const canary = await server.rpc.worker.fetch({ queues: ["mail"], workerId: "w" });
  expect(ids).toContain(canary.jobId);
  await server.rpc.worker.ack({ jobId: canary.jobId, fence: canary.fence });
  await dialog.getByText("You can now retry the rest").waitFor();
  await dialog.getByRole("textbox", { name: "Note" }).fill("new password, INC-4412");
  await dialog.locator(".foot .main:not([aria-disabled])").waitFor();
  await expectAccessible(page);
  await dialog.getByRole("button", { name: `Retry ${failed - 1} jobs` }).click();
  await dialog.waitFor({ state: "detached" });
  const skipped = "1 skipped (already retried, unable to continue, or changed in the meantime)";
  await page.getByRole("region", { name: "Notification" }).getByText(`299 jobs retried, ${skipped}`).waitFor();
  await page.getByRole("link", { name: "View operations" }).click();
  await page.getByText(`299 changed, ${skipped}`).waitFor();
  await page.goBack();
  await expect.poll(dead).toBe(1);
  expect((await server.rest.job(late)).state).toBe("dead");
  // The canary did not run twice.
  expect((await server.rest.job(canary.jobId)).state).toBe("completed");
  const { json } = await server.rest.get(`cluster/events?job_ids=${ids[7]}&types=retried`);
  expect(json.events.at(-1).reason).toBe("new password, INC-4412");
  // Jobs that were retried do not count as dead.
  await server.rest.post(`jobs/${late}/retry`);
  await page.getByText("There are no dead jobs.").waitFor();
  await page.getByText("There are no dead or parked jobs with this error").waitFor();
  await page.getByRole("button", { name: "Mark as resolved" }).click();
  await expect.poll(async () => (await server.rest.get("errors")).json.groups[0].state).toBe("resolved");
});

it("moves the dead jobs of one cause and deletes those of another, and leaves the rest", async () => {
  const died: string[] = [];
  for (const error of ["no paper", "no paper", "no ink", "no ink", "lid is open"])
    died.push(await killIn("print", error));
  await expect
    .poll(async () => (await server.rest.post("jobs/search", { queue: "print", state: ["dead"] })).json.total)
    .toBe(5);
  const queues = () => Promise.all(died.map(async (id) => (await server.rest.get(`jobs/${id}`)).json.queue ?? "gone"));
  const { page } = await open(`${server.url}/ui/failures`);
  const start = async (cause: string, action: string): Promise<void> => {
    await page.getByRole("table").getByRole("link", { name: cause }).click();
    await page.locator(".trace", { hasText: cause }).waitFor();
    await page.getByRole("button", { name: action, exact: true }).click();
    await page.getByRole("heading", { name: `${action} 2 jobs` }).waitFor();
  };
  await start("no paper", "Move");
  const dialog = page.getByRole("dialog");
  await dialog.getByLabel("Destination queue").fill("attic");
  await dialog.locator(".foot .main:not([aria-disabled])").click();
  await dialog.waitFor({ state: "detached" });
  await expect.poll(queues).toEqual(["attic", "attic", "print", "print", "print"]);
  await start("no ink", "Delete");
  await confirm(page);
  await expect.poll(queues).toEqual(["attic", "attic", "gone", "gone", "print"]);
});

it("shows the messages of a group, and retries only the jobs with one of them", async () => {
  const errors = ['no route to "10.0.0.1"', 'no route to "10.0.0.1"', 'no route to "10.0.0.2"'];
  const died: string[] = [];
  for (const error of errors) died.push(await killIn("routes", error));
  const { page, faults } = await open(`${server.url}/ui/failures`);
  await page.getByRole("table").getByRole("link", { name: "no route" }).click();
  const listed = page.getByRole("list", { name: "Most frequent messages" }).getByRole("listitem");
  await expect.poll(() => listed.allTextContents()).toEqual([`${errors[0]}2`, `${errors[2]}1`]);
  await page.getByRole("button", { name: "Retry 3 jobs" }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByRole("button", { name: `Only these: ${errors[0]}` }).click();
  await dialog.getByText("Jobs with other messages are left out").waitFor();
  await expectAccessible(page);
  await dialog.getByRole("button", { name: "Retry 2 jobs" }).click();
  const states = () => Promise.all(died.map(async (id) => (await server.rest.job(id)).state));
  await expect.poll(states).toEqual(["pending", "pending", "dead"]);
  expect(faults).toEqual([]);
});

it("brings the details of the chosen error onto the screen of a phone", async () => {
  for (const letter of "abcdefghijklmnopqrst") await killIn("many", `cause ${letter}`);
  const { page } = await open(`${server.url}/ui/failures`);
  await page.setViewportSize({ width: 390, height: 700 });
  await page.getByRole("table").getByRole("link", { name: "cause s" }).click();
  await page.locator(".trace", { hasText: "cause s" }).waitFor();
  const retry = page.getByRole("button", { name: "Retry 1 job" });
  await expect.poll(async () => (await retry.boundingBox())!.y).toSatisfy((y: number) => y > 0 && y < 600);
});
