// Compares Corvo with other job queues under the loads that applications have. In each round of a row, every product
// gets one turn on a new queue. A row's result is the median, over the rounds, of Corvo's ratio to the round's best peer.
// Servers and clients stay alive between turns, so that they are measured warm.
import { mkdirSync } from "node:fs";
import { cpus } from "node:os";
import { join } from "node:path";
import { randomPayload } from "./payloads.js";
import { Client, type Installer, type Program } from "./program.js";
import { type Server, startCorvo, startNats, startRedis } from "./servers.js";
import type { Row } from "./table.js";
import { median, round, type TableOptions, wait } from "./test-bed.js";

const products = {
  corvo: { name: "Corvo", server: "corvo" },
  bullmq: { name: "BullMQ", server: "redis" },
  asynq: { name: "Asynq", server: "redis" },
  dramatiq: { name: "Dramatiq", server: "redis" },
  nats: { name: "NATS", server: "nats" },
  graphile: { name: "graphile-worker", server: "postgres" },
  dbos: { name: "DBOS", server: "postgres" },
} as const;
type Product = keyof typeof products;

const peers = { TypeScript: ["bullmq", "nats", "graphile"], Go: ["asynq", "nats"], Python: ["dramatiq"] } as const;
type Language = keyof typeof peers;

/** The load of a row. `must` and `aim` are its targets, as ratios to the best peer. */
export interface Shape {
  name: string;
  load: "enqueue" | "work" | "latency" | "steps";
  language: Language;
  /** The number of concurrent callers, or of a worker's slots. */
  concurrency: number;
  payloadBytes: number;
  /** The number of jobs in one call. */
  batch: number;
  nodes: number;
  /** The rate at which jobs arrive, for a latency. */
  perSecond: number;
  must?: number;
  aim?: number;
}

function shape(title: string, load: Shape["load"], language: Language, c: number, more: Partial<Shape> = {}): Shape {
  const name = `${title}, ${language}, c=${c}`;
  return { name, load, language, concurrency: c, payloadBytes: 200, batch: 1, nodes: 1, perSecond: 0, ...more };
}

/** The clusters come last, because even an idle cluster uses some CPU time. */
export const shapes: readonly Shape[] = [
  shape("enqueue", "enqueue", "TypeScript", 1, { must: 0.9, aim: 1.1 }),
  shape("enqueue", "enqueue", "TypeScript", 10, { must: 1.5, aim: 2 }),
  shape("enqueue", "enqueue", "TypeScript", 100, { must: 2.5, aim: 3.5 }),
  shape("enqueue", "enqueue", "Go", 1, { must: 0.8, aim: 1 }),
  shape("enqueue", "enqueue", "Go", 10, { must: 1.2, aim: 2 }),
  shape("enqueue", "enqueue", "Go", 100, { must: 1.5, aim: 3 }),
  shape("enqueue", "enqueue", "Python", 1, { must: 0.7, aim: 1 }),
  shape("enqueue 100 jobs a call", "enqueue", "TypeScript", 1, { batch: 100 }),
  ...(["TypeScript", "Go", "Python"] as const).flatMap((language) => [
    shape("worker", "work", language, 1, { must: 1, aim: 2 }),
    shape("worker", "work", language, 10, { must: 2, aim: 4 }),
    shape("worker", "work", language, 100, { must: 2, aim: 4 }),
  ]),
  shape("enqueue to handler at 100 jobs/s", "latency", "TypeScript", 10, { perSecond: 100 }),
  shape("enqueue to handler at 2,000 jobs/s", "latency", "TypeScript", 10, { perSecond: 2000, must: 1.5, aim: 2 }),
  shape("enqueue with 10 KB", "enqueue", "TypeScript", 10, { payloadBytes: 10_000, must: 1, aim: 1.5 }),
  shape("worker with 10 KB", "work", "TypeScript", 10, { payloadBytes: 10_000, must: 1, aim: 1.5 }),
  shape("enqueue with 100 KB", "enqueue", "TypeScript", 10, { payloadBytes: 100_000, must: 0.7, aim: 1 }),
  shape("worker with 100 KB", "work", "TypeScript", 10, { payloadBytes: 100_000, must: 0.7, aim: 1 }),
  shape("workflows of ten steps", "steps", "TypeScript", 1000, { must: 10 }),
  shape("enqueue on three nodes", "enqueue", "TypeScript", 1, { nodes: 3 }),
  shape("enqueue on three nodes", "enqueue", "TypeScript", 100, { nodes: 3, must: 1.5, aim: 3 }),
];

const units = { enqueue: "jobs/s", work: "jobs/s", latency: "ms", steps: "steps/s" } as const;

/** One product's part of a row. */
export interface ProductResult {
  name: string;
  unit: (typeof units)[Shape["load"]];
  /** One value for each round. */
  runs: number[];
  error?: string;
}

function productsOf({ language, load, nodes }: Shape): Product[] {
  if (load === "steps") return ["corvo", "dbos"];
  return nodes > 1 ? ["corvo", "nats"] : ["corvo", ...peers[language]];
}

const clientName = (product: Product, { language }: Shape): string => `${product}-${language.toLowerCase()}`;

/** Runs Corvo and its peers side by side. The caller must stop the comparison, which stops its servers and clients. */
export class Comparison {
  /** The versions of the peers that have run. */
  readonly versions = new Set<string>();
  private readonly programs = new Map<string, Promise<Program>>();
  private readonly servers = new Map<string, Promise<Server>>();
  private readonly clients = new Map<string, Client>();
  /** For each client, the loads that it has been warmed up with. */
  private readonly warmed = new WeakMap<Client, Set<string>>();
  private readonly turnMs: number;
  private queues = 0;

  constructor(
    private readonly options: TableOptions,
    private readonly installer: Installer,
    private readonly home: string,
  ) {
    this.turnMs = options.seconds * 1000;
  }

  /** Builds the clients before anything is measured. A failure is reported now, and again in each row that it affects. */
  async install(chosen: readonly Shape[]): Promise<void> {
    for (const name of new Set(chosen.flatMap((one) => productsOf(one).map((product) => clientName(product, one)))))
      await this.program(name).catch((error: Error) =>
        this.options.print(`${name} is not available: ${error.message}`),
      );
  }

  /** If a product fails, the others are still measured, but the row has an error and no ratio. */
  async measure(shape: Shape): Promise<Row> {
    const unit = units[shape.load];
    const entries = productsOf(shape).map((product) => {
      const result: ProductResult = { name: products[product].name, unit, runs: [] };
      return { product, result, backlog: 0 };
    });
    let busyTurns = 0;
    for (let turn = -1; turn < this.options.runs; turn++)
      for (const entry of turn % 2 === 0 ? entries : entries.toReversed()) {
        const { product, result } = entry;
        if (result.error) continue;
        try {
          if (turn < 0) entry.backlog = await this.warmUp(product, shape);
          else {
            const { value, wasQuiet } = await this.turn(product, shape, entry.backlog, true);
            result.runs.push(value);
            entry.backlog = this.nextBacklog(entry.backlog, value);
            if (!wasQuiet) busyTurns++;
          }
        } catch (error) {
          result.error = (error as Error).message;
          await this.clients.get(clientName(product, shape) + shape.nodes)?.stop();
          this.clients.delete(clientName(product, shape) + shape.nodes);
        }
      }
    const results = entries.map(({ result }) => result);
    const errors = results.filter(({ error }) => error).length;
    const runs = errors > 0 ? [] : ratios(results);
    const { name, must, aim } = shape;
    const note = busyTurns > 0 ? `the machine was busy before ${busyTurns} turns` : undefined;
    return { name, unit: "x", more: true, must, aim, runs, median: median(runs), errors, note, products: results };
  }

  async stop(): Promise<void> {
    await Promise.all([...this.clients.values()].map((client) => client.stop()));
    await Promise.allSettled([...this.servers.values()].map(async (server) => (await server).stop()));
    this.clients.clear();
    this.servers.clear();
  }

  /** Runs the load without measuring it. Returns how many jobs a worker needs for a turn of the usual length. */
  private async warmUp(product: Product, shape: Shape): Promise<number> {
    const [client] = await this.connect(product, shape);
    const loads = this.warmed.get(client) ?? new Set();
    // Node.js needs about 20,000 calls to compile a path fully, in a client as in Corvo's server, and doubles its rate meanwhile.
    const usesNode = product === "corvo" || shape.language === "TypeScript";
    if (!loads.has(shape.load)) {
      const turns = usesNode && shape.load !== "work" ? 20 : 3;
      await this.runFor(product, { ...shape, batch: 1, payloadBytes: 200, perSecond: 1000 }, turns * this.turnMs);
    }
    this.warmed.set(client, loads.add(shape.load));
    return this.runFor(product, shape, this.turnMs / 2);
  }

  private async runFor(product: Product, shape: Shape, ms: number): Promise<number> {
    let backlog = 2 * shape.concurrency + 50;
    for (let spentMs = 0; spentMs < ms; ) {
      const { value } = await this.turn(product, shape, backlog, false, ms);
      spentMs += shape.load === "work" ? (backlog * 1000) / value : ms;
      backlog = this.nextBacklog(backlog, value);
    }
    return backlog;
  }

  /** The backlog grows at most tenfold, because a small one can be worked off in one burst, which overstates the rate. */
  private nextBacklog(last: number, jobsPerSecond: number): number {
    return Math.ceil(Math.min(10 * last, Math.max(20, (jobsPerSecond * this.turnMs) / 1000)));
  }

  /** Returns jobs a second, or milliseconds for a latency. Rejects unless the server confirms the number of jobs. */
  private async turn(product: Product, shape: Shape, backlog: number, isMeasured: boolean, ms = this.turnMs) {
    const { load, concurrency, batch, payloadBytes, perSecond } = shape;
    const [client, server] = await this.connect(product, shape);
    const queue = `bench_${++this.queues}`;
    const expectStored = async (jobs: number) => expectJobs("stored", (await client.ask({ do: "count" })).jobs, jobs);
    await client.ask({ do: "open", queue, payload: randomPayload(payloadBytes) });
    if (load === "work") {
      const batch = Math.min(100, Math.ceil(200_000 / payloadBytes));
      await client.ask({ do: "enqueue", concurrency: 16, batch, jobs: backlog, ms: 60_000 });
      await expectStored(backlog);
    }
    const wasQuiet = isMeasured && (await quiet(10 * this.turnMs));
    const jobs = { enqueue: 1e9, work: backlog, latency: Math.ceil((perSecond * ms) / 1000), steps: 10 * concurrency }[
      load
    ];
    const response = await client.ask({ do: load, concurrency, batch, jobs, ms, perSecond });
    if (load === "enqueue") await expectStored(response.jobs);
    else expectJobs("handled", response.jobs, jobs);
    await client.ask({ do: "close" });
    await server.empty?.(queue);
    return { value: round(load === "latency" ? response.ms : (response.jobs * 1000) / response.ms), wasQuiet };
  }

  private async connect(product: Product, shape: Shape): Promise<[Client, Server]> {
    const kind = products[product].server;
    const server = await cached(this.servers, kind + shape.nodes, () => this.startServer(kind, shape.nodes));
    const name = clientName(product, shape);
    const program = await this.program(name);
    for (const { version } of [server, program]) if (version) this.versions.add(version);
    return [cached(this.clients, name + shape.nodes, () => new Client(program, server.url)), server];
  }

  private async startServer(kind: (typeof products)[Product]["server"], nodes: number): Promise<Server> {
    const home = join(this.home, `${kind}-${nodes}`);
    mkdirSync(home);
    if (kind === "corvo") return startCorvo(this.options.corvo, home, nodes);
    if (kind === "postgres") return this.installer.startPostgres(home);
    return (kind === "redis" ? startRedis : startNats)(await this.program(kind), home, nodes);
  }

  private program(name: string): Promise<Program> {
    return cached(this.programs, name, () => this.installer.prepareProgram(name));
  }
}

/** Returns, for each round, how many times better the first product was than the best of the others. */
export function ratios([own, ...others]: readonly ProductResult[]): number[] {
  return own.runs.map((value, turn) => {
    const values = others.map(({ runs }) => runs[turn]);
    return round(own.unit === "ms" ? Math.min(...values) / value : value / Math.max(...values));
  });
}

/**
 * Waits until the whole machine uses at most a fifth of a core, so that the background work of one product does not
 * run in the turn of another. Returns false if that does not happen in time.
 */
async function quiet(msMax: number): Promise<boolean> {
  const stepMs = 100;
  const busyMs = () => cpus().reduce((sum, { times }) => sum + times.user + times.nice + times.sys + times.irq, 0);
  for (let waitedMs = 0; waitedMs < msMax; waitedMs += stepMs) {
    const before = busyMs();
    await wait(stepMs);
    if (busyMs() - before <= stepMs / 5) return true;
  }
  return false;
}

function expectJobs(what: string, found: number, expected: number): void {
  if (found !== expected) throw new Error(`${found} jobs were ${what} instead of ${expected}`);
}

function cached<T>(map: Map<string, T>, key: string, create: () => T): T {
  if (!map.has(key)) map.set(key, create());
  return map.get(key) as T;
}
