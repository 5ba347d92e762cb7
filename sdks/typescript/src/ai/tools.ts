// Makes each call of an AI SDK tool a step. That step first decides whether the call needs approval, so the decision is
// recorded, and no deploy can release a call that a person has rejected. If it does, the question is the step
// `NAME:approval`, and the tool runs in the step `NAME:approved`.

import { CorvoError, Outcome, type StepRun } from "../index.js";
import { mistake, type Run, sha256, signalOf } from "./run.js";
import { encode } from "./values.js";

interface Call {
  toolCallId: string;
  abortSignal?: AbortSignal;
}
/** The result of `needsApproval` or `toolApproval`. */
type Status = boolean | string | { type: string; reason?: string } | undefined;
type Rule = Status | ((input: unknown, call: Call) => Promise<Status>);
type Repair = (failure: { toolCall: Call; error: Error }) => Promise<Call | null>;

interface Tool {
  execute?: (input: unknown, call: Call) => unknown;
  needsApproval?: Rule;
  replay?: string;
}

export interface ToolSettings {
  tools?: Record<string, Tool>;
  toolApproval?: Record<string, Rule> | ((call: { toolCall: Call & { toolName: string } }) => Promise<Status>);
  repairToolCall?: Repair;
  experimental_repairToolCall?: Repair;
}

/** The result of a tool's step. */
interface Stored {
  output?: unknown;
  /** An error for the model. */
  error?: { name: string; message: string };
  /** Set if the call needs approval. */
  review?: { input: unknown; reason?: string };
  /** Set if the model has called an unknown tool, or has passed invalid arguments. */
  invalid?: { repaired: Call | null };
}

/** Returns the settings that replace the application's. */
export function durableTools(run: Run, settings: ToolSettings): ToolSettings {
  const { job, options } = run;
  const { tools = {}, toolApproval, repairToolCall = settings.experimental_repairToolCall } = settings;
  const unknown = Object.keys(options.toolSteps ?? {}).find((name) => !tools[name]?.execute);
  if (unknown && settings.tools && !run.outer)
    throw mistake(`The option toolSteps names "${unknown}", but the agent has no such tool with an execute function.`);
  const once = run.outer && Object.keys(tools).find((name) => tools[name]?.execute && tools[name].replay === "never");
  if (once)
    throw mistake(
      `The tool "${once}" has replay: "never", but a sub-agent can start again. Give it to the main agent.`,
    );
  /** The AI SDK picks the rule that applies to a call. We keep it for the call's step, and let the call through. */
  const rules = new Map<string, () => Promise<Status> | Status>();
  const defer = (rule: Rule) => async (input: unknown, call: Call) => {
    const status = () => (typeof rule === "function" ? rule(input, call) : rule);
    rules.set(call.toolCallId, status);
    // Before the first turn, the AI SDK checks approvals in the message history, and may deny a call that needs none.
    return run.turn === 0 ? status() : undefined;
  };

  async function execute(toolName: string, tool: Tool, input: unknown, call: Call): Promise<unknown> {
    const name = run.toolCalls.get(call.toolCallId) ?? `tool:0:${toolName}:${call.toolCallId}`;
    const rule = rules.get(call.toolCallId);
    rules.delete(call.toolCallId);
    const stepOptions = { maxAttempts: tool.replay === "never" ? 1 : undefined, ...options.toolSteps?.[toolName] };
    const invoke = (step: StepRun) =>
      run.scoped(step, stepOptions.reserveUsd, () => resultOf(run, step, tool, input, call));
    async function decide(step: StepRun): Promise<Stored> {
      const status = await rule?.();
      const { type, reason } = typeof status === "object" && status ? status : { type: status, reason: undefined };
      if (!type || type === "approved" || type === "not-applicable") return invoke(step);
      if (stepOptions.reserveUsd) step.usage({ costUsd: 0 });
      return type === "denied" ? denial(reason) : { review: { input, reason } };
    }
    const changed = ({ review, invalid }: Stored) =>
      (review && asJson(review.input) !== asJson(input)) || invalid?.repaired
        ? "the tool's arguments have changed"
        : false;

    let stored = await run.step(name, decide, stepOptions, changed);
    if (stored.review) {
      if (run.outer)
        return run.fail(
          mistake(
            `The tool "${toolName}" needs approval, which a sub-agent cannot wait for. Give the tool to the main agent.`,
          ),
        );
      const ask = async () => {
        const text = question(toolName, stored.review!, run.nameOf(name));
        return job.approval(run.nameOf(`${name}:approval`), text, { timeoutMs: options.approvalTimeoutMs });
      };
      const { approved, timedOut, note } = await ask().catch(run.fail);
      if (approved) stored = await run.step(`${name}:approved`, invoke, stepOptions);
      else stored = denial(timedOut ? "Nobody approved it in time." : note);
    }
    if (stored.error) throw Object.assign(new Error(stored.error.message), { name: stored.error.name });
    return stored.output;
  }

  /** Records an invalid call too. Otherwise a changed tool could make the model repeat a call that has already run. */
  const repair: Repair = async (failure) => {
    const { toolCall, error } = failure;
    const name = run.toolCalls.get(toolCall.toolCallId)!;
    const { invalid } = await run.step<Stored>(
      name,
      async (step) => {
        const repaired = await run.scoped(step, 0, () => repairToolCall?.(failure) ?? null);
        return { error: { name: error.name, message: error.message }, invalid: { repaired } };
      },
      {},
      (stored) => !stored.invalid && "its tool has been removed, or no longer accepts the call's arguments",
    );
    if (!invalid!.repaired) return null;
    // The call keeps its ID, by which the AI SDK finds it in the model's response.
    run.toolCalls.set(toolCall.toolCallId, `${name}:repaired`);
    return { ...invalid!.repaired, toolCallId: toolCall.toolCallId };
  };

  const wrap = (tool: Tool, name: string): Tool => ({
    ...tool,
    needsApproval: tool.needsApproval && defer(tool.needsApproval),
    execute: (input, call) => execute(name, tool, input, call),
  });
  /** Changes only the entries of tools that run in this worker. */
  const mapLocal = <T>(entries: Record<string, T>, change: (entry: T, name: string) => T) =>
    Object.fromEntries(
      Object.entries(entries).map(([name, one]) => [name, one && tools[name]?.execute ? change(one, name) : one]),
    );
  return {
    tools: mapLocal(tools, wrap),
    toolApproval:
      typeof toolApproval === "function"
        ? async (call) =>
            tools[call.toolCall.toolName]?.execute
              ? void rules.set(call.toolCall.toolCallId, () => toolApproval(call))
              : toolApproval(call)
        : toolApproval && mapLocal(toolApproval, defer),
    repairToolCall: repair,
    experimental_repairToolCall: repair,
  };
}

/** Runs a tool. As usual in the AI SDK, its error is a result for the model, and a generator's last value counts. */
async function resultOf(run: Run, step: StepRun, tool: Tool, input: unknown, call: Call): Promise<Stored> {
  try {
    let output = await tool.execute!(input, { ...call, abortSignal: signalOf(step, call) });
    if (Symbol.asyncIterator in Object(output)) {
      const values = output as AsyncIterable<unknown>;
      output = undefined;
      for await (output of values);
    }
    if (output instanceof Outcome) throw output;
    return { output };
  } catch (error) {
    const isForCorvo = error instanceof Outcome || (error instanceof CorvoError && error.reason === "NESTED_STEP");
    // A tool that was cut off may have had its effect, so its step must run again with the same key.
    const runSignal = run.turn > 0 ? run.signal : call.abortSignal;
    if (isForCorvo || step.signal.aborted || runSignal?.aborted) throw error;
    if (error instanceof Error) return { error: { name: error.name, message: error.message } };
    return { error: { name: "Error", message: typeof error === "string" ? error : asJson(error ?? "unknown error") } };
  }
}

const asJson = (value: unknown): string => JSON.stringify(encode(value));

const denial = (reason = ""): Stored => ({
  error: { name: "ToolCallDenied", message: `The call was denied, so the tool did not run. ${reason}`.trim() },
});

/** A question has at most 4 KiB. If the arguments do not fit, their hash binds the answer to them. */
function question(tool: string, { input, reason = "" }: NonNullable<Stored["review"]>, step: string): string {
  const json = asJson(input);
  const whole = `Run ${tool} with ${json}? ${reason}`.trim();
  if (Buffer.byteLength(whole) <= 4096) return whole;
  const shorten = (_: string, value: unknown) =>
    typeof value === "string" && value.length > 100 ? `${value.slice(0, 100)}…` : value;
  const start = Buffer.from(`Run ${tool} with ${JSON.stringify(JSON.parse(json), shorten)}? ${reason}`).subarray(
    0,
    3500,
  );
  return `${start}\nThese arguments are shortened. Read them in the result of the step "${step}" (SHA-256 ${sha256(json)}).`;
}
