import { setTimeout as sleep } from "node:timers/promises";
import type { Rest } from "../../server/test/rest.js";
import { scaled } from "../../tools/scale.js";
import { type Bug, Planted } from "./busy-bugs.js";
import type { Driver, DriverEvent } from "./driver.js";
import { aligned } from "./report.js";
import { startDriver } from "./suite.js";

type Args = Record<string, unknown>;

/** What an SDK has done, and what is wrong with it. */
export interface Account {
  sdk: string;
  jobs: number;
  /** Jobs whose handler ran more than once, which is allowed. */
  handledAgain: number;
  /** Attempts that ended with their lease: without having reached a handler, and after that. Allowed while the job has attempts left. */
  undelivered: number;
  unrenewed: number;
  /** Lost, stuck, doubled and mixed up jobs. */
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
const pauseBetweenListsMs = scaled(250, 50);
/** On an overloaded machine, a job can lose all its default attempts to expired leases. Only a proof counts that as a failure. */
const jobOptions = scaled({ maxAttempts: 100, backoff: "none" }, {});

/** One SDK that adds jobs and does them. The result of each job is the number that it was added with. */
export class Busy {
  private driver!: Driver;
  /** Numbers of jobs by their IDs. */
  private readonly added = new Map<string, number>();
  /** The attempts of a job that were given to a handler. */
  private readonly handled = new Map<string, number[]>();
  /** How often the SDK said that a job is completed. */
  private readonly acked = new Map<string, number>();
  /** What else it said about a job, and when. */
  private readonly told = new Map<string, string[]>();
  private stopped: (event: DriverEvent) => void = () => {};

  private constructor(
    private readonly sdk: string,
    private readonly queue: string,
  ) {}

  /** `urls`: of the servers, with commas between. With `bug`, the SDK has one. */
  static async start(sdk: string, urls: string, bug?: Bug): Promise<Busy> {
    const busy = new Busy(sdk, `busy-${sdk}`);
    const driver = await startDriver(sdk, { heard: (event) => busy.happened(event) });
    busy.driver = bug ? new Planted(driver, bug) : driver;
    await busy.must("connect", { url: urls });
    const options = { signals: false, concurrency: 20, leaseSeconds: 5, shutdownTimeoutMs: 5000 };
    await busy.must("work", { worker: "busy", options, handlers: [{ queue: busy.queue }] });
    return busy;
  }

  /** Adds jobs until the signal fires. */
  async addUntil(over: AbortSignal): Promise<void> {
    while (!over.aborted) {
      await this.addTenJobs();
      do await sleep(pauseBetweenListsMs);
      while (this.added.size - this.handled.size > waitingMax && !over.aborted);
    }
  }

  /** The list has a request ID, so the request can be retried until it gets a response. */
  async addTenJobs(): Promise<void> {
    const n = this.added.size;
    const jobs = Array.from({ length: 10 }, (_, i) => ({ queue: this.queue, payload: n + i, options: jobOptions }));
    const { jobs: added } = await this.must("enqueueMany", { jobs, requestId: `${this.queue}-${n}` });
    for (const [i, { id }] of (added as { id: string }[]).entries()) this.added.set(id, n + i);
  }

  /** Compares the server's jobs with those that were added, once no more than `stuckJobs` of them are still running. */
  async account(rest: Rest, stuckJobs = 0): Promise<Account> {
    const total = await this.rested(rest, stuckJobs);
    const wrong: string[] = [];
    if (total !== this.added.size) wrong.push(`there are ${total} jobs, but ${this.added.size} were added`);
    const ids = [...this.added.keys()];
    const seen = new Set<string>();
    const expired = { undelivered: 0, unrenewed: 0 };
    for (let at = 0; at < ids.length; at += 500) {
      const { jobs } = (await rest.post("jobs/bulk-get", { job_ids: ids.slice(at, at + 500) })).json;
      for (const { id, state, attempt, result } of jobs as Job[]) {
        seen.add(id);
        for (let n = 1; n < attempt + (state === "dead" ? 1 : 0); n++)
          expired[this.handled.get(id)?.includes(n) ? "unrenewed" : "undelivered"]++;
        if (state !== "completed") wrong.push(`${id} is ${state}${await this.history(rest, id)}`);
        else if (result !== this.added.get(id)) wrong.push(`${id} has the result ${result}, not ${this.added.get(id)}`);
      }
    }
    for (const id of ids) if (!seen.has(id)) wrong.push(`${id} is lost`);
    for (const [id, times] of this.acked) if (times > 1) wrong.push(`${id} was completed ${times} times`);
    const handledAgain = [...this.handled.values()].filter(({ length }) => length > 1).length;
    return { sdk: this.sdk, jobs: ids.length, handledAgain, ...expired, wrong };
  }

  /** How each attempt of a job failed, whether its handler ran, and what the SDK said. */
  private async history(rest: Rest, id: string): Promise<string> {
    const { errors } = (await rest.get(`jobs/${id}`)).json;
    const attempts = ((errors ?? []) as { attempt: number; error: string; created_at: string }[]).map(
      ({ attempt, error, created_at }) =>
        `attempt ${attempt} (${this.handled.get(id)?.includes(attempt) ? "handled" : "reached no handler"}): ${error} at ${created_at}`,
    );
    return [...attempts, ...(this.told.get(id) ?? [])].map((line) => `; ${line}`).join("");
  }

  /** Ends the worker, which must say so, and the driver. */
  async stop(): Promise<void> {
    const stopped = new Promise<DriverEvent>((resolve) => {
      this.stopped = resolve;
    });
    await this.must("stop", { worker: "busy" });
    const { error } = await stopped;
    await this.driver.close();
    if (error !== undefined) throw new Error(`${this.sdk}: the worker ended with ${JSON.stringify(error)}`);
  }

  close(): Promise<void> {
    return this.driver.close();
  }

  /** Waits until only `stuckJobs` are open, or until nothing has changed for a minute. Returns how many jobs the queue has. */
  private async rested(rest: Rest, stuckJobs: number): Promise<number> {
    let last = "";
    for (let changedMs = performance.now(); ; await sleep(50)) {
      const queues = (await rest.get("queues")).json as Record<string, number | string>[];
      const queue = queues.find(({ name }) => name === this.queue) ?? {};
      const count = (states: string[]): number => states.reduce((sum, state) => sum + Number(queue[state] ?? 0), 0);
      const now = JSON.stringify([...open, ...ended].map((state) => queue[state]));
      if (now !== last) changedMs = performance.now();
      last = now;
      const isDone = count(open) === count(["active"]) && count(open) <= stuckJobs;
      if (isDone || performance.now() - changedMs > 60_000) return count([...open, ...ended]);
    }
  }

  private happened(event: DriverEvent): void {
    const add = <T>(lists: Map<string, T[]>, id: string, one: T) => lists.set(id, [...(lists.get(id) ?? []), one]);
    const jobId = String(event.jobId ?? "");
    if (event.event === "started") {
      const { id, attempt, payload } = event.job as { id: string; attempt: number; payload: number };
      add(this.handled, id, attempt);
      void this.driver.request("finish", { run: event.run, outcome: { return: payload } });
    } else if (event.type === "acked") this.acked.set(jobId, (this.acked.get(jobId) ?? 0) + 1);
    else if (event.event === "stopped") this.stopped(event);
    else if (jobId !== "" && event.type !== "started")
      add(this.told, jobId, `the SDK said ${event.type} at ${new Date().toISOString()}`);
  }

  private async must(verb: string, args: Args): Promise<Args> {
    for (;;) {
      const answer = await this.driver.request(verb, args);
      if ("result" in answer) return (answer.result ?? {}) as Args;
      const { reason = "", outcomeUnknown } = answer.error;
      if (!outcomeUnknown && !/^(UNAVAILABLE|NOT_LEADER|OVERLOADED|TIMEOUT|SHUTTING_DOWN)$/.test(reason))
        throw new Error(`${this.sdk}: ${verb} was refused: ${JSON.stringify(answer.error)}`);
    }
  }
}

/** For people. */
export function accountTable(accounts: readonly Account[]): string {
  return aligned([
    ["SDK", "jobs", "handled again", "leases ended before a handler", "after it", "wrong"],
    ...accounts.map((one) => [one.sdk, one.jobs, one.handledAgain, one.undelivered, one.unrenewed, one.wrong.length]),
  ]);
}
