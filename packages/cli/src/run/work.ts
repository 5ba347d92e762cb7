// Runs the SDK's worker for `corvo run`, and prints what happens to its jobs. The handler decides what a job does.

import {
  CorvoError,
  connect,
  type FetchedJob,
  type JobContext,
  Worker,
  type WorkerEvent,
  type WorkerOptions,
} from "@corvo/sdk";
import { exitCodes, ServerError, usageFailure } from "../core/failure.js";
import type { Session } from "../core/session.js";
import { shortDuration } from "../text/format.js";
import { codecOf, type KeyPlan } from "./encryption-keys.js";
import { Pace } from "./pace.js";

/** The parsed flags of `corvo run`. */
export interface RunPlan {
  queues: readonly string[];
  pattern?: string;
  concurrency: number;
  leaseSeconds: number;
  shutdownMs: number;
  /** The number of jobs after which the worker exits. */
  limit: number;
  workerId: string;
  hostname: string;
  keys?: KeyPlan;
}

/** What `corvo run` does with each job. */
export interface JobHandler {
  /** The options that the worker needs for this kind of handler. */
  options: WorkerOptions;
  /** Ends with an outcome or an error, like any handler of the SDK. It tells `pace` whether the work has started. */
  handle(job: JobContext, pace: Pace): Promise<void>;
}

/** Processes jobs until the worker is stopped, and returns the exit code. */
export async function work(session: Session, plan: RunPlan, handler: JobHandler): Promise<number> {
  const log = new RunLog(session, plan);
  const codec = plan.keys && (await codecOf(session.io, plan.keys));
  const client = connect({ ...(await session.client.connectOptions()), codec });
  try {
    const decoded = new WeakSet<FetchedJob>();
    const onEvent = (event: WorkerEvent): void => {
      if (event.type === "started") decoded.add(event.job);
      // A job that cannot be decoded fails without starting, but it has its line and counts towards the limit.
      if (event.type === "failed" && !decoded.has(event.job)) {
        log.print({ type: "started", job: event.job });
        pace.started(event.job);
        pace.ended(event.job);
      }
      log.print(event);
    };
    const worker = new Worker(client, {
      concurrency: plan.concurrency,
      leaseSeconds: plan.leaseSeconds,
      shutdownTimeoutMs: plan.shutdownMs,
      workerId: plan.workerId,
      hostname: plan.hostname,
      order: "strict",
      prefetch: 0,
      heartbeatThread: false,
      shutdownSignals: false,
      onEvent,
      ...handler.options,
    });
    const pace = new Pace(session, worker, plan.limit);
    let isCutOff = false;
    const attempt = async (job: JobContext): Promise<void> => {
      if (!("stepsCursor" in job && job.stepsCursor)) return await handler.handle(job, pace);
      // The job could not be completed, so each attempt would repeat the handler's work.
      pace.started(job);
      throw "corvo run cannot run steps, so this job needs the worker of an SDK";
    };
    const handle = (_payload: unknown, job: JobContext) =>
      attempt(job).finally(() => {
        isCutOff ||= job.signal.reason?.reason === "SHUTDOWN";
        pace.ended(job);
      });
    for (const queue of plan.pattern === undefined ? plan.queues : [{ pattern: plan.pattern }])
      worker.handle(queue, handle, { parsePayload: false });

    await requireServer(session);
    const interruption = session.io.interruption();
    if (interruption.aborted) return exitCodes.ok;
    interruption.addEventListener("abort", () => {
      log.stopping(pace.running);
      void worker.stop();
    });
    log.ready();
    await worker.run();
    if (pace.failure) throw pace.failure;
    return isCutOff || log.hasGivenUp ? exitCodes.failed : exitCodes.ok;
  } catch (error) {
    if (error instanceof RangeError) throw usageFailure(error.message);
    if (!(error instanceof CorvoError)) throw error;
    const { reason, message, field = "" } = error;
    const code = reason === "UNAUTHENTICATED" ? "UNAUTHORIZED" : reason;
    throw new ServerError({ status: 400, path: "", code, reason, message, field, retryAfterMs: undefined });
  } finally {
    client.close();
  }
}

/** The worker would retry for ever, but a wrong address or namespace is reported at once. A busy server is worth waiting for. */
async function requireServer(session: Session): Promise<void> {
  await session.client.call("heartbeat", { jobs: {} }).catch((error) => {
    if (!(error instanceof ServerError) || error.exitCode === exitCodes.notFound) throw error;
  });
}

/** Prints one line for each attempt to standard output, and notes about the worker to standard error. */
class RunLog {
  hasGivenUp = false;
  /** When each attempt began, until its line has been printed. */
  private readonly startedMs = new WeakMap<FetchedJob, number>();
  private outageNotedMs = Number.NEGATIVE_INFINITY;

  constructor(
    private readonly session: Session,
    private readonly plan: RunPlan,
  ) {}

  ready(): void {
    const { pattern, queues, concurrency, workerId } = this.plan;
    if (this.session.output === "table")
      this.session.success(`ready: ${pattern ?? queues.join(", ")}, ${concurrency} at a time, worker ${workerId}`);
  }

  stopping(running: number): void {
    const time = shortDuration(this.plan.shutdownMs);
    if (running > 0 && this.session.io.stderrIsTty)
      this.session.note(
        `stopping: waiting up to ${time} for running jobs (${running}); press Ctrl-C again to exit now`,
      );
  }

  print(event: WorkerEvent): void {
    const { session } = this;
    switch (event.type) {
      case "started":
        return void this.startedMs.set(event.job, session.io.nowMs());
      case "acked":
        return this.attempt(event.job, "completed", event.resultError);
      case "failed":
        return this.attempt(
          event.job,
          event.status,
          String(event.error instanceof CorvoError ? event.error.message : event.error),
        );
      case "ack_refused":
        return this.attempt(event.job, "lost", event.outcome.toLowerCase());
      case "asked_to_stop":
      case "lease_lost":
        // After a time limit, the handler's own outcome still counts.
        if (event.error.reason !== "TIMEOUT") this.attempt(event.job, "lost", event.error.message);
        return;
      case "released":
        return session.note(`job ${event.job.id} released`);
      case "fail_refused":
      case "release_refused":
        return session.note(`job ${event.job.id}: its outcome could not be reported: ${event.cause.message}`);
      case "given_up":
        this.hasGivenUp = true;
        return session.note(`job ${event.job.id} was not finished before the shutdown timeout`);
      case "ordered":
        if (event.order === "stop") return session.note("asked to stop: no longer fetching new jobs");
        if (event.order === "") return session.note("resumed: fetching jobs again");
        return session.note(`quiet: not fetching new jobs until you run corvo worker resume ${this.plan.workerId}`);
      case "connection_lost":
        if (session.io.nowMs() - this.outageNotedMs < 60_000) return;
        this.outageNotedMs = session.io.nowMs();
        return session.note(`${event.error.message}; trying again`);
    }
  }

  private attempt(job: FetchedJob, outcome: string, why = ""): void {
    const { session } = this;
    const startedMs = this.startedMs.get(job);
    if (startedMs === undefined) return;
    this.startedMs.delete(job);
    const ms = session.io.nowMs() - startedMs;
    if (session.output === "json" || session.output === "ndjson")
      return session.line(
        JSON.stringify({ job_id: job.id, queue: job.queue, outcome, ms: Math.round(ms), why: why || undefined }),
      );
    if (session.output === "name") return session.line(job.id);
    const time = new Date(session.io.nowMs()).toISOString();
    const paint = outcome === "completed" ? session.colors.green : session.colors.red;
    const words = [
      session.io.stdoutIsTty ? time.slice(11, 19) : time,
      paint(outcome.padEnd(9)),
      job.id,
      job.queue,
      shortDuration(ms),
      why.replace(/\s+/g, " "),
    ];
    session.line(words.filter((word) => word !== "").join("  "));
  }
}
