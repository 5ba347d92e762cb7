// Executes the programs of DRIVER.md with the SDK's durable steps.
import { type Child, type JobContext, Outcome, type StandardSchema, StepFailed, type StepRun } from "@corvo/sdk";
import { type Args, optionsOf } from "./client-verbs.js";

interface Environment {
  job: JobContext;
  step?: StepRun;
  children: Map<string, Child>;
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

const instructions: Record<string, (args: Args, env: Environment) => unknown> = {
  step({ step: name, program, reserveUsd, returns }, env) {
    const run = (step: StepRun) => {
      env.report({ event: "ran", step: name, key: step.key });
      return execute(program, { ...env, step });
    };
    return env.job.step(name, run, { reserveUsd, ...(returns && { schema: integer }) });
  },
  sleep: ({ sleep, ms, until }, { job }) => (until ? job.sleepUntil(sleep, new Date(until)) : job.sleep(sleep, ms)),
  sleepUntilStored: async ({ sleepUntilStored: name, time }, { job }) =>
    job.sleepUntil(name, await job.step(`${name}/time`, () => new Date(time))),
  async waitFor({ waitFor, orElse, ...options }, { job }) {
    const value = await job.waitFor(waitFor, options);
    return value === undefined ? orElse : value;
  },
  edge: ({ edge }) => edgeValues[edge],
  approval: ({ approval, question, ...options }, { job }) => job.approval(approval, question, options),
  async start({ start, queue, payload, options, detached }, { job, children }) {
    const child = await job.start(start, queue, payload, { ...optionsOf(options), detached });
    children.set(start, child);
    return child.id;
  },
  call: ({ call, queue, payload, options }, { job }) => job.call(call, queue, payload, optionsOf(options)),
  callAll: ({ callAll, queue, payloads }, { job }) => job.callAll(callAll, queue, payloads),
  first: ({ first, children, ...options }, env) =>
    env.job.first(first, { ...options, children: children?.map((name: string) => env.children.get(name)) }),
  patched: async ({ patched, program }, env) => (await env.job.patched(patched)) && execute(program, env),
  parallel: ({ parallel }, env) => Promise.all(parallel.map((program: Args[]) => execute(program, env))),
  try: (args, env) =>
    execute(args.try, env).catch(async (thrown) => {
      if (!(thrown instanceof StepFailed)) throw thrown;
      return { failed: thrown.step, value: await execute(args.catch, env) };
    }),
  async catchAll(args, env) {
    try {
      return await execute(args.catchAll, env);
    } catch {
      return await execute(args.catch, env).catch(() => null);
    } finally {
      env.report({ event: "finally" });
    }
  },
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
