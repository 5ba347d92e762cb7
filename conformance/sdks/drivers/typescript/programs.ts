// Executes the programs of DRIVER.md with the SDK's durable steps.
import { randomUUID } from "node:crypto";
import { setTimeout } from "node:timers/promises";
import { type Child, type JobContext, outcome, type StandardSchema, StepFailed, type StepRun } from "@corvo/sdk";
import { type Args, newJob, optionsOf } from "./client-verbs.js";

interface Environment {
  job: JobContext;
  /** The handler's own `job`. */
  outer: JobContext;
  step?: StepRun;
  /** The item of the enclosing `map`. */
  item?: unknown;
  /** The error of the enclosing `catch`. */
  caught?: StepFailed;
  /** The list that `push` appends to. */
  list: unknown[];
  children: Map<string, Child>;
  /** Numbers the steps of one run of the handler that have `suffix: counter`. */
  counter: { next: number };
  report(event: object): void;
  /** Reports `waiting`, and resolves with the outcome that the case chooses. */
  wait(label: string): Promise<Args>;
  /** Returns or throws what a handler would for this outcome. */
  ended(outcome: Args): unknown;
}

export const edgeValues: Record<string, unknown> = {
  nan: Number.NaN,
  infinity: Number.POSITIVE_INFINITY,
  opaque: new Set([1]),
  "odd keys": new Map([[[1], 1]]),
  function: () => {},
};

const integer: StandardSchema = {
  "~standard": {
    version: 1,
    vendor: "driver",
    validate: (value) => (Number.isInteger(value) ? { value } : { issues: [{ message: "it is not an integer" }] }),
  },
};

/** How often `failFirst` has been reached, by the key of its step. */
const arrivals = new Map<string | undefined, number>();

const childOptions = ({ options, detached }: Args) => ({ ...optionsOf(options), detached });

const instructions: Record<string, (args: Args, env: Environment) => unknown> = {
  step({ step: prefix, suffix, label, program, attempts, returns, undo, ...args }, env) {
    const name = suffix ? `${prefix}-${suffix === "counter" ? env.counter.next++ : randomUUID()}` : prefix;
    const run = (step: StepRun) => {
      env.report({ event: "ran", step: name, key: step.key, attempt: step.attempt, label });
      return execute(program, { ...env, step });
    };
    const { reserveUsd, timeoutMs, irreversible } = args;
    return env.job.step(name, run, {
      reserveUsd,
      timeoutMs,
      irreversible,
      maxAttempts: attempts,
      undo: undo && newJob(undo),
      ...(returns && { schema: integer }),
    });
  },
  sleep: ({ sleep, ms, until }, { job }) => (until ? job.sleepUntil(sleep, new Date(until)) : job.sleep(sleep, ms)),
  sleepUntilStored: async ({ sleepUntilStored: name, time }, { job }) =>
    job.sleepUntil(name, await job.step(`${name}-time`, () => new Date(time))),
  waitFor: ({ waitFor, returns, ...options }, { job }) =>
    job.waitFor(waitFor, { ...options, schema: returns && integer }),
  edge: ({ edge }) => edgeValues[edge],
  approval: ({ approval, question, ...options }, { job }) => job.approval(approval, question, options),
  async start({ start, queue, payload, ...args }, env) {
    const child = await env.job.start(start, queue, payload, { ...childOptions(args), attached: args.attached });
    env.children.set(start, child);
    return child.id;
  },
  result: ({ result }, { children }) => children.get(result)!.result(),
  call: ({ call, queue, payload, ...args }, env) => env.job.call(call, queue, payload, childOptions(args)),
  callAll: ({ callAll, queue, payloads, ...args }, { job }) =>
    job.callAll(callAll, queue, payloads, childOptions(args)),
  first: ({ first, children, ...options }, env) =>
    env.job.first(first, { ...options, children: children?.map((name: string) => env.children.get(name)) }),
  undoCaught: ({ undoCaught }, { job, caught }) => job.undo(undoCaught, caught),
  keepCaught: ({ keepCaught }, { job, caught }) => job.keep(keepCaught, caught),
  async patched(args, env) {
    if (await env.job.patched(args.patched)) return execute(args.program, env);
    return args.else ? execute(args.else, env) : false;
  },
  all({ all, branches }, env) {
    const keys = Object.keys(branches).sort();
    const bodies = keys.map((key) => [key, (job: JobContext) => execute(branches[key], { ...env, job })] as const);
    return env.job.all(all, Object.fromEntries(bodies));
  },
  map: ({ map, items, program, concurrency }, env) =>
    env.job.map(map, items, (item, job) => execute(program, { ...env, job, item }), { concurrency }),
  item: (_, { item }) => item,
  switch: (args, env) => execute(args.switch[env.item as number], env),
  push({ push }, { list }) {
    list.push(push);
    return [...list];
  },
  parallel: ({ parallel }, env) => Promise.all(parallel.map((program: Args[]) => execute(program, env))),
  outer: ({ outer }, env) => execute(outer, { ...env, job: env.outer }),
  background: ({ background }, env) => void execute(background, env).catch(() => {}),
  async try(args, env) {
    try {
      return await execute(args.try, env);
    } catch (thrown) {
      if (!(thrown instanceof StepFailed) || thrown.reason === args.except) throw thrown;
      const value = await execute(args.catch, { ...env, caught: thrown });
      if (args.rethrow === "wrapped") throw new Error(`wrapped: ${thrown.message}`, { cause: thrown });
      if (args.rethrow === "retry") outcome.retry({ afterMs: 0, cause: thrown });
      if (args.rethrow) throw thrown;
      return { failed: thrown.step, value, ...(args.details && { reason: thrown.reason, key: thrown.key }) };
    } finally {
      if (args.finally) await execute(args.finally, env);
    }
  },
  async catchAll(args, env) {
    try {
      return await execute(args.catchAll, env);
    } catch {
      return await execute(args.catch, env).catch(() => null);
    } finally {
      env.report({ event: "finally" });
    }
  },
  pause: ({ pause, stubborn }, { step, job }) =>
    setTimeout(pause, undefined, { signal: stubborn ? undefined : (step ?? job).signal }),
  failFirst({ failFirst }, { step }) {
    const count = (arrivals.get(step?.key) ?? 0) + 1;
    arrivals.set(step?.key, count);
    if (count <= failFirst) throw new Error("planned failure");
  },
  text: ({ text }) => "x".repeat(text),
  write: ({ write }, { step, job }) => (step ?? job).write(write),
  data: ({ data }, { step, job }) => (step ?? job).data(data),
  usage: ({ usage }, { step }) => step?.usage(usage),
  log: ({ log }) => console.warn(log),
};

export async function execute(program: Args[] | undefined, env: Environment): Promise<unknown> {
  const values: unknown[] = [];
  for (const args of program ?? []) {
    const name = Object.keys(args).find((key) => key in instructions);
    if (name === undefined) return env.ended("wait" in args ? await env.wait(args.wait) : args);
    values.push((await instructions[name](args, env)) ?? null);
  }
  return values;
}
