import type { UsageReport } from "@corvo/gen/corvo/v1/worker_pb.js";
import { checkOptions, type OptionNames } from "./option-names.js";
import type { Usage } from "./step.js";

/** Limits of an agent job: above them it is held for a person. */
export interface AgentLimits {
  /** Default: no limit. */
  maxIterations?: number;
  /** Of all iterations, in US dollars. Default: no limit. */
  maxCostUsd?: number;
  /** Longest time of one iteration from its fetch, in ms; after it the attempt has failed. Default: no limit. */
  iterationTimeoutMs?: number;
}

const limitNames: OptionNames<AgentLimits> = { maxIterations: true, maxCostUsd: true, iterationTimeoutMs: true };

/** Where an agent job is. */
export interface AgentPosition {
  /** The running iteration, from 1. */
  iteration: number;
  /** Of the iterations before it, in dollars. */
  totalCostUsd: number;
  /** 0: no limit. */
  maxIterations: number;
  /** 0: no limit. */
  maxCostUsd: number;
  /** As it was given, like `90s`. Empty: no limit. */
  iterationTimeout: string;
}

/** What an iteration leaves behind. */
export interface IterationOptions {
  /** The next iteration finds it in `job.checkpoint`, at most 256 KiB as JSON. Default: the stored one stays. */
  checkpoint?: unknown;
  usage?: Usage;
}

/** A file that belongs to the result of a job. */
export interface Artifact {
  name: string;
  /** Where the file is, or a `data:` URL with its content. The server neither checks nor reads it. */
  url: string;
}

/** The fields of an acknowledgement. */
export interface AckFields {
  resultJson: string;
  checkpointJson?: string;
  agentStatus?: string;
  holdReason?: string;
  stepStatus?: string;
  usage?: UsageWords;
  artifacts?: Artifact[];
}

type UsageWords = Omit<UsageReport, "$typeName" | "$unknown">;

export function usageWords(usage: Usage | undefined): UsageWords | undefined {
  if (!usage) return undefined;
  const whole = (value: number | undefined): bigint =>
    BigInt(Math.min(Math.max(0, Math.round(value ?? 0)), Number.MAX_SAFE_INTEGER));
  return {
    inputTokens: whole(usage.inputTokens),
    outputTokens: whole(usage.outputTokens),
    cacheCreationTokens: whole(usage.cacheCreationTokens),
    cacheReadTokens: whole(usage.cacheReadTokens),
    // Programs without types: a value that the wire cannot hold would hold up all acknowledgements.
    model: String(usage.model ?? ""),
    provider: String(usage.provider ?? ""),
    costUsd: Number(usage.costUsd ?? 0),
  };
}

/** The wire's limits of an agent job. */
export function agentConfig(
  limits: AgentLimits | undefined,
): { maxIterations: number; maxCostUsd: number; iterationTimeout: string } | undefined {
  if (!limits) return undefined;
  checkOptions("agent", limits, limitNames);
  const { maxIterations = 0, maxCostUsd = 0, iterationTimeoutMs } = limits;
  return {
    maxIterations,
    maxCostUsd,
    iterationTimeout: iterationTimeoutMs === undefined ? "" : `${Math.ceil(iterationTimeoutMs)}ms`,
  };
}
