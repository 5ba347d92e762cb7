// The main loop of `corvo run`. It fetches jobs, starts one program for each, reports the outcomes and shuts down
// gracefully.

import { exitCodes, Failure, ServerError } from "../core/failure.js";
import type { ProgramEnd } from "../core/io.js";
import type { Session } from "../core/session.js";
import { shortDuration } from "../text/format.js";
import { objectFields, RawJson } from "../text/json.js";
import { Heartbeats, type WorkerCommand } from "./heartbeats.js";
import type { RunningJob, RunPlan } from "./plan.js";
import { isRetryable, retryMs, WorkerCalls } from "./worker-calls.js";

/** The pause after an empty fetch. A server that is stopping returns those immediately. */
const emptyMs = 50;
/** How long a program has to exit after SIGTERM, before it gets SIGKILL. */
const graceMs = 5_000;
/** The pause after this machine lacked the resources to start a program. */
const resourceBackoffMs = 1_000;
const errorLengthMax = 2_000;
/** Error codes that mean that this machine temporarily lacks the resources to start a program. */
const resourceErrors = new Set(["EAGAIN", "EMFILE", "ENFILE", "ENOMEM", "ETXTBSY"]);

/** A worker whose handler is a program. One fetch waits at a time, for as many jobs as can be started. */
export class JobRunner {
  private readonly running = new Map<string, RunningJob>();
  /**
   * Is aborted when fetching must stop because of Ctrl-C, an operator's command, or a program that no longer exists.
   */
  private readonly stop = new AbortController();
  private readonly calls: WorkerCalls;
  private readonly beats: Heartbeats;
  /** Is aborted when a job has finished or the operator's command has changed. */
  private changed = new AbortController();
  private order: WorkerCommand = "";
  private taken = 0;
  private givenUp = 0;
  private isOutOfResources = false;
  /** The error that made the worker stop early. */
  private fatalError: Failure | undefined;

  constructor(
    private readonly session: Session,
    private readonly plan: RunPlan,
  ) {
    this.calls = new WorkerCalls(session, plan, this.stop.signal);
    this.beats = new Heartbeats(session, plan, this.running, {
      ordered: (order) => this.applyCommand(order),
      lost: (id, why) => this.lose(id, why),
    });
  }

  async run(): Promise<number> {
    const { session, plan } = this;
    const interruption = session.io.interruption();
    interruption.addEventListener("abort", () => this.stop.abort());
    if (interruption.aborted) this.stop.abort();
    await this.beats.first();
    if (session.output === "table")
      session.success(
        `ready: ${plan.pattern ?? plan.queues.join(", ")}, ${plan.concurrency} at a time, worker ${plan.workerId}`,
      );
    const over = new AbortController();
    const beating = this.beats.run(over.signal);
    try {
      await this.fetchAndStart();
    } finally {
      await this.finish();
      over.abort();
      await beating;
      await this.beats.leave();
    }
    if (this.fatalError) throw this.fatalError;
    return this.givenUp === 0 ? exitCodes.ok : exitCodes.failed;
  }

  private async fetchAndStart(): Promise<void> {
    const { session, plan } = this;
    const stop = this.stop.signal;
    for (let failures = 0; !stop.aborted && this.taken < plan.limit; ) {
      const room = this.order === "" ? Math.min(plan.concurrency - this.running.size, plan.limit - this.taken) : 0;
      if (room <= 0) {
        await this.waitForChange(stop);
        continue;
      }
      if (this.isOutOfResources) await session.io.sleep(resourceBackoffMs, stop);
      this.isOutOfResources = false;
      try {
        const jobs = await this.calls.fetch(room);
        if (failures > 0) session.note("reconnected");
        failures = 0;
        for (const job of jobs) await this.take(job);
        if (jobs.length === 0) await session.io.sleep(emptyMs, stop);
      } catch (error) {
        // The server would reject it again.
        if (!isRetryable(error)) throw error;
        if (failures === 0) session.note(`${error.message}; trying again`);
        await session.io.sleep(retryMs(failures++), stop);
      }
    }
  }

  private async take(text: string): Promise<void> {
    const job = objectFields(text) ?? new Map<string, string>();
    const word = (name: string): string => String(JSON.parse(job.get(name) ?? '""'));
    const [id, queue, fence] = [word("job_id"), word("queue"), job.get("fence") ?? "0"];
    if (this.stop.signal.aborted) return await this.calls.release(id, fence);
    this.taken++;
    const program = await this.session.io.startProgram({
      command: this.plan.program,
      stdin: job.get("payload") ?? "{}",
      env: environmentOf(job, word),
      onStderr: (text) => this.session.io.stderr(text),
    });
    const running: RunningJob = {
      id,
      queue,
      fence,
      program,
      startedMs: this.session.io.nowMs(),
      lost: false,
      givenUp: false,
      mayRestart: Number(job.get("max_retries")) > 1 || (job.get("checkpoint") ?? "null") !== "null",
    };
    this.running.set(id, running);
    void this.settle(running);
  }

  /** Waits for the program and reports the result of the job. Never rejects. */
  private async settle(job: RunningJob): Promise<void> {
    try {
      const end = await job.program.ended.catch((error: NodeJS.ErrnoException) => error);
      if (job.lost) return;
      if (job.givenUp) await this.reportShutdown(job);
      else if (end instanceof Error) await this.notStarted(job, end);
      else if (end.code === 0) await this.ack(job, end);
      else await this.fail(job, end);
    } catch (error) {
      this.session.note(`job ${job.id}: ${(error as Error).message}`);
    } finally {
      if (job.givenUp) this.givenUp++;
      this.running.delete(job.id);
      this.changed.abort();
    }
  }

  /** Does not wait for an outage to end, because the lease expires by itself anyway. */
  private async reportShutdown(job: RunningJob): Promise<void> {
    if (job.mayRestart || (await this.calls.hasCheckpoint(job))) return await this.calls.release(job.id, job.fence);
    const error =
      "the worker shut down before the program finished, and a job with a single attempt is not started again; raise --shutdown-timeout or --max-retries";
    const request = { job_id: job.id, fence: new RawJson(job.fence), error, final: true };
    this.report(job, (await this.session.client.call("fail", request)).body.status ?? "failed", error);
  }

  private async ack(job: RunningJob, end: ProgramEnd): Promise<void> {
    if (end.stdout === undefined)
      this.session.note(`job ${job.id}: standard output exceeds 16 MiB, so it is not stored as the result`);
    try {
      await this.calls.ack(job, resultOf(end));
      this.report(job, "completed", "");
    } catch (error) {
      if (!(error instanceof ServerError)) throw error;
      const { exitCode, message } = error;
      if (exitCode === exitCodes.limit || exitCode === exitCodes.usage) {
        // Another attempt would repeat the program's work, and fail in the same way.
        const why = `its result was rejected: ${message}`;
        this.report(job, await this.calls.fail(job, why, message, true), why);
      } else if (exitCode === exitCodes.wrongState || exitCode === exitCodes.notFound)
        this.report(job, "lost", message);
      else throw error;
    }
  }

  private async fail(job: RunningJob, end: ProgramEnd): Promise<void> {
    const how = end.code === undefined ? `terminated by ${end.signal}` : `exit code ${end.code}`;
    const last = end.stderrTail.trimEnd().split("\n").at(-1)?.trim().slice(0, errorLengthMax);
    await this.failWith(job, last || how, `${how}\n${end.stderrTail}`, last ? `${how}: ${last}` : how);
  }

  private async failWith(job: RunningJob, error: string, backtrace: string, why = error): Promise<void> {
    this.report(job, await this.calls.fail(job, error, backtrace), why);
  }

  /**
   * A missing program or a lack of resources is not the job's fault: it is released, and the attempt does not count.
   */
  private async notStarted(job: RunningJob, error: NodeJS.ErrnoException): Promise<void> {
    const [program] = this.plan.program;
    if (error.code === "E2BIG")
      return await this.failWith(
        job,
        `${program} cannot be started: the job's tags and checkpoint are too large to pass in environment variables`,
        error.message,
      );
    if (resourceErrors.has(error.code ?? "")) {
      this.isOutOfResources = true;
      this.session.note(`${program} cannot be started now: ${error.message}`);
    } else {
      this.fatalError ??= new Failure(exitCodes.failed, `${program} cannot be started: ${error.message}`, {
        hint: "check that the program exists and that this user can execute it",
      });
      this.stop.abort();
    }
    await this.calls.release(job.id, job.fence);
  }

  private applyCommand(order: WorkerCommand): void {
    if (order === this.order || this.stop.signal.aborted) return;
    this.order = order;
    if (order === "") this.session.note("resumed: fetching jobs again");
    else if (order === "quiet")
      this.session.note(`quiet: not fetching new jobs until you run corvo worker resume ${this.plan.workerId}`);
    else {
      this.session.note("asked to stop: no longer fetching new jobs");
      this.stop.abort();
    }
    this.changed.abort();
  }

  private lose(id: string, why: string): void {
    const job = this.running.get(id);
    if (job === undefined || job.lost) return;
    job.lost = true;
    this.report(job, "lost", why);
    this.end(job);
  }

  /** Waits for running programs. After the timeout, they are killed and their jobs are released. */
  private async finish(): Promise<void> {
    const { io } = this.session;
    const stop = this.stop.signal;
    const deadline = new AbortController();
    const until = (): void => {
      const [count, time] = [this.running.size, shortDuration(this.plan.shutdownMs)];
      if (count > 0 && io.stderrIsTty)
        this.session.note(
          `stopping: waiting up to ${time} for running jobs (${count}); press Ctrl-C again to terminate them now`,
        );
      setTimeout(() => deadline.abort(), this.plan.shutdownMs).unref();
    };
    if (stop.aborted) until();
    else stop.addEventListener("abort", until, { once: true });
    while (this.running.size > 0 && !deadline.signal.aborted) await this.waitForChange(deadline.signal);
    for (const job of this.running.values()) {
      job.givenUp = true;
      this.end(job);
    }
    while (this.running.size > 0) await this.waitForChange();
  }

  private end({ program }: RunningJob): void {
    program.kill("SIGTERM");
    const timer = setTimeout(() => program.kill("SIGKILL"), graceMs);
    void program.ended.catch(() => undefined).then(() => clearTimeout(timer));
  }

  private async waitForChange(orThis?: AbortSignal): Promise<void> {
    const any = orThis === undefined ? this.changed.signal : AbortSignal.any([this.changed.signal, orThis]);
    await this.session.io.sleep(3_600_000, any);
    this.changed = new AbortController();
  }

  private report(job: RunningJob, outcome: string, why: string): void {
    const { session } = this;
    const ms = session.io.nowMs() - job.startedMs;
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
      why,
    ];
    session.line(words.filter((word) => word !== "").join("  "));
  }
}

/** Returns the environment variables that describe a job to its program. JSON values are passed unchanged. */
function environmentOf(job: ReadonlyMap<string, string>, word: (name: string) => string): Record<string, string> {
  return {
    CORVO_JOB_ID: word("job_id"),
    CORVO_QUEUE: word("queue"),
    CORVO_ATTEMPT: job.get("attempt") ?? "1",
    CORVO_MAX_RETRIES: job.get("max_retries") ?? "",
    CORVO_FENCE: job.get("fence") ?? "",
    CORVO_TAGS: job.get("tags") ?? "",
    CORVO_CHECKPOINT: job.get("checkpoint") ?? "",
  };
}

/** The unchanged standard output, if it is one JSON value. */
function resultOf({ stdout }: ProgramEnd): RawJson | undefined {
  const text = stdout?.trim();
  if (!text) return undefined;
  try {
    JSON.parse(text);
    return new RawJson(text);
  } catch {
    return undefined;
  }
}
