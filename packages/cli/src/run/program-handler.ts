// The handler of `corvo run` that starts a program for each job.

import { inspect } from "node:util";
import { type JobContext, outcome } from "@corvo/sdk";
import { traceHeaders } from "@corvo/server/trace-context";
import { exitCodes, Failure } from "../core/failure.js";
import type { ProgramCall, ProgramEnd, RunningProgram } from "../core/io.js";
import type { Session } from "../core/session.js";
import { passCheckpoint } from "./checkpoint-file.js";
import type { Pace } from "./pace.js";
import { type HandlerResult, resultOf } from "./result.js";
import type { JobHandler } from "./work.js";

/** How long a program has to exit after SIGTERM, before it gets SIGKILL. */
const killAfterMs = 5_000;
/** The worker keeps a job until its program has certainly been killed, and the program's children too. */
const graceMs = killAfterMs + 5_000;
const errorLengthMax = 2_000;
/** Error codes that mean that this machine temporarily lacks the resources to start a program. */
const resourceErrors = new Set(["EAGAIN", "EMFILE", "ENFILE", "ENOMEM", "ETXTBSY"]);

export function programHandler(session: Session, command: readonly string[]): JobHandler {
  async function handle(job: JobContext, pace: Pace): Promise<void> {
    const checkpoint = await passCheckpoint(job.checkpointJson).catch((error: Error) =>
      pace.notStarted(`cannot write a checkpoint to the temporary directory (TMPDIR): ${error.message}`),
    );
    await runProgram(job, pace, { ...environmentOf(job), ...checkpoint.env }).finally(checkpoint.remove);
  }

  async function runProgram(job: JobContext, pace: Pace, env: ProgramCall["env"]): Promise<void> {
    const call = { command, stdin: job.payloadJson || "{}", env, onStderr: session.io.stderr };
    const program = await session.io.startProgram(call).catch((error: NodeJS.ErrnoException) => {
      const why = `${command[0]} cannot be started`;
      if (resourceErrors.has(error.code ?? "")) pace.notStarted(`${why} now: ${error.message}`);
      const hint = "check that the program exists and that this user can execute it";
      if (error.code !== "E2BIG") pace.stop(new Failure(exitCodes.failed, `${why}: ${error.message}`, { hint }));
      pace.started(job); // This job is to blame, so it counts.
      throw `${why}: the job's tags and checkpoint are too large to pass in environment variables`;
    });
    pace.started(job);
    const end = await endOf(program, job.signal);
    const stop = job.signal.reason;
    // Many programs exit with 0 on SIGTERM, so a shutdown never completes a job.
    if (stop?.reason === "SHUTDOWN") {
      if (job.maxAttempts <= 1 && (await hasCheckpoint(session, job))) outcome.release();
      throw stop;
    }
    const { isJsonOutput, ...result } = resultOfProgram(end);
    // For the same reason, a program that was stopped has succeeded only if it has also printed JSON.
    if (end.code !== 0 || (stop && !isJsonOutput)) throw new ProgramError(end, stop?.message);
    outcome.complete(undefined, result);
  }
  return { handle, options: { stuckGraceMs: graceMs, shutdownGraceMs: graceMs } };
}

function resultOfProgram({ stdout }: ProgramEnd): HandlerResult {
  if (stdout === undefined) return { resultError: "The program's standard output exceeds 16 MiB." };
  return resultOf(stdout, "The program's standard output");
}

/** Returns the environment variables that describe a job to its program. JSON values are passed unchanged. */
function environmentOf(job: JobContext): Record<string, string> {
  const { traceparent, tracestate = "" } = traceHeaders(job.traceparent, job.tracestate);
  const lastAttempt = String(job.attempt + job.attemptsLeft);
  return {
    CORVO_JOB_ID: job.id,
    CORVO_STABLE_KEY: job.stableKey,
    CORVO_QUEUE: job.queue,
    CORVO_ATTEMPT: String(job.attempt),
    CORVO_MAX_ATTEMPTS: lastAttempt,
    CORVO_MAX_RETRIES: lastAttempt,
    CORVO_FENCE: String(job.fence),
    CORVO_TAGS: job.tagsJson,
    ...(traceparent && { TRACEPARENT: traceparent, TRACESTATE: tracestate }),
  };
}

/** Waits for a program, and terminates it when the signal is aborted. */
async function endOf(program: RunningProgram, signal: AbortSignal): Promise<ProgramEnd> {
  let timer: NodeJS.Timeout | undefined;
  const terminate = (): void => {
    program.kill("SIGTERM");
    timer = setTimeout(() => program.kill("SIGKILL"), killAfterMs);
  };
  if (signal.aborted) terminate();
  signal.addEventListener("abort", terminate);
  return await program.ended.finally(() => {
    signal.removeEventListener("abort", terminate);
    clearTimeout(timer);
  });
}

/** A program saves its checkpoint with a request of its own, of which the worker knows nothing. */
async function hasCheckpoint(session: Session, job: JobContext): Promise<boolean> {
  const signal = AbortSignal.timeout(2_000);
  const response = await session.client.call("getJob", { job_id: job.id }, { signal }).catch(() => undefined);
  return (response?.body.checkpoint ?? response?.body.encoded_checkpoint ?? null) !== null;
}

/** The worker stores an error's message, and its inspected form as the backtrace. The log shows it as a string. */
class ProgramError extends Error {
  private readonly backtrace: string;

  constructor({ code, signal, stderrTail }: ProgramEnd, stopReason: string | undefined) {
    const how = code === undefined ? `terminated by ${signal}` : `exit code ${code}`;
    const lastLine = stderrTail.trimEnd().split("\n").at(-1)?.trim().slice(0, errorLengthMax);
    super(stopReason || lastLine || how);
    this.name = this.message === how ? "" : how;
    this.backtrace = `${how}\n${stderrTail}`;
  }

  [inspect.custom](): string {
    return this.backtrace;
  }
}
