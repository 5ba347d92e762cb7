// The dashboard shows what a colleague has done, before the user undoes or overrides it.
import { expect, it } from "vitest";
import { serveInRealTime } from "../../../server/test/harness.js";
import { open, patience } from "./browser.js";
import { takeJob } from "./worker.js";

/** Starts a server, whose dashboard Ana uses while Ben uses the API. */
async function team() {
  const server = await serveInRealTime({ "admin-password": "correct horse" });
  const keyOf = async (name: string): Promise<string> =>
    (await server.rest.post("auth/keys", { name, role: "admin" }, { "x-api-key": "correct horse" })).json.api_key;
  const [anasKey, bens] = [await keyOf("ana"), { "x-api-key": await keyOf("ben") }];
  const { page } = await open(`${server.url}/ui/`);
  await page.getByLabel("API key or admin password").fill(anasKey);
  await page.keyboard.press("Enter");
  await page.getByRole("heading", { name: "Overview" }).waitFor();
  return {
    page,
    visit: (path: string) => page.goto(`${server.url}/ui/${path}`),
    ben: async (path: string, body: object = {}) => (await server.rest.post(path, body, bens)).json,
    read: async (path: string) => (await server.rest.get(path, bens)).json,
  };
}

it("shows who has held a job and their note, in the inbox, in the preview of an approval and on the job", async () => {
  const { page, visit, ben } = await team();
  const { job_ids } = await ben("enqueue/batch", { jobs: Array.from({ length: 5 }, () => ({ queue: "payouts" })) });
  await ben("jobs/bulk", { action: "hold", job_ids: job_ids.slice(0, 2), note: "Routine" });
  await ben("jobs/bulk", { action: "hold", job_ids: job_ids.slice(2, 4), note: "Routine", async: true });
  await ben(`jobs/${job_ids[4]}/hold`, { note: "FRAUD" });
  await visit("inbox");
  await expect.poll(() => page.getByRole("link", { name: /Routine.*held by ben/ }).count(), patience).toBe(4);
  await page.getByRole("link", { name: /FRAUD.*held by ben/ }).click();
  await page.getByText("Held by the operator “ben”: FRAUD").waitFor();

  await page.getByRole("button", { name: "Approve all" }).click();
  const holds = page.getByRole("list", { name: "Holds" });
  expect(await holds.innerText()).toMatch(/“ben”: Routine\s+4/);
  expect(await holds.innerText()).toMatch(/“ben”: FRAUD\s+1/);

  await visit(`jobs/${job_ids[4]}`);
  await page.getByText("Held by the operator “ben”: FRAUD").waitFor();
});

it("pauses a queue again that a colleague has resumed after a pause without a response", async () => {
  const { page, visit, ben, read } = await team();
  await ben("enqueue", { queue: "mail" });
  await visit("queues/mail");
  const pause = page.getByRole("button", { name: "Pause", exact: true });
  await page.route("**/PauseQueue", (route) => route.fetch().then(() => route.abort()));
  await pause.click();
  await page.getByRole("status").getByText("The server did not respond").waitFor();
  await page.unrouteAll();
  await page.getByRole("button", { name: "Resume" }).first().waitFor();
  await ben("queues/mail/resume");
  await pause.click();
  await page.getByRole("status").getByText("Paused mail").waitFor();
  expect((await read("queues/mail")).paused).toBe(true);
});

it("says whose pause a Resume would end, also if the queue has dead jobs", async () => {
  const { page, visit, ben } = await team();
  const { job_id } = await ben("enqueue", { queue: "mail", max_retries: 1 });
  await ben("fetch", { queues: ["mail"], worker_id: "w" });
  await ben(`fail/${job_id}`, { error: "down", final: true });
  await ben("queues/mail/pause", { note: "provider down" });
  await visit("queues/mail");
  await page.getByText(/Paused by ben at .+: provider down; 1 job still dead/).waitFor();

  await ben("schedules", { name: "nightly", cron: "@yearly", job: { queue: "mail" } });
  await ben("schedules/nightly/pause");
  await ben("workers/w/quiet");
  for (const [path, row] of [
    ["queues", "mail"],
    ["schedules", "nightly"],
    ["workers", "w"],
  ]) {
    await visit(path);
    await page.getByRole("button", { name: `Actions for ${row}` }).click();
    expect(await page.getByRole("menuitem", { name: /^Resume/ }).innerText()).toMatch(/paused by ben at \d/);
  }
});

it("counts only the errors that still have dead jobs, and compares no job with itself", async () => {
  const server = await serveInRealTime();
  for (const error of ["invalid address", "provider down", "provider down"]) {
    await server.rest.add("mail");
    await (await takeJob(server, "mail")).fail(error);
  }
  const { page } = await open(`${server.url}/ui/failures`);
  const badge = page.getByRole("navigation", { name: "Pages" }).getByTitle("Failures").locator(".count");
  await expect.poll(() => badge.innerText(), patience).toBe("2");
  await page.getByRole("table", { name: "Errors" }).getByRole("link", { name: "provider down" }).click();
  await page.getByRole("button", { name: /^Retry .*2 jobs/ }).click();
  await page.locator("dialog .canary button:not([aria-disabled])").click();
  const confirm = page.getByRole("button", { name: "Retry 1 job" }).and(page.locator("dialog :not([aria-disabled])"));
  await confirm.waitFor();
  expect(await page.locator("dialog .sums").innerText()).toMatch(/To retry\s+1/);
  await confirm.click();
  for (const _ of [1, 2]) await (await takeJob(server, "mail")).ack();
  await expect.poll(() => badge.innerText(), patience).toBe("1");
  await page.reload();
  await page.getByText("2 had this error, compared with 0 that completed without it").waitFor();
});

it("lists a bulk approval in the audit log with the number of jobs that was confirmed", async () => {
  const server = await serveInRealTime();
  await server.rest.add("orders");
  await (await takeJob(server, "orders")).suspend({ name: "ship", kind: "question", wait: { question: "Ship it?" } });
  for (const _ of [1, 2]) await server.rest.post(`jobs/${await server.rest.add("orders")}/hold`);
  const { page } = await open(`${server.url}/ui/inbox`);
  await page.getByRole("button", { name: "Approve all" }).click();
  await page.getByRole("button", { name: "Approve 2 jobs" }).and(page.locator(":not([aria-disabled])")).click();
  await page.getByRole("dialog").waitFor({ state: "detached" });
  await page.goto(`${server.url}/ui/audit-logs`);
  await page.getByText("approve 2 of 3 jobs in orders").first().waitFor();
});
