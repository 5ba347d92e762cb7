import type { Answer, Driver, DriverEvent } from "./driver.js";

type Args = Record<string, unknown>;

/** A bug as an SDK could have it. */
export interface Bug {
  /** What the SDK does wrong. */
  what: string;
  request?: (verb: string, args: Args) => Args;
  answer?: (verb: string, answer: Answer) => Answer;
}

/** A bug that the cases must notice. */
export interface Plant extends Bug {
  /** Text in the names of cases that notice it. */
  noticedBy: string;
}

export const plants: Readonly<Record<string, Plant>> = {
  "no-fence": {
    what: "acknowledges without the fence of its lease",
    noticedBy: "somebody else has now",
    request: (verb, { fence, ...args }) => (verb === "ack" || verb === "fail" ? args : { fence, ...args }),
  },
  "backoff-in-seconds": {
    what: "sends the base of the back-off in another unit",
    noticedBy: "linear back-off",
    request: (_verb, args) => {
      const options = args.options as Args | undefined;
      if (options?.backoffBaseMs === undefined) return args;
      return { ...args, options: { ...options, backoffBaseMs: Number(options.backoffBaseMs) * 1000 } };
    },
  },
  "duplicates-look-new": {
    what: "does not say that a unique key was held",
    noticedBy: "unique: while the holder",
    answer: (verb, answer) =>
      verb === "enqueue" && "result" in answer ? { result: { ...(answer.result as Args), duplicate: false } } : answer,
  },
  "retry-without-id": {
    what: "sends a repeated request with a new request id",
    noticedBy: "a request id adds one job",
    request: (_verb, { requestId: _, ...args }) => {
      const { requestId: _id, ...options } = (args.options ?? {}) as Args;
      return args.options === undefined ? args : { ...args, options };
    },
  },
};

/** Bugs that the account of a busy SDK must show, with what it says. `leavesOpen`: a job never ends. */
export const busyBugs: readonly (Bug & { shown: RegExp; leavesOpen?: true })[] = [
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
    leavesOpen: true,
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
