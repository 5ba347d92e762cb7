// Searches the steps at which workflows are waiting. The column `awaited` has them as a JSON list of the engine's
// `SearchableStep`, and is null for every other job.

import type { SearchableStep } from "@corvo/engine";
import { WaitKind } from "@corvo/gen/corvo/v1/queue_pb.js";
import type { Condition } from "./jq.js";

/** Conditions that one and the same step of a job must meet. */
export interface WaitingFilter {
  /** A step's name or its pattern. */
  waitingStep?: string;
  waitingFor?: readonly string[];
  waitingSinceAfter?: number;
  waitingSinceBefore?: number;
}

/** Returns the SQL condition for a filter, or undefined if the filter says nothing about steps. */
export function waitingCondition(f: WaitingFilter): Condition | undefined {
  const parts: Condition[] = [];
  const add = (sql: string, ...values: (string | number)[]): void => void parts.push({ sql, values });
  if (f.waitingStep) add("? IN (step.value ->> 0, step.value ->> 1)", f.waitingStep);
  if (f.waitingFor?.length) add(`step.value ->> 2 IN (${f.waitingFor.map(() => "?")})`, ...f.waitingFor);
  if (f.waitingSinceAfter !== undefined) add("step.value ->> 3 > ?", f.waitingSinceAfter);
  if (f.waitingSinceBefore !== undefined) add("step.value ->> 3 < ?", f.waitingSinceBefore);
  if (parts.length === 0) return undefined;
  // Looking for the name in the text first saves parsing the JSON of most other jobs.
  const name = f.waitingStep ? JSON.stringify(f.waitingStep) : "[";
  return {
    sql: `instr(j.awaited, ?) AND EXISTS (SELECT 1 FROM json_each(j.awaited) step WHERE ${parts.map(({ sql }) => sql).join(" AND ")})`,
    values: [name, ...parts.flatMap(({ values }) => values)],
  };
}

/** Returns a job's distinct values of the counted field `waiting_step` or `waiting_for`. */
export function waitingValues(field: string, awaited: string | null): Iterable<string> {
  const steps = JSON.parse(awaited ?? "[]") as SearchableStep[];
  return new Set(steps.map(([, pattern, kind]) => (field === "waiting_step" ? pattern : kind)));
}

/** Returns the step at which a job has been waiting longest, which is the first in its list. */
export function longestAwaited(awaited: string | null): { name: string; waitingFor: WaitKind } | undefined {
  const step = (JSON.parse(awaited ?? "[]") as SearchableStep[]).at(0);
  if (step === undefined) return undefined;
  const [name, , kind] = step;
  return { name, waitingFor: WaitKind[kind.toUpperCase() as keyof typeof WaitKind] };
}
