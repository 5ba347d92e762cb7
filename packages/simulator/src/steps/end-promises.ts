// Checks what Corvo promises when a workflow completes or continues: it drops no child, and it misses no signal without
// parking first. `promises.ts` checks the same for failed steps, because it has the ledger of undos.

import { JobState } from "@corvo/engine";
import { CancelCause } from "@corvo/gen/corvo/v1/job_pb.js";
import { assert, type Change, type SeenJob } from "./history.js";

export class EndPromises {
  constructor(private readonly coverage: Set<string>) {}

  check({ job, before, hasContinued }: Change, changes: Change[]): void {
    if (!before || job.isGone) return;
    if (job.steps !== before.steps) this.#checkSkips(job);
    const hasCompleted = job.state === "completed" && before.state !== "completed";
    const beginsToComplete = job.ending === JobState.completed && before.ending === 0;
    if (hasContinued || beginsToComplete || (hasCompleted && before.ending === 0))
      this.#checkChildren(hasContinued ? before : job, changes);
    if (hasCompleted) this.#checkSignals(job);
  }

  /** `job` has the steps with which its handler has ended. */
  #checkChildren(job: SeenJob, changes: Change[]): void {
    const steps = [...job.steps.values()];
    const contenders = new Set(steps.flatMap(({ children }) => children));
    for (const { name, kind, attached, childJobId } of steps) {
      if (kind !== "start" || attached || contenders.has(name)) continue;
      const { job: child, before } = changes.find((change) => change.job.id === childJobId) ?? {};
      if (child === undefined) continue;
      const isDropped = child.cancelCause === CancelCause.PARENT && before?.cancelCause !== CancelCause.PARENT;
      assert(!isDropped, `endings: ${job.id} has ended well, and has cancelled its child ${child.id}`);
      this.coverage.add("child runs on");
    }
  }

  /** A wait that has skipped a signal times out only after it has received that signal a second time. */
  #checkSkips({ id, steps }: SeenJob): void {
    for (const { name, reason, child } of steps.values()) {
      if (reason !== "timed_out" || child !== "" || !name.includes("#")) continue;
      const [first] = name.split("#");
      const skipped = [...steps.values()].filter((step) => step.name.split("#")[0] === first && step.name !== name);
      const values = skipped.map(({ result }) => result);
      const missed = values.find((value) => values.indexOf(value) === values.lastIndexOf(value));
      assert(missed === undefined, `endings: ${name} of ${id} has timed out without offering a skipped signal again`);
      this.coverage.add("skipped signal");
    }
  }

  #checkSignals(job: SeenJob): void {
    const waits = [...job.steps.values()].sort((a, b) => a.finishedVersion - b.finishedVersion);
    for (const { name, late } of job.unreadSignals) {
      const last = waits.findLast(({ signals }) => signals.includes(name));
      if (last?.reason !== "timed_out" || last.child !== "") continue;
      assert(late, `endings: ${job.id} has completed, and nobody has seen its late signal ${name}`);
      this.coverage.add("late signal");
    }
  }
}
