// The row of the benchmark table that measures a failover while thousands of workers are connected to the leader.
import { fork } from "node:child_process";
import { fileURLToPath } from "node:url";
import { leaderOf, type Node, startCluster, statusOf, stopAll, until } from "./cluster.js";
import { type Result, type RowPlan, round, series, type TestBed, wait } from "./test-bed.js";

const workers = 2000;
const processes = 2;
/** The measurement goes on for the default interval between heartbeats, so that it includes one from every worker. */
const heartbeatMs = 20_000;

export function workerRows(bed: TestBed): RowPlan<string>[] {
  const name = "leader killed with 2,000 connected workers, slowest write";
  return [{ name, unit: "s", more: false, must: 3, run: (home) => withWorkers(bed, home) }];
}

async function withWorkers(bed: TestBed, home: string): Promise<Result> {
  const members = await startCluster(bed.options.corvo, home, []);
  // The first node leads, so every client starts there.
  const url = members.map(({ process }) => process.url).join();
  const program = fileURLToPath(new URL("workers-process.js", import.meta.url));
  const children = Array.from({ length: processes }, () => fork(program, [url, String(workers / processes)]));
  try {
    await allWaiting(members);
    return await failover(members, url);
  } finally {
    for (const child of children) child.kill("SIGKILL");
    await stopAll(members);
  }
}

/** A producer adds one job after another until all workers are back. Each election after the first counts as an error. */
async function failover(members: readonly Node[], url: string): Promise<Result> {
  const { connect } = await import("@corvo/sdk");
  const producer = connect({ url });
  const writeSeconds = async (): Promise<number> => {
    const startMs = performance.now();
    await producer.enqueue("bench.failover", {});
    return round((performance.now() - startMs) / 1000);
  };
  try {
    await writeSeconds();
    const leader = await leaderOf(members);
    const termBefore = await termOf(members);
    process.kill(leader.process.pid, "SIGKILL");
    const killedMs = performance.now();
    let endMs = Number.POSITIVE_INFINITY;
    const seconds: number[] = [];
    const write = async (): Promise<void> => {
      for (; performance.now() < endMs; await wait(20)) seconds.push(await writeSeconds());
    };
    const returned = allWaiting(members.filter((node) => node !== leader))
      .then(() => round((performance.now() - killedMs) / 1000))
      .finally(() => (endMs = performance.now() + heartbeatMs));
    const [backSeconds] = await Promise.all([returned, write()]);
    const elections = (await termOf(members)) - termBefore;
    const note = `elections: ${elections}; first write after ${seconds[0]} s; all workers back after ${backSeconds} s`;
    return { value: Math.max(...seconds), errors: Math.abs(elections - 1), note };
  } finally {
    producer.close();
  }
}

/** Resolves when every worker has a fetch waiting at the leader. */
function allWaiting(members: readonly Node[]): Promise<unknown> {
  const waiting = () => Promise.all(members.map(({ process }) => series(process.url, "corvo_fetch_waiters")));
  return until(async () => (await waiting()).some(([fetches]) => fetches >= workers), 1000);
}

function termOf(members: readonly Node[]): Promise<number> {
  return until(async () => (await statusOf(await leaderOf(members)))?.term);
}
