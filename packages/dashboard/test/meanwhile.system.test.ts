import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { beforeAll, expect, it } from "vitest";
import { serveInRealTime, type TestServer } from "../../../server/test/harness.js";
import { copied, open, patience } from "./browser.js";
import { choose } from "./steps.js";

let server: TestServer;
beforeAll(async () => {
  server = await serveInRealTime();
});

it("acts on the rows that show a tick, and on the ages that the list has", async () => {
  const { rest } = server;
  const ids = [await rest.add("ticked"), await rest.add("ticked"), await rest.add("ticked")];
  const { page } = await open(`${server.url}/ui/jobs?q=queue:ticked state:pending age<1h`, { ownClock: true });
  const [bar, dialog] = [page.getByRole("region", { name: "Selected jobs" }), page.getByRole("dialog")];
  await page.getByLabel(`Select ${ids[0]}`).click();
  await bar.getByRole("button", { name: "Select all matching jobs" }).click();
  expect(await page.locator("[data-row] input:checked").count()).toBe(3);

  await page.clock.setSystemTime(Date.now() + 2 * 3_600_000);
  await bar.getByRole("button", { name: "Hold" }).click();
  expect(await dialog.locator(".sums dd").first().innerText()).toBe("3");
  await dialog.locator("[data-cancel]").click();

  await page.getByLabel(`Select ${ids[0]}`).click();
  expect(await bar.locator("b").innerText()).toBe("2 selected");

  await rest.post(`jobs/${ids[1]}/hold`);
  await rest.add("ticked");
  await page.clock.fastForward(3000);
  await page.getByRole("button", { name: "1 new" }).click();
  await page.getByLabel(`Select ${ids[1]}`).waitFor({ state: "detached" });
  expect(await bar.locator("b").innerText()).toBe("1 selected");
  await bar.getByRole("button", { name: "Cancel" }).click();
  await dialog.getByRole("button", { name: "Cancel 1 job" }).click();
  await dialog.waitFor({ state: "detached" });
  const states = await Promise.all(ids.map(async (id) => (await rest.job(id)).state));
  expect(states).toEqual(["pending", "held", "cancelled"]);
});

const hook = "https://example.com/edited";
const edits = [
  {
    kind: "schedule",
    at: "schedules",
    path: "schedules",
    first: { name: "edited", cron: "@yearly", job: { queue: "q" } },
    change: { job: { queue: "q", max_retries: 9 } },
    shown: "job.max_retries: 9",
  },
  {
    kind: "webhook",
    at: "webhooks",
    path: "webhooks",
    row: hook,
    first: { id: "edited", url: hook, events: ["dead"] },
    change: { retry_limit: 9 },
    shown: "retry_limit: 9",
  },
  {
    kind: "budget",
    at: "cost",
    path: "budgets",
    row: "queue edited",
    first: { scope: "queue", target: "edited", daily_usd: 5 },
    change: { per_job_usd: 1 },
    shown: "per_job_usd: 1",
  },
  {
    kind: "role",
    at: "roles",
    path: "auth/roles",
    first: { name: "edited", permissions: [{ resource: "jobs", actions: ["read"] }] },
    change: { permissions: [{ resource: "queues", actions: ["read"] }] },
    shown: "permissions.queues: read",
  },
];

it.each(edits)("does not save a $kind that was changed or deleted meanwhile", async ({ kind, path, ...edit }) => {
  const { rest } = server;
  const stored = async () => (await rest.get(path)).json;
  await rest.post(path, edit.first);
  const { page } = await open(`${server.url}/ui/${edit.at}`);
  const save = async (): Promise<void> => {
    await page.locator("dialog [type=submit]").click();
    await page.locator("dialog .spin").waitFor({ state: "detached" });
  };
  await choose(page, edit.row ?? "edited", "Edit");
  await rest.post(path, { ...edit.first, ...edit.change });
  const changed = await stored();
  await save();
  expect(await stored()).toEqual(changed);
  await page.getByRole("status").getByText(`this ${kind} was changed while you were editing`).waitFor();
  await page.getByRole("status").getByText(edit.shown).waitFor();

  await save();
  await page.getByRole("dialog").waitFor({ state: "detached" });
  await page.reload();

  await choose(page, edit.row ?? "edited", "Edit");
  await rest.delete(`${path}/${kind === "budget" ? "queue/" : ""}edited`);
  await save();
  expect(JSON.stringify(await stored())).not.toContain("edited");
  await page.getByRole("status").getByText(`this ${kind} was deleted while you were editing`).waitFor();
});

it("adds a job with the settings of another, by the button and by the command", async () => {
  const { rest } = server;
  const agent = { max_iterations: 3, max_cost_usd: 1.5, iteration_timeout: "90s" };
  const same = { retry_backoff: "fixed", callback_url: "https://example.com/cb", agent, tags: { a: "b" } };
  const options = { priority: "7", retry_base_delay: "7s", retry_max_delay: "0s", expire_after: "1h" };
  const id = await rest.add("like", { ...same, ...options });
  const { page } = await open(`${server.url}/ui/jobs/${id}`);
  await choose(page, "this page", "Duplicate");
  const dialog = page.getByRole("dialog");
  const line = await copied(page, () => dialog.getByRole("button", { name: "Copy as CLI command" }).click());
  const bin = fileURLToPath(new URL("../../../bin", import.meta.url));
  const env = { ...process.env, PATH: `${bin}:${process.env.PATH}`, CORVO_SERVER: server.url };
  const { stdout } = await promisify(execFile)("/bin/sh", ["-c", `${line} -o name`], { env });
  const told = await dialog.innerText();
  await dialog.getByRole("button", { name: "Add job" }).click();
  await page.waitForURL((url) => !url.pathname.endsWith(id));
  for (const added of [page.url().split("/").at(-1)!, stdout.trim()])
    expect(await rest.job(added)).toMatchObject({
      ...same,
      priority: 7,
      retry_base_delay_ms: 7000,
      retry_max_delay_ms: 0,
      options,
    });
  expect(told).toContain("expire after 1h, callback URL https://example.com/cb. Not copied: checkpoint");
});

it("turns the pages of the audit log without a row twice, and filters from the first page", async () => {
  const { rest, url } = await serveInRealTime();
  const recorded = (total: number) =>
    expect.poll(async () => (await rest.get("audit-logs?limit=1")).json.total, patience).toBe(total);
  await Promise.all(Array.from({ length: 101 }, (_, i) => rest.post(`queues/q${i}/pause`)));
  await recorded(101);
  const { page } = await open(`${url}/ui/audit-logs`);
  await page.getByText("101 entries").waitFor();
  // The first page stays as it is, however long the next steps take.
  await page.route("**/ListAuditLogs", (route) => (page.url().includes("from=") ? route.continue() : undefined));
  await rest.post("queues/later/pause");
  await recorded(102);
  await page.getByRole("button", { name: "Older" }).click();
  const rows = page.locator("[data-row]");
  await expect.poll(() => rows.count(), patience).toBe(1);
  await page.getByLabel("Filter by user", { exact: true }).fill("anonymous");
  await expect.poll(() => new URL(page.url()).search).toBe("?by=anonymous");
});
