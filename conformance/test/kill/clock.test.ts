import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { RealServer } from "./server.js";
import { settableClock } from "./settable-clock.js";

async function post(server: RealServer, path: string, body: object): Promise<Record<string, string>> {
  const response = await fetch(`${server.url}/api/v1/${path}`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify(body),
  });
  const text = await response.text();
  expect(response.ok, text).toBe(true);
  return text === "" ? {} : JSON.parse(text);
}

test.each([-3_600_000, 3_600_000])(
  "D1: a real server whose clock is set by %i ms while it is idle ends a lease and a back-off of a second",
  async (byMs) => {
    const dir = mkdtempSync(join(tmpdir(), "corvo-clock-"));
    const server = (await RealServer.start(dir, [], { NODE_OPTIONS: settableClock(byMs) }))!;
    try {
      const job = { retry_backoff: "fixed", retry_base_delay: "1s" };
      const failed = await post(server, "enqueue", { queue: "failed", payload: {}, ...job });
      const leased = await post(server, "enqueue", { queue: "leased", payload: {}, retry_backoff: "none" });
      await post(server, "fetch", { queues: ["failed"], worker_id: "w", timeout: 60 });
      const startMs = performance.now(); // before both seconds begin
      await post(server, `fail/${failed.job_id}`, { error: "no" });
      await post(server, "fetch", { queues: ["leased"], worker_id: "w", timeout: 1 });
      server.child.kill("SIGUSR2");
      const again = async (queue: string, jobId: string): Promise<number> => {
        expect(await post(server, "fetch", { queues: [queue], worker_id: "w2", timeout: 20 })).toMatchObject({
          job_id: jobId,
        });
        return performance.now() - startMs;
      };
      for (const passedMs of await Promise.all([again("failed", failed.job_id), again("leased", leased.job_id)])) {
        expect(passedMs).toBeGreaterThan(500);
        expect(passedMs).toBeLessThan(10_000);
      }
      const { created_at: createdAt } = await post(server, "enqueue", { queue: "q", payload: {} }).then(
        async ({ job_id: id }) => (await fetch(`${server.url}/api/v1/jobs/${id}`)).json(),
      );
      expect(Math.abs(Date.parse(createdAt) - Date.now() - byMs)).toBeLessThan(10_000);
    } finally {
      await server.stop();
      rmSync(dir, { recursive: true, force: true });
    }
  },
);
