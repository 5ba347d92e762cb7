import { once } from "node:events";
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { MessageChannel, type MessagePort, Worker as Thread } from "node:worker_threads";
import type { FetchBatchJob } from "@corvo/gen/corvo/v1/worker_pb.js";
import type { CorvoClient } from "./client.js";
import type { Delivery } from "./delivery.js";
import { CorvoError } from "./errors.js";
import type { HealthAddress, Vitals } from "./health.js";
import type { FromThread, ThreadOrder, ToThread } from "./heartbeat-thread.js";
import { heartbeats, type Lease } from "./heartbeats.js";
import type { HeartbeatAnswer, WorkerFacts, WorkerOrder } from "./views.js";
import type { Heartbeat } from "./work-calls.js";

/** How often the event loop shows that it runs. */
const turnMs = 250;
/** A token lasts minutes, a lease may last a day. */
const turnsPerToken = 40;

export interface KeeperOptions {
  readonly leaseMs: number;
  readonly health: HealthAddress | undefined;
  /** Undefined: the worker has no name. */
  readonly facts: () => WorkerFacts | undefined;
}

export interface KeeperListener {
  ordered(order: WorkerOrder): void;
  blocked(jobIds: readonly string[], forMs: number): void;
  failed(error: CorvoError): void;
}

/**
 * Renews the leases of a worker. From its first job on, the heartbeats come from another thread, so that handlers may block this one. Where that is
 * not possible, with a transport of the caller's own or in a bundle without the file of the thread, they come from here.
 */
export class LeaseKeeper {
  private readonly leases = new Map<string, Delivery>();
  private port: MessagePort | undefined;
  /** The other thread sends heartbeats. */
  private relieved = false;
  private dropped: string[] = [];
  private turns: NodeJS.Timeout | undefined;

  constructor(
    private readonly client: CorvoClient,
    private readonly vitals: Vitals,
    private readonly o: KeeperOptions,
    private readonly listener: KeeperListener,
  ) {}

  /** To be called before their handlers start: the first one may block at once. */
  hold(deliveries: readonly Delivery[]): void {
    if (deliveries.length === 0) return;
    for (const delivery of deliveries) this.leases.set(delivery.job.id, delivery);
    if (!this.port && this.client.connecting) this.open();
    this.post({ hold: { ids: deliveries.map(({ job }) => job.id), fences: deliveries.map(({ job }) => job.fence) } });
  }

  /**
   * Renews leases that may have been granted long ago, and returns the jobs that are still this worker's. Only the server knows: leases stand
   * still while it is away.
   */
  async confirmed(jobs: FetchBatchJob[], signal: AbortSignal): Promise<FetchBatchJob[]> {
    if (jobs.length === 0) return jobs;
    const leases = jobs.map(({ jobId, fence }) => ({ id: jobId, fence: Number(fence) }));
    const answer = await this.client.beat(this.renewals(leases), { timeoutMs: this.o.leaseMs / 3, signal });
    return jobs.filter(({ jobId }) => answer.jobs.get(jobId)?.status !== "cancel");
  }

  private renewals(leases: readonly Lease[]): Map<string, Heartbeat> {
    const leaseSeconds = this.o.leaseMs / 1000;
    return new Map(leases.map(({ id, fence }) => [id, { fence, leaseSeconds }]));
  }

  drop(delivery: Delivery): void {
    const { id } = delivery.job;
    if (this.leases.get(id) !== delivery) return;
    this.leases.delete(id);
    if (this.port) this.dropped.push(id);
  }

  /** Call it when the worker's queues have changed. */
  refreshFacts(): void {
    this.post({ facts: this.o.facts() });
  }

  /** Serves health, if that is wanted. Rejects when its address cannot be had. */
  async start(): Promise<void> {
    if (!this.o.health) return;
    const port = this.open();
    if (!port) throw new Error("health needs the file heartbeat-thread.mjs of @corvo/sdk beside the program");
    port.ref(); // nothing else may keep the process alive yet
    await new Promise<void>((resolve, reject) => {
      port.on("close", () => reject(new Error("health: its thread has ended")));
      port.on("message", (word: FromThread) => {
        if (word.type === "ready") resolve();
        if (word.type === "refused") reject(new Error(`health: ${word.message}`));
      });
    }).catch(async (cause: unknown) => {
      await this.end();
      throw cause;
    });
    port.unref();
  }

  /** Renews leases until the signal fires. */
  async run(signal: AbortSignal): Promise<void> {
    const intervalMs = this.o.leaseMs / 3;
    await heartbeats({
      named: this.o.facts() !== undefined,
      intervalMs,
      signal,
      leases: () => (this.relieved ? undefined : [...this.leases.values()].map(({ job }) => job)),
      send: (leases) =>
        this.client.beat(this.renewals(leases), {
          timeoutMs: intervalMs,
          signal,
          worker: this.o.facts(),
        }),
      answered: (answer, leases) => this.answered(answer, leases),
      failed: (error) => this.listener.failed(error),
    });
    await this.end();
  }

  /** Resolves when health is not served any more, so that its address is free. */
  private async end(): Promise<void> {
    clearInterval(this.turns);
    const { port } = this;
    if (!port) return;
    const closed = once(port, "close");
    port.ref();
    this.post({ end: true });
    await closed;
  }

  private answered({ jobs, order }: HeartbeatAnswer, leases: readonly Lease[]): void {
    this.vitals.set("answeredAtMs", Date.now());
    this.listener.ordered(order);
    for (const { id, fence } of leases) {
      const delivery = this.leases.get(id);
      if (delivery?.job.fence === fence) delivery.renewed(jobs.get(id));
    }
  }

  private open(): MessagePort | undefined {
    const thread = heartbeatThread();
    if (!thread || this.port) return this.port;
    const { port1, port2 } = new MessageChannel();
    const { connecting } = this.client;
    const awaitsToken = typeof connecting?.bearerToken === "function";
    const order: ThreadOrder = {
      connecting: connecting && {
        ...connecting,
        bearerToken: awaitsToken ? undefined : (connecting.bearerToken as string),
      },
      awaitsToken,
      facts: this.o.facts(),
      leaseMs: this.o.leaseMs,
      memory: this.vitals.memory,
      health: this.o.health,
    };
    thread.postMessage({ port: port2, order }, [port2]);
    port1.on("message", (word: FromThread) => this.hear(word));
    port1.on("close", () => {
      this.relieved = false;
      this.port = undefined;
    });
    port1.unref();
    this.port = port1;
    this.turns ??= setInterval(() => this.turn(), turnMs).unref();
    void this.sendToken();
    return port1;
  }

  private hear(word: FromThread): void {
    if (word.type === "ready") this.relieved = this.client.connecting !== undefined;
    else if (word.type === "answer") this.answered(word.answer, word.leases);
    else if (word.type === "blocked") this.listener.blocked(word.ids, Date.now() - word.sinceMs);
    else if (word.type === "failed") this.listener.failed(new CorvoError(word.message, word));
  }

  private turn(): void {
    const turns = this.vitals.get("turns") + 1;
    this.vitals.set("turns", turns);
    if (turns % turnsPerToken === 0) void this.sendToken();
    if (this.dropped.length > 0) this.post({});
  }

  /** Jobs that ended go along with the next word: a heartbeat for one of them does no harm. */
  private post(word: ToThread): void {
    const drop = this.dropped;
    this.dropped = [];
    this.port?.postMessage({ ...word, drop } satisfies ToThread);
  }

  /** A token that a function makes is made here, because functions cannot be sent to a thread. */
  private async sendToken(): Promise<void> {
    const make = this.client.connecting?.bearerToken;
    if (!this.port || typeof make !== "function") return;
    try {
      this.post({ bearerToken: await make() });
    } catch {
      // The calls of this thread report it; the other thread goes on with the token that it has.
    }
  }
}

let shared: Thread | undefined;
let broken = false;

const bundleWarning =
  "@corvo/sdk is inside a bundle, without its thread for heartbeats: a handler that blocks the event loop can lose its lease. " +
  "Keep @corvo/sdk out of the bundle, or copy its dist/heartbeat-thread.mjs beside the bundle";

/** Found by paths, because webpack takes a URL that is relative to the module for an import. */
function threadFile(): string | undefined {
  const url: string | undefined = import.meta.url; // CommonJS has none
  const commonFolder = typeof __dirname === "string" ? __dirname : undefined;
  const folder = url?.startsWith("file:") ? dirname(fileURLToPath(url)) : commonFolder;
  if (folder === undefined) return undefined;
  const places = ["heartbeat-thread.mjs", "../dist/heartbeat-thread.mjs"]; // beside this file; for tests, which run the source
  return places.map((place) => join(folder, place)).find((path) => existsSync(path));
}

/** One for all workers of the process. It does not keep the process alive. Undefined: its file is missing. */
function heartbeatThread(): Thread | undefined {
  if (shared || broken) return shared;
  const file = threadFile();
  if (!file) {
    broken = true;
    process.emitWarning(bundleWarning, "CorvoWarning");
    return undefined;
  }
  // It keeps little, so the space for new objects need not grow.
  shared = new Thread(file, {
    execArgv: [],
    name: "corvo-heartbeats",
    resourceLimits: { maxYoungGenerationSizeMb: 2 },
  });
  shared.unref();
  // Its ports close with it, and the workers send their heartbeats themselves.
  shared.on("error", (error) => {
    broken = true;
    shared = undefined;
    process.emitWarning(`the heartbeat thread ended: ${error.message}`, "CorvoWarning");
  });
  return shared;
}
