import { join } from "node:path";
import { failover, failovers, type LeaderFault } from "./failover.js";
import { idleMemory, outputOf, type Program } from "./program.js";
import { Redis } from "./redis.js";
import type { ServerProcess } from "./server-process.js";
import { type Group, payload, type Result, type RowPlan, rate, round, type TestBed } from "./test-bed.js";

type Sdk = "typescript" | "go" | "python";
type Peer = "bullmq" | "asynq" | "dramatiq";
export type ProgramName = Sdk | Peer | "redis";
export type Programs = Readonly<Record<ProgramName, Program>>;

/** Least share of the raw rates, and most milliseconds and megabytes; each with its goal. */
interface Limits {
  name: string;
  peer: Peer;
  peerName: string;
  worker: [must: number, aim: number];
  enqueue: [must: number, aim: number];
  latencyMs: [must: number, aim: number];
  memoryMb: [must: number, aim: number];
}

const limits: Record<Sdk, Limits> = {
  typescript: {
    name: "TypeScript",
    peer: "bullmq",
    peerName: "BullMQ",
    worker: [25, 35],
    enqueue: [40, 55],
    latencyMs: [10, 5],
    memoryMb: [80, 70],
  },
  go: {
    name: "Go",
    peer: "asynq",
    peerName: "Asynq",
    worker: [50, 65],
    enqueue: [70, 85],
    latencyMs: [5, 3],
    memoryMb: [20, 15],
  },
  python: {
    name: "Python",
    peer: "dramatiq",
    peerName: "Dramatiq",
    worker: [8, 12],
    enqueue: [20, 30],
    latencyMs: [15, 8],
    memoryMb: [60, 50],
  },
};

interface On {
  bed: TestBed;
  server: ServerProcess;
  programs: Programs;
  /** A directory for additional data. */
  home: string;
  /** Only if a peer is measured. */
  redis: Redis | undefined;
}

type SdkRow = RowPlan<On> & { needs: readonly ProgramName[] };

/** Of these, 1,000 count: the p99 of fewer is one of the two or three slowest. */
const latencyJobs = 1250;
const peerJobs = 10_000;

/** What users of the SDKs get, beside the raw load generator, and beside what they would use otherwise. */
export function sdkRows(): SdkRow[] {
  const each = (row: (sdk: Sdk, of: Limits) => SdkRow): SdkRow[] =>
    (Object.keys(limits) as Sdk[]).map((sdk) => row(sdk, limits[sdk]));
  const more = ([must, aim]: [number, number]) => ({ unit: "%", more: true, must, aim });
  const less = (unit: string, [must, aim]: [number, number]) => ({ unit, more: false, must, aim });
  const leaderFails = (fault: LeaderFault, seconds: [number, number]) =>
    each((sdk, { name }) => ({
      ...less("s", seconds),
      name: `${name}, leader ${fault}, next acknowledged write, median of ${failovers}`,
      needs: [sdk],
      once: true,
      run: ({ bed, home, programs }) =>
        failover(bed.options.corvo, join(home, `${sdk}-${fault}`), programs[sdk], fault),
    }));
  return [
    ...each((sdk, { name, latencyMs }) => ({
      ...less("ms", latencyMs),
      name: `${name}, enqueue to handler, idle node, p99`,
      needs: [sdk],
      run: (on) => latency(on, sdk),
    })),
    ...each((sdk, { name, memoryMb }) => ({
      ...less("MB", memoryMb),
      name: `${name}, memory of an idle worker`,
      needs: [sdk],
      once: true,
      run: async ({ programs, server }) => ({ value: await idleMemory(programs[sdk], envOf(server)), errors: 0 }),
    })),
    ...each((sdk, { name, worker }) => ({
      ...more(worker),
      name: `${name}, worker, c=100, against the raw cycle`,
      needs: [sdk],
      run: (on) => share(on, sdk, "work"),
    })),
    ...each((sdk, { name, enqueue }) => ({
      ...more(enqueue),
      name: `${name}, enqueue, 100 a call, against the raw rate`,
      needs: [sdk],
      run: (on) => share(on, sdk, "enqueue"),
    })),
    ...each((sdk, { name, peer, peerName }) => ({
      unit: "x",
      more: true,
      must: 1,
      aim: 3,
      name: `${name}, worker, c=100, against ${peerName}`,
      needs: [sdk, peer, "redis"],
      run: (on) => against(on, sdk),
    })),
    ...leaderFails("paused", [2, 1.5]),
    ...leaderFails("killed", [1, 0.3]),
  ];
}

/** One server for all rows, with its defaults: on disk, and with the view for searches. */
export function sdkGroup(bed: TestBed, programs: Programs): Group<On> {
  return {
    flags: [],
    prepare: async (server, home) => {
      await bed.warm(server);
      const redis = programs.redis && (await Redis.start(programs.redis, join(home, "redis")));
      return { bed, server, programs, home, redis };
    },
    end: async ({ redis }) => redis?.stop(),
    rows: sdkRows(),
  };
}

function envOf(server: ServerProcess): Record<string, string> {
  return { CORVO_SERVER: server.url, BENCH_PAYLOAD: payload };
}

async function latency({ programs, server }: On, sdk: Sdk): Promise<Result> {
  await server.idle();
  const measured = await outputOf<{ p50Ms: number; p99Ms: number }>(
    programs[sdk],
    ["latency", String(latencyJobs)],
    envOf(server),
  );
  return { value: round(measured.p99Ms), errors: 0, note: `p50 ${round(measured.p50Ms)} ms` };
}

/** What an SDK reaches of the rate that the load generator has reached just before, in per cent. */
async function share(on: On, sdk: Sdk, what: "work" | "enqueue"): Promise<Result> {
  const { bed, server } = on;
  const load = what === "work" ? {} : { enqueue: 100, fetch: 0, count: "enqueue" as const, queue: "bench.enqueue" };
  await server.idle(); // neither side pays for what the other has left to do
  const raw = rate(await bed.stream(server, { ...load, ms: bed.ms / 2 }));
  const [must] = limits[sdk][what === "work" ? "worker" : "enqueue"];
  const { perSecond, cpuUs } = await sdkRate(on, sdk, what, (raw.value * must) / 100);
  const note = `${Math.round(perSecond)} against ${raw.value} jobs/s; ${Math.round(cpuUs)} µs of the client's processor a job`;
  return { value: round((100 * perSecond) / raw.value), errors: raw.errors, note };
}

interface SdkRate {
  perSecond: number;
  /** Processor time of the client for each job. */
  cpuUs: number;
}

/** `expected`: jobs per second, from which follows how many jobs make a run of the usual length. */
async function sdkRate({ bed, server, programs }: On, sdk: Sdk, what: string, expected: number): Promise<SdkRate> {
  const jobs = 1000 * Math.ceil((expected * bed.ms) / 1e6);
  if (what === "work") await bed.fill(server, jobs, { queue: "bench.worker" });
  await server.idle();
  return outputOf(programs[sdk], [what, String(jobs)], envOf(server));
}

async function against(on: On, sdk: Sdk): Promise<Result> {
  const { programs, redis } = on;
  const { peer, peerName } = limits[sdk];
  const env = { REDIS_PORT: String(redis?.port), BENCH_PAYLOAD: payload };
  await redis?.filled(() => outputOf(programs[peer], ["fill", String(peerJobs)], env));
  const other = await outputOf<{ perSecond: number }>(programs[peer], ["work", String(peerJobs)], env);
  const { perSecond: own } = await sdkRate(on, sdk, "work", peerJobs);
  const note = `${Math.round(own)} against ${Math.round(other.perSecond)} jobs/s of ${peerName}, Redis with appendfsync always`;
  return { value: round(own / other.perSecond), errors: 0, note };
}
