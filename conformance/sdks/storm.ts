import { setTimeout as sleep } from "node:timers/promises";
import { type ClusterNode, leaderOf, voting } from "../test/cluster/nodes.js";
import type { FaultyProxy, Weather } from "./proxy.js";

/** What goes wrong, one after the other. */
const weathers: readonly Weather[] = [
  { delayMs: 40 },
  { cutAnswerAfter: 30 },
  { down: true, forMs: 300 },
  { cutRequestAfter: 15 },
  { halfOpen: true, forMs: 400 },
  { cutAnswerAfter: 0 },
  { bytesPerSecond: 20_000 },
];

/** Changes the weather of one network after the other until the signal fires, then clears it. Each weather occurs at least once. */
export async function storm(nets: readonly FaultyProxy[], over: AbortSignal): Promise<void> {
  for (let i = 0; i < weathers.length || !over.aborted; i++) {
    nets[i % nets.length].set(weathers[i % weathers.length]);
    await sleep(400);
  }
  for (const net of nets) net.set({});
}

/** Kills the leader at least once, and again whenever all nodes vote, until `seconds` have passed. Returns how often. */
export async function killLeaders(nodes: readonly ClusterNode[], seconds: number): Promise<number> {
  const endMs = performance.now() + seconds * 1000;
  let killed = 0;
  do {
    await sleep(2000);
    const leader = await leaderOf(nodes);
    await leader.kill();
    await leader.start();
    await voting(nodes);
    killed++;
  } while (performance.now() < endMs);
  return killed;
}
