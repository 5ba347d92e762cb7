// The judge of the random test: a ledger of what one workflow has done to the outside world. It knows nothing about records,
// replays or turns. Each method notes an event, and throws `Broken` if that event breaks the promise of durable steps.
import type { Scenario, Step, Try } from "./scenario.js";

/** A broken promise, as opposed to a bug of the test. */
export class Broken extends Error {}

export function promise(holds: unknown, otherwise: string): asserts holds {
  if (!holds) throw new Broken(otherwise);
}

export interface Undo {
  step: Step;
  /** The ID of the undo job. */
  id: string;
  /** The scenario's name for the job that is rolling back. */
  by: string;
  key: string;
}

export class Ledger {
  /** The key of each step whose function has begun. */
  readonly keys = new Map<string, string>();
  /** The steps whose actions have happened. */
  private readonly acted = new Set<Step>();
  /** The undos that have begun, by their steps. */
  readonly undos = new Map<string, Undo>();
  private readonly undone = new Set<string>();
  /** The `try` blocks whose `catch` has begun. */
  private readonly handled = new Set<string>();
  /** Whether the code or a person has given up on anything. */
  hasDecision: boolean;
  /** Whether a cancellation is on its way, whose undos can begin before its response arrives. */
  isCancelling = false;
  /** Whether the handler has acted on a failure and then failed, which no retry can reopen. */
  hasRethrown = false;
  readonly hasTimeouts: boolean;
  readonly steps: Step[];

  /** `usedKeys` are those of the job that this one replaces. */
  constructor(
    scenario: Scenario,
    private readonly usedKeys: ReadonlySet<string> = new Set(),
  ) {
    const nodes = [...scenario.nodes.values()];
    this.steps = nodes.filter((node) => node.kind === "step");
    this.hasTimeouts = nodes.some((node) => node.kind === "wait" && node.signal === "never");
    this.hasDecision = this.hasTimeouts;
  }

  /** Whether a step with this option has begun. If its worker was killed at once, only its undo shows that. */
  hasBegun(option: "hasUndo" | "isIrreversible"): boolean {
    return this.steps.some((step) => step[option] && (this.keys.has(step.id) || this.undos.has(step.id)));
  }

  noteKey(id: string, key: string): void {
    promise((this.keys.get(id) ?? key) === key, `${id} ran with two keys, ${this.keys.get(id)} and ${key}`);
    promise(!this.usedKeys.has(key), `${id} ran with the key of the job that it replaces`);
    this.keys.set(id, key);
  }

  /** A function must be allowed to run from its beginning to its end. */
  checkRunning({ id, tries }: Step): void {
    promise(!this.undos.has(id), `${id} ran after its undo`);
    promise(!tries.some((block) => this.handled.has(block)), `${id} ran after a failure around it was handled`);
  }

  noteCatch({ id, afterwards }: Try): void {
    this.handled.add(id);
    this.hasRethrown ||= afterwards !== "goes on";
    this.hasDecision ||= afterwards === "discards";
  }

  noteAction(step: Step): void {
    this.acted.add(step);
  }

  /** `running` has the functions that are running now. */
  noteUndoBegun(undo: Undo, running: readonly Step[]): void {
    const { id } = undo.step;
    const isJustified = this.hasDecision || this.isCancelling || undo.step.mayBeAbandoned;
    promise(isJustified, `${id} was undone although nobody had given up`);
    promise((this.undos.get(id) ?? undo).id === undo.id, `${id} was undone by two jobs`);
    promise((this.keys.get(id) ?? undo.key) === undo.key, `${id} was undone with another key`);
    const busy = running.find(({ jobs }) => jobs.includes(undo.by));
    promise(!busy, `${id} was undone while ${busy?.id} was running`);
    const later = this.leftInPlace().find(({ earlier }) => earlier.includes(id));
    promise(!later, `${id} was undone before the later step ${later?.id}`);
    this.undos.set(id, undo);
    this.checkPointsOfNoReturn();
  }

  noteUndone(id: string): void {
    this.undone.add(id);
  }

  /** Every function returns the ID of its step, so `result` names the steps that the handler has relied on. */
  noteCompleted(result: unknown): void {
    const text = JSON.stringify(result ?? null);
    for (const step of this.steps) {
      const isReliedOn = text.includes(`"did ${step.id}"`);
      promise(isReliedOn || step.isOptional, `the job completed without the result of ${step.id}`);
      if (!isReliedOn) continue;
      promise(this.acted.has(step) && !this.undos.has(step.id), `the job completed, but ${step.id} is not in place`);
    }
  }

  noteGivenUp(state: string): void {
    const [left] = this.leftInPlace();
    promise(!left, `the job is ${state}, but ${left?.id} was not undone`);
    const pin = [...this.acted].find((step) => step.isIrreversible);
    promise(!pin || state !== "cancelled", `the job was cancelled although ${pin?.id} is irreversible`);
  }

  private leftInPlace(): Step[] {
    return [...this.acted].filter(({ id, hasUndo }) => hasUndo && !this.undone.has(id));
  }

  private checkPointsOfNoReturn(): void {
    for (const { step, by } of this.undos.values()) {
      const pin = [...this.acted].find(({ isIrreversible, jobs }) => isIrreversible && jobs.includes(by));
      promise(!pin, `${by} undid ${step.id} although ${pin?.id} is irreversible`);
    }
  }
}
