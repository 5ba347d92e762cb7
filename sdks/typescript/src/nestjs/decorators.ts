// The decorators for NestJS. They record a method's name on its class's prototype, and not on the function, so they also
// work if another decorator replaces that function.

import type { Handler, HandlerOptions, JobContext, JobDefinition, Worker, WorkerEvent } from "../index.js";

/** The payload that the handler of a job definition receives, for example `PayloadOf<typeof resize>`. */
export type PayloadOf<Job> = Job extends JobDefinition<unknown, unknown, infer Received> ? Received : never;

/** The worker's event of one type, for example `WorkerEventOf<"failed">`. */
export type WorkerEventOf<Type extends WorkerEvent["type"]> = Extract<WorkerEvent, { type: Type }>;

/** The options of `@JobHandler`, which include those of `worker.handle`. */
export interface JobHandlerOptions extends HandlerOptions {
  /** The worker that runs this handler, by its name in the module's option `workers`. Default: `default`. */
  worker?: string;
}

type HandledJob = Parameters<Worker["handle"]>[0];

/** A decorator that compiles only on a method with this signature. */
type DecoratorFor<Signature> = <Method extends Signature>(
  prototype: object,
  name: string | symbol,
  descriptor: TypedPropertyDescriptor<Method>,
) => void;

export type Decoration =
  { job: HandledJob; options: JobHandlerOptions } | { event: WorkerEvent["type"]; queue: string | undefined };

/** A decorated method of one provider. */
export interface DecoratedMethod {
  /** The names of the class and the method, for error messages. */
  label: string;
  decoration: Decoration;
  isSingleton: boolean;
  call(...args: [payload: unknown, context: JobContext] | [event: WorkerEvent]): unknown;
}

/**
 * Makes a provider's method the handler of a job definition. The method receives the payload and the `JobContext`, and
 * returns the job's result. It does not compile if its types differ from those of the definition.
 */
export function JobHandler<Payload, Result, Received>(
  job: JobDefinition<Payload, Result, Received>,
  options?: JobHandlerOptions,
): DecoratorFor<Handler<Received, Result>>;
/** Makes a provider's method the handler of jobs that have no definition, so the type of their payload is not checked. */
export function JobHandler(
  job: Exclude<HandledJob, { queue: string }>,
  options?: JobHandlerOptions,
): DecoratorFor<(payload: never, context: JobContext<never>) => unknown>;
export function JobHandler(job: HandledJob, options: JobHandlerOptions = {}): DecoratorFor<unknown> {
  if (job === undefined)
    throw new TypeError("The job of @JobHandler is undefined. Pass a job, and check its file for a circular import.");
  if (typeof options !== "object") throw new TypeError("@JobHandler needs parentheses. Write @JobHandler(job).");
  return decorator({ job, options });
}

/** Whether each type of event has a job. The compiler keeps this list complete. */
const hasJob: { [Type in WorkerEvent["type"]]: WorkerEventOf<Type> extends { job: unknown } ? true : false } = {
  started: true,
  acked: true,
  failed: true,
  fail_refused: true,
  asked_to_stop: true,
  lease_lost: true,
  ack_refused: true,
  stuck: true,
  given_up: true,
  flow_missing: true,
  released: true,
  suspended: true,
  cancelled: true,
  release_refused: true,
  blocked: false,
  ordered: false,
  connection_lost: false,
};

/**
 * Calls a provider's method for each event of this type from the application's workers. Pass a job definition or a
 * queue's name to receive only the events of its jobs. The application's shutdown waits for the method for up to the
 * default worker's `shutdownTimeoutMs`. The method's errors are logged. If several providers have the same method, only
 * the first one's is called.
 */
export function OnWorkerEvent<Type extends WorkerEvent["type"]>(
  type: Type,
  job?: WorkerEventOf<Type> extends { job: unknown } ? JobDefinition<unknown, unknown, unknown> | string : never,
): DecoratorFor<(event: WorkerEventOf<Type>) => unknown> {
  if ((type as string) === "completed") throw new TypeError('Invalid @OnWorkerEvent type "completed": use "acked".');
  if (!Object.hasOwn(hasJob, type))
    throw new TypeError(`Invalid @OnWorkerEvent type "${type}": use ${Object.keys(hasJob).join(", ")}.`);
  const queue = typeof job === "string" ? job : job?.queue;
  if (job !== undefined && !hasJob[type])
    throw new TypeError(`The event "${type}" has no job. Remove the second argument of @OnWorkerEvent.`);
  if (job !== undefined && (!queue || queue.includes("*")))
    throw new TypeError(
      "@OnWorkerEvent takes a job definition or one queue's name. For several queues, omit it and check event.job.queue.",
    );
  return decorator({ event: type, queue });
}

type Decorations = Map<string | symbol, Decoration[]>;

/** All copies of the SDK in a process share this key. */
const decorationsKey = Symbol.for("corvo.decorations");

const ownDecorations = (prototype: object): Decorations =>
  Object.getOwnPropertyDescriptor(prototype, decorationsKey)?.value ?? new Map();

function decorator(decoration: Decoration): DecoratorFor<unknown> {
  return (prototype, name) => {
    if (typeof prototype === "function")
      throw new TypeError("Put @JobHandler and @OnWorkerEvent on instance methods, not on a class or a static method.");
    const decorations = ownDecorations(prototype);
    decorations.set(name, [...(decorations.get(name) ?? []), decoration]);
    Object.defineProperty(prototype, decorationsKey, { value: decorations });
  };
}

/** Returns an object's decorations by method. A subclass inherits them, unless it decorates the same method again. */
export function decorationsOf(instance: unknown): Decorations {
  const prototype = typeof instance === "object" && instance !== null && Object.getPrototypeOf(instance);
  return new Map(prototype ? [...decorationsOf(prototype), ...ownDecorations(prototype)] : []);
}
