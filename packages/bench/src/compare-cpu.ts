// Compares the CPU time and memory of two checkouts, by measuring them in alternating pairs.
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { leaderOf, startCluster, stopAll } from "./cluster.js";
import type { Measured } from "./loads.js";
import { ServerProcess } from "./server-process.js";
import { Readers } from "./subscribers.js";
import { median, TestBed } from "./test-bed.js";

export interface CpuOptions {
  /** The path of `corvo.mjs` in the baseline checkout. `after` is the same path in the changed checkout. */
  before: string;
  after: string;
  /** With three nodes, each checkout runs as a cluster, and its leader is measured. */
  nodes: 1 | 3;
  /** The directory in which the servers' data directories are created. */
  directory: string;
  /** The number of pairs of measurements. The report shows their medians. */
  runs: number;
  /** The duration of each measurement in a pair. */
  seconds: number;
  /** Selects the rows whose names contain one of these texts. */
  only: string;
  /** Reports progress. */
  print: (line: string) => void;
}

/** Two measurements, one right after the other. */
type Pair = [before: number, after: number];

export interface CpuRow {
  name: string;
  unit: string;
  pairs: Pair[];
  errors: number;
}

/** A load whose processor time is measured, per job. */
interface Load {
  name: string;
  run: (bed: TestBed, server: ServerProcess) => Promise<Measured>;
  /** The number of event subscribers that read during the measurement. */
  subscribers?: number;
}

const unary = (protocol: "rest" | "connect", what: "enqueue" | "cycle", concurrency: number): Load => ({
  name: `${what}, one job a request, ${protocol === "rest" ? "REST" : "Connect"}, c=${concurrency}`,
  run: (bed, server) => bed.unary(server, { protocol, what, concurrency }),
});

/** What an SDK sends for a caller that enqueues one job after the other. */
const oneCaller = { streams: 1, enqueue: 1, fetch: 0, count: "enqueue" } as const;

const loads: readonly Load[] = [
  { name: "enqueue, one job a frame, c=1", run: (bed, server) => bed.stream(server, oneCaller) },
  unary("rest", "enqueue", 1),
  unary("rest", "enqueue", 10),
  unary("connect", "enqueue", 1),
  unary("connect", "enqueue", 10),
  unary("connect", "cycle", 10),
  { name: "full cycle, streams, 64 a frame", run: (bed, server) => bed.stream(server, {}) },
  { name: "same, 50 event subscribers", subscribers: 50, run: (bed, server) => bed.stream(server, {}) },
];

const flags = ["--read-view=false"];
const pendingJobs = 200_000;
/** Processes of one version differ by several percent for as long as they run, so new ones start after this many pairs. */
const pairsPerProcess = 7;

/**
 * Compares two checkouts by the processor time that the server's main thread needs for a job. Both run at the same time
 * and get the same load in turns, so other work on the machine affects both. Only on Linux.
 */
export async function compareCpu(options: CpuOptions): Promise<CpuRow[]> {
  mkdirSync(options.directory, { recursive: true });
  const home = mkdtempSync(join(options.directory, "cpu-"));
  try {
    return await compareAll(options, home);
  } finally {
    rmSync(home, { recursive: true, force: true });
  }
}

type Start = (corvo: string, name: string) => Promise<ServerProcess>;

async function compareAll(options: CpuOptions, home: string): Promise<CpuRow[]> {
  const bed = new TestBed({ ...options, corvo: options.after });
  const wanted = ({ name }: { name: string }): boolean =>
    options.only.split("|").some((part) => name.toLowerCase().includes(part.toLowerCase()));
  const start: Start = (corvo, name) => ServerProcess.start(corvo, join(home, name), flags);
  const rows = await compareLoads(bed, options, home, loads.filter(wanted));
  if (options.nodes === 1 && wanted({ name: firstCallsName })) rows.push(await compareFirstCalls(bed, options, start));
  if (options.nodes === 1 && (wanted({ name: restartName }) || wanted({ name: memoryName })))
    rows.push(...(await compareSize(bed, options, start)).filter(wanted));
  return rows;
}

/** The server that is measured, with a function that stops it and its followers. */
interface Side {
  server: ServerProcess;
  stop: () => Promise<void>;
}

async function startSide(corvo: string, home: string, nodes: 1 | 3): Promise<Side> {
  if (nodes === 1) {
    const server = await ServerProcess.start(corvo, home, flags);
    return { server, stop: () => server.stop() };
  }
  const members = await startCluster(corvo, home, flags);
  return { server: (await leaderOf(members)).process, stop: () => stopAll(members) };
}

async function compareLoads(
  bed: TestBed,
  { before, after, nodes, runs, print }: CpuOptions,
  home: string,
  chosen: readonly Load[],
): Promise<CpuRow[]> {
  const rows = chosen.map(({ name }): CpuRow => ({ name, unit: "µs", pairs: [], errors: 0 }));
  for (let done = 0; done < runs && rows.length > 0; done += pairsPerProcess) {
    const count = Math.min(pairsPerProcess, runs - done);
    const sides: Side[] = [];
    try {
      sides.push(await startSide(before, join(home, `before-${done}`), nodes));
      sides.push(await startSide(after, join(home, `after-${done}`), nodes));
      const servers = [sides[0].server, sides[1].server] as const;
      await Promise.all(servers.map((server) => warm(bed, server)));
      for (const [at, load] of chosen.entries()) {
        const { pairs, errors } = await compareLoad(bed, servers, load, done, count);
        rows[at].pairs.push(...pairs);
        rows[at].errors += errors;
      }
    } finally {
      for (const side of sides) await side.stop();
    }
    const changes = rows.map(({ pairs }) => percent(changeOf(pairs.slice(done))));
    print(`pairs ${done + 1} to ${done + count} of ${runs}: ${changes.join(", ")}`);
  }
  return rows;
}

/** The median of the changes within the pairs. The speed of a machine drifts, so medians of each version would differ more. */
const changeOf = (pairs: readonly Pair[]): number => median(pairs.map(([before, after]) => after / before - 1));

function percent(change: number): string {
  const rounded = Math.round(change * 100);
  return `${rounded > 0 ? "+" : ""}${rounded} %`;
}

/** A row of a Markdown table: name, median before, median after, change. */
export function renderCpuRow({ name, unit, pairs, errors }: CpuRow): string {
  const [before, after] = [0, 1].map((side) => `${median(pairs.map((pair) => pair[side])).toFixed(1)} ${unit}`);
  return `| ${name} | ${before} | ${after} | ${percent(changeOf(pairs))}${errors > 0 ? `, ${errors} errors` : ""} |`;
}

/**
 * Warms up a server with a number of requests instead of for a time, because V8 compiles code after it has run often
 * enough.
 */
async function warm(bed: TestBed, server: ServerProcess): Promise<void> {
  for (const protocol of ["rest", "connect"] as const)
    await bed.unary(server, { concurrency: 100, protocol, what: "cycle", jobs: 10_000, ms: 30_000 });
  await bed.warm(server);
  // What runs once for each log entry has run seldom so far: these loads put many commands into one.
  for (const protocol of ["rest", "connect"] as const)
    await bed.unary(server, { concurrency: 1, protocol, what: "enqueue", jobs: 5_000, ms: 30_000 });
}

async function compareLoad(
  bed: TestBed,
  servers: readonly [ServerProcess, ServerProcess],
  load: Load,
  first: number,
  count: number,
): Promise<Pick<CpuRow, "pairs" | "errors">> {
  const pairs: Pair[] = [];
  let errors = 0;
  for (let run = first; run < first + count; run++) {
    const us: Pair = [0, 0];
    for (const side of run % 2 === 0 ? ([0, 1] as const) : ([1, 0] as const)) {
      const server = servers[side];
      const readers = load.subscribers && (await Readers.start(server.url, [`${load.subscribers} `]));
      const beforeMs = server.cpuMs("main");
      const measured = await load.run(bed, server);
      us[side] = ((server.cpuMs("main") - beforeMs) * 1000) / measured.completed;
      errors += measured.errors;
      if (readers) await readers.stop(server);
    }
    pairs.push(us);
  }
  return { pairs, errors };
}

const firstCalls = 5_000;
const firstCallsName = "the first 5,000 enqueues of a new server, all threads";

/** Measures servers whose code V8 has not compiled yet. The compiler's threads are a large part of that cost. */
async function compareFirstCalls(bed: TestBed, { before, after, runs }: CpuOptions, start: Start): Promise<CpuRow> {
  const row: CpuRow = { name: firstCallsName, unit: "µs", pairs: [], errors: 0 };
  for (let run = 0; run < runs; run++) {
    const us: Pair = [0, 0];
    for (const side of run % 2 === 0 ? ([0, 1] as const) : ([1, 0] as const)) {
      const server = await start([before, after][side], `first-${run}-${side}`);
      try {
        await server.idle();
        const beforeMs = server.cpuMs("all");
        row.errors += (await bed.fill(server, firstCalls, oneCaller)).errors;
        us[side] = ((server.cpuMs("all") - beforeMs) * 1000) / firstCalls;
      } finally {
        await server.stop();
      }
    }
    row.pairs.push(us);
  }
  return row;
}

const memoryName = "memory of a pending job of 200 bytes";
const restartName = `start with ${pendingJobs.toLocaleString("en-US")} pending jobs, all threads`;

/** Compares the memory that pending jobs use, and the CPU time of a restart after `kill -9`. */
async function compareSize(bed: TestBed, { before, after, runs }: CpuOptions, start: Start): Promise<CpuRow[]> {
  const bytes: Pair = [0, 0];
  const starts: Pair[] = [];
  let errors = 0;
  const corvos = [before, after];
  for (const side of [0, 1] as const) {
    const server = await start(corvos[side], `size-${side}`);
    await warm(bed, server);
    const emptyBytes = residentBytes(server.pid);
    const filled = await bed.fill(server, pendingJobs);
    bytes[side] = (residentBytes(server.pid) - emptyBytes) / filled.completed;
    errors += filled.errors;
    await server.stop("SIGKILL");
    // Without the warm-up, which lasts a fixed time: the faster server would have more log to read.
    const cold = await start(corvos[side], `restart-${side}`);
    errors += (await bed.fill(cold, pendingJobs)).errors;
    await cold.stop("SIGKILL");
  }
  for (let run = 0; run < runs; run++) {
    const ms: Pair = [0, 0];
    for (const side of [0, 1] as const) {
      const server = await start(corvos[side], `restart-${side}`);
      ms[side] = server.cpuMs("all");
      await server.stop("SIGKILL");
    }
    starts.push(ms);
  }
  return [
    { name: memoryName, unit: "B", pairs: [bytes], errors },
    { name: restartName, unit: "ms", pairs: starts, errors: 0 },
  ];
}

function residentBytes(pid: number): number {
  return Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]) * 1024;
}
