// Decides which steps a job keeps when it is retried or revised.

import type { ArchivedJobReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { StepRecordReader } from "@corvo/gen/corvo/v1/step_fast.js";
import { StepState, WaitTrigger } from "@corvo/gen/corvo/v1/step_pb.js";
import { formatJobId, quoted, type Refusal, refuse } from "@corvo/protocol";
import { archivedOwnedRecords } from "../../core/owned-records.js";
import type { State } from "../../core/state.js";
import { textOf } from "../../core/tables/bytes.js";
import { JobState } from "../../core/tables/job-table.js";
import { retryOptions } from "../../lifecycle/job-commands.js";
import { nameOf } from "./records.js";
import { stepTable } from "./tables.js";

const record = new StepRecordReader();

export function retryRefusal(s: State, job: ArchivedJobReader): Refusal | undefined {
  const { fromStep } = retryOptions(s.command);
  if (fromStep === "" || findRecord(archivedOwnedRecords(stepTable, job), fromStep) !== undefined) return undefined;
  return noSuchStep(formatJobId(job.createdMs, job.seq), fromStep);
}

export function noSuchStep(id: string, fromStep: string): Refusal {
  const message = `Job "${id}" has no step named ${quoted(fromStep)}. Run \`corvo steps ${id}\` to list its steps.`;
  return refuse("NOT_FOUND", message, { field: "from_step" });
}

function findRecord(steps: readonly Uint8Array[], name: string): Uint8Array | undefined {
  return steps.find((bytes) => nameOf(record.read(bytes)) === name);
}

/** Returns a test for the completed and failed steps that the current command runs again. */
export function selectRepeated(
  s: State,
  job: ArchivedJobReader,
  steps: Uint8Array[],
): (r: StepRecordReader) => boolean {
  const { fromStep, fromStart } = retryOptions(s.command);
  if (fromStep !== "") return selectFrom(steps, fromStep);
  if (fromStart || job.state === JobState.completed) return () => true;
  return selectUnhandledFailures(steps);
}

/** Selects a step and those that follow it. Nothing follows an open step. */
export function selectFrom(steps: Uint8Array[], name: string): (r: StepRecordReader) => boolean {
  const from = record.read(findRecord(steps, name)!).finishedVersion || Infinity;
  return (r) => r.afterVersion >= from || nameOf(r) === name;
}

export function selectUnhandledFailures(steps: Uint8Array[]): (r: StepRecordReader) => boolean {
  const followedUpTo = steps.reduce((max, bytes) => Math.max(max, record.read(bytes).afterVersion), 0);
  return (r) => r.state === StepState.FAILED && r.finishedVersion > followedUpTo;
}

/** A race must be decided again if its winner runs again. The winner finished earlier, so it was removed earlier. */
export function hasLostWinner(r: StepRecordReader, removed: ReadonlySet<string>): boolean {
  return r.trigger === WaitTrigger.STEP && removed.has(textOf(r.buf, r.triggerNameStart, r.triggerNameEnd));
}
