// `corvo wait` blocks until jobs reach a state. It asks the server with the long poll `AwaitJobs`.

import type { Job, Responses } from "@corvo/gen/corvo/rest-types.js";
import type { ApiResponse } from "../core/client.js";
import { type CommandSpec, flagValue } from "../core/command.js";
import { exitCodes, Failure } from "../core/failure.js";
import { failureText, type Session } from "../core/session.js";
import { jobIds, jobsNote } from "../input/jobs.js";
import { deadlineMs, jobStates, parseChoice } from "../input/values.js";
import { describeHold } from "../output/holds.js";
import { oneLine } from "../output/table.js";
import { elements, objectFields, unescapeHtmlCharacters } from "../text/json.js";

/** The most job IDs that one call takes. */
const groupSizeMax = 1_000;
const callMs = 10_000;
/** How long to pause while the server is unreachable. */
const retryMs = 1_000;
const finalStates: readonly string[] = ["completed", "dead", "cancelled"];

interface Waiting {
  ids: Set<string>;
  /** Prints a finished job, given as JSON. Returns false to use the default output instead. */
  print?(job: string): boolean;
  /** The state to wait for, or `finished` for any final state. */
  until: string;
  met: number;
  failures: Failure[];
  /** The notes about held and parked jobs that the user has already seen. */
  notes: Set<string>;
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
    return await waitFor(session, { ids: new Set(ids), until, met: 0, failures: [], notes: new Set() }, endMs);
  },
};

/** Waits until one job is completed. `timeout` is the unparsed value of the flag. */
export async function waitForCompletion(
  session: Session,
  id: string,
  timeout: string | undefined,
  print: (job: string) => boolean,
): Promise<number> {
  const waiting: Waiting = { ids: new Set([id]), until: "completed", met: 0, failures: [], notes: new Set(), print };
  return await waitFor(session, waiting, deadlineMs(session, timeout));
}

async function waitFor(session: Session, waiting: Waiting, endMs: number): Promise<number> {
  const interrupted = session.io.interruption();
  const failed = new AbortController();
  const signal = AbortSignal.any([interrupted, failed.signal]);
  const ids = [...waiting.ids];
  const groups: Promise<void>[] = [];
  for (let from = 0; from < ids.length; from += groupSizeMax)
    groups.push(waitForGroup(session, waiting, ids.slice(from, from + groupSizeMax), endMs, signal));
  await Promise.all(groups).finally(() => failed.abort());
  if (waiting.ids.size === 0) return outcome(waiting);
  return interrupted.aborted ? exitCodes.interrupted : timedOut(session, waiting);
}

/** Returns when each of the jobs has reached the state or no longer can, when the time is up, or at the signal. */
async function waitForGroup(session: Session, waiting: Waiting, ids: string[], endMs: number, signal: AbortSignal) {
  const wanted = waiting.until === "finished" ? [] : [waiting.until];
  // The first call does not wait, so that it tells a job that never existed from one that is deleted later.
  let timeoutMs = 0;
  // A job that is held or parked would end every call at once, so the call after such a response ignores these states.
  let needsPerson = false;
  for (let first = true; ids.length > 0 && !signal.aborted; first = false) {
    const states: string[] = needsPerson ? wanted : [...wanted, "held", "parked"];
    const request = { job_ids: ids, states, timeout_ms: timeoutMs };
    try {
      const response = await session.client.call("awaitJobs", request, { serverWaitMs: timeoutMs, signal });
      report(session, waiting, response, first);
      needsPerson = response.body.jobs.some(({ id }) => waiting.ids.has(id));
      ids = ids.filter((id) => waiting.ids.has(id));
      // A response has only as many jobs as fit, so more may be ready even if the time is up.
      if (response.body.jobs.length > 0 && !needsPerson) continue;
    } catch (error) {
      if (signal.aborted) return;
      // A restarting server comes back. A rejected request would be rejected again.
      if (first || !(error instanceof Failure) || error.exitCode !== exitCodes.unreachable) throw error;
      await session.io.sleep(Math.max(0, Math.min(retryMs, endMs - session.io.nowMs())), signal);
    } finally {
      timeoutMs = Math.max(0, Math.min(callMs, Math.ceil(endMs - session.io.nowMs())));
    }
    if (timeoutMs === 0) return;
  }
}

function report(session: Session, waiting: Waiting, response: ApiResponse<Responses["awaitJobs"]>, first: boolean) {
  for (const { job_id: id = "", reason, message = "" } of response.body.errors) {
    const gone = `job ${id} no longer exists: it was deleted, or purged after it finished`;
    if (reason !== "NOT_FOUND") reportFailure(session, waiting, id, new Failure(exitCodes.failed, message));
    else if (first) reportFailure(session, waiting, id, new Failure(exitCodes.notFound, message));
    else reportFailure(session, waiting, id, new Failure(exitCodes.notMet, gone));
  }
  // Parsing can change the numbers in payloads and results, so each job is printed from the response's text.
  const texts = elements(objectFields(response.text)?.get("jobs") ?? "[]") ?? [];
  for (const [at, job] of response.body.jobs.entries()) {
    const isFinal = finalStates.includes(job.state);
    reportNeedOfPerson(session, waiting, job);
    if (job.state === waiting.until || (waiting.until === "finished" && isFinal))
      reportSuccess(session, waiting, job, texts[at]);
    else if (isFinal) reportFailure(session, waiting, job.id, failureOf(job, waiting.until));
  }
}

/** A job that is held or parked is unfinished, so the wait goes on, although it needs a person. */
function reportNeedOfPerson(session: Session, { notes }: Waiting, { id, state, holds = [], errors }: Job): void {
  const news = state === "held" ? holds.map((hold) => `note: job ${id} is held\n${describeHold(id, hold)}`) : [];
  if (state === "parked") news.push(`note: job ${id} is parked: ${oneLine(errors?.at(-1)?.error ?? "")}`);
  for (const note of news) {
    if (!notes.has(note)) session.note(note);
    notes.add(note);
  }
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
