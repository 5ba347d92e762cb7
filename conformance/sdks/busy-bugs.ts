import type { Answer, Driver, DriverEvent } from "./driver.js";

type Args = Record<string, unknown>;

/** Changes what a driver is told and what it answers, so that its SDK seems to have a bug. Tests the account of `busy.ts`. */
export interface Bug {
  /** What the SDK does wrong. */
  what: string;
  request?: (verb: string, args: Args) => Args;
  answer?: (verb: string, answer: Answer) => Answer;
}

/** Bugs that the account of a busy SDK must show, with what it says. `stuckJobs` is how many jobs never finish. */
export const busyBugs: readonly (Bug & { shown: RegExp; stuckJobs?: number })[] = [
  {
    what: "adds a job twice",
    shown: /^there are \d+ jobs, but \d+ were added$/,
    request(verb, args) {
      const jobs = args.jobs as unknown[];
      return verb === "enqueueMany" ? { ...args, jobs: [...jobs, jobs[0]] } : args;
    },
    answer(verb, answer) {
      if (verb !== "enqueueMany" || "error" in answer) return answer;
      return { result: { jobs: (answer.result as { jobs: unknown[] }).jobs.slice(0, -1) } };
    },
  },
  {
    what: "acknowledges with the result of another job",
    shown: /^job_\w+ has the result 8, not 7$/,
    request: (verb, args) => (verb === "finish" && returned(args) === 7 ? { ...args, outcome: { return: 8 } } : args),
  },
  {
    what: "forgets a job in hand",
    shown: /^job_\w+ is active$/,
    stuckJobs: 1,
    request: (verb, args) => (verb === "finish" && returned(args) === 7 ? { ...args, run: "none" } : args),
  },
];

const returned = ({ outcome }: Args): unknown => (outcome as Args).return;

/** A driver with a bug. */
export class Planted implements Driver {
  readonly name: string;
  readonly verbs?: ReadonlySet<string>;

  constructor(
    private readonly driver: Driver,
    private readonly bug: Bug,
  ) {
    this.name = driver.name;
    this.verbs = driver.verbs;
  }

  async request(verb: string, args: Args): Promise<Answer> {
    const answer = await this.driver.request(verb, this.bug.request?.(verb, args) ?? args);
    return this.bug.answer?.(verb, answer) ?? answer;
  }
  event(wanted: Args, withinMs: number): Promise<DriverEvent> {
    return this.driver.event(wanted, withinMs);
  }
  forget(): void {
    this.driver.forget();
  }
  close(): Promise<void> {
    return this.driver.close();
  }
}
