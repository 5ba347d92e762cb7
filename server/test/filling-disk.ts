// Makes a server in the test's process see a small disk that its jobs are filling.
import { onTestFinished, vi } from "vitest";
import { NodeReports } from "../src/cluster/node-reports.js";
import type { TestServer } from "./harness.js";

/** Lets the forecast see 800 MB of free space until the test ends. */
export function pretendSmallDisk(): void {
  const spy = vi.spyOn(NodeReports.prototype, "diskSpace").mockReturnValue({ freeBytes: 8e8, totalBytes: 1e9 });
  onTestFinished(() => spy.mockRestore());
}

/** Finishes jobs in the queue `videos` for a little over five minutes, at a rate of 864 MB a day. */
export async function fillDisk(server: TestServer, rest = server.rest): Promise<void> {
  for (let i = 0; i < 32; i++) {
    await rest.post(`jobs/${await rest.add("videos", { payload: "x".repeat(100_000) })}/cancel`);
    await server.advance(10_000);
  }
}
