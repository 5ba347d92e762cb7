import { setTimeout as sleep } from "node:timers/promises";
import type { Rest } from "../../server/test/rest.js";
import type { Driver, DriverEvent } from "./driver.js";
import { type Bug, Planted } from "./plants.js";
import { aligned } from "./report.js";
import { startDriver } from "./suite.js";

type Args = Record<string, unknown>;

/** What an SDK has done, and what is wrong with it. */
export interface Account {
  sdk: string;
  jobs: number;
  /** Jobs whose handler ran more than once, which is allowed. */
  handledAgain: number;
  /** Lost, stuck, doubled and mixed up jobs. */
  wrong: string[];
}

const open = ["pending", "active", "held", "scheduled", "retrying"];
const ended = ["completed", "dead", "cancelled"];
const waitingMax = 1000;

/** One SDK that adds jobs and does them. The result of each job is the number that it was added with. */
export class Busy {
  private driver!: Driver;
  /** Numbers of jobs by their IDs. */
  private readonly added = new Map<string, number>();
  /** How often a job was given to a handler, and how often the SDK said that it is completed. */
  private readonly handled = new Map<string, number>();
  private readonly acked = new Map<string, number>();
  private stopped: (event: DriverEvent) => void = () => {};

  private constructor(
    private readonly sdk: string,
    private readonly queue: string,
  ) {}

  /** `urls`: of the servers, with commas between. With `bug`, the SDK has one. */
  static async start(sdk: string, urls: string, bug?: Bug): Promise<Busy> {
    const busy = new Busy(sdk, `busy-${sdk}`);
    const driver = await startDriver(sdk, undefined, (event) => busy.happened(event));
    busy.driver = bug ? new Planted(driver, bug) : driver;
    await busy.must("connect", { url: urls });
    const options = { signals: false, concurrency: 20, leaseSeconds: 5, shutdownTimeoutMs: 5000 };
    await busy.must("work", { worker: "busy", options, handlers: [{ queue: busy.queue }] });
    return busy;
  }

  /** Adds jobs until the signal fires. Each list has a request ID, so it is repeated until it has an answer. */
  async add(over: AbortSignal): Promise<void> {
    for (let n = 0; !over.aborted; n += 10) {
      const jobs = Array.from({ length: 10 }, (_, i) => ({ queue: this.queue, payload: n + i }));
      const { jobs: added } = await this.must("enqueueMany", { jobs, requestId: `${this.queue}-${n}` });
      for (const [i, { id }] of (added as { id: string }[]).entries()) this.added.set(id, n + i);
      do await sleep(50);
      while (this.added.size - this.handled.size > waitingMax && !over.aborted);
    }
  }

  /** Compares the server's jobs with those that were added. `patienceMs`: how long nothing may happen to open jobs. */
  async account(rest: Rest, patienceMs: number): Promise<Account> {
    const total = await this.rested(rest, patienceMs);
    const wrong: string[] = [];
    if (total !== this.added.size) wrong.push(`there are ${total} jobs, but ${this.added.size} were added`);
    const ids = [...this.added.keys()];
    const seen = new Set<string>();
    for (let at = 0; at < ids.length; at += 500) {
      const { jobs } = (await rest.post("jobs/bulk-get", { job_ids: ids.slice(at, at + 500) })).json;
      for (const { id, state, result } of jobs) {
        seen.add(id);
        if (state !== "completed") wrong.push(`${id} is ${state}`);
        else if (result !== this.added.get(id)) wrong.push(`${id} has the result ${result}, not ${this.added.get(id)}`);
      }
    }
    for (const id of ids) if (!seen.has(id)) wrong.push(`${id} is lost`);
    for (const [id, times] of this.acked) if (times > 1) wrong.push(`${id} was completed ${times} times`);
    const handledAgain = [...this.handled.values()].filter((times) => times > 1).length;
    return { sdk: this.sdk, jobs: ids.length, handledAgain, wrong };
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

  /** Waits until no job is open, or until nothing changes any more. Returns how many jobs the queue has. */
  private async rested(rest: Rest, patienceMs: number): Promise<number> {
    let last = "";
    for (let changedMs = performance.now(); ; await sleep(50)) {
      const queues = (await rest.get("queues")).json as Record<string, number | string>[];
      const queue = queues.find(({ name }) => name === this.queue) ?? {};
      const count = (states: string[]): number => states.reduce((sum, state) => sum + Number(queue[state] ?? 0), 0);
      const now = JSON.stringify([...open, ...ended].map((state) => queue[state]));
      if (now !== last) changedMs = performance.now();
      last = now;
      if (count(open) === 0 || performance.now() - changedMs > patienceMs) return count([...open, ...ended]);
    }
  }

  private happened(event: DriverEvent): void {
    const count = (times: Map<string, number>, id: string): unknown => times.set(id, (times.get(id) ?? 0) + 1);
    if (event.event === "started") {
      const { id, payload } = event.job as { id: string; payload: number };
      count(this.handled, id);
      void this.driver.request("finish", { run: event.run, outcome: { return: payload } });
    } else if (event.type === "acked") count(this.acked, String(event.jobId));
    else if (event.event === "stopped") this.stopped(event);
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
    ["SDK", "jobs", "handled again", "wrong"],
    ...accounts.map(({ sdk, jobs, handledAgain, wrong }) => [sdk, jobs, handledAgain, wrong.length]),
  ]);
}
