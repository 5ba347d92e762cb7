// What the page of a job says about its attempts and about the jobs that it is connected to.

import { createClient } from "@connectrpc/connect";
import { createConnectTransport } from "@connectrpc/connect-web";
import { EventService } from "@corvo/gen/corvo/v1/event_pb.js";
import { beforeAll, expect, it } from "vitest";
import { serveInRealTime, type TestServer } from "../../../server/test/harness.js";
import { attemptsOf } from "../src/words/attempts.js";
import { open } from "./browser.js";

let server: TestServer;
beforeAll(async () => {
  server = await serveInRealTime();
});

async function lease(queue: string, workerId: string) {
  const [{ jobId, fence }] = (await server.rpc.worker.fetchBatch({ queues: [queue], count: 1, workerId })).jobs;
  return { jobId, fence };
}

it("lists every attempt with its worker and duration", async () => {
  const jobId = await server.rest.add("mail", { retry_base_delay: "1h" });
  await server.rpc.worker.fail({ ...(await lease("mail", "first")), error: "SMTP 451" });
  await server.rpc.job.retryJob({ jobId });
  await server.rpc.worker.ack(await lease("mail", "second"));

  const { page } = await open(`${server.url}/ui/jobs/${jobId}`);
  await page.getByRole("heading", { name: "Timeline" }).waitFor();
  expect(await page.locator(".attempt header").allTextContents()).toEqual([
    expect.stringMatching(/^Attempt \d completedat [\d:]+ on second[\d.]+ m?s$/),
    expect.stringMatching(/^Attempt 1 failedat [\d:]+ on first[\d.]+ m?s$/),
  ]);
  const { job } = await server.rpc.job.getJob({ jobId });
  const { events } = await createClient(EventService, createConnectTransport({ baseUrl: server.url })).listEvents({
    jobIds: [jobId],
  });
  // Only the events know the worker of a completed attempt.
  const [failed, completed] = attemptsOf(job!, events);
  expect(attemptsOf(job!, [])).toEqual([failed, { ...completed, workerId: "" }]);
});

it("shows the queue of each dependency and follows it to the root cause", async () => {
  const root = await server.rest.add("extract", { max_retries: 1 });
  const middle = await server.rest.add("transform", { depends_on: [root] });
  const last = await server.rest.add("load", { depends_on: [middle] });
  await server.rpc.worker.fail({ ...(await lease("extract", "w")), error: "disk is full" });

  const { page } = await open(`${server.url}/ui/jobs/${last}`);
  const lines = page.locator(".why-box .related-job");
  await expect
    .poll(() => lines.allTextContents())
    .toEqual([expect.stringMatching(/blocked.*transform/), expect.stringMatching(/dead.*extract.*disk is full/)]);

  await page.getByRole("tab", { name: "Related jobs" }).click();
  await expect
    .poll(() => page.getByRole("figure", { name: "Dependencies" }).getByRole("link").allTextContents())
    .toEqual(["transform Dependency · blocked", "load This job · blocked"]);

  await page.getByRole("link", { name: "Queues", exact: true }).click();
  await page.locator('[data-row="load"]').getByText("1 job blocked").waitFor();
  await page.locator('[data-row="extract"]').getByText("1 job still dead").waitFor();
});

it("shows a job's chain, and leads from a job to its batch", async () => {
  const step = await server.rest.add("one", { chain: { steps: [{ queue: "one" }, { queue: "two" }] } });
  const { page } = await open(`${server.url}/ui/jobs/${step}`);
  await page.getByRole("tab", { name: "Related jobs" }).click();
  await page
    .getByRole("listitem")
    .filter({ hasText: /two.*Step 2.*not enqueued/ })
    .waitFor();

  const batch = { jobs: [{ queue: "part" }, { queue: "part" }], batch: { callback_queue: "done" } };
  const [first, second] = (await server.rest.post("enqueue/batch", batch)).json.job_ids;
  await page.goto(`${server.url}/ui/jobs/${first}`);
  await page.getByRole("tab", { name: "Related jobs" }).click();
  await page.getByRole("heading", { name: "Part of batch" }).getByRole("link").click();
  await page.getByText("will be enqueued in done").waitFor();
  await page.locator(`[data-row="${second}"]`).waitFor();
});
