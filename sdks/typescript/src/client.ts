import { AgentService } from "@corvo/gen/corvo/v1/agent_pb.js";
import { BudgetService } from "@corvo/gen/corvo/v1/budget_pb.js";
import { Access } from "./access.js";
import { backupBytes, type Restored, type RestoreOptions, restoreBytes } from "./admin.js";
import { AgentCalls } from "./agent-calls.js";
import { Batches } from "./batches.js";
import { Budgets } from "./budgets.js";
import type { CallOptions, ChangeOptions, ClientOptions } from "./client-options.js";
import { CorvoError, toCorvoError } from "./errors.js";
import { JobWaiters, resultOf } from "./finished.js";
import type { EnqueueOptions, JobDefinition, JobId } from "./job.js";
import { JobCalls } from "./job-calls.js";
import { lazyClient } from "./lazy.js";
import { seeing } from "./min-index.js";
import type { Connecting } from "./node-transport.js";
import { checkedMs, jitteredMs, pause } from "./retry.js";
import { Schedules } from "./schedules.js";
import { Search } from "./search.js";
import { validating } from "./validate-only.js";
import { type JobEvent, type JobInfo, jobEvent } from "./views.js";
import { Webhooks } from "./webhooks.js";

/** Of a client that shares the connection of another one. */
const derived = { node: undefined, onClose: undefined };

/** Corvo's API, typed. Calls that break are repeated; those that change something carry a request id, so that they take effect once. */
export class CorvoClient extends JobCalls {
  /** Many jobs: finding them, acting on them, why they fail. */
  readonly search: Search;
  /** Jobs at times. */
  readonly schedules: Schedules;
  /** Events for other systems. */
  readonly webhooks: Webhooks;
  /** Batches, chains, dependencies, children. */
  readonly batches: Batches;
  /** Iterations, replays and approval policies. */
  readonly agents: AgentCalls;
  /** Budgets and the usage ledger. */
  readonly budgets: Budgets;
  private accessCalls: Access | undefined;
  private waiters: JobWaiters | undefined;

  constructor(options: ClientOptions) {
    super(options);
    const { caller } = this;
    this.search = new Search(options, caller);
    this.schedules = new Schedules(options, caller);
    this.webhooks = new Webhooks(options, caller);
    this.batches = new Batches(options, caller);
    this.agents = new AgentCalls(lazyClient(AgentService, options.transport), caller);
    this.budgets = new Budgets(lazyClient(BudgetService, options.transport), caller);
  }

  /** @internal What a thread needs to open a connection of its own. */
  get connecting(): Connecting | undefined {
    return this.options.node?.connecting;
  }

  /**
   * The same client, but whatever changes something is only looked at: calls reject as they would, and else resolve with empty values
   * and nothing has changed. For checking before asking a person.
   */
  validateOnly(): CorvoClient {
    return new CorvoClient({
      ...this.options,
      transport: validating(this.options.transport),
      isDryRun: true,
      ...derived,
    });
  }

  /**
   * The same client, but its reads show nothing older than this log index: an answer waits for it up to 5 s and then rejects with the
   * reason `BEHIND`, which is tried again. For reading what another program has written: an answer of REST names its index in the header
   * `Corvo-Log-Index`, a page of a search in `logIndex`.
   */
  atLeast(minIndex: number): CorvoClient {
    return new CorvoClient({
      ...this.options,
      transport: seeing(this.options.transport, BigInt(minIndex)),
      ...derived,
    });
  }

  /** Keys, roles, namespaces, the audit log. */
  get access(): Access {
    this.accessCalls ??= new Access(
      this.options.transport,
      (o, call) => this.repeat(o, call),
      (o, call) => this.change(o, call),
    );
    return this.accessCalls;
  }

  /**
   * Resolves when a job has ended, with everything about it: look at `state` (`completed`, `dead` or `cancelled`), `result` and `errors`.
   * Rejects with reason `NOT_FOUND` when there is no such job, or none any more, and `CANCELLED` when the signal fires or the client is
   * closed. If the ID comes from `enqueue`, `result` has the type of the job's definition. It outlasts outages of the server. All who wait on one client share one stream of events.
   */
  finished<Result = unknown>(id: JobId<Result>, options: { signal?: AbortSignal } = {}): Promise<JobInfo<Result>> {
    this.waiters ??= new JobWaiters(this, this.life.signal);
    return this.waiters.finished(id, options.signal) as Promise<JobInfo<Result>>;
  }

  /**
   * Adds a job and waits for its end: what its handler returned. Rejects with reason `JOB_FAILED` when the job died or was cancelled, with its
   * last error as message, and `TIMEOUT` after `timeoutMs` (default: it waits as long as the job takes); the job goes on then.
   */
  async call<Payload, Result>(
    job: JobDefinition<Payload, Result, unknown> | string,
    payload: NoInfer<Payload>,
    options: EnqueueOptions & ChangeOptions = {},
  ): Promise<Result> {
    const { timeoutMs, ...others } = options;
    const late = timeoutMs === undefined ? undefined : AbortSignal.timeout(checkedMs("timeoutMs", timeoutMs));
    const signals = [options.signal, late].filter((one) => one !== undefined);
    const signal = signals.length > 1 ? AbortSignal.any(signals) : signals[0];
    try {
      const { id } = await this.enqueue(job, payload, { ...others, signal });
      return resultOf(await this.finished(id, { signal })) as Result;
    } catch (thrown) {
      if (!late?.aborted || options.signal?.aborted) throw thrown;
      const message = `the job has not ended after ${timeoutMs} ms`;
      throw new CorvoError(message, { code: "deadline_exceeded", reason: "TIMEOUT", cause: thrown });
    }
  }

  /** Everything the server holds as the bytes of one archive, made while it works. Write them to a file, one after the other. Admins only. */
  backup(): AsyncIterable<Uint8Array> {
    return backupBytes(this.rpc.admin);
  }

  /** Replaces everything that the server holds with an archive. Calls wait while it starts again. A damaged archive changes nothing. */
  restore(parts: AsyncIterable<Uint8Array>, options: RestoreOptions = {}): Promise<Restored> {
    return restoreBytes(this.rpc.admin, parts, options);
  }

  /** Events that are kept, oldest first. `next`: go on behind this one. `limit`: 1 to 1,000, default 100. */
  async events(
    filter: CallOptions & {
      after?: number;
      limit?: number;
      queues?: readonly string[];
      jobIds?: readonly string[];
      types?: readonly string[];
    } = {},
  ): Promise<{ events: JobEvent[]; next: number; newest: number }> {
    const request = {
      afterSeq: BigInt(filter.after ?? 0),
      limit: filter.limit ?? 100,
      queues: [...(filter.queues ?? [])],
      jobIds: [...(filter.jobIds ?? [])],
      types: [...(filter.types ?? [])],
    };
    const answer = await this.repeat(filter, (o) => this.rpc.events.listEvents(request, o));
    return { events: answer.events.map(jobEvent), next: Number(answer.nextAfterSeq), newest: Number(answer.lastSeq) };
  }

  /**
   * Events after a position, for ever: reconnects and resumes where it was. Ends when the loop is left, the signal fires or the client is
   * closed; throws when the server refuses.
   *
   * Events that this reader lost, because it was away or slow for too long, show as one event of type `gap`.
   *
   * @param filter Empty lists mean all. `after`: the last `seq` that was seen; default: from the oldest that is kept. `fromNow`: only what
   * happens from now on.
   */
  async *subscribe(
    filter: {
      queues?: readonly string[];
      jobIds?: readonly string[];
      types?: readonly string[];
      after?: number;
      fromNow?: boolean;
      signal?: AbortSignal;
    } = {},
  ): AsyncGenerator<JobEvent, void, undefined> {
    let lastEventId = BigInt(filter.after ?? 0);
    const { signal } = filter;
    for (let failures = 0; !signal?.aborted && !this.life.signal.aborted; ) {
      // The stream ends when the caller's signal fires or the client is closed.
      const stream = new AbortController();
      const end = (): void => stream.abort();
      signal?.addEventListener("abort", end);
      this.life.signal.addEventListener("abort", end);
      try {
        const request = {
          queues: [...(filter.queues ?? [])],
          jobIds: [...(filter.jobIds ?? [])],
          types: [...(filter.types ?? [])],
          lastEventId,
          fromNow: filter.fromNow ?? false,
        };
        for await (const event of this.rpc.worker.subscribe(request, { signal: stream.signal })) {
          failures = 0;
          if (event.seq === 0n) continue; // a sign of life
          lastEventId = event.seq;
          yield jobEvent(event);
        }
      } catch (thrown) {
        if (stream.signal.aborted) return;
        const error = toCorvoError(thrown);
        if (!error.retryable && !error.outcomeUnknown) throw error;
      } finally {
        signal?.removeEventListener("abort", end);
        this.life.signal.removeEventListener("abort", end);
      }
      await pause(jitteredMs(failures++, this.backoff), signal, this.life.signal);
    }
  }
}
