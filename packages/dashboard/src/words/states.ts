// The names of job states and priorities.
import { JobState } from "@corvo/gen/corvo/v1/job_pb.js";

/** States in the order of a job's life. */
export const stateNames = [
  "pending",
  "scheduled",
  "active",
  "held",
  "retrying",
  "waiting",
  "rolling_back",
  "parked",
  "completed",
  "dead",
  "cancelled",
] as const;

/** A state, or `blocked` for a pending job that waits for its dependencies. */
export type StateName = (typeof stateNames)[number] | "blocked";

/** The states of a job that has not finished, as a search names them. */
export const unfinishedStates = stateNames.slice(0, stateNames.indexOf("completed"));

export function stateName(state: JobState): StateName {
  const name = JobState[state]?.toLowerCase() as StateName | undefined;
  return name !== undefined && (stateNames as readonly string[]).includes(name) ? name : "pending";
}

export const isFinished = (state: JobState): boolean =>
  state === JobState.COMPLETED || state === JobState.DEAD || state === JobState.CANCELLED;

/** The names of the priorities, by their numbers in the API. */
export const priorityNames: Readonly<Record<number, string>> = { 0: "critical", 1: "high", 2: "normal" };
/** Priorities below normal have a digit for a name. */
export const priorityName = (priority: number): string => priorityNames[priority] ?? String(priority);
/** Returns the priorities that a form offers, among which is the one that it starts with. */
export const priorityChoices = (first: string): { value: string; label: string }[] =>
  [...new Set(["normal", "high", "critical", "low", first])].map((name) => ({ value: name, label: name }));
