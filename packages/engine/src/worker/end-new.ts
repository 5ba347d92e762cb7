import { type EnqueueRequestReader, JobEndingReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { limits } from "@corvo/protocol";
import { noteBytesMax } from "../limits.js";
import { textOf } from "../state/command.js";
import { cutText, edit } from "../state/document.js";
import { factsOf, JobFacts } from "../state/job-facts.js";
import type { State } from "../state/state.js";
import { EventType } from "../tables/events.js";
import { type FinishedState, JobState } from "../tables/job-table.js";
import { finish } from "../transitions/finish.js";

const reader = new JobEndingReader();
const facts = new JobFacts();
const states: Readonly<Record<string, [FinishedState, number]>> = {
  completed: [JobState.completed, EventType.completed],
  dead: [JobState.dead, EventType.dead],
  cancelled: [JobState.cancelled, EventType.cancelled],
};

/** Ends a new job as its request says: another system has processed it. */
export function endNew(s: State, row: number, r: EnqueueRequestReader): void {
  const { jobs } = s;
  const e = reader.read(r.buf, r.endingStart, r.endingEnd);
  const [state, event] = states[textOf(e.buf, e.stateStart, e.stateEnd)] ?? states.cancelled;
  const seq = jobs.seq(row);
  const createdMs = jobs.createdMs(row);
  jobs.setAttempt(row, Math.min(e.attempts, limits.attemptsMax));
  const change = edit.clear(e.buf);
  if (state === JobState.completed) {
    change.resultStart = e.resultJsonStart;
    change.resultEnd = e.resultJsonEnd;
  } else if (state === JobState.dead) {
    change.failure = true;
    change.attempt = jobs.attempt(row);
    change.atMs = s.logTimeMs;
    change.errorStart = e.errorStart;
    change.errorEnd = cutText(e.buf, e.errorStart, e.errorEnd, limits.errorBytesMax);
    jobs.setFailedMs(row, s.logTimeMs);
  } else {
    change.facts = factsOf(s, row, facts);
    facts.releaseReason = e.buf.slice(e.errorStart, cutText(e.buf, e.errorStart, e.errorEnd, noteBytesMax));
  }
  s.events.add(event, seq, createdMs, finish(s, row, state, change), s.logTimeMs);
}
