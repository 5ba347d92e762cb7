// The simulated people around workflows. They enqueue jobs and send random commands for them. Once the faults stop,
// they do only what the documentation asks of a person, so that a job which still does not finish is stuck.

import type { Command } from "../model/command.js";
import { handlerQueues, randomValue, randomWorkflow, signalNames, undoQueue } from "./handlers.js";
import { type History, isFinished, type SeenJob } from "./history.js";
import type { Scene } from "./workers.js";

const queues = [...handlerQueues, undoQueue];
const budget = { scope: "global", target: "*", allNamespaces: true } as const;
/** A producer waits while this many jobs are unfinished. */
const backlogMax = 12;

const weights = {
  enqueue: 10,
  signal: 8,
  decide: 8,
  cancel: 5,
  retry: 8,
  asNew: 2,
  skipUndo: 2,
  interrupt: 2,
  hold: 2,
  delete: 1,
  move: 1,
  queue: 1,
  budget: 1,
};

export async function operate(scene: Scene, history: History): Promise<void> {
  const { world, call } = scene;
  // Each run omits some kinds of commands and prefers others, so that rare combinations occur.
  const chosen = { ...weights };
  for (const kind of Object.keys(chosen) as (keyof typeof weights)[])
    if (kind !== "enqueue") chosen[kind] *= world.rng.pick([0, 1, 1, 1, 4]);
  for (; !scene.isHealing; await world.sleep(world.rng.pick([0, 20, 100]))) {
    const command = randomCommand(scene, history, world.rng.weighted(chosen));
    if (command) await call(command);
  }
  const lifts: Command[] = queues.flatMap((name) => [
    { verb: "resumeQueue", name },
    { verb: "removeThrottle", name },
  ]);
  for (const command of [...lifts, { verb: "deleteBudget", ...budget } as const])
    while ((await call(command))?.kind !== "done") await world.sleep(100);
  for (const retries = new Map<SeenJob, number>(); ; await world.sleep(150))
    await Promise.all(history.unfinished().flatMap((job) => remedies(job, retries).map(call)));
}

function randomCommand({ world: { rng } }: Scene, history: History, kind: keyof typeof weights): Command | undefined {
  const all = [...history.jobs.values()];
  const pick = (fits: (job: SeenJob) => boolean): SeenJob | undefined =>
    rng.pick(rng.oneIn(8) ? all : all.filter(fits));
  const on = (fits: (job: SeenJob) => boolean, command: object) => {
    const job = pick(fits);
    return job && ({ ...command, jobId: job.id } as Command);
  };
  const isLive = (job: SeenJob) => !isFinished(job);
  switch (kind) {
    case "enqueue":
      return history.unfinished().length < backlogMax ? { verb: "enqueue", job: randomWorkflow(rng) } : undefined;
    case "signal": {
      // Most signals go to jobs that are waiting for one, or have given up waiting.
      const fits = rng.oneIn(3) ? isLive : (job: SeenJob) => isLive(job) && hasWaited(job);
      return on(fits, { verb: "signal", name: rng.pick(signalNames), value: randomValue(rng) });
    }
    case "decide": {
      const job = pick((one) => isLive(one) && holdIdsOf(one).length > 0);
      const verb = rng.pick(["approve", "approve", "approve", "reject", "revise"] as const);
      return job && { verb, jobId: job.id, holdId: rng.pick(holdIdsOf(job)), note: "why", payload: "", checkpoint: "" };
    }
    case "cancel": {
      const options = rng.pick([{}, {}, {}, {}, { force: true }, { undoAnyway: true }]);
      return on((job) => isLive(job) && job.steps.size > 0, { verb: "cancel", ...options });
    }
    case "retry": {
      const states = rng.pick([["parked"], ["parked"], ["dead", "cancelled"], ["dead"], ["active", "waiting"]]);
      const options = rng.pick([{}, {}, {}, { ifState: states }, { verb: "requeue" }]);
      return on(({ state }) => states.includes(state), { verb: "retry", ...options });
    }
    case "interrupt":
      return on(({ ending }) => ending !== 0, rng.pick([{ verb: "cancel", force: true }, { verb: "hold" }]));
    case "skipUndo":
      return on(({ state }) => state === "parked", { verb: "retry", skipUndo: true });
    case "asNew":
      return on(isFinished, {
        verb: "retry",
        asNew: true,
        fromStep: rng.pick([undefined, "s1", "s2"]),
      });
    case "hold":
      return on(isLive, { verb: "hold" });
    case "delete":
      return on(() => true, { verb: "delete", force: rng.oneIn(2) });
    case "move":
      return on(
        (job) => !job.undoing,
        rng.pick([
          { verb: "move", queue: rng.pick(handlerQueues) },
          { verb: "changePriority", priority: "high" },
        ]),
      );
    case "queue": {
      const name = rng.pick(queues);
      return rng.pick<Command>([
        { verb: "pauseQueue", name },
        { verb: "resumeQueue", name },
        { verb: "setConcurrency", name, max: 2 },
        { verb: "setThrottle", name, rate: 2, windowMs: 500 },
        { verb: "clearQueue", name, includeWorkflows: rng.oneIn(2) },
        { verb: "destroyQueue", name },
      ]);
    }
    case "budget": {
      const limit = rng.oneIn(2) ? { perJobUsd: 1.5 } : { dailyUsd: rng.pick([3, 10, 30]) };
      const onExceed = rng.pick(["hold", "hold", "reject"] as const);
      return rng.oneIn(3) ? { verb: "deleteBudget", ...budget } : { verb: "setBudget", ...budget, ...limit, onExceed };
    }
  }
}

function hasWaited({ steps }: SeenJob): boolean {
  return [...steps.values()].some(({ signals }) => signals.length > 0);
}

function holdIdsOf({ holdIds, steps }: SeenJob): string[] {
  const questions = [...steps.values()].filter(({ kind, state }) => kind === "question" && state === "open");
  return [...holdIds, ...questions.map(({ holdId }) => holdId)];
}

/** Returns what a person has to do for a job. A job that fails again and again is cancelled. */
function remedies(job: SeenJob, retries: Map<SeenJob, number>): Command[] {
  const jobId = job.id;
  if (job.state === "parked" || job.isHeldForFailure) {
    const earlier = retries.get(job) ?? 0;
    retries.set(job, earlier + 1);
    if (earlier % 4 === 3) return [{ verb: "cancel", jobId, undoAnyway: true }];
    if (job.state === "parked") return [{ verb: "retry", jobId, skipUndo: earlier % 4 === 2 }];
  }
  const approvals = holdIdsOf(job).map((holdId): Command => ({ verb: "approve", jobId, holdId }));
  const waits = [...job.steps.values()].filter(({ state, signals }) => state === "open" && signals.length > 0);
  return [
    ...approvals,
    ...waits.map(({ signals }): Command => ({ verb: "signal", jobId, name: signals[0], value: "1" })),
  ];
}
