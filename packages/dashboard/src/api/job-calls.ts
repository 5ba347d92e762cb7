// The API calls that change one job. Each one says what the user saw, and fails if the job has changed since then.
import { timestampFromDate } from "@bufbuild/protobuf/wkt";
import { type Job, JobService, JobState } from "@corvo/gen/corvo/v1/job_pb.js";
import { type Call, call } from "./call.js";
import { corvo, flag, ifStateFlags, quoted } from "./shell.js";

const { method } = JobService;

const stateName = (state: JobState): string => JobState[state].toLowerCase();

/** A job as a page or a list has shown it. */
export type ShownJob = Pick<Job, "id" | "state"> &
  Partial<Pick<Job, "queue" | "attempt" | "startedAt" | "holds" | "undoneCount" | "stepCount" | "changedIndex">>;

type Seen = Pick<ShownJob, "id" | "queue" | "attempt" | "startedAt" | "undoneCount" | "changedIndex"> & {
  state: string;
  holdId?: string;
};

/** Returns the facts by which the server notices that someone else has acted first, or that the job has run again. */
export function seenOf({ id, state, queue, attempt, startedAt, holds, undoneCount, changedIndex }: ShownJob): Seen {
  return { id, state: stateName(state), queue, attempt, startedAt, holdId: holds?.[0]?.id, undoneCount, changedIndex };
}

const notRunning: readonly string[] = ["pending", "scheduled", "retrying"];
const underWay: readonly string[] = [...notRunning, "waiting", "active"];

/**
 * Returns the states in which stopping a job does what the user expects. A job that was seen before its start must not
 * be interrupted, but one that was under way moves between states faster than anyone can click.
 */
function statesLike({ state, stepCount }: ShownJob): string[] {
  const name = stateName(state);
  if (!underWay.includes(name)) return [name];
  return [...(notRunning.includes(name) && !stepCount ? notRunning : underWay)];
}

/** How a retry differs from one that continues the job. See `RetryJobRequest`. */
export interface RetryChoice {
  asNew?: boolean;
  fromStep?: string;
  skipUndo?: boolean;
}

export function retry(job: ShownJob, choice: RetryChoice = {}) {
  const seen = seenOf(job);
  const flags = [
    ...flag("if-state", seen.state),
    ...flag("as-new", choice.asNew),
    ...flag("from-step", choice.fromStep),
    ...flag("skip-undo", choice.skipUndo),
  ];
  const input = { jobId: job.id, ifState: [seen.state], seen, ...choice };
  return call(method.retryJob, input, corvo("retry", job.id, ...flags));
}
/** Returns the call that takes back the cancellation of a job, unless the job has run since. */
export const uncancel = ({ id, startedAt }: ShownJob) => retry({ id, startedAt, state: JobState.CANCELLED });

function cancelWith(job: ShownJob, how: { note?: string; force?: boolean; undoAnyway?: boolean }) {
  const ifState = statesLike(job);
  const flags = [...flag("note", how.note), ...flag("force", how.force), ...flag("undo-anyway", how.undoAnyway)];
  const command = corvo("cancel", job.id, ...flags, ...ifStateFlags(ifState));
  return call(method.cancelJob, { jobId: job.id, ifState, ...how }, command);
}
export const cancel = (job: ShownJob, note = "") => cancelWith(job, { note });
/** Returns the call that cancels a workflow at once, and leaves its work in place. */
export const forceCancel = (job: ShownJob) => cancelWith(job, { force: true });
/** Returns the call that rolls a workflow back although it has passed a point of no return. */
export const undoAnyway = (job: ShownJob) => cancelWith(job, { undoAnyway: true });
export function hold(job: ShownJob, note = "") {
  const ifState = statesLike(job);
  const command = corvo("job", "hold", job.id, ...flag("note", note), ...ifStateFlags(ifState));
  return call(method.holdJob, { jobId: job.id, note, ifState }, command);
}
/** Returns the call that approves or rejects a hold or a question. `holdId` must be the ID of what the user has seen. */
export function decide(verb: "approve" | "reject", jobId: string, holdId: string, note = ""): Call<{ status: string }> {
  const input = { jobId, holdId, note };
  const command = corvo(verb, jobId, ...flag("hold-id", holdId), ...flag("note", note));
  return verb === "approve" ? call(method.approveJob, input, command) : call(method.rejectJob, input, command);
}
/** Returns the call that sends a held job back to its worker with a note. */
export function revise(jobId: string, holdId: string, note: string) {
  const command = corvo("reject", jobId, ...flag("revise", true), ...flag("hold-id", holdId), ...flag("note", note));
  return call(method.rejectJob, { jobId, holdId, note, revise: true }, command);
}
/** A move leaves the job's state as it is, so only another move gets in its way. */
export const move = ({ id, queue: from }: ShownJob, queue: string) =>
  call(method.moveJob, { jobId: id, queue, seen: { queue: from } }, corvo("job", "move", id, queue || "QUEUE"));
/** `runAt` is a time in RFC 3339, or `now`. The job may have become due since it was shown, but must not have been changed. */
export function change(
  { id, changedIndex }: Job,
  changes: { runAt?: string; priority?: string; payloadJson?: string },
) {
  const { runAt, priority, payloadJson } = changes;
  const time = runAt === "now" ? { delayMs: 0n } : runAt && { scheduledAt: timestampFromDate(new Date(runAt)) };
  const timeFlag = runAt === "now" ? flag("delay", "0s") : flag("scheduled-at", runAt);
  const command = corvo(
    "job",
    "change",
    id,
    ...timeFlag,
    ...flag("priority", priority),
    ...flag("payload", payloadJson),
  );
  return call(method.changeJob, { jobId: id, ...time, priority, payloadJson, seen: { changedIndex } }, command);
}
export function remove(job: ShownJob, force = false) {
  const seen = seenOf(job);
  const command = corvo("job", "delete", job.id, ...flag("if-state", seen.state), ...flag("force", force));
  return call(method.deleteJob, { jobId: job.id, ifState: [seen.state], seen, force }, command);
}
export const prefer = (jobId: string) =>
  call(
    method.changeJobPriority,
    { jobId, priority: "critical" },
    `echo ${quoted(jobId)} | ${corvo("bulk", "change_priority", ...flag("priority", "critical"))}`,
  );
