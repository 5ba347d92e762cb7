import { leaseExpiredError } from "@corvo/protocol";
import { iterationTimedOut } from "../agent/iteration-timeout.js";
import { tickJobsMax } from "../limits.js";
import { isWorkSpent } from "../state/command-work.js";
import { edit } from "../state/document.js";
import { factsOf, JobFacts } from "../state/job-facts.js";
import { enterFirst, leave, makePending } from "../state/lists.js";
import { isVisible } from "../state/resolve.js";
import type { State } from "../state/state.js";
import { EventType } from "../tables/events.js";
import { JobFlag, JobState, Suspicion } from "../tables/job-table.js";
import { finish } from "../transitions/finish.js";
import { failAttempt } from "../worker/fail.js";
import { onEntityTimer } from "./entity-timers.js";

const encoder = new TextEncoder();
const facts = new JobFacts();
const leaseText = encoder.encode(leaseExpiredError);
const expiredText = encoder.encode("job expired");

/**
 * Handles the effects of time, in the order of their times, however late the tick is: 1. Attempts with an expired lease
 * fail. 2. Scheduled and retrying jobs that are due become pending. 3. Jobs that have expired die. At the same time
 * this order applies; leases are sorted by fence, others by sequence. Then the timers of entities run. One tick handles
 * at most `tickJobsMax` jobs, and fewer large ones; `nextTimerMs` shows whether there are more.
 */
export function tick(s: State): void {
  let left = tickJobsMax;
  for (; left > 0 && !isWorkSpent(s); left--) {
    const leaseMs = s.leases.nextMs < s.servingMs ? s.leases.nextMs + s.pausedMs : Infinity;
    const dueMs = s.due.nextMs <= s.logTimeMs ? s.due.nextMs : Infinity;
    const expiryMs = s.expiries.nextMs < s.logTimeMs ? s.expiries.nextMs : Infinity;
    if (Math.min(leaseMs, dueMs, expiryMs) === Infinity) break;
    if (leaseMs <= dueMs && leaseMs <= expiryMs) endLease(s, s.leases.next);
    else if (dueMs <= expiryMs) promote(s, s.due.next);
    else expire(s, s.expiries.next);
  }
  for (; left > 0 && !isWorkSpent(s) && s.entities.due.nextMs <= s.logTimeMs; left--)
    onEntityTimer(s, s.entities.due.next);
}

function promote(s: State, row: number): void {
  if (!isVisible(s, row)) {
    s.jobs.keep(row);
    return s.due.remove(row);
  }
  const queue = s.queues.of(s.jobs.queue(row));
  // An isolated job may be postponed many times. It must not wait for the whole backlog each time.
  if (s.jobs.suspicion(row) === Suspicion.isolated) enterFirst(s, row, leave(s, row));
  else makePending(s, row);
  s.events.add(EventType.promoted, s.jobs.seq(row), s.jobs.createdMs(row), queue, s.logTimeMs);
}

/** The worker sent no heartbeat, or the iteration of an agent job exceeded its timeout. */
function endLease(s: State, row: number): void {
  const { jobs } = s;
  if (!isVisible(s, row)) {
    jobs.keep(row);
    return s.leases.remove(row);
  }
  const timedOut = (jobs.flags(row) & JobFlag.agent) === 0 ? undefined : iterationTimedOut(s, row);
  if (timedOut === undefined) {
    const queue = s.queues.of(jobs.queue(row));
    const totals = s.measured.of(queue);
    if (totals !== undefined) totals.leaseExpiries++;
    s.events.add(EventType.reclaimed, jobs.seq(row), jobs.createdMs(row), queue, s.logTimeMs);
    const worker = s.workers.byNumber[jobs.worker(row)];
    if (worker !== undefined) s.events.attempt(jobs.attempt(row), worker);
  }
  const text = timedOut === undefined ? leaseText : encoder.encode(timedOut);
  const change = edit.clear(text);
  change.error = text;
  change.facts = factsOf(s, row, facts);
  facts.leaseLost = 1;
  failAttempt(s, row, change, { leaseExpired: timedOut === undefined });
}

function expire(s: State, row: number): void {
  const { jobs } = s;
  jobs.keep(row);
  if (!isVisible(s, row)) return s.expiries.remove(row);
  const change = edit.clear(expiredText);
  change.failure = true;
  change.attempt = jobs.attempt(row);
  change.atMs = s.logTimeMs;
  change.error = expiredText;
  const seq = jobs.seq(row);
  const createdMs = jobs.createdMs(row);
  jobs.setFailedMs(row, s.logTimeMs);
  const queue = finish(s, row, JobState.dead, change);
  s.events.add(EventType.expired, seq, createdMs, queue, s.logTimeMs);
  s.events.add(EventType.dead, seq, createdMs, queue, s.logTimeMs);
}

/** Log time at which the next tick will change something. Infinity: never. */
export function nextTimerMs(s: State): number {
  if (s.garbage.rows > 0) return s.logTimeMs;
  return Math.min(s.leases.nextMs + s.pausedMs + 1, s.due.nextMs, s.expiries.nextMs + 1, s.entities.due.nextMs);
}
