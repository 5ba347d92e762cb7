// `corvo enqueue` adds a job, creates a schedule for it, or adds it and waits for its result.

import { describeEnvelope } from "@corvo/protocol/encoded-values";
import { type CommandSpec, durationFlagMs, type Flags, flagValue, requestIdFlag } from "../core/command.js";
import { exitCodes, Failure, usageFailure } from "../core/failure.js";
import type { Session } from "../core/session.js";
import { jobFlags, putSchedule, readJob, scheduleFlags } from "../input/job-options.js";
import { rememberJob } from "../input/jobs.js";
import { camelCase, rejectTogether, timeFlag } from "../input/values.js";
import { objectFields, unescapeHtmlCharacters } from "../text/json.js";
import { waitForCompletion } from "./wait.js";

export const enqueue: CommandSpec = {
  name: "enqueue",
  args: "<queue> [payload]",
  usage: "[options] <queue> [payload | @file | -]",
  summary: "add a job to a queue",
  mutates: true,
  examples: [
    `corvo enqueue emails.send '{"to": "ada@example.com"}'`,
    "corvo enqueue emails.send @mail.json --priority high --tag tenant=acme",
    "corvo enqueue reports.build '{}' --delay 10m --max-attempts 5 --unique-key daily",
    `echo '{"n": 1}' | corvo enqueue imports - -o name`,
    "corvo enqueue emails.send '{}' --schedule '0 9 * * MON-FRI' --timezone Europe/Madrid",
    "corvo enqueue summarize '{}' --group acme --use tenant:acme --use tokens=1200 --time-limit 5m",
    "corvo enqueue reindex '{}' --sequence doc-7 --sequence-mode replace --delay 5s",
    "corvo enqueue ingest '{}' --chain clean,load --on-failure alarm",
    "corvo enqueue report --depends-on job_18a3f7c2e41b9a000000000c41",
    "corvo enqueue report '{}' --wait --timeout 1m",
  ],
  flags: [
    ...jobFlags,
    {
      flags: "--scheduled-at <time>",
      mayBeEmpty: true,
      description: "do not run the job before this time, for example 2026-05-01T09:30:00Z (default: now)",
    },
    {
      flags: "--delay <duration>",
      description: "wait this long before running the job, for example 10m (default: no delay)",
    },
    {
      flags: "--schedule <when>",
      description:
        "enqueue the job repeatedly, on a cron expression or an interval like '@every 5m'; with a timestamp, the job runs once at that time",
    },
    {
      flags: "--schedule-name <name>",
      description: "name of the schedule that --schedule creates (default: the queue name)",
    },
    ...scheduleFlags.specs,
    {
      flags: "--wait",
      description:
        "wait for the job to complete and print its result; use --timeout to limit the wait (default: no limit)",
    },
    requestIdFlag,
  ],
  notes: [
    "The payload is JSON, and Corvo stores it exactly as you typed it. Use @file to read it from a file, or - to read it from standard input. The default payload is {}.",
    "If the unique key is already in use, no job is added. You get the existing job's ID with the status duplicate.",
    "If --sequence-mode is replace or collect, Corvo can merge your payload into an existing job instead of adding a job. You then get that job's ID with the status merged. For collect, the payload must be a JSON array.",
    "With --wait, the exit code is 0 if the job completes, 9 if it ends up dead, cancelled or deleted, and 6 on timeout.",
  ],
  async run(session, [queue, payload], flags) {
    const [when, delay] = [flagValue(flags, "schedule"), flagValue(flags, "delay")];
    if (when !== undefined && !isTime(when)) return await enqueueOnSchedule(session, queue, payload, flags, when);
    const stray = ["schedule-name", "timezone", "overlap", "catch-up", "jitter"].find((name) => flags[camelCase(name)]);
    if (stray !== undefined) throw usageFailure(`--${stray} needs --schedule with a cron expression or an interval`);
    rejectTogether(flags, "schedule", "scheduled-at");
    const at = flagValue(flags, "scheduledAt") || when;
    if (at && delay !== undefined) throw usageFailure("--scheduled-at and --delay cannot be used together");
    const response = await session.client.call("enqueue", {
      ...(await readJob(session, queue, payload, flags)),
      scheduled_at: at ? timeFlag("--scheduled-at", at) : undefined,
      delay_ms: delay === undefined ? undefined : durationFlagMs("--delay", delay),
      request_id: flags.requestId,
    });
    const job = response.body;
    await rememberJob(session, job.job_id);
    const message =
      job.status === "merged"
        ? `No job was added: the request was merged into ${job.job_id}, the latest job of its sequence`
        : `Job enqueued: ${job.job_id} (status: ${job.status})`;
    if (flags.wait === true && !session.dryRun) return await printResult(session, job.job_id, message);
    if (session.outputJson) return session.indented(response.text);
    session.printChange(response, job.job_id, message);
  },
};

/** Implements `--wait`. Only the job's result goes to standard output, and the exit codes are those of `corvo wait`. */
async function printResult(session: Session, id: string, message: string): Promise<number> {
  session.note(message);
  return await waitForCompletion(session, id, session.flags.timeout, (job) => {
    const fields = objectFields(job);
    const result = fields?.get("result");
    const resultError = fields?.get("result_error");
    if (resultError !== undefined)
      throw new Failure(
        exitCodes.failed,
        `job ${id} completed, but its result could not be stored: ${JSON.parse(resultError)}`,
      );
    const encoded = fields?.get("encoded_result");
    if (encoded !== undefined) session.note(`note: the result is ${describeEnvelope(JSON.parse(encoded))}`);
    if (session.outputJson) session.indented(job);
    else if (session.output === "table" || session.output === "wide")
      session.line(result === undefined ? `Job ${id} completed` : unescapeHtmlCharacters(result));
    else return false;
    return true;
  });
}

/** Returns true if the value of `--schedule` is a timestamp instead of a cron expression. */
function isTime(when: string): boolean {
  return /^\d{4}-\d{2}-\d{2}([Tt ]|$)/.test(when);
}

async function enqueueOnSchedule(
  session: Session,
  queue: string,
  payload: string | undefined,
  flags: Flags,
  cron: string,
): Promise<void> {
  if (flags.wait === true)
    throw usageFailure("--schedule cannot be used with --wait, because a schedule enqueues its jobs later");
  if (flagValue(flags, "scheduledAt") || flagValue(flags, "delay") !== undefined)
    throw usageFailure("--schedule cannot be used with --scheduled-at or --delay");
  const name = flagValue(flags, "scheduleName") ?? queue;
  await putSchedule(session, flags, { name, cron, job: await readJob(session, queue, payload, flags) });
}
