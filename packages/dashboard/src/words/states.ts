// The names of job states and priorities.
import { JobState } from "@corvo/gen/corvo/v1/job_pb.js";

/** States in the order of a job's life. */
export const stateNames = [
  "pending",
  "scheduled",
  "active",
  "held",
  "retrying",
  "completed",
  "dead",
  "cancelled",
] as const satisfies readonly StateName[];

export function stateName(state: JobState): StateName {
  const name = JobState[state]?.toLowerCase() as StateName | undefined;
  return name !== undefined && (stateNames as readonly string[]).includes(name) ? name : "pending";
}

export const isFinished = (state: JobState): boolean =>
  state === JobState.COMPLETED || state === JobState.DEAD || state === JobState.CANCELLED;

/** The names of the priorities, by their numbers in the API. */
export const priorityNames: Readonly<Record<number, string>> = { 0: "critical", 1: "high", 2: "normal" };

export type StateName =
  | "pending"
  | "blocked"
  | "scheduled"
  | "active"
  | "held"
  | "retrying"
  | "completed"
  | "dead"
  | "cancelled";
