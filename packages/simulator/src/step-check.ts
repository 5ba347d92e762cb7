// Reads the engine's steps the way a worker does, by keeping a copy and asking only for what has changed since its cursor.
// Comparing that copy with the model checks both the records and the cursors.

import { nanos } from "./model/budgets.js";
import type { ApiStep, StepRecord, StepsRecord } from "./model/command.js";
import type { Subject } from "./subject.js";

export class StepReader {
  readonly #copies = new Map<
    string,
    { cursor: string; steps: Map<string, ApiStep>; generations: StepsRecord["generations"] }
  >();

  read(subject: Subject, jobId: string): StepsRecord {
    const copy = this.#copies.get(jobId) ?? { cursor: "", steps: new Map<string, ApiStep>(), generations: {} };
    const { cursor, steps } = copy;
    const page = subject.steps(jobId, cursor);
    if (page.restarted) steps.clear();
    for (const step of page.steps) steps.set(step.name, step);
    const { generations } = cursor === "" || page.restarted ? page : copy;
    this.#copies.set(jobId, { cursor: page.cursor, steps, generations });
    return {
      generations,
      steps: [...steps.values()].sort((a, b) => a.createdVersion - b.createdVersion).map(predictedFields),
      unreadSignals: page.unreadSignals.map(({ name, value }) => ({ name, value })),
    };
  }
}

function predictedFields({ usage, reservedUsd, ...step }: ApiStep): StepRecord {
  const { error: _error, createdVersion: _version, startedAtMs: _ms, attempt: _attempt, actor: _actor, ...rest } = step;
  return { ...rest, costNanos: nanos(usage?.costUsd ?? 0), reservedNanos: nanos(reservedUsd) };
}
