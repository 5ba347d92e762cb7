import { expect, onTestFinished, test } from "vitest";
import { temporaryDirectory } from "../../../server/test/harness.js";
import { startProcess } from "../../../server/test/process.js";
import { Rest } from "../../../server/test/rest.js";
import { until } from "../cluster/nodes.js";
import { settableClock } from "./settable-clock.js";

const hourMs = 3_600_000;

test("a lease and a backoff keep their length when the machine's clock is set back or forward", async () => {
  const server = await startProcess(temporaryDirectory(), {}, { NODE_OPTIONS: settableClock(-hourMs) });
  const rest = new Rest(server.port);
  onTestFinished(() => rest.close());
  // The first signal sets the clock back by an hour, and the second one sets it forward again.
  for (const offsetHours of [-1, 0]) {
    const [failed, leased] = [`failed${offsetHours}`, `leased${offsetHours}`];
    const failedId = await rest.add(failed, { retry_backoff: "fixed", retry_base_delay: "1s" });
    const leasedId = await rest.add(leased, { retry_backoff: "none" });
    await rest.take(failed, 60);
    const startMs = performance.now();
    expect((await rest.post(`fail/${failedId}`, { error: "no" })).status).toBe(200);
    await rest.take(leased, 1);
    server.child.kill("SIGUSR2");
    const returns = async (queue: string, id: string): Promise<void> => {
      expect((await rest.take(queue, 60)).job_id).toBe(id);
      // A slow machine can only make this longer.
      expect(performance.now() - startMs).toBeGreaterThan(500);
    };
    await Promise.all([returns(failed, failedId), returns(leased, leasedId)]);
    await until(async () => {
      const { created_at } = await rest.job(await rest.add("new"));
      return Math.abs(Date.parse(created_at) - Date.now() - offsetHours * hourMs) < hourMs / 2;
    });
  }
  await server.signal("SIGKILL");
});
