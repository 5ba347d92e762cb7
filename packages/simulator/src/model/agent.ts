// Agent jobs in the model: iterations, limits, approval policies and replays.

import { payersOf } from "./ancestors.js";
import { nanos } from "./budgets.js";
import type { AckItem, Agent, CommandOf, IterationRecord, Outcome } from "./command.js";
import type { Hold } from "./holds.js";
import type { Handlers, Job, State } from "./state.js";

export const agentCommands: Handlers = { setPolicy };

const iterationsKept = 1000;
const noLimits: Agent = { maxIterations: 0, maxCostUsd: 0, iterationTimeout: "" };

/** Returns the limits of a job that runs in iterations. Any job does, once an ack has kept it running. */
export function agentLimits(job: Job): Agent | undefined {
  return job.agent ?? (job.iterationsTotal > 0 ? noLimits : undefined);
}

/** Parses an agent status, and returns undefined if it is unknown. */
export function agentWord(given: string | undefined): "" | "continue" | "hold" | "done" | undefined {
  const word = (given ?? "").trim().toLowerCase();
  return word === "" || word === "continue" || word === "hold" || word === "done" ? word : undefined;
}

/**
 * Records the end of an agent's iteration. Returns a hold if the job must be held. The caller completes a job that
 * is `done`.
 */
export function endIteration(
  state: State,
  job: Job,
  item: AckItem,
  word: "" | "continue" | "hold" | "done",
): Omit<Hold, "id"> | undefined {
  const { iteration } = job;
  job.agentCostNanos += nanos(item.usage?.costUsd ?? 0);
  job.note = "";
  job.attemptsBefore = job.attempt;
  const continues = word === "continue" || word === "hold";
  const held = continues ? holdAfter(state, job, item, word) : undefined;
  if (item.checkpoint) job.checkpoint = item.checkpoint;
  job.iterations.push({
    id: ++job.iterationsTotal,
    iteration,
    status: !continues ? "done" : held === undefined ? "continue" : "hold",
    checkpoint: job.checkpoint,
    holdReason: held?.reason ?? "",
    result: item.result ?? "",
    costUsd: nanos(item.usage?.costUsd ?? 0) / 1e9,
  });
  if (job.iterations.length > iterationsKept) job.iterations.shift();
  return held;
}

function holdAfter(state: State, job: Job, item: AckItem, word: "continue" | "hold"): Omit<Hold, "id"> | undefined {
  const own = item.holdReason?.trim() ? item.holdReason : undefined;
  if (word === "hold") return { kind: "handler", reason: own ?? "" };
  const policy = state.policies.findLast((one) => matches(state, job, one));
  if (policy) return { kind: "policy", reason: own ?? `approval policy matched: ${policy.name}` };
  job.iteration++;
  const { maxIterations } = job.agent ?? noLimits;
  if (maxIterations > 0 && job.iteration > maxIterations)
    return { kind: "max_iterations", reason: own ?? `max_iterations exceeded (${maxIterations})` };
  const over = payersOf(state, job).find((one) => one.agentCostNanos > one.maxCostNanos);
  const usd = (amount: number): string => (amount / 1e9).toFixed(4);
  return (
    over && {
      kind: "max_cost",
      reason: own ?? `max_cost_usd exceeded (${usd(over.agentCostNanos)} > ${usd(over.maxCostNanos)})`,
    }
  );
}

/** Reports whether an approval policy applies to a job. A policy without conditions never does. */
function matches(state: State, job: Job, policy: CommandOf<"setPolicy">): boolean {
  if (!policy.enabled) return false;
  const tags = job.tags ? (JSON.parse(job.tags) as Record<string, unknown>) : {};
  const conditions = [
    policy.queue && job.queue === policy.queue,
    policy.tagKey && tags[policy.tagKey] === policy.tagValue,
    policy.minCostUsd !== undefined && payersOf(state, job)[0].agentCostNanos >= nanos(policy.minCostUsd),
    policy.minIteration > 0 && job.iteration >= policy.minIteration,
  ];
  const present = [policy.queue, policy.tagKey, policy.minCostUsd !== undefined, policy.minIteration > 0];
  const given = conditions.filter((_, i) => present[i]);
  return given.length > 0 && (policy.mode === "all" ? given.every(Boolean) : given.some(Boolean));
}

function setPolicy(state: State, command: CommandOf<"setPolicy">): Outcome {
  state.policies.push(command);
  return { kind: "policy", name: command.name, mode: command.mode || "any", enabled: command.enabled };
}

/** Returns the job to replay and the checkpoint to start from, or an error. */
export function replayed(state: State, command: CommandOf<"replay">): { job: Job; checkpoint: string } | Outcome {
  const { jobId, from } = command;
  if (from <= 0)
    return {
      kind: "refused",
      code: "invalid_argument",
      reason: "INVALID_VALUE",
      message: `Invalid value ${from} for "from": use the number of an iteration, starting at 1.`,
    };
  const job = state.jobs.get(jobId);
  if (!job) return { kind: "refused", code: "not_found", reason: "NOT_FOUND", message: `job "${jobId}" not found` };
  const wrong = (message: string): Outcome => ({
    kind: "refused",
    code: "failed_precondition",
    reason: "WRONG_STATE",
    message,
  });
  if (!job.agent) return wrong(`job ${jobId} is not an agent job`);
  const known = job.iterations.findLast((one) => one.iteration === from);
  if (!known && !job.checkpoint) return wrong(`iteration ${from} not found for job "${jobId}"`);
  return { job, checkpoint: known ? known.checkpoint : job.checkpoint };
}

export function iterationRecords(job: Job): IterationRecord[] {
  return job.iterations.map((one) => ({ ...one }));
}
