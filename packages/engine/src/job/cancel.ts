import type { Refusal } from "@corvo/protocol";
import { answerStatus, type Command } from "../state/command.js";
import { job, jobNotFound, wrongState } from "../state/named-job.js";
import type { State } from "../state/state.js";
import { JobState, jobStateNames } from "../tables/job-table.js";
import { cancelJob } from "../transitions/finish.js";

/**
 * Cancels a pending, active, scheduled or retrying job. An active one ends at once; its worker learns of it with its
 * next heartbeat.
 */
export function cancel(s: State, c: Command): Refusal | undefined {
  const refusal = job.find(s, c);
  if (refusal !== undefined) return refusal;
  const { row, state } = job;
  if (state === 0) return jobNotFound();
  if (row < 0 || state === JobState.held)
    return wrongState(`job "${job.id}" cannot be cancelled from state "${jobStateNames[state]}"`);
  cancelJob(s, row);
  job.explainEvent(s);
  if (s.answering) answerStatus(s.out, state === JobState.active ? "cancelling" : "cancelled");
  return undefined;
}
