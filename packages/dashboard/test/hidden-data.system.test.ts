import { expect, it } from "vitest";
import { serveInRealTime } from "../../../server/test/harness.js";
import { open } from "./browser.js";

it("someone on call finds and retries a failed job, and is told that its data is hidden", async () => {
  const server = await serveInRealTime({ "admin-password": "correct horse" });
  const root = server.rest.with({ "x-api-key": "correct horse" });
  const { api_key } = (await root.post("auth/keys", { name: "ada", role: "on-call" })).json;
  const data = { text: "classified" };
  const { job_id } = (await root.post("enqueue", { queue: "scans", payload: data, max_retries: 1 })).json;
  await root.post("fetch", { queues: ["scans"], worker_id: "worker" });
  await root.post("heartbeat", { jobs: { [job_id]: { progress: data } } });
  await root.post(`fail/${job_id}`, { error: "The scanner has timed out" });

  const { page } = await open(`${server.url}/ui/jobs`);
  await page.getByLabel("API key or admin password").fill(api_key);
  await page.keyboard.press("Enter");
  const row = page.getByRole("row").filter({ hasText: "The scanner has timed out" });
  await row.getByRole("checkbox").check();
  await page.getByRole("button", { name: "Actions for the selected jobs" }).click();
  expect(await page.getByRole("menuitem", { name: "Move" }).textContent()).toContain("data:read");
  await page.keyboard.press("Escape");
  await row.getByRole("link").first().click();

  await page.getByText("Hidden. You lack the permission data:read.", { exact: true }).waitFor();
  await page.getByText("Last reported progress (hidden)").waitFor();
  expect(await page.content()).not.toContain(data.text);
  await page.getByRole("tab", { name: "Result" }).click();
  await page.getByText("No result").waitFor();

  await page.getByRole("button", { name: "Retry" }).click();
  await expect.poll(async () => (await root.get(`jobs/${job_id}`)).json.state).toBe("pending");
});
