import { rmSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { freePort } from "../../packages/bench/src/free-port.js";
import { serve, type TestServer, temporaryDirectory } from "./harness.js";
import { runningClock } from "./running-clock.js";
import { queues } from "./shard-rows.js";

test("two nodes that lost different shards get them back from each other", async () => {
  const clock = runningClock(2);
  const places = await Promise.all(
    ["a", "b", "c"].map(async (name) => {
      const flags = {
        "raft-shards": "3",
        "read-view": "false",
        "node-id": name,
        "raft-bind": `127.0.0.1:${await freePort(3)}`,
      };
      return { flags, dir: temporaryDirectory() };
    }),
  );
  const [a, b, c] = places;
  const first = await serve(a.flags, a.dir, { clock });
  const others = [b, c].map(({ flags, dir }) => serve({ ...flags, join: first.url }, dir, { clock }));
  let nodes: TestServer[] = [first, ...(await Promise.all(others))];
  const isWhole = async (): Promise<boolean> => {
    const { status, nodes: members } = (await nodes[2].rest.get("cluster/status")).json;
    return status === "healthy" && members.length === 3 && members.every(({ voter }: { voter: boolean }) => voter);
  };
  await expect.poll(isWhole).toBe(true);
  const ids = await Promise.all(queues.map((queue) => nodes[1].rest.add(queue)));
  await Promise.all(nodes.map((node) => node.stop()));
  rmSync(join(a.dir, "shard-01", "identity"));
  rmSync(join(b.dir, "shard-02", "identity"));
  nodes = await Promise.all(places.map(({ flags, dir }) => serve(flags, dir, { clock })));
  await expect.poll(isWhole).toBe(true);
  for (const [i, id] of ids.entries()) expect((await nodes[i % 3].rest.job(id)).queue).toBe(queues[i]);
});
