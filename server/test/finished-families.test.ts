// The counts of a finished job's children must not keep new jobs out of the memory.

import { expect, it } from "vitest";
import { serve } from "./harness.js";
import { inMemory } from "./in-memory.js";

it("finished families give way when memory is short, and their counts then come from the search index", async () => {
  const server = await serve({ "max-memory": "12MiB", "read-view": "true" });
  const { rest, rpc } = server;
  const enqueue = async (jobs: object[]): Promise<string[]> =>
    (await rest.post("enqueue/batch", { jobs })).json.job_ids;
  const complete = async (queue: string): Promise<void> => {
    const { jobs } = await rpc.worker.fetchBatch({ queues: [queue], count: 2000, workerId: "w" });
    await rpc.worker.ackBatch({ items: jobs.map(({ jobId }) => ({ jobId })) });
  };
  const memoryBytes = async (): Promise<number> => (await rest.get("namespaces")).json[0].memory_bytes;
  const parents = await enqueue(Array.from({ length: 1500 }, () => ({ queue: "parents" })));
  await enqueue(parents.map((id) => ({ queue: "children", parent_id: id })));
  await complete("parents");
  await complete("children");
  const ofFamilies = await memoryBytes();

  for (let i = 0; i < 22; i++) await rest.post("enqueue", { queue: "filler", ...inMemory(200_000) });
  await rest.post("queues/filler/clear");
  await server.idle();
  expect(await memoryBytes()).toBeLessThan(0.6 * ofFamilies);
  const { json } = await rest.get(`jobs/${parents[0]}/children`);
  expect(json).toMatchObject({ total: 1, pending: 0, succeeded: 1, failed: 0 });
  await server.stop();
});
