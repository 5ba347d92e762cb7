import { existsSync } from "node:fs";
import { agent, captureConsole, defineJob, type JobContext, outcome, Worker, type WorkerEvent } from "@corvo/sdk";
import { type Args, clientOf, clientVerbs, delivery, described, newJob, UnsupportedVerb } from "./client-verbs.js";
import { edgeValues, execute } from "./programs.js";

interface Run {
  context: JobContext;
  finish(outcome: Args): void;
}

const workers = new Map<string, Worker>();
const runs = new Map<string, Run>();
/** After so many more, a run is forgotten. */
const runsKept = 10_000;
let started = 0;

function newRun(context: JobContext) {
  const run = String(++started);
  runs.delete(String(started - runsKept));
  const wanted = new Promise<Args>((finish) => runs.set(run, { context, finish }));
  return { run, wanted };
}

function runOf({ run }: Args): Run {
  const found = runs.get(run);
  if (!found) throw new Error(`no run "${run}"`);
  return found;
}

/** A progress and a checkpoint are objects, so a value that JSON would lose goes into a field. */
const givenValue = ({ value, edge }: Args) => (edge ? { value: edgeValues[edge] } : value);

/** What a handler returns or throws for an outcome of DRIVER.md. */
function ended(wanted: Args): unknown {
  const [kind] = Object.keys(wanted);
  const { result, reason, ...options } = typeof wanted[kind] === "object" ? (wanted[kind] ?? {}) : ({} as Args);
  if (kind === "return") return wanted.return;
  if (kind === "returnEdge") return edgeValues[wanted.returnEdge];
  if (kind === "throw") throw new Error(wanted.throw);
  if (kind === "crash") throw wanted.crash;
  if (kind === "retry") return outcome.retry({ ...options, cause: options.cause && new Error(options.cause) });
  if (kind === "snooze") return outcome.snooze({ delayMs: options.delayMs, reason });
  if (kind === "discard") return outcome.discard(options);
  if (kind === "cancel") return outcome.cancel({ reason });
  if (kind === "release") return outcome.release();
  if (kind === "rateLimited") return outcome.rateLimited({ limit: options.limit, pauseMs: options.pauseMs });
  if (kind === "continue") return agent.continue(options);
  if (kind === "hold") return agent.hold(reason, options);
  if (kind === "done") return agent.done(result, options);
  throw new UnsupportedVerb(kind);
}

export function workerVerbs(say: (line: object) => void): Record<string, (args: Args) => unknown> {
  /** Reports the job, and waits to be told how its handler ends. */
  const handler =
    (worker: string, echo = false, program?: Args[]) =>
    async (payload: unknown, context: JobContext) => {
      const { run, wanted } = newRun(context);
      const { signal } = context;
      signal.addEventListener("abort", () =>
        say({ event: "cancelled", worker, run, reason: (signal.reason as { reason?: string }).reason }),
      );
      say({ event: "started", worker, run, job: delivery(context) });
      if (program) return runProgram(worker, context, program);
      return echo && (payload as Args | null)?.wait !== true ? payload : ended(await wanted);
    };
  /** Asks the runner for the program of each run. */
  const asking = (worker: string) => async (_: unknown, context: JobContext) => {
    const { run, wanted } = newRun(context);
    say({ event: "started", worker, run, job: delivery(context) });
    try {
      return await runProgram(run, context, (await wanted).return);
    } finally {
      say({ event: "ended", worker: run });
    }
  };
  const runProgram = (worker: string, context: JobContext, program: Args[]) => {
    const report = (event: object) => say({ ...event, worker });
    const wait = (label: string) => {
      const waiting = newRun(context);
      report({ event: "waiting", label, run: waiting.run });
      return waiting.wanted;
    };
    return execute(program, {
      job: context,
      outer: context,
      children: new Map(),
      counter: { next: 0 },
      list: [],
      report,
      wait,
      ended,
    });
  };
  return {
    work({ worker: name, options, handlers, ...args }) {
      const onEvent = ({ type, ...more }: WorkerEvent): void =>
        say({ event: "told", worker: name, type, jobId: "job" in more ? more.job.id : undefined });
      const worker = new Worker(clientOf(args), { ...options, onEvent });
      for (const { queue, pattern, handlerTimeoutMs, weight, schedules, defined, echo, program, ask } of handlers) {
        if (pattern) {
          worker.handle({ pattern }, () => pattern, { weight });
          continue;
        }
        if (program) captureConsole();
        worker.handle(
          schedules || defined ? defineJob<unknown, unknown>(queue, { ...defined, schedule: schedules }) : queue,
          ask ? asking(name) : handler(name, echo, program),
          { handlerTimeoutMs, weight },
        );
      }
      workers.set(name, worker);
      worker.run().then(
        () => say({ event: "stopped", worker: name }),
        (error) => say({ event: "stopped", worker: name, error: described(error) }),
      );
    },
    handle: ({ worker, queue, echo }) => void workers.get(worker)?.handle(queue, handler(worker, echo)),
    stop: ({ worker }) => void workers.get(worker)?.stop(),
    finish: (args) => runOf(args).finish(args.outcome),
    checkpoint: (args) => runOf(args).context.checkpoint(givenValue(args)),
    progress: (args) => runOf(args).context.progress(givenValue(args)),
    charge: (args) => runOf(args).context.charge(args.limit, args.cost),
    usage: async (args) => ({ over: await runOf(args).context.usage(args.usage) }),
    commit: ({ run, ...commit }) =>
      run === undefined
        ? clientVerbs.commit(commit)
        : runOf({ run }).context.commit({ ...commit, jobs: commit.jobs?.map(newJob) }),
    block(args) {
      runOf(args);
      setImmediate(() => {
        while (existsSync(args.file));
      });
    },
  };
}
