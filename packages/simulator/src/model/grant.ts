import { holdForBudget, mustHold } from "./budgets.js";
import type { FetchFrom, Grant } from "./command.js";
import { durationMs } from "./duration.js";
import { leaseMsDefault } from "./lease.js";
import { head, open, type State } from "./state.js";

/** Workers of two namespaces are different, also if they have the same name. */
export function workerKey(id: string, queue: string): string {
  return JSON.stringify([queue.includes("::") ? queue.split("::")[0] : "", id]);
}

/** `jobs.md` §4: queues in the order of the request; within a queue the oldest job of the highest priority. */
export function grant(state: State, from: FetchFrom, countMax: number): Grant[] {
  const grants: Grant[] = [];
  const leaseSeconds = from.leaseSeconds > 0 ? from.leaseSeconds : leaseMsDefault / 1_000;
  for (const name of from.queues) {
    const queue = state.queues.get(name);
    for (
      let job = queue && head(queue);
      queue && job && grants.length < countMax && open(state, queue);
      job = head(queue)
    ) {
      const reason = mustHold(state, job);
      if (reason) {
        holdForBudget(state, job, reason, "spent");
        continue;
      }
      job.overruled = false;
      state.leaveLine(job);
      job.state = "active";
      job.attempt++;
      job.fence = ++state.fences;
      job.workerId = from.workerId;
      job.hostname = from.hostname;
      job.startedMs = state.nowMs;
      job.expiryOver = true;
      job.leaseMs = leaseSeconds * 1_000;
      // `jobs.md` §11, corrected: the timeout of an iteration applies whatever its worker reports, and starts at the
      // fetch.
      const timeoutMs = job.agent?.iterationTimeout ? Math.ceil(durationMs(job.agent.iterationTimeout) ?? 0) : 0;
      job.iterationEndsServingMs = timeoutMs > 0 ? state.servingMs + timeoutMs : undefined;
      job.leaseEndsServingMs = Math.min(state.servingMs + job.leaseMs, job.iterationEndsServingMs ?? Infinity);
      if (queue.rateLimit > 0) queue.grantsMs.push(state.nowMs);
      const { id, payload, attempt, maxRetries, checkpoint, tags, fence } = job;
      const agent = job.agent && { ...job.agent, iteration: job.iteration, totalCostUsd: job.agentCostNanos / 1e9 };
      grants.push({
        note: job.note,
        releases: job.releases,
        jobId: id,
        queue: name,
        payload,
        attempt,
        maxRetries,
        leaseSeconds,
        checkpoint,
        tags,
        agent,
        fence,
      });
    }
  }
  // A worker without a name is not recorded.
  if (grants.length > 0 && from.workerId) {
    const key = workerKey(from.workerId, from.queues[0]);
    const startedMs = state.workers.get(key)?.startedMs ?? state.nowMs;
    state.workers.set(key, {
      id: from.workerId,
      hostname: from.hostname,
      queues: from.queues,
      lastHeartbeatMs: state.nowMs,
      startedMs,
    });
  }
  return grants;
}
