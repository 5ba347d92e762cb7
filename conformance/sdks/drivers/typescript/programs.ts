// Executes the programs of DRIVER.md with the SDK's durable steps.
import { randomUUID } from "node:crypto";
import { setTimeout } from "node:timers/promises";
import {
  type Child,
  JobCancelled,
  type JobContext,
  Outcome,
  type StandardSchema,
  StepFailed,
  type StepRun,
  type UndoRun,
} from "@corvo/sdk";
import { type Args, optionsOf } from "./client-verbs.js";

interface Environment {
  job: JobContext;
  step?: StepRun;
  children: Map<string, Child>;
  /** Numbers the steps of one run of the handler that have `suffix: counter`. */
  counter: { next: number };
  report(event: object): void;
  /** Reports `waiting`, and resolves with the outcome that the case chooses. */
  wait(label: string): Promise<Args>;
  /** Returns or throws what a handler would for this outcome. */
  ended(outcome: Args): unknown;
}

const edgeValues: Record<string, unknown> = {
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

const branches = (programs: Args[][], env: Environment) => programs.map((program) => execute(program, env));

function undoOf(name: string, { undo, label }: Args, env: Environment) {
  if (!undo) return undefined;
  return (step: UndoRun & { childId?: string; payload?: unknown }) => {
    const { key, originalKey, completed, result = null, childId, payload } = step;
    env.report({ event: "undid", step: name, label, key, originalKey, completed, result, childId, payload });
    return execute(undo, { ...env, step });
  };
}

function childOptions(name: string, args: Args, env: Environment) {
  const { options, detached, payloadMayVary, uncancellable } = args;
  return { ...optionsOf(options), detached, payloadMayVary, uncancellable, undo: undoOf(name, args, env) };
}

const instructions: Record<string, (args: Args, env: Environment) => unknown> = {
  step(
    {
      step: prefix,
      suffix,
      label,
      program,
      reserveUsd,
      attempts: maxAttempts,
      timeoutMs,
      uncancellable,
      returns,
      undo,
    },
    env,
  ) {
    const name = suffix ? `${prefix}-${suffix === "counter" ? env.counter.next++ : randomUUID()}` : prefix;
    const run = (step: StepRun) => {
      env.report({ event: "ran", step: name, key: step.key, label });
      return execute(program, { ...env, step });
    };
    return env.job.step(name, run, {
      reserveUsd,
      maxAttempts,
      timeoutMs,
      uncancellable,
      undo: undoOf(name, { undo, label }, env),
      ...(returns && { schema: integer }),
    });
  },
  sleep: ({ sleep, ms, until }, { job }) => (until ? job.sleepUntil(sleep, new Date(until)) : job.sleep(sleep, ms)),
  sleepUntilStored: async ({ sleepUntilStored: name, time }, { job }) =>
    job.sleepUntil(name, await job.step(`${name}/time`, () => new Date(time))),
  async waitFor({ waitFor, orElse, returns, ...options }, { job }) {
    const value = await job.waitFor(waitFor, { ...options, schema: returns && integer });
    return value === undefined ? orElse : value;
  },
  edge: ({ edge }) => edgeValues[edge],
  approval: ({ approval, question, ...options }, { job }) => job.approval(approval, question, options),
  async start({ start, queue, payload, ...args }, env) {
    const child = await env.job.start(start, queue, payload, childOptions(start, args, env));
    env.children.set(start, child);
    return child.id;
  },
  result: ({ result }, { children }) => children.get(result)!.result(),
  call: ({ call, queue, payload, ...args }, env) => env.job.call(call, queue, payload, childOptions(call, args, env)),
  async callAll({ callAll, queue, payloads, shuffle, ...args }, env) {
    const ranks = (payloads as unknown[]).map((_, i) => (shuffle ? Math.random() : i));
    const order = [...ranks.keys()].sort((a, b) => ranks[a] - ranks[b]);
    const shuffled = order.map((i) => payloads[i]);
    const results = await env.job.callAll(callAll, queue, shuffled, childOptions(callAll, args, env));
    return ranks.map((_, i) => results[order.indexOf(i)]);
  },
  first: ({ first, children, ...options }, env) =>
    env.job.first(first, { ...options, children: children?.map((name: string) => env.children.get(name)) }),
  patched: async ({ patched, program }, env) => (await env.job.patched(patched)) && execute(program, env),
  parallel: ({ parallel }, env) => Promise.all(branches(parallel, env)),
  group: ({ group }, env) => Promise.all(branches(group, env)),
  async settle({ settle }, env) {
    const running = branches(settle, env);
    for (const result of await Promise.allSettled(running)) if (result.status === "rejected") throw result.reason;
    return Promise.all(running);
  },
  async race(args, env) {
    const won = await Promise.race(branches(args.race, env).map(async (one, winner) => ({ winner, value: await one })));
    const next = args.then?.[won.winner];
    // biome-ignore lint/suspicious/noThenProperty: this is the protocol's name, and its value is never a function
    return { ...won, then: next ? await execute(next, env) : null };
  },
  async try(args, env) {
    try {
      return await execute(args.try, env);
    } catch (thrown) {
      if (!(thrown instanceof StepFailed || (args.cancellable && thrown instanceof JobCancelled))) throw thrown;
      const value = await execute(args.catch, env);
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
    if (name === undefined) {
      const result = env.ended("wait" in args ? await env.wait(args.wait) : args);
      if (result instanceof Outcome) throw result;
      return result;
    }
    values.push((await instructions[name](args, env)) ?? null);
  }
  return values;
}
