// Measures how long an application waits when the leader fails: from the failure until its next write is acknowledged.
import { leaderOf, startCluster, stopAll, voting } from "./cluster.js";
import { type Program, withProducer } from "./program.js";
import { ServerProcess } from "./server-process.js";
import { median, payload, type Result, round } from "./test-bed.js";

export const failovers = 20;

/** A paused process keeps its connections open and says nothing, like a machine that has frozen or is cut off. */
export type LeaderFault = "paused" | "killed";

/** Each time, a new producer is connected to the leader, which is the worst case, and knows the other nodes' URLs. */
export async function failover(corvo: string, home: string, producer: Program, fault: LeaderFault): Promise<Result> {
  const members = await startCluster(corvo, home, []);
  const seconds: number[] = [];
  try {
    while (seconds.length < failovers) {
      const leader = await leaderOf(members);
      const urls = [leader, ...members.filter((node) => node !== leader)].map(({ process }) => process.url);
      await withProducer(producer, { CORVO_SERVER: urls.join(","), BENCH_PAYLOAD: payload }, async (enqueue) => {
        await enqueue();
        const startMs = performance.now();
        process.kill(leader.process.pid, fault === "paused" ? "SIGSTOP" : "SIGKILL");
        try {
          await enqueue();
          seconds.push((performance.now() - startMs) / 1000);
        } finally {
          await leader.process.stop("SIGKILL");
        }
      });
      leader.process = await ServerProcess.start(corvo, leader.home, leader.flags);
      await voting(members);
    }
  } finally {
    await stopAll(members);
  }
  const note = `${round(Math.min(...seconds))} to ${round(Math.max(...seconds))} s`;
  return { value: round(median(seconds)), errors: 0, note };
}
