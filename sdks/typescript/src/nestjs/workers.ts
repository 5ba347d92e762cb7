// The workers of a NestJS application, with their handlers and event listeners.
import { clearTimeout, setTimeout } from "node:timers";
import { Logger } from "@nestjs/common";
import {
  type ConnectOptions,
  CorvoClient,
  type Handler,
  Worker,
  type WorkerEvent,
  type WorkerOptions,
} from "../index.js";
import type { DecoratedMethod } from "./decorators.js";

/** The options of one of the module's workers. */
export interface CorvoWorkerOptions extends WorkerOptions {
  /** A client for another server or namespace, which the module does not close. Default: the module's client. */
  client?: CorvoClient;
  /**
   * Set it after you have removed or moved the worker's last handler, so that the server deletes the schedules of its
   * `scheduleSet`. Without it, starting a worker that has a `scheduleSet` and no handlers throws. Default: false.
   */
  retired?: boolean;
}

/** The options of `CorvoModule`, which include those of `connect`. */
export interface CorvoModuleOptions extends ConnectOptions {
  /** The options of the worker named `default`, which runs every handler that names no other worker. */
  worker?: CorvoWorkerOptions;
  /** More workers by name, for jobs that need their own concurrency. They inherit nothing from `worker`. */
  workers?: Readonly<Record<string, CorvoWorkerOptions>>;
  /**
   * Which workers start once the application has initialized: all, none, or those with these names. Use false in a
   * process that only enqueues jobs. Default: true.
   */
  autoStart?: boolean | readonly string[];
  /**
   * Called if a worker cannot go on, for example because the server rejects its API key. By default, the other workers
   * finish their jobs, the error becomes an unhandled rejection, and the process exits with code 1.
   */
  onFatalError?: (error: unknown, worker: string) => unknown;
}

/** The time that an error tracker gets to send a fatal error before the process exits. */
const reportMs = 2_000;

/** Inject this to reach the application's workers, or to start them yourself. */
export class CorvoWorkers {
  private readonly logger = new Logger("Corvo");
  private readonly workers = new Map<string, Worker>();
  private readonly clients = new Map<Worker, CorvoClient>();
  private readonly started = new Set<Worker>();
  /** The workers that had no handlers when they should start. They only declare their empty schedule sets. */
  private readonly idle = new Set<Worker>();
  private readonly listeners: ((event: WorkerEvent) => void)[] = [];
  private readonly listenerCalls = new Set<Promise<void>>();
  /** False if a test has replaced the client with a recorder or a mock, from which no jobs can be fetched. */
  private readonly hasServer: boolean;
  private isRegistered = false;
  private isStopped = false;

  /** @internal */
  constructor(
    private readonly options: CorvoModuleOptions,
    injectedClient: unknown,
    ownClient: CorvoClient,
  ) {
    const { worker = {}, workers = {}, autoStart = true } = options;
    const sharedClient = injectedClient instanceof CorvoClient ? injectedClient : ownClient;
    this.hasServer = sharedClient === injectedClient && sharedClient.connecting !== undefined;
    if ("default" in workers) throw new TypeError(`Invalid workers.default: put these options in "worker" instead.`);
    const setsByClient = new Map<CorvoClient, Set<string>>();
    for (const [name, { client = sharedClient, retired: _, ...given }] of Object.entries({
      default: worker,
      ...workers,
    })) {
      if (given.scheduleSet) {
        const scheduleSets = setsByClient.get(client) ?? new Set();
        // Each of the two would tell the server to delete the other's schedules.
        if (scheduleSets.has(given.scheduleSet))
          throw new TypeError(`Two workers have the scheduleSet "${given.scheduleSet}". Give "${name}" another one.`);
        setsByClient.set(client, scheduleSets.add(given.scheduleSet));
      }
      const report = given.onEvent ?? Worker.warnings((text) => this.logger.warn(text));
      const onEvent = (event: WorkerEvent): void => {
        for (const listener of this.listeners) listener(event);
        report(event);
      };
      const workerId = given.workerId ?? (name === "default" ? undefined : `${Worker.newId()}:${name}`);
      this.workers.set(name, new Worker(client, { ...given, workerId, onEvent }));
      this.clients.set(this.get(name), client);
    }
    if (Array.isArray(autoStart)) for (const name of autoStart) this.get(name);
    else if (typeof autoStart !== "boolean")
      throw new TypeError(`Invalid autoStart "${autoStart}": use a boolean or a list of workers' names.`);
  }

  /** Returns a worker, so that you can add middleware and handlers, or pass it to `work` in a test. */
  get(name = "default"): Worker {
    const worker = this.workers.get(name);
    if (worker) return worker;
    const names = [...this.workers.keys()].join(", ");
    throw new TypeError(
      `Unknown worker "${name}". Add it to the option workers of CorvoModule, or use one of: ${names}.`,
    );
  }

  /**
   * Starts the named worker, or by default all workers that have not started. It skips those without handlers, and
   * throws if one of those has a `scheduleSet` and is not `retired`.
   */
  start(name?: string): void {
    this.startAll(name === undefined ? [...this.workers.keys()] : [name]);
  }

  private startAll(names: readonly string[]): void {
    if (!this.isRegistered) throw new Error("The workers cannot start yet. Await app.init() or app.listen() first.");
    for (const name of names) this.checkHandlers(name);
    for (const each of names) {
      const worker = this.get(each);
      if (this.isStopped || !this.hasServer || this.started.has(worker)) continue;
      const fail = (error: unknown) => void this.fail(error, each);
      if (worker.handlings.all.size > 0) {
        this.started.add(worker);
        worker.run().catch(fail);
      } else if (!this.idle.has(worker)) {
        this.idle.add(worker);
        worker.declareSchedules().catch(fail);
      }
    }
  }

  /** A process without a worker's handlers may only be a producer, so it must not delete that worker's schedules. */
  private checkHandlers(name: string): void {
    const hasHandlers = this.get(name).handlings.all.size > 0;
    const { scheduleSet, retired } = (name === "default" ? this.options.worker : this.options.workers?.[name]) ?? {};
    if (retired && hasHandlers) throw new Error(`The worker "${name}" is retired, but has handlers.`);
    if (retired || hasHandlers || !scheduleSet || !this.hasServer) return;
    throw new Error(
      `The worker "${name}" has a scheduleSet, but no handlers. If this process should not run it, set autoStart to false or to a list of the other workers. To delete the schedules of "${scheduleSet}", give the worker the option retired: true.`,
    );
  }

  /** Stops all workers for good, and resolves when their running jobs have finished. The module calls it at shutdown. */
  async stop(): Promise<void> {
    this.isStopped = true;
    await Promise.all([...this.started, ...this.idle].map((worker) => worker.stop()));
    await this.waitForListeners();
  }

  /** The wait has a time limit, because a listener may hang, or may itself be waiting for the shutdown. */
  private waitForListeners(): Promise<void> {
    return new Promise((resolve) => {
      const timer = setTimeout(() => {
        this.logger.warn("An @OnWorkerEvent listener is still running after shutdownTimeoutMs. The shutdown goes on.");
        this.listenerCalls.clear();
        resolve();
      }, this.options.worker?.shutdownTimeoutMs ?? 25_000);
      void Promise.all(this.listenerCalls).then(() => resolve(clearTimeout(timer)));
    });
  }

  /** @internal */
  startAutomatically(): void {
    const { autoStart = true } = this.options;
    if (autoStart === true) this.start();
    else this.startAll(autoStart || []);
  }

  /** @internal Nest repeats its hooks if a test initializes both a testing module and its application. */
  register(methods: Iterable<DecoratedMethod>): void {
    if (this.isRegistered) return;
    for (const method of methods) {
      try {
        this.add(method);
      } catch (cause) {
        throw new Error(`Cannot register ${method.label}. ${(cause as Error).message}`, { cause });
      }
    }
    this.isRegistered = true;
  }

  private add(method: DecoratedMethod): void {
    const { decoration } = method;
    if ("job" in decoration) {
      const { worker: name, ...options } = decoration.options;
      this.rejectSharedQueues(this.get(name).handle(decoration.job, handlerOf(method), options));
      return;
    }
    if (!method.isSingleton)
      throw new Error("Its provider is request-scoped or transient. Move @OnWorkerEvent to a singleton provider.");
    this.listeners.push((event) => {
      if (event.type !== decoration.event) return;
      if (decoration.queue !== undefined && !("job" in event && event.job.queue === decoration.queue)) return;
      const call = this.notify(method, event).finally(() => this.listenerCalls.delete(call));
      this.listenerCalls.add(call);
    });
  }

  /** Each of two workers with the same queue would get only some of its jobs. */
  private rejectSharedQueues(worker: Worker): void {
    for (const [name, other] of this.workers) {
      if (other === worker || this.clients.get(other) !== this.clients.get(worker)) continue;
      const queue = [...worker.handlings.all.keys()].find((one) => other.handlings.all.has(one));
      if (queue) throw new Error(`Queue "${queue}" already has a handler in the worker "${name}". Remove one of them.`);
    }
  }

  private async notify({ call, label }: DecoratedMethod, event: WorkerEvent): Promise<void> {
    try {
      await call(event);
    } catch (error) {
      this.logger.error(`The listener ${label} failed: ${error}`, (error as Error | undefined)?.stack);
    }
  }

  private async fail(error: unknown, name: string): Promise<unknown> {
    this.logger.error(`The worker "${name}" has stopped: ${error}`);
    if (this.options.onFatalError) return this.options.onFatalError(error, name);
    // A crash would cut off the hooks of a shutdown that has already begun.
    if (this.isStopped) return;
    await this.stop();
    // A listener for unhandled rejections, as error trackers add, would keep the process alive without any worker.
    setTimeout(() => process.exit(1), reportMs);
    throw error;
  }
}

/** Nest's controllers may return an Observable. As a job's result, it would complete the job without doing its work. */
function handlerOf({ call, label }: DecoratedMethod): Handler<unknown, unknown> {
  return async (payload, context) => {
    const result = await call(payload, context);
    if (typeof (result as { subscribe?: unknown } | undefined)?.subscribe === "function")
      throw new TypeError(`${label} returned an Observable. Return lastValueFrom(observable) instead.`);
    return result;
  };
}
