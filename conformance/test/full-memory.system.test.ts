// A server whose memory is full finishes what it has accepted, without an operator.

import { expect, onTestFinished, test } from "vitest";
import { connect, type JobContext, Worker } from "../../sdks/typescript/src/index.js";
import { serveInRealTime } from "../../server/test/harness.js";

/** Such payloads stay in memory, so that a few thousand jobs fill it. */
const payload = "x".repeat(1000);

async function start() {
  const server = await serveInRealTime({ "max-memory": "12MiB", "read-view": "false" });
  const client = connect({ url: server.url });
  onTestFinished(() => {
    client.close();
    return server.stop();
  });

  /** Adds lists of jobs until they are rejected, and returns how many jobs were accepted. */
  async function flood(queue: string, length = 500): Promise<number> {
    const jobs = Array.from({ length }, () => ({ queue, payload }));
    for (let accepted = 0; ; accepted += jobs.length) {
      const { json } = await server.rest.post("enqueue/batch", { jobs });
      if (json.reason === "MEMORY_FULL") return accepted;
    }
  }

  function work(handlers: Record<string, (job: JobContext) => unknown>): void {
    const worker = new Worker(client, { shutdownSignals: false, concurrency: 200, onEvent() {} });
    for (const [queue, handler] of Object.entries(handlers)) worker.handle(queue, (_, job) => handler(job));
    const running = worker.run();
    onTestFinished(() => {
      worker.stop();
      return running;
    });
  }

  const countsOf = async (queue: string) =>
    (await server.rest.get("queues")).json.find(({ name }: { name: string }) => name === queue);
  return { server, flood, work, countsOf };
}

const workflows: Record<string, (job: JobContext, ran: () => void) => Promise<unknown>> = {
  "call a child": async (job, ran) => {
    await job.step("load", ran);
    await job.call("embed", "children", payload);
  },
  "sleep between two steps": async (job, ran) => {
    await job.step("load", () => "x".repeat(900));
    await job.sleep("pause", 200);
    await job.step("store", ran);
  },
};

test.each(Object.entries(workflows))(
  "a full memory of workflows that %s drains, and is free again afterwards",
  async (_name, workflow) => {
    const { flood, work, countsOf } = await start();
    const accepted = await flood("documents");
    let runs = 0;
    work({ documents: (job) => workflow(job, () => void runs++), children: () => 1 });
    await expect.poll(() => countsOf("documents"), { timeout: 90_000 }).toMatchObject({ completed: accepted });
    expect(runs).toBe(accepted);
    expect(await flood("next")).toBeGreaterThan(0.85 * accepted);
  },
  120_000,
);

test("a flood of one queue leaves room for another, and a condition names it", async () => {
  const { server, flood } = await start();
  for (const length of [500, 20, 1]) await flood("newsletters", length);
  expect((await server.rest.post("enqueue", { queue: "password-resets", payload })).status).toBe(201);
  const { json: status } = await server.rest.get("cluster/status");
  expect(status.status).toBe("read_only");
  expect(JSON.stringify(status)).toContain("New jobs of queue newsletters are rejected");
});
