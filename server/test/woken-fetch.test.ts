import { shardOfQueue } from "@corvo/protocol";
import { expect, test } from "vitest";
import { serve } from "./harness.js";

const names = Array.from({ length: 50 }, (_, n) => `queue-${n}`);
const queuesIn = (shard: number): string[] => names.filter((name) => shardOfQueue(Buffer.from(name), 2) === shard);

test.each([
  ["one shard", "1", queuesIn(1)[0]],
  ["a shard in another thread", "2", queuesIn(1)[0]],
  ["two shards", "2", queuesIn(0)[0]],
])(
  "a fetch that takes another job than the one that woke it wakes the next fetch: %s",
  async (_, shards, first) => {
    const second = queuesIn(1)[1];
    const { rpc, rest, stop } = await serve({ "raft-shards": shards, "read-view": "false" });
    const metrics = async () => (await rest.get("metrics")).text;
    const waiting = (count: number) =>
      expect.poll(metrics, { timeout: 10_000 }).toContain(`\ncorvo_fetch_waiters ${count}\n`);
    const ofBoth = rpc.worker.fetch({ queues: [first, second], workerId: "both", leaseDuration: 60 });
    await waiting(1);
    const ofSecond = rpc.worker.fetch({ queues: [second], workerId: "second", leaseDuration: 60 });
    await waiting(2);
    await rpc.worker.enqueueBatch({ jobs: [{ queue: second }, { queue: first }] });
    const { queue } = await ofBoth;
    // The shards apply their parts in any order.
    if (queue === second) await rpc.worker.enqueue({ queue: second });
    expect((await ofSecond).queue).toBe(second);
    await stop();
  },
  30_000,
);
