// Measures what a backlog of 2 GB costs: memory, writes, the time to restart, and the disk space that stays in use
// afterwards. One run gives all figures. It reads /proc, so it works only on Linux.
import { mkdirSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { randomPayload } from "./payloads.js";
import { Client, type Installer, type Program } from "./program.js";
import { ServerProcess } from "./server-process.js";
import { type Server, startNats } from "./servers.js";
import { type Result, type RowPlan, round, type TableOptions, wait } from "./test-bed.js";
import { megabytesOf } from "./usage.js";

const fullJobs = 200_000;
const payloadBytes = 10_000;
/** With a lower `--seconds`, the backlog shrinks in proportion, so that the benchmark itself can be checked quickly. */
const fullSeconds = 0.6;
/** The backlog is ten times the memory limit, and its jobs expire soon after they have finished. */
const flags = ["--max-memory", "200MB", "--retention", "5s", "--retention-interval", "1s"];
/** How long the data directory may take to shrink. */
const shrinkMsMax = 180_000;
const leftMegabytesMax = 100;

/** What both products are compared by. */
interface Filled {
  memory: Memory;
  writtenBytes: number;
  /** The time from starting the killed server again until it has acknowledged a new job. */
  restartMs: number;
}

interface Memory {
  megabytes: number;
  peakMegabytes: number;
}

interface Drained extends Filled {
  drainMemory: Memory;
  cycleWrittenBytes: number;
  leftMegabytes: number;
  shrinkMs: number;
}

/** Takes each measurement when a row first asks for it. */
export class Backlog {
  readonly jobs: number;
  /** The versions of the peers that have run. */
  readonly versions = new Set<string>();
  readonly empty = once(() => this.measureEmpty());
  readonly corvo = once(() => this.measureCorvo());
  readonly nats = once(() => this.measureNats());

  constructor(
    private readonly options: TableOptions,
    private readonly installer: Installer,
    private readonly home: string,
  ) {
    this.jobs = Math.ceil(fullJobs * Math.min(1, options.seconds / fullSeconds));
  }

  /** Returns a row's result. A backlog that was smaller than the row's name says gets a caveat. */
  result(value: number, note: string): Result {
    return {
      value: round(value),
      errors: 0,
      note,
      caveat: this.jobs < fullJobs ? `only ${this.jobs} jobs` : undefined,
    };
  }

  private async measureEmpty(): Promise<{ memoryMegabytes: number; diskMegabytes: number }> {
    const directory = join(this.home, "empty");
    const server = await ServerProcess.start(this.options.corvo, directory);
    try {
      await server.idle();
      return { memoryMegabytes: memoryOf(server.pid).megabytes, diskMegabytes: diskMegabytesOf(directory) };
    } finally {
      await server.stop("SIGKILL");
    }
  }

  private async measureCorvo(): Promise<Drained> {
    const { diskMegabytes } = await this.empty();
    const directory = join(this.home, "backlog");
    const start = async (): Promise<Server> => {
      const server = await ServerProcess.start(this.options.corvo, directory, flags);
      return { url: server.url, pids: [server.pid], stop: () => server.stop("SIGKILL") };
    };
    const program = await this.installer.prepareProgram("corvo-typescript");
    return this.fillAndRestart(start, program, async (filled, { pids: [pid] }, client) => {
      await client.ask({ do: "work", concurrency: 100, jobs: this.jobs + 1 }, 600_000);
      const drainMemory = memoryOf(pid);
      const drainedMs = performance.now();
      const left = (): number => diskMegabytesOf(directory) - diskMegabytes;
      // Space comes back in several steps, so a directory that is small enough gets some more time.
      const share = this.jobs / fullJobs;
      while (left() > leftMegabytesMax && performance.now() - drainedMs < share * shrinkMsMax) await wait(500);
      const shrinkMs = performance.now() - drainedMs;
      await wait(share * 15_000);
      const cycleWrittenBytes = filled.writtenBytes + writtenBytesOf(pid);
      return { ...filled, drainMemory, cycleWrittenBytes, leftMegabytes: left(), shrinkMs };
    }).finally(() => rmSync(directory, { recursive: true, force: true }));
  }

  private async measureNats(): Promise<Filled> {
    const directory = join(this.home, "backlog-nats");
    mkdirSync(directory);
    const server = await this.installer.prepareProgram("nats");
    const client = await this.installer.prepareProgram("nats-typescript");
    for (const { version } of [server, client]) if (version) this.versions.add(version);
    const start = () => startNats(server, directory, 1);
    return this.fillAndRestart(start, client, async (filled) => filled).finally(() =>
      rmSync(directory, { recursive: true, force: true }),
    );
  }

  /** Enqueues the backlog, kills the server at once, starts it again, and adds one more job. Rejects if a job is missing. */
  private async fillAndRestart<T>(
    start: () => Promise<Server>,
    program: Program,
    afterwards: (filled: Filled, server: Server, client: Client) => Promise<T>,
  ): Promise<T> {
    const filled = await withClient(await start(), program, async ({ pids: [pid] }, client) => {
      await client.ask({ do: "enqueue", concurrency: 16, batch: 20, jobs: this.jobs, ms: 600_000 }, 660_000);
      return { memory: memoryOf(pid), writtenBytes: writtenBytesOf(pid) };
    });
    const startedMs = performance.now();
    const restarted = await start();
    const readyMs = performance.now() - startedMs;
    return withClient(restarted, program, async (server, client) => {
      const restartMs = readyMs + (await client.enqueueOne()).ms;
      const { jobs } = await client.ask({ do: "count" });
      if (jobs !== this.jobs + 1) throw new Error(`${jobs} jobs were stored instead of ${this.jobs + 1}`);
      return afterwards({ ...filled, restartMs }, server, client);
    });
  }
}

export const backlogRows: readonly RowPlan<Backlog>[] = [
  {
    name: "memory of an empty server",
    unit: "MB",
    more: false,
    run: async (on) => ({ value: Math.round((await on.empty()).memoryMegabytes), errors: 0 }),
  },
  {
    name: "disk space of an empty server",
    unit: "MB",
    more: false,
    run: async (on) => ({ value: Math.round((await on.empty()).diskMegabytes), errors: 0 }),
  },
  {
    name: "memory with 200,000 pending jobs of 10 KB",
    unit: "MB",
    more: false,
    must: 450,
    aim: 250,
    async run(on) {
      const { memory, drainMemory } = await on.corvo();
      const note = `at most ${memory.peakMegabytes} MB while filling, and ${drainMemory.peakMegabytes} MB while restarting and draining`;
      return on.result(memory.megabytes, note);
    },
  },
  {
    name: "bytes written for each byte of payload, full cycle, 10 KB",
    unit: "B",
    more: false,
    must: 3,
    aim: 2,
    async run(on) {
      const { writtenBytes, cycleWrittenBytes } = await on.corvo();
      const bytes = on.jobs * payloadBytes;
      return on.result(cycleWrittenBytes / bytes, `${round(writtenBytes / bytes)} of them while enqueueing`);
    },
  },
  {
    name: "disk space beyond an empty server's after 200,000 jobs of 10 KB have expired",
    unit: "MB",
    more: false,
    must: leftMegabytesMax,
    aim: leftMegabytesMax,
    async run(on) {
      const { leftMegabytes, shrinkMs } = await on.corvo();
      return on.result(Math.round(leftMegabytes), `waited ${Math.round(shrinkMs / 1000)} s after the last job`);
    },
  },
  {
    name: "kill -9 to the first write with 200,000 jobs of 10 KB, against NATS",
    unit: "x",
    more: false,
    must: 1.5,
    aim: 1,
    async run(on) {
      const [corvo, nats] = [await on.corvo(), await on.nats()];
      const note = `Corvo ${round(corvo.restartMs / 1000)} s, NATS ${round(nats.restartMs / 1000)} s`;
      return on.result(corvo.restartMs / nats.restartMs, note);
    },
  },
];

/** Connects a client to the backlog's queue. Afterwards it kills both the server and the client. */
async function withClient<T>(
  server: Server,
  program: Program,
  work: (server: Server, client: Client) => Promise<T>,
): Promise<T> {
  const client = new Client(program, server.url);
  try {
    await client.ask({ do: "open", queue: "backlog", payloads: [randomPayload(payloadBytes)] });
    return await work(server, client);
  } finally {
    await Promise.all([server.stop(), client.stop()]);
  }
}

function once<T>(create: () => Promise<T>): () => Promise<T> {
  let result: Promise<T> | undefined;
  return () => (result ??= create());
}

function memoryOf(pid: number): Memory {
  return { megabytes: megabytesOf(pid, "VmRSS"), peakMegabytes: megabytesOf(pid, "VmHWM") };
}

/** Returns how many bytes the process has handed to the disk, even if their file was deleted before they got there. */
function writtenBytesOf(pid: number): number {
  return Number(/^write_bytes: (\d+)/m.exec(readFileSync(`/proc/${pid}/io`, "utf8"))?.[1]);
}

/** Counts blocks, because files can have holes. */
function diskMegabytesOf(directory: string): number {
  const names = readdirSync(directory, { recursive: true, encoding: "utf8" });
  const blocks = names.map((name) => statSync(join(directory, name), { throwIfNoEntry: false })?.blocks ?? 0);
  return (blocks.reduce((sum, count) => sum + count, 0) * 512) / 1e6;
}
