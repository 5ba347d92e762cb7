// `corvo run` turns any program or web application into a worker. This file parses the flags. The worker in ../run is loaded on demand,
// because it contains the SDK.

import { type CommandSpec, durationFlagMs, type Flags, flagValue, flagValues } from "../core/command.js";
import { usageFailure } from "../core/failure.js";
import type { Session } from "../core/session.js";
import { rejectWildcard } from "../input/queues.js";
import { integerFlag } from "../input/values.js";
import { httpTargetOf } from "../run/http-target.js";
import type { RunPlan } from "../run/work.js";

export const run: CommandSpec = {
  name: "run",
  args: "[program...]",
  argsMayBeEmpty: ["program"],
  usage: "[options] -q <queue> (--url <url> | -- <program> [argument...])",
  summary: "run a program or call a URL for each job",
  mutatesWithoutDryRun: true,
  examples: [
    "corvo run -q emails.send -- ./send.sh",
    "corvo run -q emails.send -q emails.bulk -c 4 --lease 5m -- python3 send.py",
    "corvo run -q hello --limit 1 -- cat",
    "corvo run -q orders -c 50 --url https://shop.example.com/jobs --handler-timeout 60s",
  ],
  flags: [
    {
      flags: "-q, --queue <name>",
      description: "queue to fetch jobs from; repeat it to add queues with lower priority (required without --pattern)",
      repeated: true,
    },
    {
      flags: "--pattern <pattern>",
      description: "fetch from all matching queues, such as 'thumbnails.*', instead of naming them",
    },
    {
      flags: "-c, --concurrency <n>",
      description: "maximum number of jobs to run at once, from 1 to 512 (default: 1)",
    },
    {
      flags: "--lease <duration>",
      description:
        "lease duration, from 3s to 24h; leases are renewed automatically while the program runs (default: 60s)",
    },
    {
      flags: "--shutdown-timeout <duration>",
      description:
        "how long running jobs get to finish after SIGTERM or Ctrl-C (default: 30s, or the handler timeout with --url)",
    },
    { flags: "--limit <n>", description: "exit after this many jobs (default: no limit)" },
    { flags: "--worker <id>", description: "worker ID to report to the server (default: run@HOSTNAME:PID)" },
    { flags: "--url <url>", description: "send each job to this URL instead of starting a program" },
    {
      flags: "--handler-timeout <duration>",
      description: "the longest time for which the handler at --url can run, from 1s to 1h (default: 60s)",
    },
    {
      flags: "--headers <file>",
      description: "file with extra request headers for --url, one on each line; # starts a comment line",
    },
    {
      flags: "--encryption-keys <folder>",
      description: "decrypt jobs with the keys in this folder: files that are named by key ID, with 64 hex digits each",
    },
    {
      flags: "--encryption-key-id <id>",
      description: "ID of the key that encrypts results; {NAME} stands for the job's tag of that name",
    },
  ],
  notes: [
    "Your program runs in the current directory and receives the job's payload on standard input. Its environment contains CORVO_JOB_ID, CORVO_STABLE_KEY, CORVO_QUEUE, CORVO_ATTEMPT, CORVO_MAX_ATTEMPTS (also as CORVO_MAX_RETRIES), CORVO_FENCE and CORVO_TAGS, and TRACEPARENT and TRACESTATE if the job belongs to a trace. If the job has a checkpoint, CORVO_CHECKPOINT_FILE names a temporary file with it. One below 128 KiB is also in CORVO_CHECKPOINT.",
    "If the program exits with code 0, the job is completed. Its standard output becomes the job's result, as a string unless it is JSON. If that is larger than the server's --max-payload-size or not UTF-8, the job is completed without a result.",

    "Any other exit code fails the attempt. The last line of standard error becomes the error message, and the last 16 KiB become the backtrace.",
    "If the job reaches its time limit, is cancelled or is leased to another worker, the program receives SIGTERM, followed by SIGKILL 5 seconds later. After a time limit, exit code 0 completes the job only if the program has also printed a JSON result. After the program exits, any child processes get 2 seconds to finish writing output.",

    "On SIGTERM, Ctrl-C or corvo worker stop, the worker stops fetching and waits for running jobs. After --shutdown-timeout, it terminates the remaining programs and releases their jobs without using up an attempt. A job with a single attempt and no checkpoint becomes dead instead. The exit code is 0 if all jobs finished, and 1 otherwise.",
    "If corvo run itself is killed, its programs are terminated too, and their attempts fail when the leases expire.",

    "With --url, each job is a POST request that is signed with the secret in CORVO_PUSH_SECRET, as Standard Webhooks describes. A 2xx response completes the job, unless its body is an HTML page. Other responses fail the attempt. If no connection can be established, the job is released without using up an attempt.",
    "After a broken connection or a status above 500, the attempt fails only when --handler-timeout has passed, because the handler may still be running. For the same reason, a shutdown leaves open jobs to expire with their leases. Status 503 with Retry-After fails the attempt at once.",
  ],
  async run(session, program, flags) {
    const plan = planOf(session.io.hostname(), program, flags);
    if (flagValue(flags, "url") !== undefined) return await runWithUrl(session, plan, program, flags);
    if (program.length === 0)
      throw usageFailure('missing required argument "program"', "add a program after --, or pass --url");
    if (flagValue(flags, "handlerTimeout") !== undefined || flagValue(flags, "headers") !== undefined)
      throw usageFailure("--handler-timeout and --headers need --url");
    await requireProgram(session, program[0]);
    const { programHandler } = await import("../run/program-handler.js");
    const { work } = await import("../run/work.js");
    return await work(session, plan, programHandler(session, program));
  },
};

async function runWithUrl(session: Session, plan: RunPlan, program: readonly string[], flags: Flags): Promise<number> {
  if (program.length > 0) throw usageFailure("--url cannot be combined with a program");
  if (flagValue(flags, "lease") !== undefined)
    throw usageFailure("--url cannot be combined with --lease", "the lease follows from --handler-timeout");
  const target = await httpTargetOf(session.io, flags);
  const shutdownMs = flagValue(flags, "shutdownTimeout") === undefined ? target.timeoutMs : plan.shutdownMs;
  const { httpHandler } = await import("../run/http-handler.js");
  const { work } = await import("../run/work.js");
  return await work(session, { ...plan, shutdownMs }, httpHandler(target));
}

/** Checks the program before fetching any job, so that jobs do not fail because of a mistyped path. */
async function requireProgram({ io }: Session, file: string): Promise<void> {
  if (await io.isProgram(file)) return;
  if (file.includes("/") && (await io.isFile(file)))
    throw usageFailure(`${file} is not executable`, `chmod +x ${file}`);
  let hint = "use a name from PATH, or a path like ./send.sh";
  if (/\s/.test(file)) hint = `to run a shell command, use: sh -c '${file}'`;
  else if (!file.includes("/") && (await io.isProgram(`./${file}`))) hint = `did you mean ./${file}?`;
  throw usageFailure(`cannot find the program "${file}"`, hint);
}

function planOf(host: string, program: readonly string[], flags: Flags): RunPlan {
  const queues = flagValues(flags, "queue");
  const pattern = flagValue(flags, "pattern");
  if (queues.length === 0 && pattern === undefined)
    throw usageFailure("--queue is required", `corvo run -q emails.send -- ${program.join(" ") || "./send.sh"}`);
  if (queues.length > 0 && pattern !== undefined) throw usageFailure("--queue cannot be combined with --pattern");
  queues.forEach(rejectWildcard);
  const limit = flagValue(flags, "limit");
  const lease = flagValue(flags, "lease") ?? "60s";
  const leaseMs = durationFlagMs("--lease", lease);
  if (leaseMs < 3000 || leaseMs > 86_400_000) throw usageFailure(`--lease "${lease}" must be between 3s and 24h`);
  const [folder, keyId] = [flagValue(flags, "encryptionKeys"), flagValue(flags, "encryptionKeyId")];
  if ((folder ?? keyId) !== undefined && !(folder && keyId))
    throw usageFailure("--encryption-keys and --encryption-key-id need each other");
  return {
    keys: folder && keyId ? { folder, keyId } : undefined,
    queues: [...new Set(queues)],
    pattern,
    concurrency: integerFlag("--concurrency", flagValue(flags, "concurrency") ?? "1", 1, 512),
    leaseSeconds: Math.ceil(leaseMs / 1000),
    shutdownMs: durationFlagMs("--shutdown-timeout", flagValue(flags, "shutdownTimeout") ?? "30s"),
    limit: limit === undefined ? Number.POSITIVE_INFINITY : integerFlag("--limit", limit, 1, 1_000_000_000),
    workerId: flagValue(flags, "worker") ?? `run@${host}:${process.pid}`,
    hostname: host,
  };
}
