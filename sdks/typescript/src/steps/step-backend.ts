// The requests for steps and output that all jobs of a worker share. They are retried through outages for as long as
// the worker runs, because lease timers are paused while the server is down.

import type { MessageInitShape } from "@bufbuild/protobuf";
import { type CallOptions, type Client, createClient } from "@connectrpc/connect";
import { type OutputChunkSchema, OutputService } from "@corvo/gen/corvo/v1/output_pb.js";
import {
  type ListStepsResponse,
  StepAction,
  StepService,
  type StepUpdateResult,
  type StepUpdateSchema,
} from "@corvo/gen/corvo/v1/step_pb.js";
import type { CorvoClient } from "../client/client.js";
import { CorvoError, isAboutContent, isLeaseLost, toCorvoError } from "../core/errors.js";
import { isUnencodable } from "../core/foreign-errors.js";
import { outsideOfJobs } from "../core/job-scope.js";
import { setTimeout } from "../core/real-timers.js";
import { jitteredMs, pause } from "../core/retry.js";
import { Batcher } from "../transport/batcher.js";
import { errorOf } from "../transport/frames.js";
import { RecordCache } from "./step-records.js";

export type Update = MessageInitShape<typeof StepUpdateSchema>;
type Chunk = MessageInitShape<typeof OutputChunkSchema>;

const requestTimeoutMs = 30_000;
const outputIntervalMs = 100;
/** How long a list of the server's features is good for. It grows when a cluster has been upgraded. */
const featuresMs = 10_000;

/** True if the server has no room for a write. */
export const isServerFull = ({ reason }: CorvoError): boolean => reason === "MEMORY_FULL" || reason === "DISK_FULL";

/** True if the same request may succeed soon. A full quota may need the slot of this job to drain. */
function isTransient(error: CorvoError): boolean {
  if (isServerFull(error) || error.reason === "QUOTA_EXCEEDED") return false;
  return error.retryable || error.outcomeUnknown || error.reason === "BEHIND" || error.code === "unauthenticated";
}

/** The error of an update that the server has rejected, with the action that it asks for. */
class Rejection extends CorvoError {
  constructor(
    error: CorvoError,
    readonly action: StepAction,
    retryAfterMs: number,
  ) {
    super(error.message, { ...error, retryAfterMs: retryAfterMs || undefined });
  }
}

/** Errors of a proxy and of whole requests have no action from the server, so their code decides. */
export function actionOf(error: CorvoError): StepAction {
  if (error instanceof Rejection) return error.action;
  if (isLeaseLost(error)) return StepAction.LEASE_LOST;
  return isAboutContent(error) ? StepAction.PARK : StepAction.UNSPECIFIED;
}

export class StepBackend {
  readonly cache = new RecordCache();
  /** How long an interrupted handler may take to return. A worker replaces the value for tests with its own option. */
  stuckGraceMs = 1_000;
  /** True once the worker has begun to shut down, after which no step's function starts. */
  isStopping = false;
  private readonly steps: Client<typeof StepService>;
  private readonly output: Client<typeof OutputService>;
  private readonly updates = new Batcher((updates: Update[]) =>
    this.request(async (options) => resultsFor(updates, await this.steps.writeSteps({ updates }, options))),
  );
  private readonly chunks = new Batcher((chunks: Chunk[]) =>
    this.request(async (options) => resultsFor(chunks, await this.output.appendOutput({ chunks }, options))),
  );
  private features: { list: Promise<string[]>; untilMs: number } | undefined;
  private readonly supported = new Set<string>();
  private readonly unflushed = new Set<{ flush(): unknown }>();

  constructor(
    readonly client: CorvoClient,
    /** Aborted when the worker has stopped. */
    private readonly stopped?: AbortSignal,
    private readonly onRetry?: (error: CorvoError, retryInMs: number) => void,
  ) {
    this.steps = createClient(StepService, client.routes.transport);
    this.output = createClient(OutputService, client.routes.transport);
  }

  /** Resolves with true if the server lists a feature. Never rejects. */
  async supports(feature: "hand_back" | "fingerprint_fields" | "step_traces"): Promise<boolean> {
    if (this.supported.has(feature)) return true;
    if (this.features === undefined || this.features.untilMs < performance.now()) {
      const info = this.request((options) => this.client.rpc.worker.getServerInfo({}, options));
      const list = info.then(({ features }) => features).catch(() => []);
      this.features = { list, untilMs: performance.now() + featuresMs };
    }
    for (const listed of await this.features.list) this.supported.add(listed);
    return this.supported.has(feature);
  }

  list(jobId: string, cursor: string): Promise<ListStepsResponse> {
    return this.request((options) => this.steps.listSteps({ jobId, cursor }, options));
  }

  /** Sends a job's update. If the server asks for it again, it is resent for as long as `isWanted` returns true. */
  write(update: Update, bytes: number, isWanted = () => true): Promise<StepUpdateResult> {
    const send = async () => {
      const result = await this.updates.submit(update, bytes);
      if (!result.error) return result;
      const error = errorOf(result.error);
      throw result.action ? new Rejection(error, result.action, result.retryAfterMs) : error;
    };
    const mayRetry = (error: CorvoError) =>
      error instanceof Rejection ? error.action === StepAction.RESEND : isTransient(error) || isServerFull(error);
    return this.retry(send, (error) => isWanted() && mayRetry(error));
  }

  append(chunk: Chunk, bytes: number): Promise<void> {
    const send = async () => {
      const { error } = await this.chunks.submit(chunk, bytes);
      if (error) throw errorOf(error);
    };
    return this.retry(send, isTransient);
  }

  /** Flushes a job's output within 100 ms. One timer serves all jobs, so that they share a request. */
  flushSoon(output: { flush(): unknown }): void {
    if (this.unflushed.size === 0) outsideOfJobs(() => setTimeout(() => this.flushAll(), outputIntervalMs).unref());
    this.unflushed.add(output);
  }

  private flushAll(): void {
    for (const output of this.unflushed) output.flush();
    this.unflushed.clear();
  }

  /** Makes a call, and repeats it through an outage. */
  request<T>(call: (options: CallOptions) => Promise<T>): Promise<T> {
    return this.retry(() => call({ signal: this.stopped, timeoutMs: requestTimeoutMs }), isTransient);
  }

  async retry<T>(call: () => Promise<T>, mayRetry: (error: CorvoError) => boolean): Promise<T> {
    for (let failures = 0; ; failures++) {
      try {
        return await call();
      } catch (thrown) {
        const error = toCorvoError(thrown, this.stopped);
        if (isUnencodable(error))
          throw new CorvoError(error.message, { code: "invalid_argument", reason: "INVALID_VALUE" });
        if (this.stopped?.aborted || this.client.closed || !mayRetry(error)) throw error;
        const retryInMs = Math.max(error.retryAfterMs ?? 0, jitteredMs(failures, this.client.backoff));
        this.onRetry?.(error, retryInMs);
        await pause(retryInMs, this.stopped);
      }
    }
  }
}

function resultsFor<Result>(sent: readonly unknown[], { results }: { results: Result[] }): Result[] {
  if (results.length === sent.length) return results;
  throw new CorvoError("The server's response is incomplete. A proxy may have cut it off.", {
    code: "unavailable",
    reason: "UNAVAILABLE",
  });
}
