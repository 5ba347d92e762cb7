// The base of the client, which holds the transport and applies the retry policy to every call.

import type { DescService } from "@bufbuild/protobuf";
import { type Client, createClient, type CallOptions as WireOptions } from "@connectrpc/connect";
import { AdminService } from "@corvo/gen/corvo/v1/admin_pb.js";
import { BatchService } from "@corvo/gen/corvo/v1/batch_pb.js";
import { ClusterService } from "@corvo/gen/corvo/v1/cluster_pb.js";
import { EventService } from "@corvo/gen/corvo/v1/event_pb.js";
import { ExplainService } from "@corvo/gen/corvo/v1/explain_pb.js";
import { JobService } from "@corvo/gen/corvo/v1/job_pb.js";
import { QueueService } from "@corvo/gen/corvo/v1/queue_pb.js";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { type Caller, type CallOptions, newRequestId } from "../core/calls.js";
import type { Coder } from "../core/coder.js";
import { type CorvoError, cancelled } from "../core/errors.js";
import { checkOptions, type OptionNames } from "../core/option-names.js";
import { type Backoff, checkedMs, defaultBackoff, repeat } from "../core/retry.js";
import type { FrameRoutes } from "../transport/frames.js";
import type { ClientOptions, RetryOptions } from "./client-options.js";
import type { Enqueuer } from "./enqueuer.js";

export const retryOptionNames: OptionNames<RetryOptions> = { requestTimeoutMs: true, tries: true, backoff: true };
const clientOptionNames: OptionNames<ClientOptions> = {
  ...retryOptionNames,
  transport: true,
  node: true,
  coder: true,
  isDryRun: true,
  lenderLife: true,
  onClose: true,
};

/** The base of the client. It retries failed requests, and gives every request that changes something a request ID. */
export class Connection {
  /**
   * The generated RPC clients, for calls that the SDK has no method for. They do not retry, and they throw
   * `ConnectError`.
   */
  readonly rpc: {
    readonly worker: Client<typeof WorkerService>;
    readonly jobs: Client<typeof JobService>;
    readonly queues: Client<typeof QueueService>;
    readonly cluster: Client<typeof ClusterService>;
    readonly events: Client<typeof EventService>;
    readonly admin: Client<typeof AdminService>;
    readonly explain: Client<typeof ExplainService>;
    readonly batches: Client<typeof BatchService>;
  };
  readonly backoff: Backoff;
  protected readonly requestTimeoutMs: number;
  private readonly closing = new AbortController();
  /** Aborted when the client is closed. */
  protected readonly life: AbortSignal;
  /** Lets parts of the client, such as `schedules`, send requests with the same retry policy. */
  protected readonly caller: Caller = {
    stub: <Service extends DescService>(service: Service) => {
      if (!this.stubs.has(service)) this.stubs.set(service, createClient(service, this.options.transport));
      return this.stubs.get(service) as Client<Service>;
    },
    read: (options, call) => this.repeat(options, call),
    change: (options, call) => {
      const requestId = options.requestId ?? newRequestId();
      return this.repeat(options, (wireOptions) => call(wireOptions, requestId));
    },
  };
  private readonly stubs = new Map<DescService, unknown>();
  /** @internal Undefined unless the client has a codec. */
  readonly coder: Coder | undefined;
  /** @internal How a worker sends its frames. */
  readonly routes: FrameRoutes;
  /** @internal */
  protected readonly enqueuer: Enqueuer | undefined;
  protected readonly tries: number;
  /** @internal Until a call has ended, the address may be wrong, and the program should not be silent while it retries. */
  protected mayWarn = true;
  private readonly onRetry = ({ reason, message }: CorvoError): void => {
    if (this.mayWarn && reason === "UNAVAILABLE") this.options.node?.warn(`${message} The client keeps trying.`);
    this.mayWarn = false;
  };

  constructor(protected readonly options: ClientOptions) {
    checkOptions("CorvoClient", options, clientOptionNames);
    checkOptions("backoff", options.backoff, { baseMs: true, capMs: true });
    const { transport, lenderLife } = options;
    this.life = lenderLife ? AbortSignal.any([this.closing.signal, lenderLife]) : this.closing.signal;
    const { stub } = this.caller;
    this.coder = this.caller.coder = options.coder;
    this.rpc = {
      worker: stub(WorkerService),
      jobs: stub(JobService),
      queues: stub(QueueService),
      cluster: stub(ClusterService),
      events: stub(EventService),
      admin: stub(AdminService),
      explain: stub(ExplainService),
      batches: stub(BatchService),
    };
    this.requestTimeoutMs = checkedMs("requestTimeoutMs", options.requestTimeoutMs ?? 30_000);
    this.tries = options.tries ?? 30;
    this.backoff = {
      baseMs: checkedMs("backoff.baseMs", options.backoff?.baseMs ?? defaultBackoff.baseMs, 0),
      capMs: checkedMs("backoff.capMs", options.backoff?.capMs ?? defaultBackoff.capMs, 0),
    };
    if (!(this.tries >= 1)) throw new RangeError(`Invalid tries ${this.tries}: use 1 or more.`);
    this.routes = options.node?.routes ?? { transport };
    const { tries, backoff, onRetry } = this;
    this.enqueuer = options.node?.openEnqueuer({ tries, backoff, onRetry, closed: this.life });
  }

  /**
   * Closes the client's connections. Running and later calls reject with the reason `CANCELLED`. Stop your workers
   * first.
   */
  readonly close = (): void => {
    this.closing.abort(new Error("the client was closed"));
    this.options.onClose?.();
  };

  /** @internal A worker stops when its client is closed. */
  get closed(): boolean {
    return this.life.aborted;
  }

  /** Closes the client at the end of an `await using` block. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.close();
  }

  /** Returns the time limit of a call. */
  protected limitMs(given: number | undefined): number {
    return given === undefined ? this.requestTimeoutMs : checkedMs("requestTimeoutMs", given);
  }

  protected repeat<T>(
    { signal, requestTimeoutMs }: CallOptions,
    call: (options: WireOptions & { timeoutMs: number }) => Promise<T>,
  ): Promise<T> {
    if (this.life.aborted) return Promise.reject(cancelled(this.life.reason));
    const policy = {
      timeoutMs: this.limitMs(requestTimeoutMs),
      tries: this.tries,
      backoff: this.backoff,
      signal,
      closed: this.life,
    };
    if (!this.mayWarn) return repeat(call, policy);
    return repeat(call, { ...policy, onRetry: this.onRetry }).finally(() => (this.mayWarn = false));
  }
}
