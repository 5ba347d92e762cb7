// The client that applications use. It inherits the calls of producers and workers from work-calls.ts and the generated
// administrative calls from client-base.gen.ts, and adds the calls that stream or that combine several requests.

import { eventTypes } from "@corvo/gen/corvo/event-types.js";
import { OutputService } from "@corvo/gen/corvo/v1/output_pb.js";
import { type StepRecord, StepService } from "@corvo/gen/corvo/v1/step_pb.js";
import { type CallOptions, type ChangeOptions, callOptionNames, changeOptionNames } from "../core/calls.js";
import type { JobName, Owner } from "../core/coder.js";
import type { JobId } from "../core/enqueued.js";
import { CorvoError, reportDamaged, toCorvoError } from "../core/errors.js";
import { jsonText } from "../core/json.js";
import { checkOptions } from "../core/option-names.js";
import { checkedMs, jitteredMs, pause } from "../core/retry.js";
import { checkedInteger, checkedList, checkedText, checkedType, checkedWord, notEmpty } from "../gen/conversions.js";
import { decodeEvent, decodeJobInfo, decodeRestored } from "../gen/converters.gen.js";
import type { EventType, JobEvent, JobInfo, Restored } from "../gen/types.gen.js";
import type { JobDefinition } from "../jobs/job.js";
import type { EnqueueOptions } from "../jobs/job-options.gen.js";
import { decodeOutputEntry, decodeSteps, type JobSteps, type OutputEntry } from "../jobs/job-records.js";
import { withMinIndex } from "../transport/min-index.js";
import type { Connecting } from "../transport/node-transport.js";
import { validating } from "../transport/validate-only.js";
import { Access, Batches, Budgets } from "./call-groups.js";
import { ClientBase } from "./client-base.gen.js";
import type { ClientOptions } from "./client-options.js";
import { JobWaiters, resultAtTimeout, resultOf } from "./finished.js";
import { Schedules } from "./schedules.js";
import { Search } from "./search.js";

/** The options of `client.restore`. */
export interface RestoreOptions {
  /** The ID of the cluster that the backup must come from, as 32 hexadecimal digits. By default any backup is accepted. */
  clusterId?: string;
  /** Verifies the backup and returns its summary without restoring it. */
  validateOnly?: boolean;
}

/** `jobs` reads this many jobs per request, because each can take 768 KiB with its payload, result and checkpoint. */
const jobsPerCall = 100;

/**
 * A client for the Corvo API. Create one with `connect` and share it across your application.
 *
 * The client retries failed requests, and a request ID ensures that each change takes effect only once. When a request
 * finally fails, the call rejects with a `CorvoError`.
 */
export class CorvoClient extends ClientBase {
  /** Searches for jobs, changes many jobs at once, and reports on errors and queue activity. */
  readonly search = new Search(this.caller);
  /** Creates and manages schedules, which enqueue jobs at recurring times. */
  readonly schedules = new Schedules(this.caller);
  /** Creates batches, and reads batches, chains, dependencies and child jobs. */
  readonly batches = new Batches(this.caller);
  /** Manages spending limits, and reports token usage and cost. */
  readonly budgets = new Budgets(this.caller);
  /** Manages API keys, roles and namespaces, and reads the audit log. */
  readonly access = new Access(this.caller);
  private waiters: JobWaiters | undefined;

  /** @internal What a thread needs to open a connection of its own. */
  get connecting(): Connecting | undefined {
    return this.options.node?.connecting;
  }

  /**
   * Returns a client for dry runs. Its calls reject with the same errors as real ones, but they change nothing and
   * resolve with empty values. Only `search.bulk`, `clearQueue` and calls with a pattern count what they would change.
   * Reads work as usual.
   */
  validateOnly(): CorvoClient {
    return this.borrower({ transport: validating(this.options.transport), isDryRun: true });
  }

  /**
   * Returns a client whose reads include every write up to this log index. Use it to read what another process has just
   * written, with the index from the REST header `Corvo-Log-Index` or from a search's `logIndex`.
   *
   * A node that has not caught up after 5 seconds rejects the read with the reason `BEHIND`, and the client retries it.
   */
  atLeast(minIndex: number): CorvoClient {
    return this.borrower({ transport: withMinIndex(this.options.transport, BigInt(minIndex)) });
  }

  /** Returns a client that uses this one's connection, and is closed with it. */
  private borrower(options: ClientOptions): CorvoClient {
    return new CorvoClient({ ...this.options, ...options, node: undefined, onClose: undefined, lenderLife: this.life });
  }

  /**
   * Returns a job with its state, payload, result and errors. Rejects with the reason `NOT_FOUND` if the job does not
   * exist. On Node, concurrent calls share requests.
   */
  async job<Result = unknown>(id: JobId<Result>, options: CallOptions = {}): Promise<JobInfo<Result>> {
    checkOptions("job", options, callOptionNames);
    const job = await this.storedJob(id, options);
    await this.coder?.decodeValues(job);
    return job as JobInfo<Result>;
  }

  /** @internal Returns what a codec may know about a job. */
  async ownerOf({ jobId, idempotencyKey, queue, uniqueKey }: JobName): Promise<Owner> {
    if (jobId !== undefined) return this.storedJob(jobId, {});
    return (await this.repeat({}, (call) => this.rpc.jobs.findJob({ idempotencyKey, queue, uniqueKey }, call))).job!;
  }

  /**
   * Returns the JSON text of an encoded value. Lists such as searches, schedules and iterations do not decode their values,
   * so pass their `payloadJson` or `resultJson` here. A client without a codec returns the text unchanged.
   */
  async decode(json: string): Promise<string> {
    return this.coder?.decode(json) ?? json;
  }

  private async storedJob(id: string, options: CallOptions): Promise<JobInfo> {
    const jobId = checkedText(id, "jobId");
    const { job } = await this.repeat(options, (call) => this.rpc.jobs.getJob({ jobId }, call));
    if (!job) throw new CorvoError(`job "${jobId}" not found`, { code: "not_found", reason: "NOT_FOUND" });
    return decodeJobInfo(job);
  }

  /**
   * Returns several jobs in the order of their IDs. Jobs that do not exist are left out. So are jobs that are damaged on the
   * server's disk if you pass `onDamaged`, which receives their IDs. Otherwise they cause a `DATA_LOST` error.
   */
  async jobs(
    ids: readonly string[],
    options: CallOptions & { onDamaged?: (jobId: string) => void } = {},
  ): Promise<JobInfo[]> {
    checkOptions("jobs", options, { ...callOptionNames, onDamaged: true });
    const found: JobInfo[] = [];
    for (let start = 0; start < ids.length; start += jobsPerCall) {
      const jobIds = ids.slice(start, start + jobsPerCall).map((id) => checkedText(id, "jobId"));
      const { jobs, damagedJobIds } = await this.repeat(options, (call) => this.rpc.jobs.bulkGetJobs({ jobIds }, call));
      reportDamaged(damagedJobIds, options.onDamaged);
      found.push(...jobs.map(decodeJobInfo));
    }
    await this.coder?.each(found, (job) => this.coder!.decodeValues(job));
    return found;
  }

  /**
   * Returns a held job to its queue with changes, and resets its attempts. Pass at least one of a new `payload` or
   * `checkpoint` (each at most 4 MB of JSON by default), or a `note` (at most 4 KiB) that the handler reads from
   * `job.revisionNote`. You cannot replace the payload of a workflow.
   */
  async revise(
    id: string,
    revision: {
      payload?: unknown;
      checkpoint?: unknown;
      note?: string;
      /** The hold that you reviewed. The call rejects with `STALE_HOLD` if it has ended. Default: the job's first hold. */
      holdId?: string;
    } & ChangeOptions,
  ): Promise<void> {
    const names = { payload: true, checkpoint: true, note: true, holdId: true } as const;
    checkOptions("a revision", revision, { ...changeOptionNames, ...names });
    const { holdId } = revision;
    const request = {
      jobId: checkedText(id, "jobId"),
      revise: true,
      payloadJson: jsonText(revision.payload, "payload"),
      checkpointJson: jsonText(revision.checkpoint, "checkpoint"),
      note: revision.note,
      holdId: holdId === undefined ? undefined : checkedText(notEmpty("holdId", holdId), "holdId"),
    };
    await this.coder?.encodeFor(id, request, revision.requestId);
    await this.caller.change(revision, (call, requestId) => this.rpc.jobs.rejectJob({ ...request, requestId }, call));
  }

  /**
   * Waits until a job is `completed`, `dead` or `cancelled`, and returns it with its `state`, `result` and `errors`. It
   * keeps waiting through server outages. Many calls can wait at once, because they share their requests.
   *
   * Rejects with the reason `NOT_FOUND` if the job does not exist or was deleted, and with `CANCELLED` if the signal is
   * aborted or the client is closed.
   */
  async finished<Result = unknown>(
    id: JobId<Result>,
    options: { signal?: AbortSignal } = {},
  ): Promise<JobInfo<Result>> {
    checkOptions("finished", options, { signal: true });
    this.waiters ??= new JobWaiters(this.caller, this.life);
    const job = await this.waiters.finished(checkedText(id, "jobId"), options.signal);
    await this.coder?.decodeValues(job);
    return job as JobInfo<Result>;
  }

  /**
   * Enqueues a job, waits for it to finish, and returns its result. By default it waits as long as the job takes.
   *
   * Rejects with the reason `JOB_FAILED` and the job's last error if the job is dead or cancelled. Rejects with
   * `TIMEOUT` and the job's state and last error after `timeoutMs`, which does not cancel the job.
   */
  async call<Payload, Result>(
    job: JobDefinition<Payload, Result, unknown> | string,
    payload: NoInfer<Payload>,
    options: EnqueueOptions & ChangeOptions & { timeoutMs?: number } = {},
  ): Promise<Result> {
    const { timeoutMs, ...others } = options;
    const late = timeoutMs === undefined ? undefined : AbortSignal.timeout(checkedMs("timeoutMs", timeoutMs));
    const signals = [options.signal, late].filter((one) => one !== undefined);
    const signal = signals.length > 1 ? AbortSignal.any(signals) : signals[0];
    let id = "";
    try {
      ({ id } = await this.enqueue(job, payload, { ...others, signal }));
      return resultOf(await this.finished(id, { signal })) as Result;
    } catch (thrown) {
      if (!late?.aborted || options.signal?.aborted) throw thrown;
      const found = id ? await this.job(id, { requestTimeoutMs: 1000 }).catch(() => undefined) : undefined;
      return resultAtTimeout(id, found, thrown) as Result;
    }
  }

  /**
   * Sends a signal to a job, which receives it with `job.waitFor`. If the job is not waiting yet, the signal is kept.
   * `value` can be up to 4 MB of JSON by default.
   *
   * Returns the job's ID and the name of the step that received the signal, which is empty if the signal was kept. Rejects
   * with the reason `WRONG_STATE` if the job has finished, and with `QUOTA_EXCEEDED` if it has no room for more
   * unread signals of that name.
   */
  async signal(
    id: string,
    name: string,
    value: unknown = true,
    options: ChangeOptions = {},
  ): Promise<{ jobId: string; step: string }> {
    checkOptions("signal", options, changeOptionNames);
    const request = {
      jobId: checkedText(id, "jobId"),
      name: checkedText(name, "name"),
      valueJson: jsonText(value, "signal's value"),
    };
    if (this.coder) await this.coder.encodeFor(id, request, options.requestId);
    const { jobId, step } = await this.caller.change(options, (call, requestId) =>
      this.caller.stub(StepService).signalJob({ ...request, requestId }, call),
    );
    return { jobId, step };
  }

  /** Returns a job's steps and unread signals. Rejects with the reason `NOT_FOUND` if the job does not exist. */
  async steps(id: string, options: CallOptions = {}): Promise<JobSteps> {
    checkOptions("steps", options, callOptionNames);
    const request = { jobId: checkedText(id, "jobId"), cursor: "" };
    const records = new Map<string, StepRecord>();
    for (;;) {
      const page = await this.repeat(options, (call) => this.caller.stub(StepService).listSteps(request, call));
      if (page.restarted) records.clear();
      await this.coder?.each([...page.steps, ...page.unreadSignals], (one) => this.coder!.decodeValues(one));
      for (const record of page.steps) records.set(record.name, record);
      if (!page.hasMore) return decodeSteps(records.values(), page.unreadSignals);
      request.cursor = page.cursor;
    }
  }

  /**
   * Streams a job's output until the job has finished, you leave the loop, or you abort the signal. After a lost
   * connection, it resumes without a gap or a duplicate. Throws with the reason `NOT_FOUND` if the job does not exist.
   *
   * @param options `after` skips the entries up to that `seq`. With `follow: false`, you get only the stored entries.
   */
  async *output(
    id: string,
    options: { after?: number; follow?: boolean; signal?: AbortSignal } = {},
  ): AsyncGenerator<OutputEntry, void, undefined> {
    checkOptions("output", options, { after: true, follow: true, signal: true });
    const request = {
      jobId: checkedText(id, "jobId"),
      after: BigInt(checkedInteger("after", options.after ?? 0, 0)),
      follow: checkedType("follow", options.follow ?? true, "boolean"),
    };
    const open = (signal: AbortSignal) => this.caller.stub(OutputService).readOutput({ ...request }, { signal });
    const tries = request.follow ? undefined : this.tries;
    for await (const { entries } of this.reconnecting(open, { signal: options.signal, tries }))
      for (const entry of entries) {
        request.after = entry.seq;
        yield decodeOutputEntry(entry);
      }
  }

  /**
   * Streams a consistent backup of all data while the server keeps running. Write the chunks to a file in order. The call
   * needs an admin's key, and is not retried.
   */
  async *backup(): AsyncIterable<Uint8Array> {
    try {
      for await (const { data } of this.rpc.admin.backup({})) yield data;
    } catch (thrown) {
      throw toCorvoError(thrown);
    }
  }

  /**
   * Replaces all of the server's data with a backup. Other calls wait while the server restarts. Nothing changes if the
   * backup is damaged.
   */
  async restore(chunks: AsyncIterable<Uint8Array>, options: RestoreOptions = {}): Promise<Restored> {
    checkOptions("restore", options, { clusterId: true, validateOnly: true });
    async function* requests() {
      for await (const data of chunks) yield { data, ...options };
    }
    try {
      return decodeRestored(await this.rpc.admin.restore(requests()));
    } catch (thrown) {
      throw toCorvoError(thrown);
    }
  }

  /**
   * Streams events until you leave the loop, abort the signal or close the client. After a lost connection, it resumes
   * where it left off. If the server has already deleted events that you missed, you get one event of type `gap`.
   * Throws a `CorvoError` if the server rejects the subscription.
   *
   * @param filter `queues`, `jobIds` and `types` select events, and an empty list selects all. The stream starts at the
   * oldest stored event, unless you pass the last `seq` that you saw as `after`, or set `fromNow`.
   */
  async *subscribe(
    filter: {
      queues?: readonly string[];
      jobIds?: readonly string[];
      types?: readonly EventType[];
      after?: number;
      fromNow?: boolean;
      signal?: AbortSignal;
    } = {},
  ): AsyncGenerator<JobEvent, void, undefined> {
    checkOptions("subscribe", filter, {
      queues: true,
      jobIds: true,
      types: true,
      after: true,
      fromNow: true,
      signal: true,
    });
    let lastEventId = BigInt(filter.after ?? 0);
    const request = {
      queues: [...checkedList("queues", filter.queues ?? [])],
      jobIds: [...checkedList("jobIds", filter.jobIds ?? [])],
      types: checkedList("types", filter.types ?? []).map((type) => checkedWord("types", type, [...eventTypes, "gap"])),
      fromNow: filter.fromNow ?? false,
    };
    const open = (signal: AbortSignal) => this.rpc.worker.subscribe({ ...request, lastEventId }, { signal });
    for await (const event of this.reconnecting(open, { signal: filter.signal, isEndless: true })) {
      if (event.type === "") continue; // a keep-alive message
      lastEventId = event.seq;
      yield decodeEvent(event);
    }
  }

  /** Opens a stream again whenever its connection is lost. An endless stream is also reopened if the server closes it. */
  private async *reconnecting<Message>(
    open: (signal: AbortSignal) => AsyncIterable<Message>,
    { signal, isEndless, tries = Infinity }: { signal?: AbortSignal; isEndless?: boolean; tries?: number },
  ): AsyncGenerator<Message, void, undefined> {
    for (let failures = 0; !signal?.aborted && !this.life.aborted;) {
      // The stream ends when the caller's signal fires or the client is closed.
      const stream = new AbortController();
      const end = (): void => stream.abort();
      signal?.addEventListener("abort", end);
      this.life.addEventListener("abort", end);
      try {
        for await (const message of open(stream.signal)) {
          failures = 0;
          yield message;
        }
        if (!isEndless) return;
      } catch (thrown) {
        if (stream.signal.aborted) return;
        const error = toCorvoError(thrown);
        if ((!error.retryable && !error.outcomeUnknown) || failures + 1 >= tries) throw error;
      } finally {
        end(); // The caller may have left its loop.
        signal?.removeEventListener("abort", end);
        this.life.removeEventListener("abort", end);
      }
      await pause(jitteredMs(failures++, this.backoff), signal, this.life);
    }
  }
}
