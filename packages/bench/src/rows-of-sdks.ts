// Measures each SDK's memory, and how long an application waits for its next write when the leader fails.
import { leaderOf, startCluster, stopAll, voting } from "./cluster.js";
import { Client, type Installer, type Program } from "./program.js";
import { ServerProcess } from "./server-process.js";
import { median, payload, type Result, type RowPlan, round, type TestBed, wait } from "./test-bed.js";

const failovers = 20;

/** A paused process keeps its connections open and says nothing, like a machine that has frozen or is cut off. */
type LeaderFault = "paused" | "killed";

const memoryMb = { TypeScript: { must: 80, aim: 70 }, Go: { must: 20, aim: 15 }, Python: { must: 60, aim: 50 } };
const failoverSeconds = { paused: { must: 2, aim: 1.5 }, killed: { must: 1, aim: 0.3 } };

export function sdkRows(bed: TestBed, installer: Installer): RowPlan<string>[] {
  return Object.entries(memoryMb).flatMap(([language, limits]) => {
    const program = () => installer.prepareProgram(`corvo-${language.toLowerCase()}`);
    const common = { more: false, once: true };
    return [
      {
        ...common,
        ...limits,
        name: `${language}, memory of an idle worker`,
        unit: "MB",
        run: (home: string) => bed.served(home, [], async ({ url }) => withClient(await program(), url, idleMemory)),
      },
      ...(["paused", "killed"] as const).map((fault) => ({
        ...common,
        ...failoverSeconds[fault],
        name: `${language}, leader ${fault}, next acknowledged write, median of ${failovers}`,
        unit: "s",
        run: async (home: string) => failover(bed.options.corvo, home, await program(), fault),
      })),
    ];
  });
}

/** `use` gets a client that has already added one job. */
async function withClient<T>(program: Program, urls: string, use: (client: Client) => Promise<T>): Promise<T> {
  const client = new Client(program, urls);
  try {
    await client.ask({ do: "open", queue: "bench", payloads: [payload] });
    await client.enqueueOne();
    return await use(client);
  } finally {
    await client.stop();
  }
}

async function idleMemory(client: Client): Promise<Result> {
  await client.ask({ do: "work", concurrency: 10, jobs: 1, keepRunning: true });
  await wait(3000); // until garbage is collected and connections are quiet
  return { value: Math.round(client.residentMegabytes()), errors: 0 };
}

/** Each time, a new producer is connected to the leader, which is the worst case, and knows the other nodes' URLs. */
async function failover(corvo: string, home: string, producer: Program, fault: LeaderFault): Promise<Result> {
  const members = await startCluster(corvo, home, []);
  const seconds: number[] = [];
  try {
    while (seconds.length < failovers) {
      const leader = await leaderOf(members);
      const urls = [leader, ...members.filter((node) => node !== leader)].map(({ process }) => process.url);
      await withClient(producer, urls.join(","), async (client) => {
        const startMs = performance.now();
        process.kill(leader.process.pid, fault === "paused" ? "SIGSTOP" : "SIGKILL");
        try {
          await client.enqueueOne();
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
