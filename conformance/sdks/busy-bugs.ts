// Bugs that the account of `busy.ts` must show. Each changes what a driver is told or what it says, so that its SDK seems
// to have the bug.
import type { Answer, DriverEvent } from "./driver.js";

type Args = Record<string, unknown>;

export interface Bug {
  /** What the SDK does wrong. */
  what: string;
  request?: (verb: string, args: Args) => Args;
  answer?: (verb: string, answer: Answer) => Answer;
  events?: (event: DriverEvent) => DriverEvent[];
}

/** `shown` is what the account says, and `stuckJobs` is how many jobs never finish. */
export const busyBugs: readonly (Bug & { shown: RegExp; stuckJobs?: number })[] = [
  {
    what: "adds a job twice",
    shown: /^job 0 was added 2 times/,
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
    shown: /^job_\w+ has the result "job 8, attempt 1", not "job 7, attempt \d+"$/,
    request: (verb, args) => (finishesJob7(verb, args) ? { ...args, outcome: { return: "job 8, attempt 1" } } : args),
  },
  {
    what: "forgets a job that is running",
    shown: /^job_\w+ is active/,
    stuckJobs: 1,
    request: (verb, args) => (finishesJob7(verb, args) ? { ...args, run: "none" } : args),
  },
  {
    what: "completes a job twice",
    shown: /^job_\w+ was completed 2 times$/,
    events: (event) => (event.type === "acked" ? [event, event] : [event]),
  },
];

function finishesJob7(verb: string, { outcome }: Args): boolean {
  return verb === "finish" && String((outcome as Args).return).startsWith("job 7,");
}
