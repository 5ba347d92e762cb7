// The load of the chaos test for one SDK, and the account of what became of it. A producer process adds numbered jobs,
// and a worker process does them. Each route to the servers has its own queue, client and worker, so that a route that
// works cannot hide one that is stuck.
import { setTimeout as sleep } from "node:timers/promises";
import type { Rest } from "../../server/test/rest.js";
import { scaled } from "../../tools/scale.js";
import type { Bug } from "./busy-bugs.js";
import type { Answer, DriverEvent, Failure, ProcessDriver } from "./driver.js";
import { aligned } from "./report.js";
import { startDriver } from "./suite.js";

type Args = Record<string, unknown>;

/** The options of a client: a way to reach the servers. */
export interface Route {
  url: string;
  followLeader?: boolean;
}

/** What an SDK has done, and what is wrong with it. */
export interface Account {
  sdk: string;
  jobs: number;
  /** Single enqueues that failed, which is allowed during an outage. */
  failedEnqueues: number;
  /** Jobs whose handler ran again without having failed, which is allowed. */
  handledAgain: number;
  /** Attempts that expired without having reached a handler, which is allowed. */
  undelivered: number;
  /** Lost, stuck, doubled and mixed up jobs, and processes that ended in the wrong way. */
  wrong: string[];
}

/** A job as REST has it. */
interface Job {
  id: string;
  state: string;
  attempt: number;
  result: unknown;
}

const open = ["pending", "active", "held", "scheduled", "retrying"];
const ended = ["completed", "dead", "cancelled"];
const waitingMax = 1000;
const pauseBetweenListsMs = scaled(500, 1000);
const leaseSeconds = 5;
/** Crashes of handlers and workers use up attempts, and no job may die of them. */
const jobOptions = { maxAttempts: 100, backoff: "none" };

const resultOf = (n: number | undefined, attempt: number): string => `job ${n}, attempt ${attempt}`;
const crashes = (n: number, attempt: number): boolean => n % 20 === 3 && attempt === 1;
/** Some handlers take a while, so that faults hit running jobs. */
const durationMs = (n: number): number => (n % 20 === 15 ? 1000 : 0);

const isOutage = ({ reason = "", outcomeUnknown }: Failure): boolean =>
  outcomeUnknown === true || /^(UNAVAILABLE|NOT_LEADER|OVERLOADED|TIMEOUT|SHUTTING_DOWN)$/.test(reason);

export class Busy {
  private producer!: ProcessDriver;
  private workers: ProcessDriver | undefined;
  private nextNumber = 0;
  /** The number of each job that an enqueue has returned or a handler has seen, by the job's ID. */
  private readonly numbers = new Map<string, number>();
  /** The errors of the single enqueues that failed, by the job's number. */
  private readonly failed = new Map<number, Failure>();
  /** The attempts of a job that were given to a handler. */
  private readonly handled = new Map<string, number[]>();
  /** How often the SDK said that a job is completed. */
  private readonly acked = new Map<string, number>();
  /** What else it said about a job, and when. */
  private readonly told = new Map<string, string[]>();
  private readonly wrong: string[] = [];

  private constructor(
    private readonly sdk: string,
    private readonly routes: readonly Route[],
    private readonly bug?: Bug,
  ) {}

  /** With `bug`, the SDK seems to have that bug. */
  static async start(sdk: string, routes: readonly Route[], bug?: Bug): Promise<Busy> {
    const busy = new Busy(sdk, routes, bug);
    const heard = (event: DriverEvent) => {
      for (const one of bug?.events?.(event) ?? [event]) busy.happened(one);
    };
    busy.producer = await startDriver(sdk, { heard });
    await busy.connect(busy.producer);
    await busy.startWorkers();
    return busy;
  }

  /** The name of each route's queue, client and worker. */
  private get names(): string[] {
    return this.routes.map((_, i) => `busy-${this.sdk}-${i}`);
  }

  /** Adds jobs over each route until the signal fires. */
  async addUntil(over: AbortSignal): Promise<void> {
    const addOver = async (name: string): Promise<void> => {
      for (let round = 0; !over.aborted; round++) {
        await (round % 3 === 2 ? this.addList(name) : this.addSingly(name));
        do await sleep(pauseBetweenListsMs);
        while (this.numbers.size - this.handled.size > waitingMax && !over.aborted);
      }
    };
    await Promise.all(this.names.map(addOver));
  }

  /** The list has a request ID, so the request can be retried until it gets a response. */
  async addList(name = this.names[0]): Promise<void> {
    const jobs = this.tenJobs(name);
    const requestId = `${name}-${jobs[0].payload}`;
    const { jobs: added } = await this.must(this.producer, "enqueueMany", { client: name, jobs, requestId });
    for (const [i, { id }] of (added as { id: string }[]).entries()) this.numbers.set(id, jobs[i].payload);
  }

  /** These calls have no request ID, so only the SDK can keep its own retries from adding a job twice. */
  private async addSingly(name: string): Promise<void> {
    const jobs = this.tenJobs(name);
    const { outcomes } = await this.must(this.producer, "enqueueEach", { client: name, jobs });
    for (const [i, { id, error }] of (outcomes as { id: string; error?: Failure }[]).entries()) {
      if (error === undefined) this.numbers.set(id, jobs[i].payload);
      else if (isOutage(error)) this.failed.set(jobs[i].payload, error);
      else this.wrong.push(`an enqueue to ${name} was rejected: ${JSON.stringify(error)}`);
    }
  }

  private tenJobs(queue: string) {
    return Array.from({ length: 10 }, () => ({ queue, payload: this.nextNumber++, options: jobOptions }));
  }

  /** Ends the worker process with a signal, and starts another one. */
  async replaceWorkers(signal: "SIGKILL" | "SIGTERM"): Promise<void> {
    await this.endWorkers(signal);
    await this.startWorkers();
  }

  /** Stops the worker process until its leases have expired. Its handlers then acknowledge too late. */
  async freezeWorkers(): Promise<void> {
    this.workers?.signal("SIGSTOP");
    await sleep((leaseSeconds + 3) * 1000);
    this.workers?.signal("SIGCONT");
  }

  /**
   * Waits until no more than `stuckJobs` are still running, ends the workers, and compares the server's jobs with those
   * that were added.
   */
  async account(rest: Rest, stuckJobs = 0): Promise<Account> {
    const total = await this.rested(rest, stuckJobs);
    const { numbers, wrong } = this;
    if (total !== numbers.size) wrong.push(`there are ${total} jobs, but ${numbers.size} were added`);
    for (const [n, same] of Map.groupBy(numbers, ([, n]) => n)) {
      const error = this.failed.get(n);
      if (same.length > 1) wrong.push(`job ${n} was added ${same.length} times: ${same.map(([id]) => id).join(", ")}`);
      if (error && !error.outcomeUnknown) wrong.push(`job ${n} exists, although ${JSON.stringify(error)} denied it`);
    }
    const ids = [...numbers.keys()];
    const seen = new Set<string>();
    let undelivered = 0;
    for (let at = 0; at < ids.length; at += 500) {
      const { jobs } = (await rest.post("jobs/bulk-get", { job_ids: ids.slice(at, at + 500) })).json;
      for (const { id, state, attempt, result } of jobs as Job[]) {
        seen.add(id);
        for (let earlier = 1; earlier < attempt; earlier++) if (!this.handled.get(id)?.includes(earlier)) undelivered++;
        // The result of an earlier attempt would mean that a worker has completed the job after losing its lease.
        const right = resultOf(numbers.get(id), attempt);
        if (state !== "completed") wrong.push(`${id} is ${state}${await this.history(rest, id)}`);
        else if (result !== right) wrong.push(`${id} has the result ${JSON.stringify(result)}, not "${right}"`);
      }
    }
    for (const id of ids) if (!seen.has(id)) wrong.push(`${id} is lost`);
    // A worker that has drained has also reported all its acknowledgements.
    if (stuckJobs === 0) await this.endWorkers("SIGTERM");
    for (const [id, times] of this.acked) if (times > 1) wrong.push(`${id} was completed ${times} times`);
    const handledAgain = [...this.handled].filter(
      ([id, attempts]) => attempts.filter((attempt) => !crashes(numbers.get(id) ?? 0, attempt)).length > 1,
    ).length;
    return { sdk: this.sdk, jobs: ids.length, failedEnqueues: this.failed.size, handledAgain, undelivered, wrong };
  }

  async close(): Promise<void> {
    await Promise.all([this.producer.kill(), this.workers?.kill()]);
  }

  private async connect(driver: ProcessDriver): Promise<void> {
    for (const [i, client] of this.names.entries()) await this.must(driver, "connect", { client, ...this.routes[i] });
  }

  private async startWorkers(): Promise<void> {
    this.workers = await this.producer.startAnother();
    await this.connect(this.workers);
    for (const name of this.names) {
      const workerId = `${name}-${Date.now()}`;
      const options = { workerId, shutdownSignals: true, concurrency: 5, leaseSeconds, shutdownTimeoutMs: 5000 };
      await this.must(this.workers, "work", { worker: name, client: name, options, handlers: [{ queue: name }] });
    }
  }

  private async endWorkers(signal: "SIGKILL" | "SIGTERM"): Promise<void> {
    const workers = this.workers!;
    workers.signal(signal);
    const timer = setTimeout(() => workers.signal("SIGKILL"), 60_000);
    const status = await workers.exit.finally(() => clearTimeout(timer));
    if (status !== { SIGKILL: 137, SIGTERM: 143 }[signal])
      this.wrong.push(`the worker process was not ended by its ${signal}: ${workers.ending}`);
  }

  /** How each attempt of a job failed, whether its handler ran, and what the SDK said. */
  private async history(rest: Rest, id: string): Promise<string> {
    const { queue, errors } = (await rest.get(`jobs/${id}`)).json;
    const attempts = ((errors ?? []) as { attempt: number; error: string; created_at: string }[]).map(
      ({ attempt, error, created_at }) =>
        `attempt ${attempt} (${this.handled.get(id)?.includes(attempt) ? "handled" : "reached no handler"}): ${error} at ${created_at}`,
    );
    return [` in ${queue}`, ...attempts, ...(this.told.get(id) ?? [])].join("; ");
  }

  /** Waits until only `stuckJobs` are open, or until nothing has changed for two minutes. Returns the number of all jobs. */
  private async rested(rest: Rest, stuckJobs: number): Promise<number> {
    let last = "";
    for (let changedMs = performance.now(); ; await sleep(100)) {
      const all = (await rest.get("queues")).json as Record<string, number | string>[];
      const queues = all.filter(({ name }) => this.names.includes(String(name)));
      const count = (states: string[]): number =>
        queues.flatMap((queue) => states.map((state) => Number(queue[state] ?? 0))).reduce((a, b) => a + b, 0);
      const now = [...open, ...ended].map((state) => count([state])).join();
      if (now !== last) changedMs = performance.now();
      last = now;
      const isDone = count(open) === count(["active"]) && count(open) <= stuckJobs;
      if (isDone || performance.now() - changedMs > 120_000) return count([...open, ...ended]);
    }
  }

  private happened(event: DriverEvent): void {
    const add = <T>(lists: Map<string, T[]>, id: string, one: T) => lists.set(id, [...(lists.get(id) ?? []), one]);
    const jobId = String(event.jobId ?? "");
    if (event.event === "started") {
      const { id, attempt, payload: n = 0 } = event.job as { id: string; attempt: number; payload?: number };
      add(this.handled, id, attempt);
      if (!this.numbers.has(id)) this.numbers.set(id, n);
      const outcome = crashes(n, attempt) ? { crash: "planned" } : { return: resultOf(n, attempt) };
      const workers = this.workers!;
      void sleep(durationMs(n)).then(() => this.request(workers, "finish", { run: event.run, outcome }));
    } else if (event.type === "acked") this.acked.set(jobId, (this.acked.get(jobId) ?? 0) + 1);
    else if (event.event === "stopped" && event.error !== undefined)
      this.wrong.push(`the worker ${event.worker} ended with ${JSON.stringify(event.error)}`);
    else if (jobId !== "" && event.type !== "started")
      add(this.told, jobId, `the SDK said ${event.type} at ${new Date().toISOString()}`);
  }

  private async request(driver: ProcessDriver, verb: string, args: Args): Promise<Answer> {
    const answer = await driver.request(verb, this.bug?.request?.(verb, args) ?? args);
    return this.bug?.answer?.(verb, answer) ?? answer;
  }

  /** Retries a request during an outage, but no outage of the chaos test lasts five minutes. */
  private async must(driver: ProcessDriver, verb: string, args: Args): Promise<Args> {
    for (const untilMs = performance.now() + 300_000; ; await sleep(50)) {
      const answer = await this.request(driver, verb, args);
      if ("result" in answer) return (answer.result ?? {}) as Args;
      if (!isOutage(answer.error) || performance.now() > untilMs)
        throw new Error(`${this.sdk}: ${verb} of ${args.client} failed: ${JSON.stringify(answer.error)}`);
    }
  }
}

/** For people. */
export function accountTable(accounts: readonly Account[]): string {
  return aligned([
    ["SDK", "jobs", "failed enqueues", "handled again", "leases expired before a handler", "wrong"],
    ...accounts.map((one) => [
      one.sdk,
      one.jobs,
      one.failedEnqueues,
      one.handledAgain,
      one.undelivered,
      one.wrong.length,
    ]),
  ]);
}
