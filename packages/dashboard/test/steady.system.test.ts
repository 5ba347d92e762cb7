import { beforeAll, expect, it } from "vitest";
import { serveInRealTime, type TestServer } from "../../../server/test/harness.js";
import { open } from "./browser.js";

let server: TestServer;
beforeAll(async () => {
  server = await serveInRealTime();
});

it("puts no other job under Approve when another user decides the open one", async () => {
  const ids: string[] = [];
  for (const task of ["First", "Second", "Third"]) {
    ids.push(await server.rest.add("asks", { payload: { task } }));
    await server.rest.post(`jobs/${ids.at(-1)}/hold`);
  }
  const { page } = await open(`${server.url}/ui/inbox`);
  const approve = page.locator(".decision").getByRole("button", { name: "Approve" });
  await page.getByRole("heading", { name: "First" }).waitFor();
  await server.rest.post(`jobs/${ids[0]}/approve`);
  await page.getByRole("link", { name: "First" }).waitFor({ state: "detached" });
  // The open job stays on the screen until it has been read again.
  await page.getByRole("button", { name: "Back to the inbox" }).waitFor();
  expect(await approve.count()).toBe(0);
  // After a decision of the user, the next one opens.
  await page.getByRole("button", { name: "Back to the inbox" }).click();
  await approve.click();
  await page.getByRole("heading", { name: "Third" }).waitFor();
  // An old link opens no other job.
  await page.goto(`${server.url}/ui/inbox?job=${ids[0]}`);
  await page.getByRole("link", { name: "Third" }).waitFor();
  expect(await approve.count()).toBe(0);
});

it("does not apply a decision to a hold that has replaced the one on screen", async () => {
  const id = await server.rest.add("asks");
  await server.rest.post(`jobs/${id}/hold`);
  const { page } = await open(`${server.url}/ui/jobs/${id}`);
  const button = (name: string) => page.getByRole("button", { name, exact: true });
  await button("Reject").click();
  for (const verb of ["approve", "hold"]) await server.rest.post(`jobs/${id}/${verb}`);
  await page.getByText("Review the new hold").waitFor();
  await button("Reject job").click();
  await page.locator(".toast").getByText("Your decision is out of date").waitFor();
  expect((await server.rest.job(id)).state).toBe("held");

  await page.locator("[data-cancel]").click();
  expect(await button("Approve").count()).toBe(0);
  await button("Review the new hold").click();
  await button("Approve").click();
  await page.locator(".toast").getByText("Approved. The job will continue").waitFor();
});

async function die(error: string): Promise<void> {
  await server.rest.add("mail", { max_retries: 1 });
  const { jobId, fence } = await server.rpc.worker.fetch({ queues: ["mail"], workerId: "w" });
  await server.rpc.worker.fail({ jobId, fence, error });
}

it("keeps a cause and its dialog open when a job dies of another", async () => {
  await die("wrong password");
  const { page } = await open(`${server.url}/ui/failures`);
  await page.getByRole("button", { name: "Retry 1 job" }).click();
  await die("mailbox is full");
  const causes = page.locator(".t-causes [data-row] a");
  await causes.nth(1).waitFor();
  expect(await causes.allInnerTexts()).toEqual(["wrong password", "mailbox is full"]);
  await expect.poll(() => page.getByRole("dialog").count()).toBe(1);
});

it("lists a cause as open when it comes back after it was resolved", async () => {
  await die("relay is down");
  const { groups } = (await server.rest.get("errors")).json;
  const { id } = groups.find(({ words }: { words: string }) => words === "relay is down");
  const { page } = await open(`${server.url}/ui/failures`);
  const cause = page.locator(`[data-row="${id}"]`);
  await cause.waitFor();
  await server.rest.post(`errors/${id}`, { state: "resolved" });
  await cause.waitFor({ state: "detached" });
  await die("relay is down");
  await cause.waitFor();
});

it("moves no row on a phone when new jobs come", async () => {
  const id = await server.rest.add("news");
  const { page } = await open(`${server.url}/ui/jobs`, { viewport: { width: 390, height: 844 } });
  const top = () => page.locator(`[data-row="${id}"]`).evaluate((row: HTMLElement) => row.offsetTop);
  const before = await top();
  await server.rest.add("news");
  await page.getByRole("button", { name: "1 new" }).waitFor();
  expect(await top()).toBe(before);
});

it("sorts the queues of the overview anew only when the pointer has left them", async () => {
  const { url, rest } = await serveInRealTime();
  for (const name of ["one", "one", "other"]) await rest.add(name);
  const { page } = await open(`${url}/ui/`);
  const rows = page.locator(".w4 [data-row]");
  const names = () => rows.evaluateAll((all) => all.map((row) => row.getAttribute("data-row")));
  await rows.nth(1).waitFor();
  // Not with the mouse: a notice that appears above the table would move the table away from it.
  await rows.nth(1).dispatchEvent("pointerover");
  for (let i = 0; i < 6; i++) await rest.add("other");
  await page.locator('[data-row="other"]').getByText("7", { exact: true }).waitFor();
  expect(await names()).toEqual(["one", "other"]);
  await rows.nth(1).dispatchEvent("pointerout");
  await expect.poll(names).toEqual(["other", "one"]);
});

it("holds the live tail while the pointer is on it", async () => {
  const { url, rest } = await serveInRealTime();
  const { page } = await open(`${url}/ui/tail?q=pointed+job_`);
  const rows = page.locator("[data-row]");
  await page.getByText("Waiting for events").waitFor();
  await rest.add("pointed");
  await rows.hover();
  await page.getByText("Paused while you hover").waitFor();
  await rest.add("pointed");
  await page.getByText(/[1-9] new events?/).waitFor();
  expect(await rows.count()).toBe(1);
  await page.mouse.move(0, 0);
  await rows.nth(1).waitFor();
});

it("draws rows of the live tail below the window only while it is paused", async () => {
  const { url, rest } = await serveInRealTime();
  const { page } = await open(`${url}/ui/tail`);
  await page.getByText("Waiting for events").waitFor();
  await rest.post("enqueue/batch", { jobs: Array(200).fill({ queue: "mail", payload: {} }) });
  await page.locator("[role=table][aria-rowcount]").waitFor();
  const below = page.locator('[aria-rowindex="45"]');
  await below.waitFor({ state: "detached" });
  await page.getByRole("button", { name: "Pause" }).click();
  await below.waitFor({ state: "attached" });
});

it("shows a request of any shape as it is, and only while it holds the job", async () => {
  const { url, rest, rpc } = await serveInRealTime();
  const payload = `a${"\u0301\u0316".repeat(60_000)}`;
  const id = await rest.add("asks", {
    payload,
    tags: { a: { b: 1 }, task_id: "0".repeat(36) },
    agent: { max_iterations: 9 },
  });
  const { fence } = await rpc.worker.fetch({ queues: ["asks"], workerId: "w" });
  const request = { tool: "pay", amount: 1_000_000, args: { to: "\u202emoc.knab@ada" } };
  await rpc.worker.ack({ jobId: id, fence, agentStatus: "hold", resultJson: JSON.stringify(request) });
  const { page, faults } = await open(`${url}/ui/jobs/${id}`);
  await page.locator(".chip", { hasText: "a{…}" }).waitFor();
  const tags = page.getByRole("definition").filter({ hasText: "task_id" });
  expect.soft(await tags.evaluate((list) => list.scrollWidth - list.clientWidth), "hidden tags").toBe(0);
  await page.getByRole("link", { name: /^Inbox/ }).click();
  await page.getByText("\\u202emoc.knab@ada").waitFor();
  expect(await page.locator("main").textContent()).toContain("1000000");
  expect(await page.locator("main").textContent()).not.toMatch(/\u202e|\p{M}{5}/u);
  await rest.post(`jobs/${id}/reject`, { revise: true, note: "no", payload: { do: "drop", what: "all" } });
  await rest.post(`jobs/${id}/hold`);
  await page.getByRole("button", { name: "Review the new hold" }).click();
  await page.locator(".decision .json").getByText('"drop"').waitFor();
  expect(await page.locator("main").textContent()).not.toContain("1000000");
  expect(faults).toEqual([]);
});
