// What the next run of a step takes over from a record that a retry or a revision has removed: the generation of a
// step's key, and the deadline of a wait. A job forgets all of this when its iteration ends.

import type { ArchivedJobReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { type StepCarryOver, StepCarryOverSchema } from "@corvo/gen/corvo/internal/v1/job_pb.js";
import { StepRecordReader } from "@corvo/gen/corvo/v1/step_fast.js";
import { StepKind } from "@corvo/gen/corvo/v1/step_pb.js";
import { formatJobId, limits, type Refusal, refuse } from "@corvo/protocol";
import { archivedOwnedRecords } from "../../core/owned-records.js";
import { decode } from "../../core/tables/bytes.js";
import type { RetryOptions } from "../../lifecycle/job-commands.js";
import { nameOf, timestampMs, workOfRow } from "./records.js";
import { type Selection, selectNewKeys } from "./selection.js";
import { carryOversOf, carryOverTable, keyOf, link, type Run, unlink } from "./tables.js";

type Carried = Pick<StepCarryOver, "generation" | "deadlineMs">;

const record = new StepRecordReader();

/** Every retry could add as many names as a job has steps, so their number needs a limit of its own. */
export function carryOverRefusal(job: ArchivedJobReader, { fromStep, fromStart }: RetryOptions): Refusal | undefined {
  if ((fromStep === "" && !fromStart) || archivedOwnedRecords(carryOverTable, job).length <= limits.stepsMax)
    return undefined;
  const message = `Job "${formatJobId(job.createdMs, job.seq)}" has already repeated more than ${limits.stepsMax} different steps. Enqueue a new job instead.`;
  return refuse("TOO_LARGE", message, { field: fromStart ? "from_start" : "from_step" });
}

/** Gives a retried job what it had carried over before, and what the steps that it loses now leave behind. */
export function reviveCarryOvers(
  run: Run,
  job: ArchivedJobReader,
  steps: Uint8Array[],
  isRepeated: Selection,
  isContinued: Selection,
  options: RetryOptions,
): void {
  const { fromStep, fromStart } = options;
  const getsNewKey = selectNewKeys(steps, options);
  for (const bytes of archivedOwnedRecords(carryOverTable, job)) {
    const { name, generation, deadlineMs } = decode(StepCarryOverSchema, bytes);
    save(run, name, { generation, deadlineMs: fromStep !== "" || fromStart ? 0 : deadlineMs });
  }
  for (const bytes of steps) {
    const r = record.read(bytes);
    if ((isRepeated(r) || isContinued(r)) && getsNewKey(r)) renewKey(run, nameOf(r));
    else if (!isRepeated(r) && isContinued(r)) keepDeadline(run, r);
  }
}

/** Lets a wait that was cancelled with its job go on until the same deadline. */
export function keepDeadline(run: Run, r: StepRecordReader): void {
  if (r.kind !== StepKind.WAIT) return;
  const [name, deadlineMs] = [nameOf(r), timestampMs(r.buf, r.deadlineStart, r.deadlineEnd)];
  save(run, name, { ...load(run, name), deadlineMs });
}

/** Raises the generation of a step that is about to run again. */
export function renewKey(run: Run, name: string): void {
  save(run, name, { generation: load(run, name).generation + 1, deadlineMs: 0 });
}

/** Returns and forgets the deadline that a wait had when its job was cancelled, or 0 if there is none. */
export function takeDeadlineMs(run: Run, name: string): number {
  if (run.journal.lastCarryOver === 0) return 0;
  const { generation, deadlineMs } = load(run, name);
  if (deadlineMs !== 0) save(run, name, { generation, deadlineMs: 0 });
  return deadlineMs;
}

/** A revision that repeats steps also restarts the waits that the job has not reached since its retry. */
export function forgetDeadlines(run: Run): void {
  for (const row of carryOversOf(run.s, run.journal)) takeDeadlineMs(run, row.load().name);
}

export function clearCarryOvers({ s, journal }: Run): void {
  for (const row of carryOversOf(s, journal)) row.remove();
  journal.lastCarryOver = 0;
}

/** Returns the generations in these stored rows, by step name. */
export function generationsIn(rows: Uint8Array[]): Record<string, number> {
  const renewed = rows.map((bytes) => decode(StepCarryOverSchema, bytes)).filter(({ generation }) => generation > 0);
  return Object.fromEntries(renewed.map(({ name, generation }) => [name, generation]));
}

function find(run: Run, name: string) {
  return carryOverTable.find(run.s, run.journal.namespace, keyOf(run, name));
}

function load(run: Run, name: string): Carried {
  return find(run, name)?.load() ?? { generation: 0, deadlineMs: 0 };
}

function save(run: Run, name: string, { generation, deadlineMs }: Carried): void {
  const { s, journal } = run;
  const old = find(run, name);
  if (old !== undefined) {
    journal.lastCarryOver = unlink(s, carryOverTable, journal.lastCarryOver, old);
    old.remove();
  }
  if (generation === 0 && deadlineMs === 0) return;
  const row = carryOverTable.add(s, journal.namespace, keyOf(run, name), { name, generation, deadlineMs });
  journal.lastCarryOver = link(s, carryOverTable, journal.lastCarryOver, row);
  s.work.archivedBytes += workOfRow;
}
