// The entry point `@corvo/sdk/ai`, which runs the agents of Vercel's AI SDK as durable steps.
import * as ai from "ai";
import { type DurableOptions, scopes } from "./ai/run.js";
import { durableFunctions } from "./ai/settings.js";
import type { JobContext, StepRun } from "./index.js";

export type { DurableOptions } from "./ai/run.js";

/**
 * The AI SDK's functions, with their usual options and results. Each call of a model or a tool is a step. They fail with
 * `StepFailed` and `Interrupted` like `job.step`.
 */
export interface Durable {
  generateText: typeof ai.generateText;
  /**
   * Writes the model's text to the job's output as it arrives. Your handler gets each response once it is complete. Await `text` or read the stream to its end before your handler
   * returns. After an error, the result's streams throw, and its promises and `consumeStream` reject.
   */
  streamText: typeof ai.streamText;
  /** Returns a copy of a `ToolLoopAgent` whose `generate` and `stream` are durable. The original does not change. */
  agent<Agent extends Pick<ai.ToolLoopAgent, "version">>(agent: Agent): Agent;
}

/**
 * Returns versions of `generateText` and `streamText` that survive crashes, reserve money before each call of the model,
 * and wait for approvals without a worker. It needs version 6 or 7 of the package `ai`, and throws a `TypeError` for an
 * invalid option.
 *
 * ```ts
 * const { generateText } = durable(job, { reserveUsd: 0.25, price });
 * ```
 */
export function durable(job: JobContext, options: DurableOptions = {}): Durable {
  return durableFunctions(ai, job, options);
}

/**
 * Returns the step of the tool that is calling, or undefined outside of a durable agent's tools. Pass its `key` to other
 * services as an idempotency key, because a tool runs again if its worker crashes.
 */
export function toolStep(): StepRun | undefined {
  return scopes.getStore()?.step;
}
