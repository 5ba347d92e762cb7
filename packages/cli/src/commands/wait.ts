// `corvo wait` blocks until jobs reach a state. It polls the jobs, and uses the event stream, when available, to notice
// changes sooner.

import type { Job } from "@corvo/gen/corvo/rest-types.js";
import { type CommandSpec, flagValue } from "../core/command.js";
import { eventsOf, openEvents } from "../core/event-stream.js";
import { exitCodes, Failure, ServerError } from "../core/failure.js";
import { failureText, type Session } from "../core/session.js";
import { jobIds, jobsNote } from "../input/jobs.js";
import { deadlineMs, jobStates, parseChoice } from "../input/values.js";
import { describeHold } from "../output/holds.js";
import { oneLine } from "../output/table.js";
import { unescapeHtmlCharacters } from "../text/json.js";

/** The maximum number of jobs whose events are followed. If there are more, they are only polled. */
const followedMax = 50;
/** How often the jobs are polled, with and without a connected event stream. */
const pollMs = { followed: 5_000, alone: 1_000 };
const callsInFlight = 16;
const finalStates: readonly string[] = ["completed", "dead", "cancelled"];

interface Waiting {
  ids: Set<string>;
  /** Prints a finished job, given as JSON. Returns false to use the default output instead. */
  print?(job: string): boolean;
  /** The state to wait for, or `finished` for any final state. */
  until: string;
  met: number;
  failures: Failure[];
  /** The IDs of the holds that the user has already been told about. */
  reportedHolds: Set<string>;
  /** The IDs of the jobs that were parked when they were last checked. */
  parked: Set<string>;
}

export const wait: CommandSpec = {
  name: "wait",
  args: "<job...>",
  summary: "wait for jobs to complete or reach another state",
  examples: [
    "corvo wait job_18a3f7c2e41b9a000000000c41 --timeout 5m",
    "corvo wait job_18a3f7c2e41b9a000000000c41 --for finished -o json",
    "corvo enqueue reports.build -o name | corvo wait -",
  ],
  flags: [
    {
      flags: "--for <state>",
      description: "job state to wait for; use finished to accept completed, dead or cancelled (default: completed)",
    },
    {
      flags: "--timeout <duration>",
      description: "how long to wait, for example 5m; CORVO_TIMEOUT does not apply (default: no limit)",
    },
  ],
  notes: [
    "The exit code is 0 if all jobs reached the state, and 7 if only some did. It is 9 if a job can no longer reach the state because it is dead, cancelled or deleted. It is 6 on timeout, and 130 if you press Ctrl-C.",
    "With -o json, each job is printed on its own line when it reaches the state.",
    jobsNote,
  ],
  async run(session, args, flags) {
    const given = flagValue(flags, "for") ?? "completed";
    const until = parseChoice("--for", given, ["finished", ...jobStates]);
    const timeout = flagValue(flags, "timeout");
    const endMs = deadlineMs(session, timeout);
    const ids = await jobIds(session, args);
    const waiting: Waiting = {
      ids: new Set(ids),
      until,
      met: 0,
      failures: [],
      reportedHolds: new Set(),
      parked: new Set(),
    };
    return await waitFor(session, waiting, endMs);
  },
};

/** Waits until one job is completed. `timeout` is the unparsed value of the flag. */
export async function waitForCompletion(
  session: Session,
  id: string,
  timeout: string | undefined,
  print: (job: string) => boolean,
): Promise<number> {
  const endMs = deadlineMs(session, timeout);
  return await waitFor(
    session,
    {
      ids: new Set([id]),
      until: "completed",
      met: 0,
      failures: [],
      reportedHolds: new Set(),
      parked: new Set(),
      print,
    },
    endMs,
  );
}

async function waitFor(session: Session, waiting: Waiting, endMs: number): Promise<number> {
  const interrupted = session.io.interruption();
  const following = new AbortController();
  const changes = followChanges(session, [...waiting.ids], following.signal);
  try {
    for (let first = true; ; first = false) {
      await checkJobs(session, waiting, first);
      const left = endMs - session.io.nowMs();
      if (waiting.ids.size === 0) return outcome(waiting);
      if (left <= 0) return timedOut(session, waiting);
      if (interrupted.aborted) return exitCodes.interrupted;
      await changes.next(Math.min(left, changes.isConnected() ? pollMs.followed : pollMs.alone), interrupted);
    }
  } finally {
    following.abort();
  }
}

/** Checks all remaining jobs, and removes those that have reached the state or no longer can. */
async function checkJobs(session: Session, waiting: Waiting, first: boolean): Promise<void> {
  const ids = [...waiting.ids];
  for (let from = 0; from < ids.length; from += callsInFlight) {
    await Promise.all(ids.slice(from, from + callsInFlight).map((id) => checkJob(session, waiting, id, first)));
  }
}

async function checkJob(session: Session, waiting: Waiting, id: string, first: boolean): Promise<void> {
  let response: string;
  try {
    response = (await session.client.call("getJob", { job_id: id })).text;
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    // A restarting server comes back. A rejected request would be rejected again.
    if (error.exitCode === exitCodes.unreachable && !first) return;
    if (!(error instanceof ServerError) || error.status !== 404) throw error;
    return reportFailure(
      session,
      waiting,
      id,
      first
        ? error
        : new Failure(exitCodes.notMet, `job ${id} no longer exists: it was deleted, or purged after it finished`),
    );
  }
  const job = JSON.parse(response) as Job;
  if (job.state === "held") reportHolds(session, waiting, job);
  reportParking(session, waiting, job);
  if (job.state === waiting.until || (waiting.until === "finished" && finalStates.includes(job.state)))
    return reportSuccess(session, waiting, job, response);
  if (finalStates.includes(job.state)) return reportFailure(session, waiting, id, failureOf(job, waiting.until));
}

function reportHolds(session: Session, { reportedHolds }: Waiting, { id, holds = [] }: Job): void {
  for (const hold of holds) {
    if (!reportedHolds.has(hold.id)) session.note(`note: job ${id} is held\n${describeHold(id, hold)}`);
    reportedHolds.add(hold.id);
  }
}

/** A parked job is unfinished, so the wait goes on, although it needs a person. */
function reportParking(session: Session, { parked }: Waiting, { id, state, errors }: Job): void {
  if (state !== "parked") return void parked.delete(id);
  if (!parked.has(id)) session.note(`note: job ${id} is parked: ${oneLine(errors?.at(-1)?.error ?? "")}`);
  parked.add(id);
}

function reportSuccess(session: Session, waiting: Waiting, job: Job, response: string): void {
  waiting.ids.delete(job.id);
  waiting.met++;
  if (waiting.print?.(response)) return;
  if (session.item(unescapeHtmlCharacters(response))) return;
  if (session.output === "name") session.line(job.id);
  else session.success(`Job ${job.id} ${job.state}`);
}

function reportFailure(session: Session, waiting: Waiting, id: string, failure: Failure): void {
  waiting.ids.delete(id);
  waiting.failures.push(failure);
  session.io.stderr(failureText(failure, session.errorColors));
}

function failureOf(job: Job, until: string): Failure {
  const why = job.errors?.at(-1)?.error.split("\n")[0];
  return new Failure(exitCodes.notMet, `job ${job.id} is ${job.state}, not ${until}${why ? `: ${why}` : ""}`, {
    hint: `corvo inspect ${job.id}   ·   corvo retry ${job.id}`,
  });
}

function outcome({ met, failures }: Waiting): number {
  if (failures.length === 0) return exitCodes.ok;
  if (met > 0) return exitCodes.partly;
  return failures.every((one) => one.exitCode === failures[0].exitCode) ? failures[0].exitCode : exitCodes.notMet;
}

function timedOut(session: Session, waiting: Waiting): number {
  const [id] = waiting.ids;
  const who = waiting.ids.size === 1 ? `job ${id} is` : `${waiting.ids.size} jobs are`;
  session.io.stderr(
    failureText(
      new Failure(exitCodes.unreachable, `${who} still not ${waiting.until}`, {
        hint: `to find out why, run: corvo explain ${id}`,
      }),
      session.errorColors,
    ),
  );
  return waiting.met > 0 ? exitCodes.partly : exitCodes.unreachable;
}

interface ChangeSignal {
  /** Resolves after an event of one of the jobs, after the timeout, or at Ctrl-C. */
  next(ms: number, interrupted: AbortSignal): Promise<void>;
  /** Returns true while the event stream is connected, which allows slower polling. */
  isConnected(): boolean;
}

/**
 * Follows the events of the jobs. Without a stream (too many jobs, no permission, a broken connection), only polling
 * remains.
 */
function followChanges(session: Session, ids: readonly string[], signal: AbortSignal): ChangeSignal {
  let isConnected = false;
  let notify = (): void => {};
  let missed = false;
  const follow = async (): Promise<void> => {
    const stream = await openEvents(session.client, { from: "now", job_ids: ids.join(",") }, signal);
    isConnected = true;
    notify();
    missed = true;
    for await (const _ of eventsOf(stream)) {
      missed = true;
      notify();
    }
  };
  if (ids.length > 0 && ids.length <= followedMax) {
    // Whatever ended the stream, the jobs are polled anyway.
    follow()
      .catch(() => {})
      .finally(() => {
        isConnected = false;
      });
  }
  return {
    isConnected: () => isConnected,
    async next(ms, interrupted) {
      const over = new AbortController();
      notify = () => over.abort();
      if (missed) over.abort();
      missed = false;
      const any = AbortSignal.any([over.signal, interrupted]);
      await session.io.sleep(ms, any);
      notify = () => {};
      missed = false;
    },
  };
}
