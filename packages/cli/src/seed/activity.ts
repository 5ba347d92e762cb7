// Keeps the server of `corvo dev --seed` active with sample jobs and simulated workers.

import { setMaxListeners } from "node:events";
import { Failure, ServerError } from "../core/failure.js";
import type { Session } from "../core/session.js";
import { Seeder } from "./seeder.js";
import { summaryJob, summaryQueue } from "./steps.js";
import { startWorkflows, workflowQueues } from "./workflows.js";

/** The simulated load of one queue. */
interface Work {
  queue: string;
  /** Jobs added per second. */
  rate: number;
  workers: readonly string[];
  /** How long a job takes, in milliseconds. */
  runMs: readonly [shortest: number, longest: number];
  /** The share of attempts that fail, and a function that returns their error. */
  failures?: readonly [share: number, error: (n: number) => string];
  payload(n: number): Record<string, unknown>;
}

const invoices = "invoices.send";
const tenants = ["globex", "acme", "initech"];

const works: readonly Work[] = [
  {
    queue: "emails.send",
    rate: 0.7,
    workers: ["mail-1", "mail-2"],
    runMs: [200, 1500],
    failures: [0.06, (n) => `SMTP 451 try again later for user${n}@example.com`],
    payload: (n) => ({ to: `user${n}@example.com`, template: n % 3 ? "receipt" : "welcome" }),
  },
  {
    queue: "search.index",
    rate: 1,
    workers: ["index-1"],
    runMs: [20, 300],
    payload: (n) => ({ document: n, fields: ["title", "body"] }),
  },
  {
    queue: "media.transcode",
    rate: 0.1,
    workers: ["gpu-1", "gpu-2"],
    runMs: [3000, 12_000],
    failures: [0.1, () => "ffmpeg exited with code 1: no video stream"],
    payload: (n) => ({ file: `upload-${n}.mov`, to: "mp4" }),
  },
  {
    queue: invoices,
    rate: 0.1,
    workers: ["billing-1", "billing-2"],
    runMs: [20, 200],
    payload: (n) => ({ invoice: 1000 + n }),
  },
];

/**
 * The queues that share one worker, so that jobs run when the user approves or resumes them. `reports.generate` has no
 * worker.
 */
const otherQueues = [
  ...["agents.outreach", "agents.research", "agents.seed", "tools.fetch", "health.check", "maintenance"],
  ...["pipeline.transform", "pipeline.load", "pipeline.cleanup", "thumbnails", "thumbnails.done", "webhooks.out"],
  ...["orders.process", "orders.fulfil", "orders.pack", "documents.reindex", ...workflowQueues],
];

/** The server's clock while it is still in the past. */
export interface PastClock {
  readonly isInPast: boolean;
  nowMs(): number;
  moveTo(ms: number): void;
  catchUp(): void;
}

const minuteMs = 60_000;
export const historyMs = 60 * minuteMs;
/** The sample outage: how many jobs die in each of its minutes, and how many minutes ago it began. */
const outage = { deadPerMinute: [20, 45, 70, 75, 60, 30], minutesAgo: 24 };

interface Leased {
  job_id: string;
  fence?: number;
}

/**
 * Runs an hour of jobs while moving the server's clock to the present, so that the charts have something to show. It
 * includes an outage whose 300 dead jobs succeed when they are retried. Without a clock in the past, only the outage is
 * added. Returns the number of jobs.
 */
export async function seedHistory(session: Session, past: PastClock | undefined): Promise<number> {
  const seeder = new Seeder(session);
  let jobs = 0;
  try {
    if (!past?.isInPast) {
      for (const dead of outage.deadPerMinute) jobs += await failInvoices(seeder, jobs, dead);
      return jobs;
    }
    const firstMs = Math.floor(past.nowMs() / minuteMs) * minuteMs;
    for (let minute = 0; firstMs + minute * minuteMs < seeder.nowMs; minute++) {
      const startMs = firstMs + minute * minuteMs;
      past.moveTo(startMs);
      const dead = outage.deadPerMinute[minute - (60 - outage.minutesAgo)];
      if (dead !== undefined) jobs += await failInvoices(seeder, jobs, dead);
      jobs += await startWorkflows(seeder, minute);
      jobs += await runMinute(seeder, past, minute, jobs, Math.min(1, (seeder.nowMs - startMs) / minuteMs));
    }
    return jobs;
  } finally {
    past?.catchUp();
  }
}

async function lease(seeder: Seeder, queue: string, worker: string, count: number): Promise<Leased[]> {
  const request = { queues: [queue], worker_id: worker, hostname: `${worker}.example`, timeout: 60, count };
  return (await seeder.call("fetchBatch", request)).jobs ?? [];
}

const fail = (seeder: Seeder, { job_id: id, fence }: Leased, error: string, backtrace: string) =>
  seeder.call("fail", { job_id: id, fence, error, backtrace });

const complete = (seeder: Seeder, jobs: readonly Leased[]) =>
  seeder.call("ackBatch", { acks: jobs.map(({ job_id, fence }) => ({ job_id, fence, result: { ok: true } })) });

async function failInvoices(seeder: Seeder, first: number, count: number): Promise<number> {
  const jobs = Array.from({ length: count }, (_, i) => ({
    queue: invoices,
    payload: { invoice: first + i },
    tags: { tenant: "globex" },
    max_retries: 1,
  }));
  await seeder.call("enqueueBatch", { jobs });
  const leased = await lease(seeder, invoices, "billing-1", count);
  const error = "the tax service's certificate has expired";
  await Promise.all(leased.map((job) => fail(seeder, job, error, "at sign (invoice.ts:88)")));
  return count;
}

/**
 * Runs the jobs of one minute, in batches so that an hour takes only seconds. `first` numbers the payloads, and `share`
 * is the part of the minute that has already passed. Returns the number of jobs.
 */
async function runMinute(seeder: Seeder, past: PastClock, minute: number, first: number, share: number) {
  const load = 1 + 0.25 * Math.sin(minute / 6) + 0.1 * Math.sin(minute / 1.7);
  const counts = works.map(({ rate }) => Math.ceil(rate * 60 * share * load * (0.92 + 0.16 * Math.random())));
  const jobs = works.flatMap((work, i) => Array.from({ length: counts[i] }, (_, n) => sampleJob(work, first + n)));
  // The server checks its timers only once per second of real time, so a retry delay would slow down every minute.
  await seeder.call("enqueueBatch", { jobs: jobs.map((job) => ({ ...job, retry_backoff: "none" })) });

  const startMs = past.nowMs();
  const steps: { atMs: number; run(): Promise<unknown> }[] = [];
  for (const [i, { queue, workers, runMs, failures }] of works.entries()) {
    const worker = (attempt: number): string => workers[(minute + attempt) % workers.length];
    const fetchedMs = startMs + load * (10 + Math.random() * Math.min(runMs[0], 200));
    const endedMs = fetchedMs + runTime(runMs);
    // The current minute may not have enough time left for a retry.
    const failing = failures && share === 1 ? Math.round(counts[i] * failures[0] * 2 * Math.random()) : 0;
    let leased: Leased[] = [];
    const fetchStep = (atMs: number, attempt: number, count: number) => ({
      atMs,
      run: async () => (leased = await lease(seeder, queue, worker(attempt), count)),
    });
    const finish = () =>
      Promise.all([
        ...leased.slice(0, failing).map((job, n) => fail(seeder, job, failures![1](first + n), sampleBacktrace)),
        complete(seeder, leased.slice(failing)),
      ]);
    steps.push(fetchStep(fetchedMs, 1, counts[i]), { atMs: endedMs, run: finish });
    if (failing === 0) continue;
    const retriedMs = endedMs + 100;
    steps.push(fetchStep(retriedMs, 2, failing), {
      atMs: retriedMs + runTime(runMs),
      run: () => complete(seeder, leased),
    });
  }
  for (const { atMs, run } of steps.sort((a, b) => a.atMs - b.atMs)) {
    past.moveTo(atMs);
    await run();
  }
  return jobs.length;
}

const sampleBacktrace = "at work (worker.ts:41)";

function sampleJob({ queue, payload }: Work, n: number): Record<string, unknown> {
  const tags = { tenant: tenants[n % tenants.length] };
  return { queue, payload: payload(n), tags, retry_base_delay: "5s" };
}

/** A random duration within a range. Short ones are more likely. */
function runTime([shortest, longest]: Work["runMs"]): number {
  return shortest + Math.random() ** 2 * (longest - shortest);
}

/** Runs simulated producers and workers, until the signal is aborted or the server starts to require an API key. */
export async function keepBusy(session: Session, signal: AbortSignal): Promise<void> {
  setMaxListeners(0, signal); // each loop waits for it, and Node warns from the eleventh on
  const seeder = new Seeder(session);
  let needsKey = false;
  const forever = async (work: () => Promise<void>): Promise<void> => {
    while (!signal.aborted && !needsKey) {
      try {
        await work();
      } catch (error) {
        if (!(error instanceof Failure)) throw error;
        if (error instanceof ServerError && error.status === 401) {
          if (!needsKey)
            session.note("the server now needs a key, so the sample workers stop; start it again to get them back");
          needsKey = true;
        } else await session.io.sleep(1000, signal); // the server is busy, or stops
      }
    }
  };
  const loops = works.flatMap((work) => [
    forever(produce(seeder, session, work.rate, (n) => sampleJob(work, n), signal)),
    ...work.workers.map((worker) =>
      forever(() => handle(seeder, session, { ...work, queues: [work.queue] }, worker, signal)),
    ),
  ]);
  loops.push(forever(() => handle(seeder, session, { queues: otherQueues, runMs: [100, 600] }, "general-1", signal)));
  // These customers' jobs keep running while the backlog of the others waits for its limit.
  const summaries = { queues: [summaryQueue], runMs: [500, 3000] } as const;
  loops.push(
    forever(produce(seeder, session, 0.4, (n) => summaryJob(n % 2 ? "globex" : "umbrella", n), signal)),
    forever(() => handle(seeder, session, summaries, "summary-1", signal)),
  );
  await Promise.all(loops);
}

/** Returns a function that adds the next job, and then waits so that `rate` jobs are added per second. */
function produce(seeder: Seeder, session: Session, rate: number, jobOf: (n: number) => object, signal: AbortSignal) {
  let n = 0;
  return async (): Promise<void> => {
    n++;
    await seeder.enqueue(jobOf(n));
    await session.io.sleep((0.5 + Math.random()) * (1000 / rate), signal);
  };
}

async function handle(
  seeder: Seeder,
  session: Session,
  work: Pick<Work, "runMs" | "failures"> & { queues: readonly string[] },
  worker: string,
  signal: AbortSignal,
): Promise<void> {
  const response = await seeder.call("fetch", {
    queues: work.queues,
    worker_id: worker,
    hostname: `${worker}.example`,
    timeout: 30,
  });
  const { job_id: id, fence } = response;
  if (!id) return;
  await session.io.sleep(runTime(work.runMs), signal);
  if (signal.aborted) return;
  const [share, error] = work.failures ?? [0, () => ""];
  if (Math.random() < share)
    await seeder.call(
      "fail",
      { job_id: id, fence, error: error(Math.ceil(Math.random() * 1000)), backtrace: sampleBacktrace },
      true,
    );
  else await seeder.call("ack", { job_id: id, fence, result: { ok: true } }, true);
}
