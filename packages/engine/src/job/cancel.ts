import { isRefusal, type Refusal } from "@corvo/protocol";
import { answerStatus, type Command } from "../state/command.js";
import { explainEvent, jobNotFound, namedJob, wrongState } from "../state/named-job.js";
import type { State } from "../state/state.js";
import { JobState, jobStateNames } from "../tables/job-table.js";
import { cancelJob } from "../transitions/finish.js";

/**
 * Cancels a pending, active, scheduled or retrying job. An active one ends at once; its worker learns of it with its
 * next heartbeat.
 */
export function cancel(s: State, c: Command): Refusal | undefined {
  const job = namedJob(s, c);
  if (isRefusal(job)) return job;
  const { row, state } = job;
  if (state === 0) return jobNotFound(job);
  if (row < 0 || state === JobState.held)
    return wrongState(`job "${job.id}" cannot be cancelled from state "${jobStateNames[state]}"`);
  cancelJob(s, row);
  explainEvent(s, c);
  if (s.answering) answerStatus(s.out, state === JobState.active ? "cancelling" : "cancelled");
  return undefined;
}
