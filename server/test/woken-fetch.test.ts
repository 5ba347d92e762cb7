import { shardOfQueue } from "@corvo/protocol";
import { expect, test } from "vitest";
import { serve } from "./harness.js";

const names = Array.from({ length: 50 }, (_, n) => `queue-${n}`);
const queuesIn = (shard: number): string[] => names.filter((name) => shardOfQueue(Buffer.from(name), 2) === shard);

test.each([
  ["one shard", "1", queuesIn(1)[0]],
  ["the second of two shards", "2", queuesIn(1)[0]],
  ["two shards", "2", queuesIn(0)[0]],
])("a fetch that takes another job than the one that woke it wakes the next fetch: %s", async (_, shards, first) => {
  const second = queuesIn(1)[1];
  const { rpc, advance, whenFetchesWait, stop } = await serve({ "raft-shards": shards, "read-view": "false" });
  const ofBoth = rpc.worker.fetch({ queues: [first, second], workerId: "both", leaseDuration: 60 });
  await whenFetchesWait(1);
  const ofSecond = rpc.worker.fetch({ queues: [second], workerId: "second", leaseDuration: 60 });
  await whenFetchesWait(2);
  await rpc.worker.enqueueBatch({ jobs: [{ queue: second }, { queue: first }] });
  const { queue } = await ofBoth;
  // The shards apply their parts in any order.
  if (queue === second) await rpc.worker.enqueue({ queue: second });
  await advance(1);
  expect((await ofSecond).queue).toBe(second);
  await stop();
});

test.each(["1", "2"])(
  "each end of a throttle wakes a fetch, also if no other one begins to wait meanwhile: %s shards",
  async (shards) => {
    const [queue] = queuesIn(1);
    const { rpc, rest, advance, whenFetchesWait, stop } = await serve({ "raft-shards": shards, "read-view": "false" });
    await rest.post(`queues/${queue}/throttle`, { rate: 1, window_ms: 300 });
    const fetches = [..."abc"].map((workerId) => rpc.worker.fetch({ queues: [queue], workerId, leaseDuration: 20 }));
    await whenFetchesWait(3);
    await rpc.worker.enqueueBatch({ jobs: fetches.map(() => ({ queue })) });
    for (let window = 0; window < 2; window++) await advance(301);
    const jobs = await Promise.all(fetches);
    await stop();
    expect(jobs.map((job) => job.queue)).toEqual([queue, queue, queue]);
  },
);
