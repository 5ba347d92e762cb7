// Tests that pages say what is so: about lists that are cut, workers that are gone, run times and failing webhooks.
import type { Page } from "playwright-core";
import { beforeAll, expect, it, onTestFinished } from "vitest";
import { serve, type TestServer } from "../../../server/test/harness.js";
import { Receiver } from "../../../server/test/receiver.js";
import { copied, expectAccessible, open } from "./browser.js";
import { choose } from "./steps.js";

let server: TestServer;
beforeAll(async () => {
  server = await serve({ "webhook-allow-private": "true" });
});

const stat = (page: Page, title: string) => page.locator("dl.stat", { has: page.getByText(title, { exact: true }) });

it("lets two reviewers reach each of 600 approvals, and tells one what the other has decided", async () => {
  const ids: string[] = [];
  for (const [queue, count] of [
    ["orders", 560],
    ...Array.from({ length: 10 }, (_, i) => [`other.${i}`, 4] as const),
  ] as const) {
    const jobs = Array.from({ length: count }, (_, i) => ({
      queue,
      payloadJson: `{"task":"Task ${ids.length + i + 1}."}`,
    }));
    const { jobIds } = await server.rpc.worker.enqueueBatch({ jobs });
    await server.rest.post("jobs/bulk", { action: "hold", job_ids: jobIds });
    ids.push(...jobIds);
  }
  const heading = (page: Page, task: number) => page.getByRole("heading", { name: `Task ${task}.` }).waitFor();
  const approve = (page: Page) => page.locator(".decision").getByRole("button", { name: "Approve" });
  // A link opens a job that the list leaves out.
  const { page: ana, faults } = await open(`${server.url}/ui/inbox?job=${ids[549]}`);
  await heading(ana, 550);
  await ana.getByRole("heading", { name: "Inbox 600" }).waitFor();
  await ana.getByText("Showing 1 to 500 of 600.").waitFor();

  const { page: ben } = await open(`${server.url}/ui/inbox`);
  await ben.getByRole("button", { name: "Next", exact: true }).click();
  await ben.getByText("Showing 501 to 600 of 600.").waitFor();
  await ben.getByRole("link", { name: "Task 550." }).click();
  await heading(ben, 550);
  await expectAccessible(ben);
  await approve(ben).click();
  await heading(ben, 551);

  await ana
    .locator(".decision")
    .getByText(/Approved .*at /)
    .waitFor();
  await ana.locator(".decision").getByText("It is now pending.").waitFor();
  expect(await approve(ana).count()).toBe(0);
  await ana.getByRole("button", { name: "All queues" }).click();
  await ana.getByText("other.9 (4)").click();
  await ana.getByRole("heading", { name: "Inbox 4" }).waitFor();
  await heading(ana, 597);
  const { jobs } = (await server.rest.post("jobs/search", { state: ["pending"] })).json;
  expect(jobs).toMatchObject([{ id: ids[549] }]);
  expect(faults).toEqual([]);
});

it("shows a queue's true median, does not count its dead worker, and lists what that has finished and lost", async () => {
  const { rest } = server;
  await server.rpc.worker.heartbeat({ worker: { workerId: "w1", hostname: "h1", queues: ["slow"], slots: 20 } });
  const ids: string[] = [];
  for (let i = 0; i < 4; i++) {
    ids.push(await rest.add("slow"));
    await rest.take("slow", 120);
  }
  await server.advance(101_000);
  for (const id of ids) await rest.post(`ack/${id}`, {});
  const lost = await rest.add("slow");
  await rest.take("slow");
  await server.advance(240_000);

  const { page, faults } = await open(`${server.url}/ui/queues/slow`);
  await expect.poll(() => stat(page, "Run time (median)").innerText()).toMatch(/1m 41s\s+p95 1m 41s, last 4 jobs/);
  const workers = page.getByRole("table", { name: "Workers" });
  await workers.getByText("offline").waitFor();
  expect(await stat(page, "Running").innerText()).toMatch(/0 workers$/);

  await workers.getByRole("link", { name: "w1" }).click();
  const jobsWith = (outcome: string) =>
    page
      .locator("[data-row]", { hasText: new RegExp(outcome) })
      .locator(".job-id")
      .evaluateAll((all) => all.map((id) => id.getAttribute("title")));
  await expect.poll(() => jobsWith("Lease expired")).toEqual([lost]);
  expect(await jobsWith("Completed")).toEqual(ids.toReversed());
  expect(faults).toEqual([]);
});

it("reports a webhook's first failed attempt, and lets the user copy a new secret", async () => {
  const receiver = await new Receiver().start();
  onTestFinished(() => receiver.stop());
  receiver.behave = () => 500;
  const hook = { url: receiver.url, events: ["enqueued"], queues: ["hooked"], generate_secret: true };
  const { secret: old } = (await server.rest.post("webhooks", hook)).json;
  await server.rest.add("hooked");
  await server.idle();
  const { page } = await open(`${server.url}/ui/webhooks`);
  await expect.poll(() => page.locator(".answer").innerText()).toBe("1 webhook has failed deliveries.");

  await choose(page, receiver.url, "Create a new secret");
  await page.getByRole("button", { name: "Create secret" }).click();
  const secret = await copied(page, () => page.getByRole("button", { name: "Copy secret" }).click());
  expect(secret).toMatch(/^whsec_/);
  expect(secret).not.toBe(old);
  await expectAccessible(page);
  expect((await server.rest.get("webhooks")).json).toMatchObject([{ events: ["enqueued"], queues: ["hooked"] }]);
});

it("opens an error that is older than the listed ones, and never another in its place", async () => {
  const { worker } = server.rpc;
  const failIn = async (queues: string[]): Promise<void> => {
    await worker.enqueueBatch({ jobs: queues.map((queue) => ({ queue, maxRetries: 1 })) });
    await Promise.all(
      queues.map(async (queue) => {
        const { jobId } = await worker.fetch({ queues: [queue], workerId: "failing" });
        await worker.fail({ jobId, error: queue === "oldest" ? "The oldest error" : "A newer error" });
      }),
    );
    await server.advance(10);
  };
  await failIn(["oldest"]);
  const [{ id }] = (await server.rest.get("errors?queue=oldest")).json.groups;
  await failIn(Array.from({ length: 500 }, (_, i) => `newer.${i}`));
  const { page } = await open(`${server.url}/ui/failures?group=${id}`);
  await page.getByText(/^Showing 1 to 500 of 50\d/).waitFor();
  await page.getByText("The oldest error").last().waitFor();

  await page.goto(`${server.url}/ui/failures?group=v2:0123456789abcdef`);
  await page.getByText("no longer has any jobs").waitFor();
  expect(await page.getByRole("button", { name: /^Retry/ }).count()).toBe(0);

  await page.goto(`${server.url}/ui/`);
  await page.getByText(/The list leaves out 40\d problems/).waitFor();
});
