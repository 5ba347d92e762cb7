// Sequences in the model: the jobs of a queue with the same sequence key run one at a time, and a new request can merge
// into the last job or cancel it.

import type { NewJob } from "./command.js";
import { cancelJob } from "./operator-verbs.js";
import type { Job, State } from "./state.js";

type Sequenced = Pick<NewJob, "queue" | "flow" | "payload">;

function isSameSequence(a: Sequenced, b: Sequenced): boolean {
  return a.queue === b.queue && a.flow?.sequence !== undefined && a.flow.sequence.key === b.flow?.sequence?.key;
}

/** Returns the unfinished jobs of a sequence in their order. */
export function sequenceOf(state: State, given: Sequenced): Job[] {
  return state.sequenced.filter((job) => isSameSequence(job, given));
}

const modeOf = (job: Sequenced | undefined) => job?.flow?.sequence?.mode;
const itemsOf = (payload = "[]") => JSON.parse(payload) as unknown[];
const countItems = (job: Sequenced): number => (modeOf(job) === "collect" ? itemsOf(job.payload).length : 0);
const roomIn = (job: Sequenced): number => job.flow!.sequence!.size - countItems(job);

/** Appends a job to its sequence, if it has one. */
export function joinSequence(state: State, job: Job): void {
  if (!job.flow?.sequence) return;
  // A new job does not wait for the cleared jobs at the end of its sequence.
  for (const last of sequenceOf(state, job).reverse()) {
    if (!state.swept.includes(last)) break;
    leaveSequence(state, last);
  }
  job.isBehind = sequenceOf(state, job).length > 0 || awaitsLease(state, job);
  state.sequenced.push(job);
}

/** Removes a job from its sequence. The next job gets in line at the end of the command. */
export function leaveSequence(state: State, job: Job): void {
  const { queue, flow } = job;
  job.takesMerges = false;
  if (!state.sequenced.includes(job)) return;
  const wasFirst = sequenceOf(state, job)[0] === job;
  state.sequenced.splice(state.sequenced.indexOf(job), 1);
  if (wasFirst) state.endings.push(() => letFirstStart(state, { queue, flow }));
}

/** Reports whether a handler that was asked to stop is still running a job of this sequence. */
export function awaitsLease(state: State, given: Sequenced): boolean {
  return state.revoked.some(
    ({ queue, job }) =>
      state.queues.get(queue.name) === queue && isSameSequence({ queue: queue.name, flow: job.flow }, given),
  );
}

export function letFirstStart(state: State, given: Sequenced): void {
  const [first] = sequenceOf(state, given);
  if (!first?.isBehind || awaitsLease(state, given)) return;
  first.isBehind = false;
  if (first.state === "pending" && !state.swept.includes(first)) state.makePending(first);
}

/** Predicts whether a request will be merged, after the `earlier` requests of its list have been executed. */
export function willMerge(state: State, given: NewJob, earlier: readonly NewJob[] = []): boolean {
  const last = sequenceOf(state, given).at(-1);
  let open = last?.takesMerges && !state.swept.includes(last) ? { mode: modeOf(last), room: roomIn(last) } : undefined;
  let merges = false;
  for (const request of [...earlier, given].filter((one) => isSameSequence(one, given))) {
    const [mode, items] = [modeOf(request), countItems(request)];
    merges =
      open !== undefined && open.mode === mode && (mode === "replace" || mode === "collect") && items <= open.room;
    open = { mode, room: merges ? open!.room - items : roomIn(request) };
  }
  return merges;
}

/** Merges a request into the last job of its sequence, and returns that job. */
export function merge(state: State, given: NewJob): Job {
  const job = sequenceOf(state, given).at(-1)!;
  const { payload, delayMs } = given;
  if (modeOf(job) === "collect") {
    job.payload = JSON.stringify([...itemsOf(job.payload), ...itemsOf(payload)]);
    closeIfFull(state, job);
    return job;
  }
  job.payload = payload || "{}";
  if (delayMs) setDue(state, job, Math.min(state.nowMs + delayMs, job.dueByMs!));
  return job;
}

/** Applies the mode of a new job that could not be merged, and appends the job. */
export function startInSequence(state: State, job: Job): void {
  const previous = sequenceOf(state, job).findLast((one) => !state.swept.includes(one));
  const last = modeOf(previous) === modeOf(job) ? previous : undefined;
  if (last && modeOf(job) === "cancel")
    state.endings.push(() => {
      if (!state.sequenced.includes(last) || !state.sequenced.includes(job)) return;
      cancelJob(state, last, `replaced by ${job.id}`);
    });
  if (last?.takesMerges && modeOf(job) === "collect") close(state, last);
  joinSequence(state, job);
  job.takesMerges = true;
  job.dueByMs = state.nowMs + (job.flow?.sequence?.maxDelayMs || Infinity);
  if (modeOf(job) === "collect") closeIfFull(state, job);
}

function closeIfFull(state: State, job: Job): void {
  if (roomIn(job) <= 0) close(state, job);
}

/** A job that collects no more items is due at once. */
function close(state: State, job: Job): void {
  job.takesMerges = false;
  setDue(state, job, state.nowMs);
}

/** Changes when a job is due. A pending job that need not wait keeps its place in line. */
function setDue(state: State, job: Job, dueMs: number): void {
  if (dueMs <= state.nowMs && job.state === "pending") return;
  if (dueMs <= state.nowMs) return state.makePending(job);
  state.leaveLine(job);
  Object.assign(job, { state: "scheduled", dueMs, delayed: true });
}
