// A leader that is cut off from the other nodes without any of their connections to it being closed or refused.
import { sleep } from "@corvo/protocol";
import { connect } from "@corvo/sdk";
import { expect, onTestFinished, test } from "vitest";
import { freePort } from "../../packages/bench/src/free-port.js";
import { CuttingProxy } from "../../sdks/typescript/src/testing/cutting-proxy.js";
import { cleanUps } from "./clean-up.js";
import { serve, type TestServer } from "./harness.js";
import { Partitions } from "./partitions.js";
import { runningClock } from "./running-clock.js";
import { withoutSearch } from "./small-files.js";

const clock = runningClock();
const partitions = new Partitions();

/** Starts a node that the others reach through a proxy. */
async function node(name: string, first?: TestServer) {
  const port = await freePort();
  const proxy = await CuttingProxy.start({ host: "127.0.0.1", port });
  cleanUps.push(() => proxy.end());
  const flags = {
    ...withoutSearch,
    "node-id": name,
    bind: `127.0.0.1:${await freePort()}`,
    "raft-bind": `127.0.0.1:${port}`,
    "raft-advertise": new URL(proxy.url).host,
    "raft-heartbeat-interval": "50ms",
    "raft-election-timeout": "500ms",
    ...(first && { join: first.url }),
  };
  const silence = (): void => {
    partitions.isolate([flags["raft-bind"]]);
    proxy.mute = true;
  };
  return { ...(await serve(flags, undefined, { clock })), name, silence };
}

test("calls go on at the new leader without waiting for the old one", async () => {
  const first = await node("a");
  const nodes = [first, await node("b", first), await node("c", first)];
  const status = async () => (await first.rest.get("cluster/status")).json;
  while ((await status()).nodes.filter(({ voter }: { voter: boolean }) => voter).length < 3) await sleep(clock, 50);
  const id = await first.rest.add("q");
  const { leader_id } = await status();
  const leader = nodes.find(({ name }) => name === leader_id)!;
  const follower = nodes.find((one) => one !== leader)!;
  const client = connect({ url: [leader.url, follower.url] });
  onTestFinished(client.close);
  await Promise.all([client.job(id), follower.rest.get(`jobs/${id}`)]);

  leader.silence();
  // The clock counts progress, not real time, so these limits also hold on a slow machine.
  const startMs = clock.monotonicMs();
  const tookMs = (call: Promise<unknown>) => call.then(() => clock.monotonicMs() - startMs);
  const [forwardedMs, directMs] = await Promise.all([tookMs(follower.rest.add("q")), tookMs(client.enqueue("q", 1))]);
  expect(forwardedMs, "sooner than the follower's PINGs would notice").toBeLessThan(2900);
  expect(directMs, "sooner than the old leader would give up").toBeLessThan(9900);
  expect((await client.queues())[0]).toMatchObject({ pending: 3 });
});
