// Runs the same request for several jobs concurrently, reports each outcome in order, and combines the outcomes into
// one exit code.

import { exitCodes, Failure, ServerError, usageFailure } from "../core/failure.js";
import { failureText, type Session } from "../core/session.js";

/** The number of concurrent requests. Results are still printed in the order of the jobs. */
const callsInFlight = 16;

/**
 * Calls `act` for each job. With one job, its failure is thrown. With several, each failure is printed and the others
 * continue; the exit code is 7 if some succeeded, otherwise that of the failures.
 */
export async function eachJob<T>(
  session: Session,
  ids: readonly string[],
  call: (id: string) => Promise<T>,
  report: (id: string, value: T) => unknown,
): Promise<number> {
  const failures: Failure[] = [];
  let done = 0;
  for (let from = 0; from < ids.length; from += callsInFlight) {
    const slice = ids.slice(from, from + callsInFlight);
    const outcomes = await Promise.all(slice.map((id) => attempt(session, id, call)));
    for (const [i, outcome] of outcomes.entries()) {
      if ("value" in outcome) {
        done++;
        await report(slice[i], outcome.value);
        continue;
      }
      if (ids.length === 1) throw outcome.failure;
      failures.push(outcome.failure);
      const { exitCode, message, detail, hint } = outcome.failure;
      const named = message.includes(slice[i]) ? message : `${slice[i]}: ${message}`;
      session.io.stderr(
        failureText(
          new Failure(exitCode, named, { detail, hint: ids.length > 3 ? undefined : hint }),
          session.errorColors,
        ),
      );
      // If the server is not reachable, the remaining calls would fail, too.
      if (exitCode === exitCodes.unreachable && !(outcome.failure instanceof ServerError))
        return done === 0 ? exitCode : exitCodes.partly;
    }
  }
  if (failures.length === 0) return exitCodes.ok;
  session.note(`${done} of ${ids.length} jobs done, ${failures.length} failed`);
  if (done > 0) return exitCodes.partly;
  return failures.every((f) => f.exitCode === failures[0].exitCode) ? failures[0].exitCode : exitCodes.failed;
}

/** Rejects a flag that makes sense for only one job, if the user has named several. */
export function onlyOneJob(ids: readonly string[], value: unknown, flag: string): void {
  if (value !== undefined && ids.length > 1)
    throw usageFailure(`${flag} works with only one job, but you passed ${ids.length}`);
}

type Attempt<T> = { value: T } | { failure: Failure };

async function attempt<T>(session: Session, id: string, call: (id: string) => Promise<T>): Promise<Attempt<T>> {
  try {
    return { value: await call(id) };
  } catch (error) {
    if (error instanceof ServerError) return { failure: await addStateHint(session, id, error) };
    if (error instanceof Failure) return { failure: error };
    throw error;
  }
}

/** The commands that are valid for a job in each state. */
const verbs: Readonly<Record<string, string>> = {
  pending: "fetch, cancel, hold, move, delete",
  active: "ack, fail, cancel, hold, move, delete",
  held: "approve, reject, move, delete",
  scheduled: "retry (runs it now), cancel, hold, move, delete",
  retrying: "retry (runs it now), cancel, hold, move, delete",
  waiting: "signal, cancel, hold, move, delete",
  rolling_back: "hold, cancel --force",
  parked: "retry, cancel, move, delete",
  completed: "retry, move, delete",
  dead: "retry, move, delete",
  cancelled: "retry, move, delete",
};

/** The options that a workflow's steps can rule out, or make necessary. */
const stepFields = ["as_new", "from_step", "skip_undo", "undo_anyway", "force"];

/** If the server rejected a request because of the job's state, adds a hint that lists the valid commands. */
async function addStateHint(session: Session, id: string, rejection: ServerError): Promise<Failure> {
  if (rejection.field === "hold_id" && rejection.exitCode === exitCodes.wrongState)
    return new Failure(rejection.exitCode, rejection.message, {
      hint: `to see what the job is waiting for now, and the --hold-id to pass, run: corvo explain ${id}`,
    });
  if (rejection.reason !== "WRONG_STATE") return rejection;
  if (stepFields.includes(rejection.field ?? ""))
    return new Failure(rejection.exitCode, rejection.message, {
      hint: `to list its steps, run: corvo job steps ${id}`,
    });
  // The list of commands below would recommend the retry of a child that the server has just rejected.
  if (rejection.field === "job_id")
    return new Failure(rejection.exitCode, rejection.message, {
      hint: `to see what you can do instead, run: corvo explain ${id}`,
    });
  try {
    const { state } = (await session.client.call("getJob", { job_id: id })).body;
    const hint = verbs[state] ? `the job is ${state}, so you can use: ${verbs[state]}` : rejection.hint;
    return new Failure(rejection.exitCode, rejection.message, { hint });
  } catch (error) {
    if (error instanceof Failure) return rejection;
    throw error;
  }
}
