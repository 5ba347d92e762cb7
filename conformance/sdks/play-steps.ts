// The runner's verbs for cases about workflows. They let a case read like its story: deploy some code, wait until the job
// reaches a state, and compare what has happened in the outside world.
import { setTimeout as sleep } from "node:timers/promises";
import type { DriverEvent } from "./driver.js";
import type { Player } from "./play.js";

type Args = Record<string, unknown>;

/** The states that a job leaves only when a person acts. */
const restingStates = new Set(["completed", "dead", "cancelled", "parked"]);

let deploys = 0;

export const stepVerbs: Record<string, (player: Player, args: Args) => Promise<unknown>> = {
  /**
   * `{ queue: program }`: replaces the case's workers with one that runs these programs. It also completes the jobs of
   * the queue `=undo`, unless the case has a program for them.
   */
  async deploy(player, programs) {
    await player.stopWorkers();
    const all = { [player.scope.own("undo")]: [], ...programs };
    const handlers = Object.entries(all).map(([queue, program]) => ({ queue, program }));
    const answer = await player.request("work", { worker: `deploy-${++deploys}`, handlers });
    if ("error" in answer) throw new Error(`the worker did not start: ${JSON.stringify(answer.error)}`);
  },

  /** Waits until `$job` has a state, or with `{ id, state }` another job. Returns that job, with its last error as `error`. */
  async reaches(player, { value, state = value, id = (player.scope.values.job as Args).id }) {
    const untilMs = performance.now() + player.limitMs;
    for (;;) {
      const job = await player.must("job", { id });
      const error = (job.errors as Args[] | undefined)?.at(-1)?.error;
      if (job.state === state) return { ...job, error };
      if (restingStates.has(String(job.state)) || performance.now() > untilMs)
        throw new Error(`the job is ${job.state}, not ${state}. Its last error is: ${error ?? "none"}`);
      await sleep(5);
    }
  },

  /** `{ ids }`: lets the clock run until these jobs have come to rest, and returns their distinct states and errors. */
  async runOut(player, { ids }) {
    const untilMs = performance.now() + player.limitMs;
    const jobs: Args[] = [];
    for (const id of ids as string[]) {
      let job = await player.must("job", { id });
      for (; !restingStates.has(String(job.state)); job = await player.must("job", { id })) {
        if (performance.now() > untilMs) throw new Error(`job ${id} is still ${job.state}`);
        player.scope.nowMs = await player.bed.advance(100, false);
      }
      jobs.push(job);
    }
    const errors = jobs.flatMap((job) => (job.errors as Args[]).map(({ error }) => error));
    return { states: [...new Set(jobs.map(({ state }) => state))], errors: [...new Set(errors)] };
  },

  /** Lists the functions and undo jobs that have begun since the last call, in order, as in `["charge", "undo charge"]`. */
  acted: async ({ process }) =>
    process
      .takeAll({ event: "/^(ran|started)$/" })
      .map(actionOf)
      .filter((action) => action !== undefined),
};

function actionOf({ event, label, step, job }: DriverEvent): unknown {
  if (event === "ran") return label ?? step;
  const { undoing } = job as { undoing?: { name: string } };
  return undoing ? `undo ${undoing.name}` : undefined;
}
