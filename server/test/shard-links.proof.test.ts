// Jobs that are linked across shards by chains, batches, dependencies, moves, keys and budgets. The same calls go to
// servers with one and with four shards, which must respond in the same way.
import { beforeAll, expect, test } from "vitest";
import { AdminRest } from "./everything.js";
import { serveInRealTime } from "./harness.js";
import { type OneAndFour, oneAndFour } from "./one-and-four.js";
import { keyRows } from "./shard-key-rows.js";
import { leaseRows } from "./shard-lease-rows.js";
import { linkRows, move, relationRows, work } from "./shard-link-rows.js";
import { inEachShard, moreRows } from "./shard-more-rows.js";
import { hour } from "./shard-rows.js";

let pair: OneAndFour;
beforeAll(async () => {
  pair = await oneAndFour(
    { "idle-fetch-sleep": "20ms", "stream-max-fps": "0", "webhook-allow-private": "true" },
    serveInRealTime,
  );
});

relationRows(() => pair);
moreRows(() => pair);
linkRows(() => pair);
keyRows(() => pair);
leaseRows(() => pair);

test("a batch waits for a member of another namespace that is moved and goes on as a chain", async () => {
  const guarded = await oneAndFour({ "admin-password": "secret" }, serveInRealTime);
  await guarded.same(async ({ port }) => {
    const rest = new AdminRest(port, "secret");
    const names = inEachShard("acme::mixed");
    const callback_queue = inEachShard("mixed-done")[1];
    const jobs = [{ queue: names[1], chain: { steps: [{ queue: names[1] }, { queue: names[0] }] } }];
    const { batch_id, job_ids } = (await rest.post("enqueue/batch", { jobs, batch: { callback_queue } })).json;
    const batch = async () => (await rest.get(`batches/${batch_id}`)).json;
    for (const shard of [2, 3, 1, 3]) {
      await move(rest, job_ids[0], names[shard]);
      expect(await batch()).toMatchObject({ state: "running", total: 1, pending: 1 });
    }
    await work(rest, names[3]);
    const { job_id } = await rest.take(names[0], hour);
    expect(await batch()).toMatchObject({ state: "running" });
    await rest.post(`ack/${job_id}`);
    await work(rest, callback_queue);
    const ended = await batch();
    expect(ended).toMatchObject({ state: "completed", total: 1, succeeded: 1 });
    rest.close();
    return ended;
  });
});
