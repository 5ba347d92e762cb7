// Connects the AI SDK's functions to a run. It wraps them instead of only their model and tools, because several of their
// settings can choose another model or ask for an approval, and because they swallow errors that must end the run.
import { AsyncLocalStorage } from "node:async_hooks";
import type * as ai from "ai";
import type { JobContext } from "../index.js";
import { durableModel, type Model } from "./model.js";
import { type DurableOptions, Run, scopes } from "./run.js";
import { durableTools, type ToolSettings } from "./tools.js";

type Framework = Pick<typeof ai, "generateText" | "streamText" | "gateway"> & { ToolLoopAgent?: unknown };

/** The settings that we read, which have the same shape in versions 6 and 7. */
interface Settings extends ToolSettings {
  maxRetries?: number;
  prepareStep?: (step: { model: Model }) => Promise<{ model?: Model | string } | undefined>;
  experimental_prepareStep?: Settings["prepareStep"];
  prepareCall?: (call: Settings) => Promise<Settings | undefined>;
  experimental_transform?: unknown;
  experimental_steering?: unknown;
  experimental_toolCallers?: unknown;
}

/** The run whose callback is executing. */
const callingRun = new AsyncLocalStorage<Run>();

export function durableFunctions(framework: Framework, job: JobContext, options: DurableOptions) {
  if (!framework.ToolLoopAgent) throw new TypeError('@corvo/sdk/ai needs version 6 or 7 of the package "ai".');
  Run.check(job, options);

  function adapt(run: Run, settings: Settings): Settings {
    async function prepareStep(step: { model: Model }) {
      const prepared = await (settings.prepareStep ?? settings.experimental_prepareStep)?.(step);
      const chosen = prepared?.model ?? step.model;
      const provider = globalThis.AI_SDK_DEFAULT_PROVIDER ?? framework.gateway;
      const model = typeof chosen === "string" ? (provider.languageModel(chosen) as Model) : chosen;
      return { ...prepared, model: durableModel(run, model, settings.maxRetries) };
    }
    const { tools = {}, ...forTools } = durableTools(run, settings);
    for (const [name, tool] of Object.entries(tools)) tools[name] = tool && failingCallbacks(run, tool);
    return { ...failingCallbacks(run, supported(settings)), ...forTools, tools, prepareStep };
  }

  function generate(call: (run: Run) => unknown): Promise<unknown> {
    const result = (async () => {
      const run = new Run(job, options);
      return run.unlessFailed((async () => call(run))().catch(run.fail));
    })();
    // A sub-agent that nobody awaits is stopped when its tool ends, which must not end the worker's process.
    if (scopes.getStore()) result.catch(() => {});
    return result;
  }

  function agent<Agent extends object>(original: Agent): Agent {
    const { settings, generate: generateWith, stream } = original as ai.ToolLoopAgent & { settings?: Settings };
    if (!settings) throw new TypeError("Invalid agent: pass an instance of ToolLoopAgent.");
    function copyFor(run: Run) {
      const prepareCall = async (call: Settings) => adapt(run, (await settings.prepareCall?.(call)) ?? call);
      return Object.create(original, { settings: { value: { ...failingCallbacks(run, settings), prepareCall } } });
    }
    return Object.assign(Object.create(original), {
      generate: (call: Settings) =>
        generate((run) => generateWith.call(copyFor(run), failingCallbacks(run, supported(call)) as never)),
      async stream(call: Settings) {
        const run = new Run(job, options);
        const start = async () =>
          stream.call(copyFor(run), failingStream(run, failingCallbacks(run, supported(call))) as never);
        return failingResult(run, await run.unlessFailed(start().catch(run.fail)));
      },
    });
  }

  function streamText(settings: Settings) {
    const run = new Run(job, options);
    return failingResult(run, framework.streamText(failingStream(run, adapt(run, settings)) as never));
  }

  const generateText = (settings: Settings) => generate((run) => framework.generateText(adapt(run, settings) as never));
  return { generateText: generateText as never, streamText: streamText as never, agent };
}

function supported(settings: Settings): Settings {
  for (const name of ["experimental_steering", "experimental_toolCallers"] as const)
    if (settings[name]) throw new TypeError(`A durable agent cannot replay ${name}. Remove that option.`);
  return settings;
}

/** Makes an error in a callback such as `onFinish` end the run. The AI SDK would ignore it, even if it is a suspension. */
function failingCallbacks<Owner extends object>(run: Run, owner: Owner): Owner {
  const callbacks = Object.entries(owner)
    .filter(([name, value]) => /^(experimental_)?on[A-Z]/.test(name) && typeof value === "function")
    .map(([name, callback]) => [
      name,
      (event: unknown) => callingRun.run(run, async () => callback.call(owner, event)).catch(run.fail),
    ]);
  return { ...owner, ...Object.fromEntries(callbacks) };
}

/** Makes a stream throw when the run fails. The AI SDK would only log an error, and end the stream as usual. */
function failingStream(run: Run, settings: Settings): Settings {
  const first = () =>
    new TransformStream({
      transform(part, stream) {
        if (part.type === "tool-call") run.onStreamedCall?.(part);
        stream.enqueue(part);
      },
    });
  const last = () =>
    new TransformStream<{ type: string; error?: unknown; reason?: string }>({
      start: failWith(run),
      transform(part, stream) {
        if (part.type === "error") return run.fail(part.error);
        if (part.type === "abort") return run.fail(new Error(`The agent was aborted: ${part.reason ?? "no reason"}`));
        return stream.enqueue(part);
      },
    });
  return { ...settings, experimental_transform: [first, settings.experimental_transform ?? [], last].flat() };
}

/**
 * Makes the promises and streams of a stream's result wait for the callbacks, and fail with the run. The AI SDK resolves
 * its promises before it calls `onFinish`, but closes its streams only afterwards.
 */
function failingResult<Result extends { consumeStream(): PromiseLike<void> }>(run: Run, result: Result): Result {
  function guarded(value: unknown) {
    if (value instanceof ReadableStream) return value.pipeThrough(new TransformStream({ start: failWith(run) }));
    if (!(value instanceof Promise)) return value;
    const finished = run.unlessFailed(value.finally(() => result.consumeStream()));
    // A callback that awaits the result must not wait for itself, so the choice depends on who calls `then`.
    const then: typeof value.then = (...args) => (callingRun.getStore() === run ? value : finished).then(...args);
    return Object.assign(Object.create(Promise.prototype), { then });
  }
  return new Proxy(result, {
    get(target, name, proxy) {
      const value = Reflect.get(target, name);
      if (typeof value !== "function") return guarded(value);
      // Methods such as `toTextStreamResponse` must get their stream from the proxy.
      return (...args: unknown[]) => guarded(value.apply(String(name).endsWith("Response") ? proxy : target, args));
    },
  });
}

const failWith = (run: Run) => (stream: TransformStreamDefaultController) =>
  void run.failure.catch((error) => stream.error(error));
