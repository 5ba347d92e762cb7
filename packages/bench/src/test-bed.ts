import { type Measured, payloadOf, type StreamLoad, streamLoad, type UnaryLoad, unaryLoad } from "./loads.js";
import { fetchText, ServerProcess } from "./server-process.js";

export interface TableOptions {
  /** The path of the launcher `corvo.mjs`. */
  corvo: string;
  /** The directory in which data directories are created. It should be on the disk that you want to measure. */
  directory: string;
  runs: number;
  seconds: number;
  /**
   * Selects the rows whose names contain one of these texts, for example `worker|100 KB`. A complete name selects only
   * that row.
   */
  only: string;
  /** The number of finished jobs in the rows on history, as a multiple of 1,000. The default is 20 million. */
  historyJobs?: number;
  print: (line: string) => void;
}

/** The result of one run of a row. */
export interface Result {
  value: number;
  errors: number;
  note?: string;
  /** See `Row.caveat`. */
  caveat?: string;
}

/** Describes what a row of the table measures, and how. `T` is what the measurement runs on. */
export interface RowPlan<T> {
  name: string;
  unit: string;
  /** True if a higher value is better. */
  more: boolean;
  must?: number;
  aim?: number;
  /** True if the row runs only once regardless of `--runs`, because it takes long and varies little. */
  once?: boolean;
  /** Takes one measurement. `turn` numbers the runs, starting at 0. */
  run: (on: T, turn: number) => Promise<Result>;
}

/** Rows that share one server and its data. */
export interface Group<T> {
  flags: readonly string[];
  /** How far in the past the server's clock starts. */
  pastMs?: number;
  /** Prepares the server's data. `home` is a directory for additional files. */
  prepare: (server: ServerProcess, home: string) => Promise<T>;
  rows: readonly RowPlan<T>[];
  /** Stops everything that `prepare` started in addition to the server. */
  end?: (on: T) => Promise<void>;
}

export const payload = payloadOf(200);
const warmSecondsMax = 10;
const headers = {};

/** Gives the rows what they have in common: servers with their directories, and loads. */
export class TestBed {
  readonly ms: number;
  constructor(readonly options: TableOptions) {
    this.ms = options.seconds * 1000;
  }

  async served<T>(
    home: string,
    flags: readonly string[],
    work: (server: ServerProcess) => Promise<T>,
    pastMs = 0,
  ): Promise<T> {
    const server = await ServerProcess.start(this.options.corvo, home, flags, { pastMs });
    try {
      return await work(server);
    } finally {
      await server.stop();
    }
  }

  /** Runs the full cycle, unless `load` says otherwise. */
  stream(server: ServerProcess, load: Partial<StreamLoad>): Promise<Measured> {
    return streamLoad(
      { headers, url: server.url },
      {
        jobs: Number.POSITIVE_INFINITY,
        ms: this.ms,
        streams: 16,
        streamsPerConnection: 4,
        queue: "bench.q",
        payload,
        enqueue: 64,
        fetch: 64,
        leaseSeconds: 60,
        count: "ack",
        workDurationMs: 0,
        ...load,
      },
    );
  }

  /**
   * Simulates a server that has been running for a while: V8 compiles frequently used code, which is a third slower
   * before. Repeats a load of about a second until two in a row bring no improvement.
   */
  async warm(server: ServerProcess, load = () => this.stream(server, { ms: 1000 })): Promise<void> {
    let best = 0;
    for (let second = 0, idleChecks = 0; second < warmSecondsMax && idleChecks < 2; second++) {
      const { completed } = await load();
      idleChecks = completed > best * 1.03 ? 0 : idleChecks + 1;
      best = Math.max(best, completed);
    }
  }

  fill(server: ServerProcess, jobs: number, load: Partial<StreamLoad> = {}): Promise<Measured> {
    return this.stream(server, { jobs, ms: 120_000, fetch: 0, count: "enqueue", queue: "bench.backlog", ...load });
  }

  unary(
    server: ServerProcess,
    load: Partial<UnaryLoad> & Pick<UnaryLoad, "concurrency" | "protocol" | "what">,
  ): Promise<Measured> {
    return unaryLoad(
      { headers, url: server.url },
      { jobs: Number.POSITIVE_INFINITY, ms: this.ms, queue: "bench.q", payload, ...load },
    );
  }
}

/** Returns the values of metrics that have no labels. A metric that the server lacks has the value 0. */
export async function series(url: string, ...names: string[]): Promise<number[]> {
  const { body } = await fetchText(`${url}/api/v1/metrics`);
  return names.map((name) => Number(new RegExp(`^${name} (\\S+)`, "m").exec(body)?.[1] ?? 0));
}

/** Resolves when the search index contains all entries. */
export async function indexIdle(server: ServerProcess, pollMs = 50): Promise<void> {
  while ((await series(server.url, "corvo_view_lag_entries"))[0] > 0) await wait(pollMs);
}

export function median(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b);
  const middle = (sorted.length - 1) / 2;
  return sorted.length > 0 ? (sorted[Math.floor(middle)] + sorted[Math.ceil(middle)]) / 2 : 0;
}

export function round(value: number): number {
  return Math.round(value * 100) / 100;
}

export function wait(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
