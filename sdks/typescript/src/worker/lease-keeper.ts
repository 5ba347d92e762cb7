// Keeps a worker's leases alive. It hands them to the heartbeat thread, or renews them itself if there is no thread.
import { once } from "node:events";
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { MessageChannel, type MessagePort, Worker as Thread } from "node:worker_threads";
import type { FetchBatchJob } from "@corvo/gen/corvo/v1/worker_pb.js";
import type { CorvoClient } from "../client/client.js";
import type { Heartbeat } from "../client/work-calls.js";
import { CorvoError } from "../core/errors.js";
import { InFlight } from "../core/in-flight.js";
import type { HeartbeatResult, WorkerFacts, WorkerOrder } from "../jobs/heartbeat-result.js";
import type { Delivery } from "./delivery.js";
import type { HealthAddress, WorkerCounters } from "./health.js";
import type { FromThread, ThreadSettings, ToThread } from "./heartbeat-thread.js";
import { heartbeats, type Lease } from "./heartbeats.js";

/** How often the event loop tells the heartbeat thread that it is not blocked. */
const turnMs = 250;
/** The thread gets a fresh bearer token this often, because a lease can outlast a token. */
const turnsPerToken = 40;

export interface KeeperOptions {
  readonly leaseMs: number;
  readonly usesThread: boolean;
  readonly health: HealthAddress | undefined;
  /** Returns undefined if the worker has no ID. */
  readonly facts: () => WorkerFacts | undefined;
}

export interface KeeperListener {
  ordered(order: WorkerOrder): void;
  blocked(jobIds: readonly string[], forMs: number): void;
  failed(error: CorvoError): void;
}

/**
 * Renews a worker's leases. From the first job on, a separate thread sends the heartbeats, so that handlers may block
 * the event loop. With a custom transport, or in a bundle without the thread's file, the main thread sends them.
 */
export class LeaseKeeper {
  private readonly leases = new InFlight<string, Delivery>();
  private port: MessagePort | undefined;
  /** True once the heartbeat thread has taken over. */
  private threadIsSending = false;
  private dropped: string[] = [];
  private turns: NodeJS.Timeout | undefined;

  constructor(
    private readonly client: CorvoClient,
    private readonly counters: WorkerCounters,
    private readonly o: KeeperOptions,
    private readonly listener: KeeperListener,
  ) {}

  /** Starts renewing these leases. Call it before the handlers start, because the first handler may block at once. */
  hold(deliveries: readonly Delivery[]): void {
    if (deliveries.length === 0) return;
    for (const delivery of deliveries) this.leases.set(delivery.job.id, delivery);
    if (!this.port && this.client.connecting && this.o.usesThread) this.open();
    this.post({ hold: { ids: deliveries.map(({ job }) => job.id), fences: deliveries.map(({ job }) => job.fence) } });
  }

  /**
   * Renews leases that may have been granted long ago, and returns the jobs that this worker still holds. The worker
   * cannot work that out itself, because lease timers are paused while the server is down.
   */
  async confirmed(jobs: FetchBatchJob[], signal: AbortSignal): Promise<FetchBatchJob[]> {
    if (jobs.length === 0) return jobs;
    const leases = jobs.map(({ jobId, fence }) => ({ id: jobId, fence: Number(fence) }));
    const answer = await this.client.beat(this.renewals(leases), { requestTimeoutMs: this.o.leaseMs / 3, signal });
    return jobs.filter(({ jobId }) => answer.jobs.get(jobId)?.status !== "cancel");
  }

  /** Whether one of the jobs was fetched before this time. */
  holdsJobSince(timeMs: number): boolean {
    const { oldest } = this.leases;
    return oldest !== undefined && oldest.fetchedAtMs <= timeMs;
  }

  /** Sends a heartbeat now, to find out which leases are lost. */
  async renewNow(signal: AbortSignal): Promise<void> {
    const leases = this.leases.values().map(({ job }) => job);
    if (leases.length > 0) this.applyAnswer(await this.client.beat(this.renewals(leases), { signal }), leases);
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

  /** Starts the health server, if one is configured. Rejects if it cannot listen at its address. */
  async start(): Promise<void> {
    if (!this.o.health) return;
    const port = this.open();
    if (!port)
      throw new Error(
        "The health option needs the file heartbeat-thread.mjs. Keep @corvo/sdk out of your bundle, or copy its dist/heartbeat-thread.mjs next to the bundle.",
      );
    port.ref(); // nothing else may keep the process alive yet
    await new Promise<void>((resolve, reject) => {
      port.on("close", () => reject(new Error("Cannot serve health checks, because the heartbeat thread has exited.")));
      port.on("message", (message: FromThread) => {
        if (message.type === "ready") resolve();
        if (message.type === "refused") reject(new Error(`Cannot serve health checks: ${message.message}`));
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
      leases: () => (this.threadIsSending ? undefined : this.leases.values().map(({ job }) => job)),
      send: (leases) =>
        this.client.beat(this.renewals(leases), {
          requestTimeoutMs: intervalMs,
          signal,
          worker: this.o.facts(),
        }),
      answered: (answer, leases) => this.answered(answer, leases),
      failed: (error) => this.listener.failed(error),
    });
    await this.end();
  }

  /** Resolves when the health server has closed, so that its port is free. */
  private async end(): Promise<void> {
    clearInterval(this.turns);
    const { port } = this;
    if (!port) return;
    const closed = once(port, "close");
    port.ref();
    this.post({ end: true });
    await closed;
  }

  private answered(answer: HeartbeatResult, leases: readonly Lease[]): void {
    this.counters.set("answeredAtMs", Date.now());
    this.listener.ordered(answer.order);
    this.applyAnswer(answer, leases);
  }

  private applyAnswer({ jobs }: HeartbeatResult, leases: readonly Lease[]): void {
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
    const order: ThreadSettings = {
      connecting: connecting && {
        ...connecting,
        bearerToken: awaitsToken ? undefined : (connecting.bearerToken as string),
      },
      awaitsToken,
      facts: this.o.facts(),
      leaseMs: this.o.leaseMs,
      memory: this.counters.memory,
      health: this.o.health,
    };
    thread.postMessage({ port: port2, order }, [port2]);
    port1.on("message", (message: FromThread) => this.hear(message));
    port1.on("close", () => {
      this.threadIsSending = false;
      this.port = undefined;
    });
    port1.unref();
    this.port = port1;
    this.turns ??= setInterval(() => this.turn(), turnMs).unref();
    void this.sendToken();
    return port1;
  }

  private hear(message: FromThread): void {
    if (message.type === "ready") this.threadIsSending = this.client.connecting !== undefined;
    else if (message.type === "answer") this.answered(message.answer, message.leases);
    else if (message.type === "blocked") this.listener.blocked(message.ids, Date.now() - message.sinceMs);
    else if (message.type === "failed") this.listener.failed(new CorvoError(message.message, message));
  }

  private turn(): void {
    const turns = this.counters.get("turns") + 1;
    this.counters.set("turns", turns);
    if (turns % turnsPerToken === 0) void this.sendToken();
    if (this.dropped.length > 0) this.post({});
  }

  /** Finished jobs are sent along with the next message, because an extra heartbeat for them is harmless. */
  private post(message: ToThread): void {
    const drop = this.dropped;
    this.dropped = [];
    this.port?.postMessage({ ...message, drop } satisfies ToThread);
  }

  /** Calls the token function on this thread, because functions cannot be sent to another thread. */
  private async sendToken(): Promise<void> {
    const make = this.client.connecting?.bearerToken;
    if (!this.port || typeof make !== "function") return;
    try {
      this.post({ bearerToken: await make() });
    } catch {
      // This thread's own calls report the error, and the heartbeat thread keeps using its current token.
    }
  }
}

let shared: Thread | undefined;
let broken = false;

const bundleWarning =
  "@corvo/sdk was bundled without its heartbeat thread, so a handler that blocks the event loop can lose its lease. " +
  "Keep @corvo/sdk out of the bundle, or copy its dist/heartbeat-thread.mjs next to the bundle.";

/** Found by paths, because webpack takes a URL that is relative to the module for an import. */
function threadFile(): string | undefined {
  const url: string | undefined = import.meta.url; // CommonJS has none
  const commonFolder = typeof __dirname === "string" ? __dirname : undefined;
  const folder = url?.startsWith("file:") ? dirname(fileURLToPath(url)) : commonFolder;
  if (folder === undefined) return undefined;
  const places = ["heartbeat-thread.mjs", "../../dist/heartbeat-thread.mjs"]; // beside this file; for tests, which run the source
  return places.map((place) => join(folder, place)).find((path) => existsSync(path));
}

/**
 * Returns the thread that all workers of the process share, or undefined if its file is missing. It does not keep the
 * process alive.
 */
function heartbeatThread(): Thread | undefined {
  if (shared || broken) return shared;
  const file = threadFile();
  if (!file) {
    broken = true;
    process.emitWarning(bundleWarning, "CorvoWarning");
    return undefined;
  }
  // The thread allocates little, so a small young generation saves memory.
  shared = new Thread(file, {
    execArgv: [],
    name: "corvo-heartbeats",
    resourceLimits: { maxYoungGenerationSizeMb: 2 },
  });
  shared.unref();
  // Its ports close with it, and the workers send their heartbeats themselves.
  shared.on("error", (error: Error) => {
    broken = true;
    shared = undefined;
    process.emitWarning(
      `The heartbeat thread crashed, so the main thread now sends heartbeats: ${error.message}`,
      "CorvoWarning",
    );
  });
  return shared;
}
