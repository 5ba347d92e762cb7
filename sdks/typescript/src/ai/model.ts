// Makes each call of an AI SDK model a step, which reserves money, stores the response and reports its cost. The step
// stores neither the request, which would repeat the conversation in every step, nor any headers.
import type { wrapLanguageModel } from "ai";
import { outcome, type StepRun } from "../index.js";
import { type Run, signalOf } from "./run.js";

export type Model = ReturnType<typeof wrapLanguageModel>;
type Request = Parameters<Model["doGenerate"]>[0];
type Response = Awaited<ReturnType<Model["doGenerate"]>>;
type Part = Awaited<ReturnType<Model["doStream"]>>["stream"] extends ReadableStream<infer Item> ? Item : never;

const providerApproval =
  "A tool that the provider executes has asked for approval, which a durable agent cannot give. Run that tool in your worker, for example with an MCP client.";

export function durableModel(run: Run, model: Model, maxRetries: number | undefined): Model {
  async function call<T extends { content: (Part | Response["content"][number])[]; streamed: boolean }>(
    streamed: boolean,
    { abortSignal }: Request,
    send: (step: StepRun) => Promise<T>,
  ): Promise<T> {
    const turn = ++run.turn;
    run.signal = abortSignal;
    const options = {
      reserveUsd: run.options.reserveUsd,
      maxAttempts: maxRetries === undefined ? undefined : maxRetries + 1,
    };
    const changed = (stored: T) =>
      stored?.streamed !== streamed && `it is not from ${streamed ? "streamText" : "generateText"}`;
    const response = await run.inTurn(() => run.step(run.job, `${run.prefix}model:${turn}`, send, options, changed));
    run.toolCalls.clear();
    for (const part of response.content) {
      if (part.type === "tool-approval-request") return run.fail(new TypeError(providerApproval));
      if (part.type !== "tool-call" || part.providerExecuted) continue;
      while (run.toolCalls.has(part.toolCallId)) part.toolCallId += "_"; // Some models give all their calls the same ID.
      run.toolCalls.set(part.toolCallId, streamed);
    }
    return response;
  }

  async function generate(step: StepRun, params: Request) {
    const sent = attempt(step, () => model.doGenerate({ ...params, abortSignal: signalOf(step, params) }));
    const { request: _, response: { id, modelId, timestamp } = {}, ...rest } = await sent;
    charge(run, step, model, rest.usage);
    return { ...rest, response: { id, modelId, timestamp }, streamed: false };
  }

  async function stream(step: StepRun, params: Request) {
    const sent = await attempt(step, () => model.doStream({ ...params, abortSignal: signalOf(step, params) }));
    const content: Part[] = [];
    const isComplete = () => content.some(({ type }) => type === "finish");
    try {
      for await (const part of sent.stream as unknown as AsyncIterable<Part>) {
        if (part.type === "error")
          throw part.error instanceof Error ? part.error : new Error(JSON.stringify(part.error));
        if (part.type === "text-delta" && !run.outer) step.write(part.delta);
        if (part.type === "finish") charge(run, step, model, part.usage);
        append(content, part);
      }
    } finally {
      if (!isComplete()) step.usage({ model: modelId, provider }); // The cost of a cut-off stream is unknown.
    }
    if (!isComplete()) throw new Error("The model's stream ended before its response was complete.");
    if (!run.outer) step.write(""); // A response without text must still replace the text of a failed attempt.
    return { content, streamed: true };
  }

  const { specificationVersion, provider, modelId, supportedUrls } = model;
  return {
    specificationVersion,
    provider,
    modelId,
    supportedUrls,
    doGenerate: (params) => call(false, params, (step) => generate(step, params)),
    // The AI SDK gets only complete responses, because it could not take back the parts of an attempt that fails.
    async doStream(params) {
      const { content } = await call(true, params, (step) => stream(step, params));
      function start(output: ReadableStreamDefaultController<Part>) {
        for (const part of content) output.enqueue(part);
        output.close();
      }
      return { stream: new ReadableStream({ start }) };
    },
  };
}

/** Adds a part to those that are stored. It joins the pieces of a text, each of which would take about 50 more bytes. */
function append(parts: Part[], part: Part): void {
  if (part.type === "raw" || part.type === "ping" || part.type === "tool-input-delta") return;
  const last = parts.at(-1);
  if ("delta" in part && last?.type === part.type && last.id === part.id)
    parts[parts.length - 1] = {
      ...last,
      delta: last.delta + part.delta,
      providerMetadata: part.providerMetadata ?? last.providerMetadata,
    };
  else parts.push(part);
}

interface ProviderError {
  statusCode?: number;
  responseHeaders?: Record<string, string | undefined>;
  cause?: ProviderError;
}

/** Sends a request, and snoozes after status 429. No status discards, because an expired API key must not roll jobs back. */
async function attempt<T>(step: StepRun, send: () => PromiseLike<T>): Promise<T> {
  try {
    return await send();
  } catch (error) {
    const { statusCode = 0, cause, responseHeaders = cause?.responseHeaders } = (error ?? {}) as ProviderError;
    // A rejected request is free. After a proxy's 502 or 504, however, the model may have done its work.
    if (statusCode >= 400 && statusCode !== 502 && statusCode !== 504) step.usage({ costUsd: 0 });
    const { "retry-after-ms": ms, "retry-after": after = "" } = responseHeaders ?? {};
    const delayMs = Number(ms ?? (/^[\d.]+$/.test(after) ? 1000 * Number(after) : Date.parse(after) - Date.now()));
    if (statusCode === 429 && Number.isFinite(delayMs)) {
      const reason = "The model's provider has responded with status 429.";
      outcome.snooze({ delayMs: Math.ceil(Math.min(Math.max(delayMs, 1000), 86_400_000)), reason });
    }
    throw error;
  }
}

/** Reports a call's usage. A faulty price function must not lose a response that has been paid for. */
function charge({ options }: Run, step: StepRun, model: Model, { inputTokens, outputTokens }: Response["usage"]): void {
  const { price, reserveUsd = 0 } = options;
  const usage = {
    model: model.modelId,
    provider: model.provider,
    inputTokens: inputTokens?.total ?? 0,
    outputTokens: outputTokens?.total ?? 0,
    cacheReadTokens: inputTokens?.cacheRead ?? 0,
    cacheCreationTokens: inputTokens?.cacheWrite ?? 0,
  };
  try {
    if (usage.inputTokens + usage.outputTokens === 0) throw new Error("the provider has reported no tokens");
    const costUsd = price?.(usage);
    if (costUsd === undefined) throw new Error("the option price gives no price for it");
    step.usage({ ...usage, costUsd });
  } catch (error) {
    step.usage(usage);
    if (price || reserveUsd > 0)
      step.log.warn(
        `The call of ${usage.model} is charged its reservation of $${reserveUsd}: ${(error as Error)?.message}`,
      );
  }
}
