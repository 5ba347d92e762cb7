import { beforeAll, expect, it } from "vitest";
import { cleanUps } from "../../../server/test/clean-up.js";
import { serveInRealTime, type TestServer } from "../../../server/test/harness.js";
import { Receiver } from "../../../server/test/receiver.js";
import { open } from "./browser.js";
import { answer, choose, confirm } from "./steps.js";

let server: TestServer;
beforeAll(async () => {
  server = await serveInRealTime({ "webhook-allow-private": "true" });
});

const notes = async () =>
  (await server.rest.get("audit-logs")).json.audit_logs.map(({ note }: { note?: string }) => note);

it("raises, moves, holds, rejects and deletes a job on its page", async () => {
  const id = await server.rest.add("here");
  const job = () => server.rest.job(id);
  const { page } = await open(`${server.url}/ui/jobs/${id}`);
  await choose(page, "this page", "Raise priority");
  await expect.poll(job).toMatchObject({ priority: 0 });
  await choose(page, "this page", "Move");
  await answer(page, "there");
  expect(await job()).toMatchObject({ queue: "there" });
  await choose(page, "this page", "Hold with a note");
  await answer(page, "ask ada");
  expect(await job()).toMatchObject({ state: "held" });
  await expect.poll(notes).toContain("ask ada");
  await page.getByRole("button", { name: "Reject" }).click();
  await confirm(page);
  expect(await job()).toMatchObject({ state: "dead" });
  await choose(page, "this page", "Delete");
  await confirm(page);
  expect((await server.rest.get(`jobs/${id}`)).status).toBe(404);
});

it("sends one held job back and rejects another, each with its note", async () => {
  const [back, rejected] = [await server.rest.add("asks"), await server.rest.add("asks")];
  for (const id of [back, rejected]) await server.rest.post(`jobs/${id}/hold`);
  const { page } = await open(`${server.url}/ui/settings`);
  for (const [id, name, state] of [
    [back, "Send back", "pending"],
    [rejected, "Reject", "dead"],
  ]) {
    await page.goto(`${server.url}/ui/inbox?job=${id}`);
    await page.getByLabel("Note for the agent").fill(`${name}: too many`);
    await page.getByRole("button", { name }).click();
    await expect.poll(() => server.rest.job(id)).toMatchObject({ state });
    await expect.poll(notes).toContain(`${name}: too many`);
  }
});

it("shows in the inbox what is left of the time that a policy gives, or that it is over", async () => {
  const ids: string[] = [];
  for (const [queue, seconds] of Object.entries({ patient: 3 * 86_400, urgent: 1 })) {
    await server.rest.post("approval-policies", { name: queue, queue, answer_within_seconds: seconds });
    ids.push(await server.rest.add(queue, { agent: { max_iterations: 9 } }));
    await server.rest.take(queue);
    await server.rest.post(`ack/${ids.at(-1)}`, { agent_status: "continue" });
  }
  const { page } = await open(`${server.url}/ui/inbox?job=${ids[0]}`);
  const waits = page.locator("dl", { hasText: "Waiting for" });
  await waits.getByText(/review within (2d 23h|3d 0h)/).waitFor();
  await page.getByRole("link", { name: /overdue.*urgent/ }).click();
  await waits.getByText("overdue by").waitFor();
  expect(await page.getByRole("link", { name: /overdue/ }).count()).toBe(1);
  expect((await server.rest.job(ids[1])).state).toBe("held");
});

it("pauses with a note, empties and drains a queue", async () => {
  await server.rest.add("full");
  const queue = async () => (await server.rpc.queue.listQueues({})).queues.find(({ name }) => name === "full");
  const { page } = await open(`${server.url}/ui/queues/full`);
  await choose(page, "this page", "Pause with a note");
  await answer(page, "INC-1");
  expect(await queue()).toMatchObject({ paused: true, pending: 1n });
  await expect.poll(notes).toContain("INC-1");
  await choose(page, "this page", "Delete waiting jobs");
  await confirm(page);
  await expect.poll(queue).toMatchObject({ pending: 0n });
  await page.getByRole("button", { name: "Resume" }).click();
  await page.getByRole("button", { name: "Pause" }).waitFor();
  await choose(page, "this page", "Drain");
  await expect.poll(queue).toMatchObject({ paused: true });
});

it("moves the selected jobs, and stops an operation that is under way", async () => {
  const ids = [await server.rest.add("slow"), await server.rest.add("slow"), await server.rest.add("slow")];
  const { page } = await open(`${server.url}/ui/jobs?q=queue:slow`);
  await page.locator(`[data-row="${ids[0]}"]`).getByRole("checkbox").check();
  await choose(page, "the selected jobs", "Move");
  await answer(page, "fast");
  expect(await Promise.all(ids.map(async (id) => (await server.rest.job(id)).queue))).toEqual(["fast", "slow", "slow"]);
  const slowly = { action: "cancel", filter: { queue: "slow" }, async: true, spread_ms: 36_000_000 };
  expect((await server.rest.post("jobs/bulk", slowly)).status).toBe(202);
  await page.getByRole("link", { name: "Operations" }).click();
  await page.getByRole("button", { name: "Stop" }).click();
  await page.getByText("No bulk operations are running.").waitFor();
  expect((await server.rest.get("bulk")).json).toMatchObject([{ status: "cancelled" }]);
});

it("approves some selected jobs and rejects others, with a slow spinner if motion is reduced", async () => {
  const ids: string[] = [];
  for (let i = 0; i < 5; i++) {
    ids.push(await server.rest.add("many"));
    await server.rest.post(`jobs/${ids[i]}/hold`);
  }
  await expect
    .poll(async () => (await server.rest.post("jobs/search", { queue: "many", state: ["held"] })).json.total)
    .toBe(5);
  const states = () => Promise.all(ids.map(async (id) => (await server.rest.job(id)).state));
  const { page } = await open(`${server.url}/ui/jobs?q=queue:many`, { reducedMotion: "reduce" });
  const chooseFor = async (some: string[], action: string): Promise<void> => {
    for (const id of some) await page.locator(`[data-row="${id}"]`).getByRole("checkbox").check();
    await choose(page, "the selected jobs", action);
    await page.getByRole("heading", { name: `${action} 2 jobs` }).waitFor();
  };
  let turn: string | undefined;
  await page.route("**/ApproveJob", async (route) => {
    turn ??= await page.locator("dialog .spin").evaluate((spin) => getComputedStyle(spin).animationDuration);
    await route.continue();
  });
  await chooseFor(ids.slice(0, 2), "Approve");
  await answer(page, "both are fine");
  expect(await states()).toEqual(["pending", "pending", "held", "held", "held"]);
  expect(turn).toBe("4s");
  await chooseFor(ids.slice(2, 4), "Reject");
  for (const verb of ["approve", "hold"]) await server.rest.post(`jobs/${ids[3]}/${verb}`);
  await confirm(page);
  await page.locator(".toast").getByText("1 job rejected, 1 skipped").waitFor();
  expect(await states()).toEqual(["pending", "pending", "dead", "held", "held"]);
});

it("shows a webhook that is backing off or gone, and sends its waiting events", async () => {
  const receiver = await new Receiver().start();
  cleanUps.push(() => receiver.stop());
  receiver.behave = () => ({ status: 429, retryAfter: "3600" });
  await server.rest.post("webhooks", { id: "paced", url: receiver.url, events: ["enqueued"] });
  await server.rest.add("paced");
  const { page } = await open(`${server.url}/ui/webhooks`);
  await page.getByText("backing off: http 429").waitFor();
  receiver.behave = () => 410;
  await choose(page, receiver.url, "Send waiting events now");
  await page.getByText("disabled by status 410").waitFor();
  receiver.behave = () => 200;
  await choose(page, receiver.url, "Enable");
  await expect.poll(async () => (await server.rest.get("webhooks")).json).toMatchObject([{ delivered: 1 }]);
  await server.rest.delete("webhooks/paced");
});

it("tests, switches off and deletes a webhook, and deletes a budget", async () => {
  const receiver = await new Receiver().start();
  cleanUps.push(() => receiver.stop());
  await server.rest.post("webhooks", { url: receiver.url, events: ["completed"], enabled: true });
  await server.rest.post("budgets", { scope: "queue", target: "costly", daily_usd: 1 });
  const webhooks = async () => (await server.rest.get("webhooks")).json;
  const { page } = await open(`${server.url}/ui/webhooks`);
  await choose(page, receiver.url, "Send a test");
  await expect.poll(() => receiver.received.length).toBeGreaterThan(0);
  await choose(page, receiver.url, "Edit");
  await page.getByLabel("Enabled").uncheck();
  await answer(page, `${receiver.url}/other`);
  expect(await webhooks()).toMatchObject([{ url: `${receiver.url}/other`, enabled: false }]);
  await choose(page, `${receiver.url}/other`, "Delete");
  await confirm(page);
  expect(await webhooks()).toEqual([]);
  await page.getByRole("link", { name: "Cost and budgets" }).click();
  await choose(page, "queue costly", "Delete");
  await confirm(page);
  expect((await server.rest.get("budgets")).json).toEqual([]);
});
