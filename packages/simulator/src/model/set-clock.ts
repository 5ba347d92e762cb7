// What happens in the model when the leader's system clock is set.

import { shiftBreaker } from "./breakers.js";
import { dayMs } from "./budgets.js";
import { allKeys } from "./limits.js";
import { clockPutBack } from "./schedules.js";
import type { State } from "./state.js";
import { ended } from "./workflows.js";

/**
 * Shifts log time by `ms`. Running durations keep their remaining length, while points in time follow the new clock.
 */
export function setClock(state: State, ms: number): void {
  const beforeMs = state.nowMs;
  state.nowMs += ms;
  state.pausedMs += ms;
  for (const job of state.jobs.values()) {
    if (ended(job)) continue;
    if (job.expireMs !== undefined && !job.expiryOver) {
      const toCome = !job.delayed && job.dueMs !== undefined && job.dueMs > beforeMs;
      job.expireMs += toCome ? Math.max(0, state.nowMs - job.dueMs!) : ms;
    }
    const retries = job.state === "retrying" || (job.state === "held" && job.failedMs !== undefined);
    if (job.dueMs !== undefined && (retries || (job.delayed && job.state !== "active"))) job.dueMs += ms;
    if (job.state === "active") job.startedMs! += ms;
    job.pendingSinceMs += ms;
    job.dueByMs! += ms;
  }
  for (const key of allKeys(state)) {
    key.pausedUntilMs += ms;
    shiftBreaker(key, ms);
  }
  for (const queue of state.queues.values()) queue.grantsMs = queue.grantsMs.map((at) => at + ms);
  for (const worker of state.workers.values()) {
    worker.lastHeartbeatMs += ms;
    worker.startedMs += ms;
  }
  if (ms > 0) return;
  if (state.releaseMs !== undefined) state.releaseMs += ms;
  for (const budget of state.budgets)
    if (budget.dueMs !== undefined) budget.dueMs = (Math.floor(state.nowMs / dayMs) + 1) * dayMs;
  for (const schedule of state.schedules.values()) clockPutBack(state, schedule);
}
