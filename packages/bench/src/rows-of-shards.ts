import { fork } from "node:child_process";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { cpuMs } from "./compare-cpu.js";
import { halfMs } from "./compare-rates.js";
import type { Flood } from "./flood-process.js";
import type { Measured } from "./loads.js";
import { answerOf } from "./program.js";
import { ServerProcess } from "./server-process.js";
import { type Group, median, type Result, round, type TestBed, wait } from "./test-bed.js";

/** One in each of four shards. */
const queues = ["bench.a", "bench.b", "bench.c", "bench.d"];
const flags = ["--read-view=false"];
const pairs = 5;
/** Each thread compiles the engine for itself, which takes four of them about 10 s on two cores. */
const warmTurns = 6;
/** A flood begins so long before the other load, and ends so long after it. */
const floodLeadMs = 100;

/** Of the full cycle. */
interface Costs {
  jobsPerSecond: number;
  /** Processor time for a job: of all threads, and of the main one. */
  us: number;
  mainUs: number;
  errors: number;
}

/** A server with four shards. */
interface Four {
  server: ServerProcess;
  /** Pairs of one and four shards. Two rows use them. */
  cycles?: Promise<[Costs, Costs][]>;
}

interface Servers {
  one: ServerProcess;
  /** By the value of `--shard-threads`. */
  off: Four;
  on: Four;
}

/** Four shards against one, on servers that get the same load in turns. Only on Linux. */
export function shardGroup(bed: TestBed): Group<Servers> {
  const start = async (home: string, threads: string): Promise<Four> => {
    const own = [...flags, "--raft-shards", "4", "--shard-threads", threads];
    return { server: await ServerProcess.start(bed.options.corvo, join(home, threads), own) };
  };
  return {
    flags,
    prepare: async (one, home) => ({ one, off: await start(home, "off"), on: await start(home, "on") }),
    end: async ({ off, on }) => void (await Promise.all([off.server.stop(), on.server.stop()])),
    rows: [...rowsOf(bed, "four shards in one thread", "off"), ...rowsOf(bed, "four shards in threads", "on")],
  };
}

function rowsOf(bed: TestBed, what: string, threads: "off" | "on"): Group<Servers>["rows"] {
  const compared =
    (figure: (costs: Costs) => number) =>
    async ({ one, [threads]: four }: Servers) =>
      ratio(await (four.cycles ??= cycles(bed, one, four.server)), figure);
  const percent = { unit: "%", once: true };
  return [
    {
      ...{ ...percent, more: false, must: 115, aim: 105 },
      name: `${what}, processor time of a job against one shard`,
      run: compared(({ us }) => us),
    },
    {
      ...{ ...percent, more: true, must: 85, aim: 100 },
      name: `${what}, rate of the full cycle against one shard`,
      run: compared(({ jobsPerSecond }) => jobsPerSecond),
    },
    {
      ...{ unit: "x", once: true, more: false, must: 2, aim: 1.2 },
      name: `${what}, p99 of an enqueue while another shard is flooded, against calm`,
      run: (servers) => besideFlood(bed, servers.one, servers[threads].server),
    },
  ];
}

async function cycles(bed: TestBed, one: ServerProcess, four: ServerProcess): Promise<[Costs, Costs][]> {
  for (const server of [one, four]) await cycle(bed, server, warmTurns * halfMs(bed));
  const found: [Costs, Costs][] = [];
  for (let i = 0; i < pairs; i++) {
    const [a, b] = i % 2 === 0 ? [one, four] : [four, one];
    const [first, second] = [await cycle(bed, a, halfMs(bed)), await cycle(bed, b, halfMs(bed))];
    found.push(a === one ? [first, second] : [second, first]);
  }
  return found;
}

/** Four streams for each queue, 64 jobs a frame. */
async function cycle(bed: TestBed, server: ServerProcess, ms: number): Promise<Costs> {
  const [allMs, mainMs] = [cpuMs(server.pid, "all"), cpuMs(server.pid, "main")];
  const loads = await Promise.all(queues.map((queue) => bed.stream(server, { queue, streams: 4, ms })));
  const jobs = loads.reduce((sum, { completed }) => sum + completed, 0);
  return {
    jobsPerSecond: (jobs * 1000) / Math.max(...loads.map(({ elapsedMs }) => elapsedMs)),
    us: ((cpuMs(server.pid, "all") - allMs) * 1000) / jobs,
    mainUs: ((cpuMs(server.pid, "main") - mainMs) * 1000) / jobs,
    errors: errorsOf(loads),
  };
}

function ratio(found: readonly [Costs, Costs][], figure: (costs: Costs) => number): Result {
  const ratios = found.map(([one, four]) => Math.round((100 * figure(four)) / figure(one)));
  const side = (at: number): string => {
    const of = (name: keyof Costs): number => median(found.map((pair) => pair[at][name]));
    return `${Math.round(of("jobsPerSecond"))} jobs/s, ${round(of("us"))} µs, ${round(of("mainUs"))} in the main thread`;
  };
  return {
    value: median(ratios),
    errors: found.flat().reduce((sum, { errors }) => sum + errors, 0),
    note: `one: ${side(0)}; four: ${side(1)}; pairs: ${ratios.join(", ")} %`,
  };
}

/**
 * One enqueue at a time, alone and beside the full cycle of another queue. Neither is in the first shard. The note has the ceiling: the same while the flood goes to
 * another process, which shares only processors and disk.
 */
async function besideFlood(bed: TestBed, one: ServerProcess, four: ServerProcess): Promise<Result> {
  const child = fork(fileURLToPath(new URL("flood-process.js", import.meta.url)), { serialization: "advanced" });
  const ms = halfMs(bed);
  let errors = 0;
  const p99Ms = async (flooded?: ServerProcess): Promise<number> => {
    const load = bed.streamLoadOf({ queue: queues[1], ms: ms + 2 * floodLeadMs });
    const flood = flooded && answerOf(child);
    if (flooded) child.send({ url: flooded.url, load } satisfies Flood);
    await wait(floodLeadMs);
    const probe = await bed.unary(four, { concurrency: 1, protocol: "connect", what: "enqueue", queue: queues[2], ms });
    errors += errorsOf([probe]) + Number((await flood) ?? 0);
    return probe.latencies.percentileUs(99) / 1000;
  };
  try {
    await answerOf(child);
    const turns: number[][] = [];
    for (let i = 0; i <= pairs; i++) turns.push([await p99Ms(), await p99Ms(four), await p99Ms(one)]);
    const of = (figure: (turn: number[]) => number): number => round(median(turns.slice(1).map(figure)));
    const ceiling = `with the flood at another process ${of((turn) => turn[2])} ms, ${of((turn) => turn[2] / turn[0])} x`;
    const note = `from ${of((turn) => turn[0])} to ${of((turn) => turn[1])} ms; ${ceiling}`;
    return { value: of((turn) => turn[1] / turn[0]), errors, note };
  } finally {
    child.kill("SIGKILL");
  }
}

function errorsOf(loads: readonly Measured[]): number {
  return loads.reduce((sum, { errors, overloaded }) => sum + errors + overloaded, 0);
}
