// Compares Corvo with other job queues, or with another checkout of itself. In each round of a row, every product gets
// one turn on a new queue. Servers and clients stay alive between turns, so that they are measured warm. Only a cycle
// gets new ones for each turn, because it leaves gigabytes behind, whose cleanup would disturb the next product.
import { mkdirSync, rmSync } from "node:fs";
import { cpus } from "node:os";
import { join } from "node:path";
import { type Figures, type ProductResult, rowsOf } from "./comparison-row.js";
import { payloadsOf } from "./payloads.js";
import { Client, type Installer, type Program, type ResponseBody } from "./program.js";
import { type Server, startCorvo, startNats, startRedis, startRestate } from "./servers.js";
import { type Product, products, type Shape } from "./shapes.js";
import type { Row } from "./table.js";
import { round, type TableOptions, wait } from "./test-bed.js";
import { cpuMsOf, megabytesOf } from "./usage.js";

export interface ComparisonOptions extends TableOptions {
  /** These values replace those of every row. */
  overrides: Partial<Pick<Shape, "runs" | "seconds">>;
  /** The root folder of another built checkout, with which Corvo is then compared. */
  against?: string;
  /** The peers that may run. The default is all of them, or none with `against`. */
  peers?: readonly Product[];
}

/** Node.js needs about 20,000 calls to compile a path fully, in a client as in Corvo's server, and doubles its rate meanwhile. */
const warmUpSecondsMax = 12;

/** A Celery worker runs about this many empty tasks a second, which sets the length of its turn. */
const celeryTasksPerSecond = 1000;

/** A read goes through this many waiting jobs, so that no two callers ask for the same job at once. */
const storedJobs = 200;

/** A `start` enqueues this many workflows for each second of its turn. */
const workflowsPerSecond = 500;

/** The worker of a `start` has a slot for each workflow of a standard turn, because Restate runs all of them at once. */
const workflowSlots = 1000;

/** Runs Corvo and its peers side by side. The caller must stop the comparison, which stops its servers and clients. */
export class Comparison {
  /** The versions of the peers that have run. */
  readonly versions = new Set<string>();
  private readonly programs = new Map<string, Promise<Program>>();
  private readonly servers = new Map<string, Promise<Server>>();
  private readonly clients = new Map<string, Client>();
  /** For each client, the loads that it has been warmed up with. */
  private readonly warmed = new WeakMap<Client, Set<string>>();
  private queues = 0;

  constructor(
    private readonly options: ComparisonOptions,
    private readonly installer: Installer,
    private readonly home: string,
  ) {}

  /** Builds the clients before anything is measured. A failure is reported now, and again in each row that it affects. */
  async install(chosen: readonly Shape[]): Promise<void> {
    const failures = new Set<string>();
    for (const shape of chosen)
      for (const product of this.productsOf(shape))
        await this.clientProgram(product, shape).catch((error: Error) =>
          failures.add(`${products[product].name} is not available in ${shape.language}: ${error.message}`),
        );
    for (const failure of failures) this.options.print(failure);
  }

  /** If a product fails, the others are still measured. */
  async measure(planned: Shape): Promise<Row[]> {
    const shape = { ...planned, ...this.options.overrides };
    const results = this.productsOf(shape).map((product): ProductResult => ({ product, turns: [] }));
    const backlogs = new Map<Product, number>();
    const isCycle = shape.load === "cycle";
    let busyTurns = 0;
    for (let turn = isCycle ? 0 : -1; turn < shape.runs; turn++)
      for (const result of turn % 2 === 0 ? results : results.toReversed()) {
        const { product } = result;
        if (result.error) continue;
        try {
          if (turn < 0 || isCycle) backlogs.set(product, await this.warmUp(product, shape));
          if (turn < 0) continue;
          const { figures, wasQuiet } = await this.turn(product, shape, backlogs.get(product)!, true);
          result.turns.push(figures);
          backlogs.set(product, nextBacklog(backlogs.get(product)!, figures, shape));
          if (!wasQuiet) busyTurns++;
        } catch (error) {
          result.error = (error as Error).message;
          for (const key of [clientKey(product, shape), clientKey(product, shape, "worker")]) {
            await this.clients.get(key)?.stop();
            this.clients.delete(key);
          }
        }
        if (isCycle) await this.stop();
      }
    // No other row uses the servers on the slow disk.
    if (shape.syncDelayMs > 0) await this.stop();
    const absent = shape.peers.filter((peer) => !this.options.against && !this.productsOf(shape).includes(peer));
    const caveats = [
      absent.length > 0 && `without ${absent.map((peer) => products[peer].name).join(" and ")}`,
      shape.seconds !== planned.seconds && `turns of ${shape.seconds} s instead of ${planned.seconds} s`,
      shape.runs < planned.runs && `${shape.runs} of ${planned.runs} rounds`,
      busyTurns > 0 && `the machine was busy before ${busyTurns} turns`,
    ];
    return rowsOf(shape, results, caveats.filter(Boolean).join("; ") || undefined);
  }

  /** Stops all servers and clients, and deletes their data. */
  async stop(): Promise<void> {
    await Promise.all([...this.clients.values()].map((client) => client.stop()));
    await Promise.allSettled([...this.servers.values()].map(async (server) => (await server).stop()));
    for (const key of this.servers.keys()) rmSync(join(this.home, key), { recursive: true, force: true });
    this.clients.clear();
    this.servers.clear();
  }

  private productsOf(shape: Shape): Product[] {
    const { against, peers = against ? [] : shape.peers } = this.options;
    return ["corvo", ...(against ? ["baseline" as const] : []), ...shape.peers.filter((peer) => peers.includes(peer))];
  }

  /** Runs the load without measuring it. Returns how many jobs a worker needs for a turn of the usual length. */
  private async warmUp(product: Product, shape: Shape): Promise<number> {
    const { load, seconds, syncDelayMs } = shape;
    if (load === "cycle") return this.runFor(product, shape, Math.min(warmUpSecondsMax, seconds));
    const [client] = await this.connect(product, shape);
    const loads = this.warmed.get(client) ?? new Set();
    const usesNode = products[product].client === "corvo" || shape.language === "TypeScript";
    // A pool starts anew for each turn, so it cannot be warmed up.
    if (shape.usesCelery) return Math.ceil(seconds * celeryTasksPerSecond);
    if (load === "work" && shape.handlerMs > 0)
      return Math.ceil((shape.concurrency * seconds * 1000) / shape.handlerMs);
    const path = `${load} with ${shape.steps} steps`;
    if (!loads.has(path)) {
      // A cycle runs the same code as a latency, but more often, and it cannot overload the server.
      const quick = { ...shape, batch: 1, payload: 200, ...(load === "latency" && { load: "cycle" as const }) };
      const share = usesNode && load !== "work" ? 1 : 0.15;
      await this.runFor(product, quick, share * Math.min(warmUpSecondsMax, 20 * seconds));
    }
    this.warmed.set(client, loads.add(path));
    if (syncDelayMs > 0 && product !== "everysec") {
      const { figures } = await this.turn(
        product,
        { ...shape, load: "enqueue", concurrency: 1, seconds: 0.2 },
        0,
        false,
      );
      if (figures.p50Ms! < syncDelayMs)
        throw new Error(`an enqueue took ${figures.p50Ms} ms, so it escaped the slow disk`);
    }
    return this.runFor(product, shape, Math.min(2, seconds / 2));
  }

  private async runFor(product: Product, shape: Shape, seconds: number): Promise<number> {
    let backlog = 2 * shape.concurrency + 50;
    for (let spent = 0; spent < seconds;) {
      const { figures } = await this.turn(product, { ...shape, seconds }, backlog, false);
      spent += shape.load === "work" ? backlog / figures.perSecond! : seconds;
      backlog = nextBacklog(backlog, figures, shape);
    }
    return backlog;
  }

  /** Rejects unless the server confirms the number of jobs. */
  private async turn(product: Product, shape: Shape, backlog: number, isMeasured: boolean) {
    const { load, concurrency, batch, perSecond, handlerMs, seconds, steps } = shape;
    const ms = seconds * 1000;
    const [client, server] = await this.connect(product, shape);
    const queue = `bench_${++this.queues}`;
    const expectStored = async (jobs: number) => expectJobs("stored", (await client.ask({ do: "count" })).jobs, jobs);
    const payloads = payloadsOf(shape.payload);
    await client.ask({ do: "open", queue, payloads, isEncrypted: product !== "plain" && shape.isEncrypted });
    const greetings = shape.hasSeparateClients ? (await client.ask({ do: "connect", concurrency })).jobs : 0;
    if (load === "work") {
      const batch = Math.min(100, Math.ceil(200_000 / payloads[0].length));
      await client.ask({ do: "enqueue", concurrency: 16, batch, jobs: backlog, ms: 60_000 });
      await expectStored(backlog);
    }
    if (load === "read") await client.ask({ do: "store", jobs: storedJobs });
    const worker = load === "call" || load === "start" ? await this.startWorker(product, shape, queue) : undefined;
    const clients = worker ? [client, worker] : [client];
    const wasQuiet = isMeasured && (await quiet(Math.min(6000, 10 * ms)));
    const latency = Math.ceil(perSecond * seconds);
    const start = Math.ceil(workflowsPerSecond * seconds);
    const counts: Record<string, number> = { work: backlog, latency, steps: 10 * concurrency, start };
    const jobs = counts[load] ?? 1e9;

    const clientPids = clients.map(({ pid }) => pid);
    const [serverStartMs, clientStartMs] = [cpuMsOf(server.pids), cpuMsOf(clientPids)];
    const settings = { concurrency, batch, jobs, ms, perSecond, handlerMs };
    let response = await client.ask(
      load === "start" ? { do: "enqueue", ...settings, ms: 60_000 } : { do: load, ...settings },
      ms + 60_000,
    );
    if (worker && steps > 0) {
      const recorded = await recordedSteps(worker, response.jobs * steps);
      response = load === "start" ? recorded : { ...response, jobs: recorded.jobs };
    }
    const clientCpuMs = cpuMsOf(clientPids) - clientStartMs;
    if (isMeasured) await deferredWork(server, ms);
    const figures = known({
      perSecond: (response.jobs * 1000) / response.ms,
      p50Ms: response.p50Ms,
      p99Ms: response.p99Ms,
      serverCpuUs: ((cpuMsOf(server.pids) - serverStartMs) * 1000) / response.jobs,
      clientCpuUs: (clientCpuMs * 1000) / response.jobs,
      memoryMb: load === "cycle" ? megabytesOf(server.pids[0], "VmHWM") : undefined,
    });

    if (load === "enqueue") await expectStored(greetings + response.jobs);
    else if (load === "cancel") await expectStored(0);
    else if (load === "start") await client.ask({ do: "drain" });
    else if (load !== "read" && load !== "call") expectJobs("handled", response.jobs, response.added ?? jobs);
    for (const one of clients) await one.ask({ do: "close" });
    if (shape.load !== "cycle" || !isMeasured) await server.empty?.(queue);
    return { figures, wasQuiet };
  }

  /** Starts a worker in a second process, and resolves when it has answered a first call. */
  private async startWorker(product: Product, shape: Shape, queue: string): Promise<Client> {
    const { load, concurrency, steps } = shape;
    const [client] = await this.connect(product, shape);
    const [worker] = await this.connect(product, shape, "worker");
    await worker.ask({ do: "open", queue, payloads: [] });
    await worker.ask({ do: "answer", concurrency: load === "start" ? workflowSlots : concurrency, steps });
    await client.ask({ do: "call", concurrency: 1, ms: 0 });
    if (steps > 0) await recordedSteps(worker, steps);
    return worker;
  }

  private async connect(product: Product, shape: Shape, role?: "worker"): Promise<[Client, Server]> {
    const server = await cached(this.servers, serverKey(product, shape), () => this.startServer(product, shape));
    const program = await this.clientProgram(product, shape);
    for (const { version } of [server, program]) if (version) this.versions.add(version);
    return [cached(this.clients, clientKey(product, shape, role), () => new Client(program, server.url)), server];
  }

  private async startServer(product: Product, shape: Shape): Promise<Server> {
    const { nodes, syncDelayMs } = shape;
    const home = join(this.home, serverKey(product, shape));
    mkdirSync(home);
    const wrapper = syncDelayMs > 0 ? [(await this.program("slow-sync")).command, String(syncDelayMs * 1000)] : [];
    switch (products[product].server) {
      case "corvo":
        return startCorvo(this.options.corvo, home, nodes, wrapper);
      case "baseline":
        return startCorvo(join(this.options.against!, "packages/cli/bin/corvo.mjs"), home, nodes, wrapper);
      case "redis":
        return startRedis(await this.program("redis"), home, "always", wrapper);
      case "redis-everysec":
        return startRedis(await this.program("redis"), home, "everysec", wrapper);
      case "nats":
        return startNats(await this.program("nats"), home, nodes, wrapper);
      case "restate":
        return startRestate(await this.program("restate"), home);
      case "postgres":
        return this.installer.startPostgres(home);
    }
  }

  private clientProgram(product: Product, shape: Shape): Promise<Program> {
    const checkout = product === "baseline" ? this.options.against : undefined;
    return this.program(clientName(product, shape), checkout);
  }

  private program(name: string, checkout?: string): Promise<Program> {
    return cached(this.programs, `${name} ${checkout}`, () => this.installer.prepareProgram(name, checkout));
  }
}

const serverKey = (product: Product, shape: Shape) => `${products[product].server}-${shape.nodes}-${shape.syncDelayMs}`;
const clientName = (product: Product, { usesCelery, language }: Shape) =>
  usesCelery && product !== "celery" ? "celery-on-corvo" : `${products[product].client}-${language.toLowerCase()}`;
const clientKey = (product: Product, shape: Shape, role = "client") =>
  `${product}-${role}-${clientName(product, shape)}-${serverKey(product, shape)}`;

/** The backlog grows at most tenfold, because a small one can be worked off in one burst, which overstates the rate. */
function nextBacklog(last: number, { perSecond = 0 }: Figures, { seconds }: Shape): number {
  return Math.ceil(Math.min(10 * last, Math.max(20, perSecond * seconds)));
}

/** Rounds the figures, and leaves out those that were not measured. */
function known(figures: Figures): Figures {
  const measured = Object.entries(figures).filter(([, value]) => Number.isFinite(value));
  return Object.fromEntries(measured.map(([name, value]) => [name, round(value)]));
}

/**
 * Waits until the server uses at most a tenth of a core, but no longer than the turn took, so that its CPU time includes
 * the work that it has put off. After a long turn, this outlasts the second for which Corvo waits before it indexes words.
 */
async function deferredWork({ pids }: Server, turnMs: number): Promise<void> {
  const stepMs = turnMs >= 5000 ? 1500 : 100;
  for (let waitedMs = 0, isBusy = true; isBusy && waitedMs < turnMs; waitedMs += stepMs) {
    const before = cpuMsOf(pids);
    await wait(stepMs);
    isBusy = cpuMsOf(pids) - before > stepMs / 10;
  }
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

async function recordedSteps(worker: Client, steps: number): Promise<ResponseBody> {
  const response = await worker.ask({ do: "recorded", jobs: steps });
  if (response.jobs !== steps) throw new Error(`${response.jobs} steps have run instead of ${steps}`);
  return response;
}

function expectJobs(what: string, found: number, expected: number): void {
  if (found !== expected) throw new Error(`${found} jobs were ${what} instead of ${expected}`);
}

function cached<T>(map: Map<string, T>, key: string, create: () => T): T {
  if (!map.has(key)) map.set(key, create());
  return map.get(key) as T;
}
