// The rows of the benchmark table that measure a three-node cluster, including failover.
import { randomUUID } from "node:crypto";
import { join } from "node:path";
import { completeCluster, leaderOf, type Node, nodeFlags, patienceMs, until, voting } from "./cluster.js";
import { medianInterval } from "./compare-rates.js";
import { Latencies } from "./histogram.js";
import { Probe } from "./probe.js";
import { ServerProcess } from "./server-process.js";
import { type Group, median, type Result, round, type TestBed } from "./test-bed.js";

const kills = 30;
const cyclePairs = 7;
/** The number of jobs with which both sides are warmed up, so that V8 has compiled their code. */
const warmJobs = 1_000_000;

interface Nodes {
  /** A server without a cluster, for ratios. */
  alone: ServerProcess;
  /** The first one leads until a row kills it. */
  members: Node[];
}

/** Starts a three-node cluster on this machine, and a single node to compare it with. */
async function threeAndOne(bed: TestBed): Promise<Omit<Group<Nodes>, "rows">> {
  const flags = await nodeFlags("node-1");
  return {
    flags,
    prepare: async (first, home) => {
      const node = { home: join(home, "data"), flags, process: first };
      const members = await completeCluster(bed.options.corvo, node, home, []);
      const alone = await ServerProcess.start(bed.options.corvo, join(home, "alone"));
      for (const server of [alone, first]) await bed.stream(server, { jobs: warmJobs, ms: patienceMs });
      return { alone, members };
    },
    end: async (nodes) => {
      await Promise.all(processesOf(nodes).map((one) => one.stop()));
    },
  };
}

const processesOf = ({ alone, members }: Nodes): ServerProcess[] => [alone, ...members.map(({ process }) => process)];

/** Returns the cluster rows that are measured with the default settings. */
export async function clusterGroup(bed: TestBed): Promise<Group<Nodes>> {
  // After a load, read views index words for seconds. That must not happen during the turn of the other side.
  const idle = (nodes: Nodes) => Promise.all(processesOf(nodes).map((one) => one.idle()));
  return {
    ...(await threeAndOne(bed)),
    rows: [
      {
        name: "three nodes, full cycle, against one node",
        unit: "%",
        more: true,
        must: 40,
        aim: 60,
        once: true,
        run: (nodes) => cycleShare(bed, nodes, () => idle(nodes)),
      },
      {
        name: `leader killed with -9, next acknowledged write, p99 of ${kills}`,
        unit: "s",
        more: false,
        must: 1,
        aim: 0.3,
        once: true,
        run: (nodes) => failovers(bed, nodes),
      },
    ],
  };
}

/** `settle` is called before each turn. */
async function cycleShare(bed: TestBed, { alone, members }: Nodes, settle: () => Promise<unknown>): Promise<Result> {
  const leader = await leaderOf(members);
  const one: number[] = [];
  const three: number[] = [];
  let errors = 0;
  for (let pair = 0; pair < Math.max(cyclePairs, bed.options.runs); pair++)
    for (const [server, rates] of [[alone, one] as const, [leader.process, three] as const]) {
      await settle();
      const measured = await bed.stream(server, {});
      errors += measured.errors + measured.overloaded;
      rates.push(Math.round((measured.completed * 1000) / measured.elapsedMs));
    }
  const shares = three.map((jobs, pair) => round((100 * jobs) / one[pair]));
  const spread = `${shares.length} pairs, 95 % interval ${medianInterval(shares).join(" to ")} %`;
  return { value: median(shares), errors, note: `${median(three)} against ${median(one)} jobs/s; ${spread}` };
}

/**
 * Measures failovers. A follower's client adds a job while the leader is killed, and retries until it gets a response.
 */
async function failovers(bed: TestBed, { members }: Nodes): Promise<Result> {
  const latencies = new Latencies();
  for (let n = 0; n < kills; n++) {
    const leader = await leaderOf(members);
    const follower = members.find((node) => node !== leader) as Node;
    const startMs = performance.now();
    const killed = leader.process.stop("SIGKILL");
    await enqueued(follower);
    latencies.add((performance.now() - startMs) * 1000);
    await killed;
    leader.process = await ServerProcess.start(bed.options.corvo, leader.home, leader.flags);
    await voting(members);
  }
  const p = (percent: number) => round(latencies.percentileUs(percent) / 1e6);
  return { value: p(99), errors: 0, note: `p50 ${p(50)} s, at a follower, by REST with a request_id` };
}

async function enqueued({ process }: Node): Promise<void> {
  const body = { queue: "bench.failover", payload: {}, request_id: randomUUID() };
  await until(async () => {
    const probe = new Probe(process.url);
    try {
      return (await probe.ask({ verb: "POST", path: "/api/v1/enqueue", body })).status === 201;
    } finally {
      probe.close();
    }
  });
}
