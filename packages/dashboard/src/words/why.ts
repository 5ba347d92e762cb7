// Says in a few words why a job is waiting or has failed.
import { ExplainReasonCode as Code, type ExplainReason } from "@corvo/gen/corvo/v1/explain_pb.js";
import { HoldKind } from "@corvo/gen/corvo/v1/hold_pb.js";
import { JobState } from "@corvo/gen/corvo/v1/job_pb.js";
import { WaitKind } from "@corvo/gen/corvo/v1/queue_pb.js";
import type { JobSummary } from "@corvo/gen/corvo/v1/search_pb.js";
import { describeEncoded } from "@corvo/protocol/encoded-values";
import { count, duration, exact } from "./numbers.js";
import { clock, msOf, withLocalTimes } from "./time.js";
import { rollbackText } from "./workflows.js";

/**
 * Says in a few words why a job is not running. For a code that only a newer server knows, it returns the server's
 * message.
 */
export function reasonText(reason: ExplainReason, nowMs: number): string {
  const until = msOf(reason.until);
  const left = until === undefined ? "" : duration(Math.max(0, until - nowMs));
  const at = msOf(reason.at);
  const since = at === undefined ? "" : clock(at, nowMs, { seconds: false });
  const { limit, current, detail, workers, jobIds, actor } = reason;
  switch (reason.code) {
    case Code.READY:
      return "next in line";
    case Code.IN_LINE:
      // A job in a group has no exact position, and `current` is then the number of its group's pending jobs.
      if (reason.key !== "") return `waiting for its turn, among ${exact(current)} pending in group ${reason.key}`;
      return current > 0n ? `${count(current, "job")} ahead${left && `, starts in about ${left}`}` : "next in line";
    case Code.CONCURRENCY_LIMIT:
      return `at concurrency limit (${exact(limit)})`;
    case Code.WORKERS_BUSY:
      return "all workers busy";
    case Code.THROTTLED:
      return `rate limited${left && ` for ${left}`}`;
    case Code.LIMIT: {
      const which = `limit ${reason.name}${reason.key && ` for ${reason.key}`}`;
      if (detail === "paused")
        return `${which} is paused${actor && ` by ${actor}`}${since && ` at ${since}`}${left && ` for ${left}`}`;
      if (detail === "tripped")
        return `${which} has tripped${since && ` at ${since}`}${left && `, next probe in ${left}`}`;
      if (detail === "recovering") return `${which} is recovering from an outage, ${exact(limit)} at a time for now`;
      if (detail === "rate_limited") return `${which} has used up its rate${left && `, opens in ${left}`}`;
      return `${which} ${current < limit ? "is saving room for a job with a high cost" : "is full"}`;
    }
    case Code.SEQUENCE:
      return `waiting for an earlier job of sequence ${reason.key}, which is ${reason.name.replace("_", " ")}`;
    case Code.QUEUE_PAUSED:
      return `${["queue paused", reason.key && `with ${reason.key}`, actor && `by ${actor}`, since && `at ${since}`].filter(Boolean).join(" ")}${detail && `: ${detail}`}`;
    case Code.NO_WORKER:
      return since ? `no workers since ${since}` : "no workers";
    case Code.SCHEDULED:
      return until === undefined ? "scheduled" : `runs at ${clock(until, nowMs, { seconds: false })}, in ${left}`;
    case Code.RETRY_BACKOFF:
      return `${detail ? `${firstLine(detail)}, ` : ""}next retry in ${left || "a moment"}`;
    case Code.RUNNING:
      return `running${at === undefined ? "" : ` for ${duration(Math.max(0, nowMs - at))}`} on ${workers[0] ?? "a worker"}`;
    case Code.LEASE_WAITS_FOR_WORKER:
      return `${workers[0] ?? "its worker"} is not responding${left && `, lease expires in ${left}`}`;
    case Code.WAITS_FOR_JOBS:
      return `waiting for ${count(limit - current || BigInt(jobIds.length), "dependency", "dependencies")}`;
    case Code.WAITS_FOR_STEP:
      return detail === "" ? `sleeping for another ${left}` : `waiting for ${detail}`;
    case Code.DEPENDENCY_FAILED:
      return "blocked by a dependency that did not complete";
    case Code.HANDLER_STOPPING:
      return `waiting for a handler${workers[0] ? ` on ${workers[0]}` : ""} to stop${left && `, for at most ${left}`}`;
    case Code.NEEDS_CODEC:
      return "waiting for a worker with a codec";
    case Code.DEAD_LETTER:
      return `dead letter from ${reason.name}`;
    case Code.HANDED_BACK:
      return `waiting for a worker whose code fits its steps${left && `, parked in ${left}`}`;
    case Code.CANCELLING:
      return reason.name ? `undoing the step “${reason.name}”` : reason.message;
    case Code.PARKED:
    case Code.FINISHED:
      return firstLine(detail);
    case Code.BUDGET_SPENT:
      return `budget exceeded${until === undefined ? "" : `, resets at ${clock(until, nowMs, { seconds: false })}`}`;
    case Code.HELD:
    case Code.HELD_BY_POLICY:
    case Code.GUARDRAIL:
      return detail || reason.message;
    default:
      return withLocalTimes(reason.message, nowMs);
  }
}

/**
 * Says where a limit stopped an agent, like `after 8 iterations`. Returns undefined if the job is held for another
 * reason.
 */
export function limitReached({ holds, agent }: JobSummary): string | undefined {
  const kind = holds[0]?.kind;
  if (kind === HoldKind.MAX_ITERATIONS && agent) return `after ${count(agent.maxIterations, "iteration")}`;
  return kind === HoldKind.MAX_COST ? "above its cost limit" : undefined;
}

/** Says why a job in a search result is waiting or has failed. The text is empty if there is nothing to explain. */
export function summaryText(job: JobSummary, nowMs: number): string {
  const limit = limitReached(job);
  if (limit !== undefined) return `stopped ${limit}`;
  const { state, awaited } = job;
  const rollback = rollbackText(job);
  const error = state === JobState.DEAD || state === JobState.PARKED ? job.lastError : "";
  if (state === JobState.ROLLING_BACK) return rollback || "waiting for its worker and children to stop";
  if (state === JobState.PARKED || (rollback && state !== JobState.HELD))
    return [rollback, error].filter(Boolean).join(": ");
  if (state === JobState.WAITING && awaited?.waitingFor === WaitKind.SIGNAL)
    return `waiting for signal ${awaited.name}`;
  if (job.why !== undefined) return reasonText(job.why, nowMs);
  if (job.state === JobState.ACTIVE) {
    const lease = msOf(job.leaseExpiresAt);
    return `running on ${job.workerId}${lease ? `, lease expires in ${duration(Math.max(0, lease - nowMs))}` : ""}`;
  }
  if (job.state === JobState.HELD) return job.holdReason;
  if (awaited) return `waiting at step ${awaited.name}`;
  return state === JobState.RETRYING ? job.lastError : error;
}

/** The beginning of a payload, to recognize a job by. */
export function payloadText(json: string): string {
  const encoded = describeEncoded(json);
  if (encoded) return encoded;
  const text = json.slice(0, 200).replace(/^\{|\}$/g, "");
  return text
    .replace(/"((?:[^"\\]|\\.)*)"|([:,])\s*/g, (_, word: string | undefined, sign) => word ?? `${sign} `)
    .replaceAll('"', "");
}

export function firstLine(text: string): string {
  return text.split("\n", 1)[0];
}
