// Job definitions, which tie a queue to its default options and to the types of its payload and result. Producers and
// workers share them, so that the compiler checks both sides.

import { checkOptions } from "../core/option-names.js";
import { checkedQueue } from "../gen/conversions.js";
import { checkedSize, encodeFlow, type FlowOptions, mergedFlow } from "./flow.js";
import { type EnqueueOptions, enqueueOptionNames, type FollowUpOptions } from "./job-options.gen.js";
import { type JobSchedule, jobScheduleNames } from "./schedule-options.js";
import { listSchema, type SchemaInput, type SchemaOutput, type StandardSchema } from "./schema.js";

/**
 * Describes a kind of job: its queue, its default options, and the types of its payload and result. Create it with
 * `defineJob`, and import it both where you enqueue jobs and where you handle them. `Received` is the payload's type
 * after a schema has parsed it.
 */
export interface JobDefinition<Payload, Result = void, Received = Payload> {
  readonly queue: string;
  readonly options: EnqueueOptions;
  readonly schema?: StandardSchema<unknown, Received>;
  readonly schedules?: readonly JobSchedule<unknown>[];
  /** @internal Returns the flow for a payload, from the options `flow` and `collect`. */
  readonly flowOf?: (payload: never) => FlowOptions | undefined;
  /** @internal The option `tags`, if it is a function. */
  readonly tagsOf?: (payload: never) => EnqueueOptions["tags"];
  /** Carries the types for the compiler. It does not exist at run time. */
  readonly types?: { payload: Payload; result: Result };
}

/** A job definition with the option `collect`. You enqueue single items, and the handler receives a list of them. */
export interface CollectingJobDefinition<Item, Result = void, ReceivedItem = Item>
  extends JobDefinition<Item, Result, ReceivedItem[]> {
  readonly collects: true;
}

/** The options of `defineJob`, which are the defaults for every job of this kind. */
export interface DefinitionOptions<Payload> extends Omit<EnqueueOptions, "flow" | "tags"> {
  /**
   * The job's limits, group and sequence, or a function that computes them from the payload that you pass to `enqueue`.
   *
   * @example flow: (doc) => ({ group: doc.org, limits: { tenant: { key: doc.org } } })
   */
  flow?: FlowOptions | ((payload: NoInfer<Payload>) => FlowOptions | undefined);
  /**
   * Labels for the job, or a function that computes them from the payload that you pass to `enqueue`. The tags of a call
   * are added to these.
   *
   * @example tags: (doc) => ({ customer: doc.org })
   */
  tags?: EnqueueOptions["tags"] | ((payload: NoInfer<Payload>) => EnqueueOptions["tags"]);
  /**
   * Runs this job on a recurring schedule. A worker that handles the job registers the schedule, and needs the option
   * `scheduleSet` for that.
   */
  schedule?: ScheduleOf<Payload> | readonly ScheduleOf<Payload>[];
}

/** A schedule needs a payload, unless the job takes none or accepts the default, which is an empty object. */
type ScheduleOf<Payload> = JobSchedule<NoInfer<Payload>> &
  (undefined extends Payload ? unknown : Record<string, never> extends Payload ? unknown : { payload: unknown });

/**
 * Collects the items that you enqueue into jobs. A job runs when it is full, or `delayMs` after its first item, and it
 * keeps the options of that first item.
 */
export interface CollectOptions<Item> {
  /** Items with the same key are collected together, and their jobs run one at a time, in order. */
  key: string | ((item: NoInfer<Item>) => string);
  /** The most items that one job collects, from 2 to 1,000. */
  size: number;
  /** Holds a job when it has failed for good, so that later items wait until you approve or reject it. Default: false. */
  holdOnFailure?: boolean;
}

/** A job definition, or the name of a queue. */
export type AnyJob = JobDefinition<never, unknown, unknown> | JobDefinition<unknown, unknown, unknown> | string;

declare const checkedPayload: unique symbol;

/**
 * The callback of a batch, which the server enqueues later. Write it as an object if `job` is the name of a queue. For a job
 * definition, use `followUp`, which checks the type of the payload.
 */
export type FollowUp = { payload?: unknown; options?: FollowUpOptions } & (
  | { job: string }
  | { job: AnyJob; readonly [checkedPayload]: true }
);

/** Makes the callback of a batch from a job definition. The job gets the definition's options. */
export function followUp<Payload>(
  job: JobDefinition<Payload, unknown, unknown>,
  payload: NoInfer<Payload>,
  options?: FollowUpOptions,
): FollowUp {
  return { job, payload, options } as FollowUp;
}

/**
 * Defines a kind of job whose payload is validated by a schema from Zod, Valibot or another Standard Schema library.
 * Enqueuing stores the schema's output as JSON, with its defaults filled in. The worker validates that JSON again, which
 * restores types such as `Date`, so a payload is rejected if the schema would change its own output. The other `options`
 * are the defaults for every job of this kind.
 *
 * Throws a `RangeError` for an invalid queue name, and a `TypeError` for an unknown option.
 */
export function defineJob<Schema extends StandardSchema, Result = unknown>(
  queue: JobName<unknown, Result>,
  options: DefinitionOptions<SchemaInput<Schema>> & { schema: Schema; collect?: undefined },
): JobDefinition<SchemaInput<Schema>, Result, SchemaOutput<Schema>>;
/** Defines a kind of job that collects items, each of which is validated by the schema. The handler gets a list. */
export function defineJob<Schema extends StandardSchema, Result = unknown>(
  queue: JobName<unknown, Result>,
  options: DefinitionOptions<SchemaInput<Schema>> & { schema: Schema; collect: CollectOptions<SchemaInput<Schema>> },
): CollectingJobDefinition<SchemaInput<Schema>, Result, SchemaOutput<Schema>>;
/**
 * Defines a kind of job that collects items. `enqueue` takes one item, and the handler gets a list of them.
 *
 * @example const digest = defineJob<Note>("digest", { collect: { key: (note) => note.to, size: 50 }, delayMs: 60_000 });
 */
export function defineJob<Item, Result = void>(
  queue: JobName<Item, Result>,
  options: DefinitionOptions<Item> & { schema?: undefined; collect: CollectOptions<Item> },
): CollectingJobDefinition<Item, Result>;
/**
 * Defines a kind of job: its queue, the types of its payload and result, and the default `options` for every such job.
 *
 * The payload must be plain JSON, so a type with a `Date`, `Map`, `Set` or `bigint` does not compile.
 * Throws a `RangeError` for an invalid queue name, and a `TypeError` for an unknown option.
 *
 * @example const resize = defineJob<{ image: string }, string>("resize", { maxAttempts: 5 });
 */
export function defineJob<Payload, Result = void>(
  queue: JobName<Payload, Result>,
  options?: DefinitionOptions<Payload> & { schema?: undefined; collect?: undefined },
): JobDefinition<Payload, Result>;
export function defineJob(
  queue: string,
  given: DefinitionOptions<unknown> & { schema?: StandardSchema; collect?: CollectOptions<unknown> } = {},
): JobDefinition<unknown, unknown> {
  checkOptions(`job "${queue}"`, given, { ...enqueueOptionNames, schema: true, schedule: true, collect: true });
  const { schema, schedule, flow, tags, collect, ...options } = given;
  const schedules = schedule && [schedule].flat();
  for (const one of schedules ?? []) checkOptions(`the schedule of job "${queue}"`, one, jobScheduleNames);
  if (flow && typeof flow !== "function") encodeFlow(flow);
  const flowOf = typeof flow === "function" ? flow : flow && (() => flow);
  return {
    queue: checkedQueue(queue),
    options,
    ...(typeof tags === "function" ? { tagsOf: tags } : tags && { options: { ...options, tags } }),
    schema: schema && collect ? listSchema(schema) : schema,
    ...(schedules && { schedules }),
    ...(collect ? { collects: true, flowOf: collecting(collect, flowOf) } : flowOf && { flowOf }),
  };
}

type FlowOf = JobDefinition<never>["flowOf"];

/** Adds the sequence that collects items to a definition's flow. */
function collecting(collect: CollectOptions<never>, flowOf: FlowOf): FlowOf {
  checkOptions("collect", collect, { key: true, size: true, holdOnFailure: true });
  const { key, holdOnFailure } = collect;
  if (!key) throw new TypeError("Invalid collect.key: use a string, or a function that returns the key of an item.");
  const size = checkedSize("collect.size", collect.size);
  return (item) => {
    const flow = flowOf?.(item);
    if (flow?.sequence)
      throw new RangeError("A job cannot have both collect and flow.sequence, because collect sets its sequence.");
    const sequence = {
      key: typeof key === "function" ? key(item) : key,
      mode: "collect",
      size,
      holdOnFailure,
    } as const;
    return mergedFlow(flow, { sequence });
  };
}

/**
 * The type of the name that `defineJob` takes. It is `string` if JSON can represent the payload and the result. Use it in
 * your own generic functions, so that the compiler checks the types of their callers.
 *
 * @example const define = <T>(name: JobName<T>) => defineJob<T>(name, { maxAttempts: 5 });
 */
export type JobName<Payload, Result = void> =
  true extends Loses<Payload>
    ? "JSON cannot represent the Date, Map, Set or bigint in this payload. Use a string or an array, or a schema for a Date."
    : true extends Loses<Result>
      ? "JSON cannot represent the Date, Map, Set or bigint in this result. Use a string or an array."
      : string;

type Lost = Date | ReadonlyMap<unknown, unknown> | ReadonlySet<unknown> | bigint | symbol | ArrayBufferView;

/** True if JSON cannot represent a part of the type. It checks five levels, because a type can contain itself. */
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
