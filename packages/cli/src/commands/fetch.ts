// `corvo job fetch` leases jobs like a worker does, and prints them with their fencing tokens.

import type { ApiResponse } from "../core/client.js";
import { type CommandSpec, durationFlagMs, type Flags, flagValue, requestIdFlag } from "../core/command.js";
import { exitCodes, ServerError, usageFailure } from "../core/failure.js";
import type { Session } from "../core/session.js";
import { closestQueue, listQueues, rejectWildcard } from "../input/queues.js";
import { type Column, printTable } from "../output/table.js";
import { attempts, shortDuration } from "../text/format.js";
import { elements, objectFields, unescapeHtmlCharacters } from "../text/json.js";

/** The longest time for which the server holds a fetch request open. */
const serverWaitMsMax = 60_000;
const serverWaitMsDefault = 30_000;
/** How long `--wait 0` waits for the response. Aborting sooner could abandon a job that the server has just leased. */
const grantMsMax = 5_000;

interface FetchPlan {
  queues: readonly string[];
  pattern: string | undefined;
  /** The maximum number of jobs. If it is undefined, the endpoint for a single job is used. */
  count: number | undefined;
  /** The lease duration. If it is undefined, the server's default of 60 seconds applies. */
  leaseSeconds: number | undefined;
  waitMs: number;
  workerId: string;
  hostname: string;
  requestId: string | undefined;
}

interface FetchedJob {
  /** The job exactly as the server sent it. */
  json: string;
  id: string;
  queue: string;
  fence: string;
  attempt: string;
  lease: string;
  payload: string;
}

export const fetch: CommandSpec = {
  name: "fetch",
  args: "[queue...]",
  usage: "[options] (<queue...> | --pattern <pattern>)",
  summary: "lease jobs from queues and print them with their fencing tokens",
  mutatesWithoutDryRun: true,
  examples: [
    "corvo job fetch emails.send",
    "corvo job fetch emails.send reports.build --count 10 --lease 5m --wait 0",
    "corvo job fetch emails.send -o json",
    "corvo job fetch emails.send -o name | corvo job ack -",
  ],
  flags: [
    {
      flags: "--pattern <pattern>",
      description: "fetch from all matching queues, such as 'thumbnails.*', instead of naming them",
    },
    { flags: "--count <n>", description: "maximum number of jobs to fetch, from 1 to 512 (default: 1)" },
    {
      flags: "--lease <duration>",
      description: "how long you have to finish the jobs before their leases expire, from 1s to 24h (default: 60s)",
    },
    {
      flags: "--wait <duration>",
      description: "how long to wait for a job, or 0 to return immediately (default: 30s)",
    },
    { flags: "--worker <id>", description: "worker ID to report to the server (default: cli@HOSTNAME)" },
    { flags: "--hostname <name>", description: "hostname to report to the server (default: this machine's hostname)" },
    requestIdFlag,
  ],
  notes: [
    "If you name several queues, jobs are taken from the first queue before the next.",
    "When you finish a job, pass its fencing token: corvo job ack JOB --fence N. The token stops you from completing a job that has since been leased to another worker.",
  ],
  async run(session, queues, flags) {
    const plan = fetchPlan(session, queues, flags);
    const response = await fetchWithin(session, plan);
    if (session.output === "json") {
      if (response) session.raw(response);
      else if (plan.count !== undefined) session.line('{"jobs":[]}');
    }
    const jobs = response ? jobsOf(response) : [];
    if (jobs.length === 0) return await printNothing(session, plan);
    if (session.output === "json") return;
    if (session.output === "ndjson" || session.output === "yaml") for (const job of jobs) session.item(job.json);
    else if (session.output === "name") for (const job of jobs) session.line(job.id);
    else {
      printTable(session, columns, jobs);
      if (session.io.stdoutIsTty)
        session.hint(
          `when done: corvo job ack ${jobs[0].id} --fence ${jobs[0].fence}   ·   corvo job fail ${jobs[0].id} "what went wrong" --fence ${jobs[0].fence}`,
        );
    }
  },
};

const columns: readonly Column<FetchedJob>[] = [
  { title: "JOB", value: (job) => job.id },
  { title: "FENCE", value: (job) => job.fence, right: true },
  { title: "QUEUE", value: (job) => job.queue },
  { title: "ATTEMPT", value: (job) => job.attempt, right: true },
  { title: "LEASE", value: (job) => job.lease, right: true },
  { title: "PAYLOAD", value: (job) => job.payload, cut: true },
];

function fetchPlan(session: Session, queues: readonly string[], flags: Flags): FetchPlan {
  queues.forEach(rejectWildcard);
  const pattern = flagValue(flags, "pattern");
  if (queues.length === 0 && pattern === undefined)
    throw usageFailure('missing required argument "queue"', "corvo job fetch --help");
  const count = flagValue(flags, "count");
  if (count !== undefined && !(/^[0-9]{1,3}$/.test(count) && Number(count) >= 1 && Number(count) <= 512))
    throw usageFailure(`--count "${count}" must be a number from 1 to 512`);
  const lease = flagValue(flags, "lease");
  const leaseMs = lease === undefined ? undefined : durationFlagMs("--lease", lease);
  if (leaseMs !== undefined && (leaseMs < 1000 || leaseMs > 86_400_000))
    throw usageFailure(`--lease "${lease}" must be between 1s and 24h`);
  const wait = flagValue(flags, "wait");
  return {
    queues,
    pattern,
    count: count === undefined ? undefined : Number(count),
    leaseSeconds: leaseMs === undefined ? undefined : Math.ceil(leaseMs / 1000),
    waitMs: wait === undefined ? serverWaitMsDefault : durationFlagMs("--wait", wait),
    workerId: flagValue(flags, "worker") ?? `cli@${session.io.hostname()}`,
    hostname: flagValue(flags, "hostname") ?? session.io.hostname(),
    requestId: flagValue(flags, "requestId"),
  };
}

/**
 * Waits for jobs as long as the user asked. In REST, one number sets both the lease and the server's wait, which is at
 * most 60 s. A longer wait therefore needs several polls, and a shorter wait aborts the poll. The loop counts polls
 * instead of measuring time, so that it does not spin if the server responds early, for example during a shutdown.
 */
async function fetchWithin(session: Session, plan: FetchPlan): Promise<ApiResponse | undefined> {
  const serverWaitMs =
    plan.leaseSeconds === undefined ? serverWaitMsDefault : Math.min(serverWaitMsMax, plan.leaseSeconds * 1000);
  const { queues, pattern, workerId, hostname, leaseSeconds, count, requestId } = plan;
  const request = {
    queues,
    pattern,
    worker_id: workerId,
    hostname,
    timeout: leaseSeconds,
    count,
    request_id: requestId,
  };
  const poll = (abortAfterMs?: number) =>
    session.client.poll(count === undefined ? "fetch" : "fetchBatch", request, { serverWaitMs }, abortAfterMs);
  if (plan.waitMs === 0) return (await hasPendingJobs(session, plan)) ? await poll(grantMsMax) : undefined;
  for (let leftMs = plan.waitMs; ; leftMs -= serverWaitMs) {
    if (leftMs < serverWaitMs) return await poll(leftMs);
    const response = (await poll())!;
    if (leftMs === serverWaitMs || jobsOf(response).length > 0) return response;
  }
}

/** True if a queue has a pending job, or if this key may not read queues. */
async function hasPendingJobs(session: Session, { queues, pattern }: FetchPlan): Promise<boolean> {
  try {
    return (await listQueues(session, pattern)).some(
      (queue) => (pattern !== undefined || queues.includes(queue.name)) && queue.pending > 0 && !queue.paused,
    );
  } catch (error) {
    if (error instanceof ServerError && error.exitCode === exitCodes.notAllowed) return true;
    throw error;
  }
}

function jobsOf(response: ApiResponse): FetchedJob[] {
  if (response.status === 204 || response.text.trim() === "") return [];
  const whole = objectFields(response.text);
  const list = whole?.get("jobs");
  const texts = list === undefined ? [response.text] : (elements(list) ?? []);
  return texts.map((job) => {
    const fields = objectFields(job) ?? new Map<string, string>();
    const string = (name: string) => String(JSON.parse(fields.get(name) ?? '""'));
    return {
      json: job,
      id: string("job_id"),
      queue: string("queue"),
      fence: fields.get("fence") ?? "-",
      attempt: attempts({ attempt: Number(fields.get("attempt")), max_retries: Number(fields.get("max_retries")) }),
      lease: `${fields.get("lease_duration") ?? "?"}s`,
      payload: unescapeHtmlCharacters(fields.get("payload") ?? ""),
    };
  });
}

async function printNothing(session: Session, plan: FetchPlan): Promise<void> {
  session.note(plan.waitMs === 0 ? "no job is waiting" : `no job arrived within ${shortDuration(plan.waitMs)}`);
  if (session.quiet || !session.io.stderrIsTty) return;
  for (const name of plan.queues) {
    const suggestion = await closestQueue(session, name);
    if (suggestion) session.hint(`queue "${name}" does not exist; did you mean "${suggestion}"?`);
  }
}
