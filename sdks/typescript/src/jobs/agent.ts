// What a worker reports at the end of an attempt or of an agent job's iteration, including its token usage.
import type { UsageReport } from "@corvo/gen/corvo/v1/worker_pb.js";
import { checkOptions, type OptionNames } from "../core/option-names.js";
import type { Artifact } from "../gen/types.gen.js";

/** The tokens and cost of a model call or another paid operation. Budgets and usage reports are based on it. */
export interface Usage {
  inputTokens?: number;
  outputTokens?: number;
  /** Tokens written to a prompt cache. */
  cacheCreationTokens?: number;
  /** Tokens read from a prompt cache. */
  cacheReadTokens?: number;
  model?: string;
  provider?: string;
  /** The cost in US dollars, 0 to 1,000,000. In a step, tokens or a model without it have an unknown cost, and 0 means free. */
  costUsd?: number;
}

/** What to store at the end of an agent job's iteration. */
export interface IterationOptions {
  /**
   * State for the next iteration, which reads it from `job.lastCheckpoint`. At most 4 MB as JSON. By default, the
   * previous checkpoint is kept.
   */
  checkpoint?: unknown;
  /** The tokens and cost that were used since the last report. */
  usage?: Usage;
}

/** The fields of an acknowledgement. */
export interface AckFields {
  resultJson: string;
  resultError?: string;
  checkpointJson?: string;
  agentStatus?: string;
  holdReason?: string;
  stepStatus?: string;
  usage?: UsageFields;
  artifacts?: Artifact[];
}

type UsageFields = Omit<UsageReport, "$typeName" | "$unknown">;

export const usageNames: OptionNames<Usage> = {
  inputTokens: true,
  outputTokens: true,
  cacheCreationTokens: true,
  cacheReadTokens: true,
  model: true,
  provider: true,
  costUsd: true,
};

export function usageReport(usage: Usage | undefined): UsageFields | undefined {
  if (!usage) return undefined;
  checkOptions("usage", usage, usageNames);
  const whole = (value: number | undefined): bigint =>
    BigInt(Math.min(Math.max(0, Math.round(value ?? 0)), Number.MAX_SAFE_INTEGER));
  return {
    inputTokens: whole(usage.inputTokens),
    outputTokens: whole(usage.outputTokens),
    cacheCreationTokens: whole(usage.cacheCreationTokens),
    cacheReadTokens: whole(usage.cacheReadTokens),
    // Plain JavaScript can pass any type, and one value that cannot be encoded would block all acknowledgements.
    model: String(usage.model ?? ""),
    provider: String(usage.provider ?? ""),
    costUsd: Number(usage.costUsd ?? 0),
  };
}

/** Converts a usage report, and leaves out the fields that are zero or empty. */
export function usageOf(message: { [Name in keyof Usage]?: Usage[Name] | bigint }): Usage {
  const given = Object.keys(usageNames)
    .map((name) => [name, message[name as keyof Usage]] as const)
    .filter(([, value]) => value);
  return Object.fromEntries(given.map(([name, value]) => [name, typeof value === "bigint" ? Number(value) : value]));
}
