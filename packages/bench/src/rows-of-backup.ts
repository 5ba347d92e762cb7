// Measures what continuous backup to a real S3 service costs a busy server, and what a large restore takes. Linux only.
import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { until } from "./cluster.js";
import { payloadsOf } from "./payloads.js";
import { Client, type Installer } from "./program.js";
import { fetchText, ServerProcess } from "./server-process.js";
import { type Group, type Result, type RowPlan, round, series, type TestBed } from "./test-bed.js";
import { megabytesOf } from "./usage.js";

const bucketUrl = "s3://acme/bench";
const queue = "bench";
const pairsMin = 8;
const restoredJobs = 200_000;

/** A bucket, and the servers and clients that use it. */
class Setup {
  /** The flags that give a command access to the bucket. */
  access: string[] = [];
  private readonly running: { stop(): Promise<unknown> }[] = [];

  constructor(
    readonly bed: TestBed,
    private readonly installer: Installer,
    readonly home: string,
  ) {}

  /** Starts a server with default settings, and a TypeScript client of it. */
  async start(kind: "with backup" | "without backup", payloads: string[]) {
    const flags: string[] = [];
    if (kind === "with backup") {
      const s3 = await this.installer.startS3(join(this.home, "s3"));
      this.running.push(s3);
      this.access = ["--backup-endpoint", s3.url];
      process.env.CORVO_BACKUP_KEY = randomBytes(32).toString("hex");
      flags.push("--backup-url", bucketUrl, ...this.access);
    }
    const server = await ServerProcess.start(this.bed.options.corvo, join(this.home, kind), flags);
    this.running.push({ stop: () => server.stop("SIGKILL") });
    const client = new Client(await this.installer.prepareProgram("corvo-typescript"), server.url);
    this.running.push(client);
    await client.ask({ do: "open", queue, payloads });
    return { server, client };
  }

  async stop(): Promise<void> {
    await Promise.all(this.running.map((one) => one.stop()));
  }
}

/** Resolves when the bucket has everything that the server had acknowledged at the time of the call. */
async function uploaded({ url }: ServerProcess): Promise<void> {
  const startMs = performance.now();
  await until(async () => {
    const waitedSeconds = (performance.now() - startMs) / 1000;
    return (await series(url, "corvo_backup_lag_seconds"))[0] <= waitedSeconds;
  }, 400);
}

export function backupCostRow(bed: TestBed, installer: Installer): RowPlan<string> {
  return {
    name: "backup, additional CPU time of the main thread in the cycle of 1 KB jobs",
    unit: "%",
    more: false,
    must: 15,
    aim: 10,
    once: true,
    run(home) {
      const setup = new Setup(bed, installer, home);
      return measureCost(setup).finally(() => setup.stop());
    },
  };
}

/** Compares the totals of all turns, because a median would hide the few turns in which the server writes a base. */
async function measureCost(setup: Setup): Promise<Result> {
  const { ms, options } = setup.bed;
  const payloads = payloadsOf(1000);
  const sides = [await setup.start("without backup", payloads), await setup.start("with backup", payloads)];
  const cycle = async ({ server, client }: (typeof sides)[number]) => {
    const response = await client.ask({ do: "cycle", concurrency: 100, ms }, ms + 60_000);
    await uploaded(server);
    await server.idle(); // Otherwise a base or the search index would take time from the other server's turn.
    return response;
  };
  for (const side of [...sides, ...sides]) await cycle(side);
  const totals = sides.map((side) => ({
    side,
    jobs: 0,
    ms: 0,
    main: side.server.cpuMs("main"),
    all: side.server.cpuMs("all"),
  }));
  for (let pair = 0; pair < Math.max(pairsMin, options.runs); pair++)
    for (const total of pair % 2 === 0 ? totals : totals.toReversed()) {
      const response = await cycle(total.side);
      total.jobs += response.jobs;
      total.ms += response.ms;
    }
  const [off, on] = totals.map((total) => {
    const us = (threads: "main" | "all") =>
      round(((total.side.server.cpuMs(threads) - total[threads]) * 1000) / total.jobs);
    const rate = Math.round((total.jobs * 1000) / total.ms);
    return { mainUs: us("main"), text: `${rate} jobs/s, main thread ${us("main")} µs, all threads ${us("all")} µs` };
  });
  // A server whose backup does nothing reports no lag either.
  await promisify(execFile)(process.execPath, [options.corvo, "verify", bucketUrl, ...setup.access]);
  return {
    value: round((100 * on.mainUs) / off.mainUs - 100),
    errors: 0,
    note: `without: ${off.text}; with: ${on.text}`,
  };
}

/** Both rows report the same restores. */
export function restoreGroup(bed: TestBed, installer: Installer): Group<Setup> {
  const restores: ReturnType<typeof restore>[] = [];
  const figure = (name: "seconds" | "megabytes") => async (setup: Setup, turn: number) => {
    restores[turn] ??= restore(setup);
    return { value: (await restores[turn])[name], errors: 0 };
  };
  return {
    flags: [],
    async prepare(withoutBackup, home) {
      await withoutBackup.stop();
      const setup = new Setup(bed, installer, home);
      await fillBucket(setup).catch((error) => setup.stop().then(() => Promise.reject(error)));
      return setup;
    },
    rows: [
      { name: "backup, time to restore 2 GB", unit: "s", more: false, run: figure("seconds") },
      { name: "backup, highest memory to restore 2 GB", unit: "MB", more: false, must: 600, run: figure("megabytes") },
    ],
    end: (setup) => setup.stop(),
  };
}

async function fillBucket(setup: Setup): Promise<void> {
  // A payload repeats only after more than one object, so compression saves no more than the quarter that Base64 adds.
  const payloads = Array.from({ length: 2000 }, () => JSON.stringify({ data: randomBytes(7500).toString("base64") }));
  const { server, client } = await setup.start("with backup", payloads);
  for (let jobs = 0; jobs < restoredJobs; jobs += 10_000) {
    await client.ask({ do: "enqueue", concurrency: 4, batch: 20, jobs: 10_000, ms: 600_000 }, 600_000);
    await uploaded(server);
  }
  await server.stop("SIGKILL");
}

/** Runs `corvo restore`, and rejects unless the result has all jobs. */
async function restore({ bed, home, access }: Setup): Promise<{ seconds: number; megabytes: number }> {
  const directory = join(home, "restored");
  const startMs = performance.now();
  const args = [bed.options.corvo, "restore", bucketUrl, "--data-dir", directory, ...access];
  const command = promisify(execFile)(process.execPath, args);
  let megabytes = Number.NaN;
  const timer = setInterval(() => {
    megabytes = megabytesOf(command.child.pid!, "VmHWM") || megabytes;
  }, 20);
  await command.finally(() => clearInterval(timer));
  const seconds = round((performance.now() - startMs) / 1000);
  const { body } = await bed.served(directory, ["--read-view=false"], ({ url }) =>
    fetchText(`${url}/api/v1/queues/${queue}`),
  );
  if (JSON.parse(body).pending !== restoredJobs)
    throw new Error(`the restored queue does not have ${restoredJobs} jobs: ${body}`);
  rmSync(directory, { recursive: true });
  return { seconds, megabytes };
}
