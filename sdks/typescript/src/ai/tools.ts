// Runs the tool calls of each response as a group, with a branch for each call's ID. A branch has the step `policy`, which
// records whether the call needs approval, then `approval` if it does, and `tool:NAME` only when the tool really runs.

import { type JobContext, Outcome, StepFailed, type StepRun } from "../index.js";
import { type Run, rejectSubAgent, sha256, signalOf } from "./run.js";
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
  onInputAvailable?: (call: Call) => unknown;
  replay?: string;
}

export interface ToolSettings {
  tools?: Record<string, Tool>;
  toolApproval?: Record<string, Rule> | ((call: { toolCall: Call & { toolName: string } }) => Promise<Status>);
  toolCallConcurrency?: number;
  repairToolCall?: Repair;
  experimental_repairToolCall?: Repair;
}

/** The result of a tool's step. */
interface Stored {
  output?: unknown;
  /** An error for the model. */
  error?: { name: string; message: string };
}

/** A call that has reached `execute`, and waits for the other calls of its response. */
interface Pending {
  run(job: JobContext): Promise<Stored>;
  resolve(stored: Stored): void;
}

/** Returns the settings that replace the application's. */
export function durableTools(run: Run, settings: ToolSettings): ToolSettings {
  const { job, options } = run;
  const {
    tools = {},
    toolApproval,
    toolCallConcurrency,
    repairToolCall = settings.experimental_repairToolCall,
  } = settings;
  const unknown = Object.keys(options.toolSteps ?? {}).find((name) => !tools[name]?.execute);
  if (unknown && settings.tools && !run.outer)
    throw new TypeError(
      `The option toolSteps names "${unknown}", but the agent has no such tool with an execute function.`,
    );
  const once = run.outer && Object.keys(tools).find((name) => tools[name]?.execute && tools[name].replay === "never");
  if (once)
    rejectSubAgent(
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

  async function policy(input: unknown, { toolCallId }: Call) {
    const status = await rules.get(toolCallId)?.();
    const { type, reason } = typeof status === "object" && status ? status : { type: status, reason: undefined };
    if (!type || type === "approved" || type === "not-applicable") return { decision: "run" };
    return type === "denied" ? { decision: "deny", reason } : { decision: "ask", reason, input };
  }

  async function runBranch(job: JobContext, name: string, tool: Tool, input: unknown, call: Call): Promise<Stored> {
    // A sub-agent has no branches, so the names of its steps must tell its calls apart.
    const prefix = run.outer ? `${run.prefix}tools:${run.turn}/${call.toolCallId}/` : "";
    const { decision, reason } = await run.step(job, `${prefix}policy`, () => policy(input, call));
    if (decision === "deny") return denial(reason);
    if (decision === "ask") {
      if (run.outer)
        rejectSubAgent(
          `The tool "${name}" needs approval, which a sub-agent cannot wait for. Give it to the main agent.`,
        );
      try {
        await job.approval("approval", question(name, input, reason), { timeoutMs: options.approvalTimeoutMs });
      } catch (error) {
        if (!(error instanceof StepFailed)) throw error;
        return denial(error.reason === "timed_out" ? "Nobody approved it in time." : error.error);
      }
    }
    const stepOptions = { maxAttempts: tool.replay === "never" ? 1 : undefined, ...options.toolSteps?.[name] };
    const invoke = (step: StepRun) =>
      run.scoped(step, stepOptions.reserveUsd, () => resultOf(run, step, tool, input, call));
    return run.step(job, `${prefix}tool:${shortened(name)}`, invoke, stepOptions);
  }

  let pending = new Map<string, Pending>();
  /** Opens the group once every call that will reach `execute` is pending. */
  async function runGroup(id: string): Promise<void> {
    const accepted = [...run.toolCalls.keys()].filter((id) => run.toolCalls.get(id));
    if (pending.size === 0 || !accepted.every((id) => pending.has(id))) return;
    const calls = pending;
    pending = new Map();
    // Before the first response, the AI SDK executes calls from the message history without announcing them.
    const [name, ids] = run.turn > 0 ? [run.turn, accepted] : [shortened(id), [id]];
    const group = `${run.prefix}tools:${name}`;
    const results = new Map<string, Stored>();
    const branch = async (id: string, job: JobContext) => results.set(id, await calls.get(id)!.run(job));
    await run.inTurn<unknown>(async () => {
      if (!run.outer && toolCallConcurrency) return job.map(group, ids, branch, { concurrency: toolCallConcurrency });
      if (!run.outer)
        return job.all(group, Object.fromEntries(ids.map((id) => [shortened(id), branch.bind(null, id)])));
      const waiting = ids.values();
      const work = async () => {
        for (const id of waiting) await branch(id, job);
      };
      return Promise.all(ids.slice(0, toolCallConcurrency).map(work));
    });
    for (const id of ids) rules.delete(id);
    for (const [id, stored] of results) calls.get(id)!.resolve(stored);
  }

  run.onStreamedCall = ({ toolCallId, toolName, invalid }) => {
    if (!invalid && tools[toolName]?.execute) return;
    run.toolCalls.delete(toolCallId);
    void runGroup(toolCallId);
  };

  const wrap = (tool: Tool, name: string): Tool => ({
    ...tool,
    needsApproval: tool.needsApproval && defer(tool.needsApproval),
    onInputAvailable(call) {
      if (run.toolCalls.has(call.toolCallId)) run.toolCalls.set(call.toolCallId, true);
      return tool.onInputAvailable?.(call);
    },
    async execute(input, call) {
      const { output, error } = await new Promise<Stored>((resolve) => {
        pending.set(call.toolCallId, { run: (job) => runBranch(job, name, tool, input, call), resolve });
        void runGroup(call.toolCallId);
      });
      if (error) throw Object.assign(new Error(error.message), { name: error.name });
      return output;
    },
  });

  const repair: Repair | undefined =
    repairToolCall &&
    (async (failure) => {
      const { toolCallId } = failure.toolCall;
      const name = `${run.prefix}repair:${run.turn}:${shortened(toolCallId)}`;
      const ask = (step: StepRun) => run.scoped(step, 0, () => repairToolCall(failure));
      const repaired = await run.inTurn(() => run.step(job, name, ask));
      // The call keeps its ID, by which the AI SDK finds it in the model's response.
      return repaired ? { ...repaired, toolCallId } : null;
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
    // The group applies this limit. The AI SDK would hold back the calls that the group waits for.
    toolCallConcurrency: undefined,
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
    return { output };
  } catch (error) {
    // A tool that was cut off may have had its effect, so its step must run again with the same key.
    const runSignal = run.turn > 0 ? run.signal : call.abortSignal;
    if (error instanceof Outcome || step.signal.aborted || runSignal?.aborted) throw error;
    if (error instanceof Error) return { error: { name: error.name, message: error.message } };
    return { error: { name: "Error", message: typeof error === "string" ? error : asJson(error ?? "unknown error") } };
  }
}

const asJson = (value: unknown): string => JSON.stringify(encode(value));

/** Keeps the names of steps short, whatever ID a model gives to a call. */
const shortened = (text: string): string => (/^[\w.:-]{1,64}$/.test(text) ? text : sha256(text).slice(0, 32));

const denial = (reason = ""): Stored => ({
  error: { name: "ToolCallDenied", message: `The call was denied, so the tool did not run. ${reason}`.trim() },
});

/** A question has at most 4 KiB. If the arguments do not fit, their hash binds the answer to them. */
function question(tool: string, input: unknown, reason = ""): string {
  const json = asJson(input);
  const whole = `Run ${tool} with ${json}? ${reason}`.trim();
  if (Buffer.byteLength(whole) <= 4096) return whole;
  const shorten = (_: string, value: unknown) =>
    typeof value === "string" && value.length > 100 ? `${value.slice(0, 100)}…` : value;
  const start = Buffer.from(`Run ${tool} with ${JSON.stringify(JSON.parse(json), shorten)}? ${reason}`).subarray(
    0,
    3500,
  );
  return `${start}\nThese arguments are shortened. Read them in the result of the step "policy" (SHA-256 ${sha256(json)}).`;
}
