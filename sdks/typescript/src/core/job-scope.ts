// Tells loggers and step calls which job and step their caller belongs to.
import { AsyncLocalStorage } from "node:async_hooks";
import type { HasOutput } from "./job-output.js";

/** One execution of a step's function, or the part of a handler that is outside of steps. */
export interface Scope {
  readonly delivery: HasOutput;
  /** The step's name. It is empty outside of steps, and once the step's function has returned. */
  step: string;
}

export const scopes = new AsyncLocalStorage<Scope | undefined>();

/** Returns the name of this job's step whose function is the caller, or an empty string. */
export function currentStep(delivery: HasOutput): string {
  const scope = scopes.getStore();
  return scope?.delivery === delivery ? scope.step : "";
}

/** Starts work that serves all jobs. It must not inherit the caller's scope, or its warnings would go to that job's log. */
export function outsideOfJobs(start: () => void): void {
  if (scopes.getStore()) scopes.run(undefined, start);
  else start();
}
