// The flags for a new job and for a schedule, which `corvo enqueue` and `corvo schedule set` share. Every field of
// `EnqueueRequest` becomes a flag, unless this file omits it or gives it a friendlier form.

import { methods } from "@corvo/gen/corvo/cli.js";
import { parseDurationMs } from "@corvo/sdk/where";
import type { ApiRequest } from "../core/client.js";
import { type FlagSpec, type Flags, flagValue, flagValues } from "../core/command.js";
import { exitCodes, ServerError, usageFailure } from "../core/failure.js";
import type { Session } from "../core/session.js";
import { elements, encodeObject, objectFields, RawJson, rawFields } from "../text/json.js";
import { flowFlags, readFlow } from "./flow-options.js";
import { jobIds, lastJob } from "./jobs.js";
import { readJson, readJsonObject } from "./json-input.js";
import { RequestFlags } from "./request-flags.js";
import { integerFlag, parseTag, requireFlag } from "./values.js";

const payloadExample = `{"to": "ada@example.com"}`;

const optionFlags = new RequestFlags(methods.enqueue.fields, {
  omit: [
    ...["queue", "payload", "tags", "chain", "depends_on", "scheduled_at", "delay_ms", "flow"],
    // These fields repeat others in a different form, or are meant for SDKs and importers.
    ...["expire_after_ms", "retry_base_delay_ms", "retry_max_delay_ms", "chain_id", "chain_step", "chain_config"],
    ...["traceparent", "tracestate"],
  ],
  inline: { agent: "agent-" },
  overrides: {
    // Scripts written for Corvo 0.3 pass other priorities, which the server accepts with a warning.
    priority: { flag: "priority <name>", words: undefined, mayBeEmpty: true },
    "agent.iteration_timeout": { mayBeEmpty: true },
    // In Corvo 0.3, the default of this flag was -1, which means that it is not set.
    max_retries: {
      flag: "max-attempts",
      description: "total number of attempts, so 1 means no retries (default: the worker's, or else 3)",
      parse: (given, _, label) => (/^-\d+$/.test(given) ? undefined : integerFlag(label, given, 0, 1_000_000)),
    },
    unique_period: {
      kind: "seconds",
      description:
        "how long jobs with the same unique key are still skipped after this job completes, in seconds or as a duration like 1h (default: 0)",
    },
    retry_backoff: {
      flag: "backoff <name>",
      description:
        "how the delay between retries grows: exponential, linear, fixed, none, full_jitter or equal_jitter (default: exponential)",
    },
    retry_base_delay: "backoff-base",
    retry_max_delay: {
      flag: "backoff-max",
      description:
        "longest delay between two attempts, or 0s for no limit (default: 10m, or no limit if --backoff-base is longer than that)",
    },
    parent_id: {
      flag: "parent-id <job>",
      mayBeEmpty: true,
      parse: (given, session) => (given === "@last" ? lastJob(session) : given),
    },
    "agent.max_iterations": {
      description:
        "run the job as an AI agent loop, and hold it for approval after this many iterations (default: no limit)",
    },
    "agent.max_cost_usd": {
      description:
        "run the job as an AI agent loop, and hold it for approval once it has cost more than this many US dollars (default: no limit)",
    },
    time_limit_ms: {
      description: "stop an attempt that runs longer than this, for example 5m; the maximum is 24h (default: no limit)",
    },
    creator: { description: "record yourself as the job's creator; pass the caller_id from corvo whoami -o json" },
    batch_id: { flag: "batch", description: "add the job to this open batch (see corvo batch create)" },
    ignore_missing_dependencies: { description: "treat dependencies that were already deleted or purged as completed" },
  },
});

export const jobFlags: readonly FlagSpec[] = [
  ...optionFlags.specs,
  ...flowFlags,
  { flags: "--tag <key=value>", description: "tag to attach to the job (can be repeated)", repeated: true },
  { flags: "--tags <json>", mayBeEmpty: true, description: "tags to attach to the job, as a JSON object" },
  {
    flags: "--depends-on <job>",
    description: "ID of a job that must complete before this job runs (can be repeated)",
    repeated: true,
  },
  {
    flags: "--chain <queues>",
    description:
      "queues in which to run follow-up jobs, one after another, once this job completes, for example resize,upload. To give those jobs payloads, pass a JSON object or @file instead. Its steps field lists each job's queue and payload, and starts with an entry that names only this job's queue",
  },
  {
    flags: "--on-failure <queue>",
    description: "with --chain, enqueue a job in this queue if a step runs out of attempts",
  },
  { flags: "--on-exit <queue>", description: "with --chain, enqueue a job in this queue when the chain finishes" },
];

/** Builds the request for a new job from `jobFlags`. */
export async function readJob(session: Session, queue: string, payload: string | undefined, flags: Flags) {
  if (flags.timeout !== undefined && flags.wait !== true)
    throw usageFailure(
      "--timeout does not limit the job",
      "use --time-limit to limit each attempt, or CORVO_TIMEOUT to limit the wait for the server's response",
    );
  requireFlag(flags, "unique-key", "unique-period");
  requireFlag(flags, "depends-on", "ignore-missing-dependencies");
  const options = await optionFlags.read(session, flags);
  rejectZero("--expire-after", parseDurationMs(String(options.expire_after)));
  rejectZero("--time-limit", Number(options.time_limit_ms));
  // Scripts written for Corvo 0.3 pass limits of 0 for an ordinary job, which must not make it an agent job.
  if (!Object.values(options.agent ?? {}).some(Boolean)) options.agent = undefined;
  const dependencies = flagValues(flags, "dependsOn");
  return {
    queue,
    payload: payload === undefined ? undefined : await readJson(session.io, "payload", payload, payloadExample),
    ...options,
    ...backoffMaxFor(options),
    tags: await readTags(session, flags),
    depends_on: dependencies.length > 0 ? await jobIds(session, dependencies) : undefined,
    chain: await readChain(session, queue, flags),
    flow: readFlow(flags),
  };
}

/** The server reads 0 as no limit, but a script that has computed it means that no time is left. */
function rejectZero(flag: string, ms: number | undefined): void {
  if (ms === 0)
    throw usageFailure(
      `${flag} must be more than 0`,
      "skip a job that has no time left, or omit the flag for no limit",
    );
}

/** Turns off the server's default maximum of 10 minutes if it would shorten even the first delay. */
function backoffMaxFor(options: Record<string, unknown>): { retry_max_delay: string } | undefined {
  if (options.retry_max_delay || Number(options.retry_max_delay_ms) > 0) return undefined;
  const baseMs = Number(options.retry_base_delay_ms) || parseDurationMs(String(options.retry_base_delay));
  return Number(baseMs) > 600_000 ? { retry_max_delay: "0s" } : undefined;
}

/** Applies `backoffMaxFor` to each step of a chain. Payloads stay as they were typed. */
function withBackoffMax(chain: RawJson): RawJson {
  if (!chain.text.includes("retry_base_delay")) return chain;
  const step = (text: string) => {
    const options = objectFields(text)?.get("options") ?? "{}";
    const max = backoffMaxFor(JSON.parse(options) ?? {});
    return max ? { ...rawFields(text), options: { ...rawFields(options), ...max } } : new RawJson(text);
  };
  const fields = [...objectFields(chain.text)!].map(([name, text]) => [name, elements(text)?.map(step) ?? step(text)]);
  return new RawJson(encodeObject(Object.fromEntries(fields)));
}

/** Combines `--tags` and `--tag`. If both set the same key, `--tag` wins. */
async function readTags(session: Session, flags: Flags): Promise<RawJson | undefined> {
  const given = flagValue(flags, "tags");
  const whole = given ? await readJsonObject(session.io, "--tags", given, `{"tenant": "acme"}`) : undefined;
  const pairs = flagValues(flags, "tag").map(parseTag);
  if (pairs.length === 0) return whole;
  return new RawJson(encodeObject({ ...rawFields(whole?.text ?? "{}"), ...Object.fromEntries(pairs) }));
}

/** Reads `--chain`, which is either a list of queues like `clean,load`, or a whole chain as JSON. */
async function readChain(session: Session, queue: string, flags: Flags): Promise<RawJson | undefined> {
  const given = flagValue(flags, "chain");
  const onFailure = flagValue(flags, "onFailure");
  const onExit = flagValue(flags, "onExit");
  requireFlag(flags, "chain", "on-failure", "on-exit");
  if (given === undefined) return undefined;
  if (/^\s*[{@-]/.test(given)) {
    if (onFailure || onExit)
      throw usageFailure("when --chain is JSON, set on_failure and on_exit in the JSON instead of using flags");
    const example = `{"steps": [{"queue": "${queue}"}, {"queue": "load"}]}`;
    return withBackoffMax(await readJsonObject(session.io, "--chain", given, example));
  }
  const then = given.split(",").map((name) => name.trim());
  if (then.includes(""))
    throw usageFailure(`--chain "${given}" has a step without a queue`, "for example --chain clean,load");
  const step = (name: string) => ({ queue: name });
  return new RawJson(
    JSON.stringify({
      steps: [queue, ...then].map(step),
      on_failure: onFailure ? step(onFailure) : undefined,
      on_exit: onExit ? step(onExit) : undefined,
    }),
  );
}

export const scheduleFlags = new RequestFlags(methods.putSchedule.fields, {
  omit: ["name", "cron", "job", "paused", "description"],
  overrides: {
    timezone: {
      flag: "timezone <name>",
      description: "time zone for the cron expression, for example Europe/Madrid (default: UTC)",
    },
    overlap: "overlap <policy>",
    catch_up: "catch-up <policy>",
  },
});

/** Returns what a schedule has of the settings that can be put, as JSON texts. A new schedule has none. */
async function currentSettings(session: Session, name: string): Promise<Record<string, RawJson>> {
  try {
    const { text } = await session.client.call("getSchedule", { name });
    const { timezone, overlap, catch_up, jitter, description, job, version } = rawFields(text);
    // With the version, the kept settings cannot overwrite a change that someone makes in between.
    return { timezone, overlap, catch_up, jitter, description, job, expected_version: version };
  } catch (error) {
    if (error instanceof ServerError && error.exitCode === exitCodes.notFound) return {};
    throw error;
  }
}

/** Puts the given settings over the kept ones. Those of the job, its flow and its agent are each kept separately. */
function merged(kept: Record<string, RawJson>, given: object): Record<string, unknown> {
  const all: Record<string, unknown> = { ...kept };
  for (const [name, value] of Object.entries(given)) {
    if (value === undefined) continue;
    const isNested = ["job", "flow", "agent"].includes(name) && kept[name] !== undefined;
    all[name] = isNested ? merged(rawFields(kept[name].text), value) : value;
    delete all[`${name}_ms`]; // A duration has two fields, and the one in milliseconds would win.
  }
  return all;
}

/** Creates or updates a schedule with the options in `scheduleFlags`, and says which of the two happened. */
export async function putSchedule(
  session: Session,
  flags: Flags,
  schedule: ApiRequest<"putSchedule"> & { name: string },
) {
  const given = { ...schedule, ...(await scheduleFlags.read(session, flags)), request_id: flags.requestId };
  const request = flags.reset ? given : merged(await currentSettings(session, schedule.name), given);
  const response = await session.client.call("putSchedule", request);
  const { name, cron } = schedule;
  session.printChange(response, name, `Schedule ${name} ${response.body.replaced ? "updated" : "created"}: ${cron}`);
}
