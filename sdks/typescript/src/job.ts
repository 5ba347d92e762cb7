import type { AgentLimits } from "./agent.js";
import { checkOptions, type OptionNames } from "./option-names.js";
import type { JobSchedule, ScheduleOptions } from "./schedules.js";
import type { SchemaInput, SchemaOutput, StandardSchema } from "./schema.js";

/**
 * A kind of job: which queue it goes to, what its payload and result are. Shared by those who add jobs and those who do them. `Received`: the
 * payload as handlers get it, which a schema may make from the one that was sent.
 */
export interface JobDefinition<Payload, Result = void, Received = Payload> {
  readonly queue: string;
  readonly options: EnqueueOptions;
  readonly schema?: StandardSchema<unknown, Received>;
  readonly schedules?: readonly JobSchedule<unknown>[];
  /** Types only; never present at run time. */
  readonly types?: { payload: Payload; result: Result };
}

/** A kind of job, or the name of a queue. */
export type AnyJob = JobDefinition<never, unknown, unknown> | JobDefinition<unknown, unknown, unknown> | string;

/** The ID of a job. It is a plain string that remembers the type of the job's result, for `finished` and `job`. */
export type JobId<Result = unknown> = string & { readonly resultType?: Result };

/** From the highest to the lowest. */
export type Priority = "critical" | "high" | "normal" | "3" | "4" | "5" | "6" | "7" | "8" | "9";

/** Options of one job. Durations are whole milliseconds or are rounded up to them. */
export interface EnqueueOptions {
  /** W3C trace context that the worker continues. Default: the active span's, where `@opentelemetry/api` is set up. */
  traceparent?: string;
  /** Default `normal`. */
  priority?: Priority;
  /** At most one live job per queue holds a key, 1 to 255 bytes: adding another answers with the holder. Default: not unique. */
  uniqueKey?: string;
  /** How long the key stays held after the job was completed, in seconds. Default 0. */
  uniquePeriodSeconds?: number;
  /**
   * Up to 255 bytes. For 24 hours, another enqueue with this key adds nothing and returns this job as a duplicate, even after
   * the job has finished. The key applies to all queues of the namespace. Default: none.
   */
  idempotencyKey?: string;
  /** An `http` or `https` URL that receives a POST when the job is completed, dead or cancelled. Default: none. */
  callbackUrl?: string;
  /** Records a job that another system has already processed. It is stored with this outcome, and no worker gets it. */
  ending?: { state: "completed" | "dead" | "cancelled"; result?: unknown; error?: string; attempts?: number };
  /** Attempts in total, at most 1,000,000. Default 3. */
  maxAttempts?: number;
  /**
   * How the wait grows from one failed attempt to the next. Default `equal_jitter`: a random time between half and all of the `exponential`
   * wait, so that jobs that failed together are not retried together. `full_jitter` waits between 0 and all of it.
   */
  backoff?: "equal_jitter" | "full_jitter" | "exponential" | "linear" | "fixed" | "none";
  /** Base of the back-off. Default 5,000. */
  backoffBaseMs?: number;
  /** Longest back-off; Infinity: no cap. Default 600,000. */
  backoffMaxMs?: number;
  /** Wait before the job can be fetched, up to 366 days, counted by the server's clock. Not with `scheduledAt`. Default 0. */
  delayMs?: number;
  /** Not before this time. Default: at once. */
  scheduledAt?: Date;
  /** The job dies unless it is fetched within this time. Default: never. */
  expireAfterMs?: number;
  /** Labels, at most 16 KiB as JSON. */
  tags?: Record<string, unknown>;
  /** What the first attempt finds as its checkpoint, at most 256 KiB as JSON. */
  checkpoint?: unknown;
  /** Id of the job that this one belongs to. */
  parentId?: string;
  /** Makes it an agent job, which is worked on in iterations: see `agent`. `{}`: one without limits. */
  agent?: AgentLimits;
  /** Steps that follow this job, each added when the one before is completed; this job is the first step. */
  chain?: ChainOptions;
  /** Ids of up to 1,000 jobs that must be completed before this one is handed out. A job that does not exist is rejected with `NOT_FOUND`. */
  dependsOn?: readonly string[];
  /** Counts a job in `dependsOn` as completed if it has already been deleted or purged. Default false. */
  ignoreMissingDependencies?: boolean;
  /** Open batch that this job joins (see `client.batches.create`). */
  batchId?: string;
}

export const enqueueOptionNames: OptionNames<EnqueueOptions> = {
  traceparent: true,
  priority: true,
  uniqueKey: true,
  uniquePeriodSeconds: true,
  idempotencyKey: true,
  callbackUrl: true,
  ending: true,
  maxAttempts: true,
  backoff: true,
  backoffBaseMs: true,
  backoffMaxMs: true,
  delayMs: true,
  scheduledAt: true,
  expireAfterMs: true,
  tags: true,
  checkpoint: true,
  parentId: true,
  agent: true,
  chain: true,
  dependsOn: true,
  ignoreMissingDependencies: true,
  batchId: true,
};

/** What follows the first step of a chain. */
export interface ChainOptions {
  /** The steps after the first. The server adds `previous_job_id` and `previous_result` to their payloads. */
  then: readonly FollowUp[];
  /** Added once if a step dies. The server adds `failed_job_id`, `failed_step` and `error` to its payload. */
  onFailure?: FollowUp;
  /** Added once, when the last step is completed or a step ends the chain. */
  onExit?: FollowUp;
}

/** The options that a job can have if the server adds it later. */
export const followUpOptions = [
  "priority",
  "maxAttempts",
  "backoff",
  "backoffBaseMs",
  "backoffMaxMs",
  "delayMs",
  "expireAfterMs",
  "tags",
  "agent",
] as const;
export type FollowUpOptions = Pick<EnqueueOptions, (typeof followUpOptions)[number]>;

declare const checkedPayload: unique symbol;

/**
 * A job that the server adds later: a step of a chain, or the callback of a batch. Write it as an object if `job` is the name
 * of a queue. For a job definition, use `followUp`, which checks the type of the payload.
 */
export type FollowUp = { payload?: unknown; options?: FollowUpOptions } & (
  | { job: string }
  | { job: AnyJob; readonly [checkedPayload]: true }
);

type AddedByChain = "previous_job_id" | "previous_result" | "failed_job_id" | "failed_step" | "error";
type OwnPayload<Payload> = Payload extends object
  ? keyof Payload & AddedByChain extends never
    ? Payload
    : Omit<Payload, AddedByChain> & Partial<Payload>
  : Payload;

/**
 * Makes a step of a chain or the callback of a batch from a job definition. The job gets the definition's options. You can
 * leave out the fields of the payload that a chain adds, such as `previous_result`.
 */
export function followUp<Payload>(
  job: JobDefinition<Payload, unknown, unknown>,
  payload: NoInfer<OwnPayload<Payload>>,
  options?: FollowUpOptions,
): FollowUp {
  return { job, payload, options } as FollowUp;
}

/**
 * Defines a kind of job once. `options` are the defaults of each job of this kind. With a `schema`, payloads are checked when they are sent, and
 * again when a worker gets them: handlers have what the schema makes of the JSON, for example dates. Without one, the payload must be what JSON
 * keeps: a type with a Date, Map, Set or bigint does not compile.
 */
export function defineJob<Schema extends StandardSchema, Result = unknown>(
  queue: string,
  options: EnqueueOptions & Scheduled<SchemaInput<Schema>> & { schema: Schema },
): JobDefinition<SchemaInput<Schema>, Result, SchemaOutput<Schema>>;
export function defineJob<Payload, Result = void>(
  queue: KeptByJson<Payload>,
  options?: EnqueueOptions & Scheduled<Payload> & { schema?: undefined },
): JobDefinition<Payload, Result>;
export function defineJob(
  queue: string,
  given: EnqueueOptions & Scheduled<unknown> & { schema?: StandardSchema } = {},
): JobDefinition<unknown, unknown> {
  checkOptions(`job "${queue}"`, given, { ...enqueueOptionNames, schema: true, schedule: true });
  const { schema, schedule, ...options } = given;
  const schedules = schedule && [schedule].flat();
  for (const one of schedules ?? []) checkOptions(`the schedule of job "${queue}"`, one, jobScheduleNames);
  return { queue: checkedQueue(queue), options, schema, ...(schedules && { schedules }) };
}

export const scheduleOptionNames: OptionNames<ScheduleOptions> = {
  timezone: true,
  overlap: true,
  catchUp: true,
  jitter: true,
  paused: true,
  description: true,
  job: true,
};
const jobScheduleNames: OptionNames<JobSchedule<unknown>> = {
  ...scheduleOptionNames,
  cron: true,
  payload: true,
  name: true,
};

interface Scheduled<Payload> {
  /** When this job runs by itself. Workers that handle the job and have the option `scheduleSet` declare it. Default: never. */
  schedule?: JobSchedule<NoInfer<Payload>> | readonly JobSchedule<NoInfer<Payload>>[];
}

type KeptByJson<Payload> =
  true extends Loses<Payload>
    ? "the payload has a Date, Map, Set or bigint, which JSON does not keep: give a schema that restores it"
    : string;

type Lost = Date | ReadonlyMap<unknown, unknown> | ReadonlySet<unknown> | bigint | symbol | ArrayBufferView;

/** True: JSON loses a part of it. Looks five levels deep, because a type can contain itself. */
type Loses<T, Depth extends 0[] = []> = Depth["length"] extends 5
  ? false
  : unknown extends T
    ? false
    : T extends Lost
      ? true
      : T extends readonly (infer Item)[]
        ? Loses<Item, [...Depth, 0]>
        : T extends object
          ? { [Key in keyof T]: Loses<T[Key], [...Depth, 0]> }[keyof T]
          : false;

/** The queue of a job definition or a queue's name; throws when it cannot be one. */
export function queueOf(job: AnyJob): string {
  return typeof job === "string" ? checkedQueue(job) : job.queue;
}

/** Throws if the text cannot be the name of a queue. The server would take `*` literally. */
export function checkedQueue(queue: string): string {
  if (queue.includes("*"))
    throw new RangeError(`queue "${queue}" contains "*": wildcards are not supported, so name each queue`);
  if (queue.length > 0 && queue.length <= 85) return queue; // a UTF-16 unit takes at most 3 bytes
  const bytes = new TextEncoder().encode(queue).length;
  if (bytes === 0 || bytes > 255)
    throw new RangeError(`a queue's name has 1 to 255 bytes, "${queue.slice(0, 40)}" has ${bytes}`);
  return queue;
}
