// Handles `StreamLifecycle`, the bidirectional stream over which the SDKs enqueue, acknowledge and fetch jobs. Each
// request message on the stream is called a frame, and gets one response, in order. This file also limits the rate of
// frames on each stream, and the number of frames that are processed at once.

import { create, toBinary } from "@bufbuild/protobuf";
import { type Reads, requestIdReused } from "@corvo/engine";
import {
  JobDefaultsSchema,
  LifecycleStreamRequestSchema,
  LifecycleStreamResponseSchema,
} from "@corvo/gen/corvo/v1/worker_pb.js";
import { FrameCheck, type Refusal, refuse, requestHash, sleep, Verb } from "@corvo/protocol";
import { type Command, chooseQueues, type LongPoll, type Reply } from "@corvo/replica";
import {
  type BidiHandler,
  type BidiStream,
  type Call,
  hasRoomForResponse,
  isSingleExchange,
  type MessageSink,
} from "@corvo/transport";
import { fullName } from "../../auth/names.js";
import { principalOf } from "../../auth/principal.js";
import type { Cluster } from "../../cluster/cluster.js";
import { hostCheck } from "../../features/webhooks/addresses.js";
import type { KnownQueueSet } from "../../features/workers/queue-sets.js";
import { namespaceOf } from "../../features/workers/worker-registry.js";
import type { StreamCounters } from "../../monitoring/metrics/metrics.js";
import { enqueueDenial, enqueueRefusal } from "../../rpc/admission.js";
import { toCommand } from "../../rpc/commands.js";
import { callerOf, namespaceName, readsOf } from "../../rpc/context.js";
import { checkedJson } from "../../rpc/long-requests.js";
import { sizeLimitsAt } from "../../rpc/size-limits.js";
import { frameWithTrace, stateOf, traceparentOf, tracing } from "../../tracing/carry.js";
import { toRpcError } from "../../util/messages.js";
import type { NativeDeps } from "./deps.js";
import { FrameReport, withoutQueueSet, withQueueSetId } from "./frame-report.js";
import { Slots } from "./slots.js";

/**
 * A stream that keeps sending requests with errors is slowed down. Each consecutive error, called a strike, adds this
 * many milliseconds to the delay before the stream's next request is processed.
 */
const strikeMs = 5;
const strikesDelayMsMax = 500;
const notServing = refuse("NOT_LEADER", "This node is not the leader. Try again.", { retryAfterMs: 100 });
const noRoom = refuse("OVERLOADED", "The server is preparing too many large responses. Try again shortly.");
const deadStream: BidiStream = { message() {}, end() {} };

export function lifecycleHandler(context: NativeDeps, counters: StreamCounters): BidiHandler {
  const slots = new Slots(context.options.framesInFlightMax, counters);
  const enter = (call: Call): (() => void) | undefined => {
    try {
      // When the limit on open streams is reached, clients fall back to sending each stream message as a separate POST
      // request. The fallback only works if those POST requests do not count towards the same limit.
      if (isSingleExchange(call.header("content-type"))) return undefined;
      return context.open.lifecycleStreams?.enter(call);
    } catch (refusal) {
      counters.overloaded++;
      throw refusal;
    }
  };
  return {
    kind: "bidi",
    open(call, out) {
      if (context.cluster?.hasPeers && !context.cluster.leads) {
        endWithLeader(context.cluster, out);
        return deadStream;
      }
      if (!context.replica.serving) throw toRpcError(context.replica.frozen ?? notServing);
      const leave = enter(call);
      counters.open++;
      counters.opened++;
      const stream = new LifecycleStream(context, counters, slots, call, out, leave);
      call.onAbort(() => stream.closed());
      return stream;
    },
  };
}

/**
 * Ends a stream with a `NOT_LEADER` response, which tells the client to reconnect to the leader. `requestId` identifies
 * the request message that was not executed.
 */
function endWithLeader({ leader }: Cluster, out: MessageSink, requestId = 0n): void {
  const leaderAddr = leader?.clientUrl ?? "";
  void out.send(
    toBinary(
      LifecycleStreamResponseSchema,
      create(LifecycleStreamResponseSchema, { requestId, error: "NOT_LEADER", leaderAddr }),
    ),
  );
  out.end();
}

/**
 * Holds the Raft command for one request on a worker's stream, and the details that are needed to fetch jobs for it.
 * `wanted` lists the queues that the worker asked for, and `queues` lists the queues that the worker is allowed to
 * fetch from.
 */
interface LifecycleQuery {
  command: Command;
  queues: readonly string[];
  wanted: readonly string[];
  workerId: string;
  hostname: string;
  set?: KnownQueueSet;
  /** This is false if an operator has told the worker to stop fetching. */
  mayFetch?: boolean;
}

/**
 * The callbacks that receive the outcome of a stream request that only fetches jobs, without acknowledging or enqueuing
 * any.
 */
interface FetchReply {
  /** Called with the engine's response when jobs were leased. */
  granted(bytes: Uint8Array): void;
  respond(bytes: Uint8Array): void;
  reject(refusal: Refusal): void;
  /** Called when the fetch has ended without a job. */
  idle(): void;
}

/** Processes the request messages (frames) of one `StreamLifecycle` stream, one after another. */
class LifecycleStream implements BidiStream {
  private readonly check = new FrameCheck();
  private readonly namespace: string;
  /**
   * The number of consecutive requests on this stream that had an error. The stream is slowed down as this number
   * grows.
   */
  private strikes = 0;
  private lastFrameMs = Number.NEGATIVE_INFINITY;
  private isClosed = false;
  private readonly isGone = (): boolean => this.isClosed;
  private holdsSlot = false;
  /**
   * This is set while the current request is waiting, for example for a job to arrive. Calling it ends the wait early
   * and sends the response.
   */
  private stopSleeping: (() => void) | undefined;
  /**
   * The stream's `traceparent` header. Jobs that are enqueued on this stream inherit it unless they have their own
   * trace context.
   */
  private readonly traceparent: string | undefined;
  private readonly traceState: Uint8Array;
  private readonly contexts: Pick<Reads, "traceparentOfLive"> = {
    traceparentOfLive: (id) => readsOf(this.context, this.call).traceparentOfLive(id),
  };

  constructor(
    private readonly context: NativeDeps,
    private readonly counters: StreamCounters,
    private readonly slots: Slots,
    private readonly call: Call,
    private readonly out: MessageSink,
    /** Stops counting this call towards the limit on open streams or the limit on waiting fetches. */
    private leave: (() => void) | undefined,
  ) {
    this.traceparent = traceparentOf(call);
    this.traceState = stateOf(call);
    this.namespace = namespaceName(call);
  }

  message(request: Uint8Array): Promise<void> {
    const delayMs = this.paceMs();
    if (delayMs < 0.5) return this.frame(request, false);
    return sleep(this.context.clock, delayMs).then(() => this.frame(request, true));
  }

  end(): void {
    this.closed();
  }

  closed(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.counters.open--;
    this.leave?.();
    this.stopSleeping?.();
  }

  /**
   * Returns how many milliseconds to wait before processing the stream's current request. The delay keeps the stream
   * below `framesPerSecondMax` requests per second, and grows with each consecutive request that had an error.
   */
  private paceMs(): number {
    const nowMs = this.context.clock.monotonicMs();
    const spacingMs = this.context.options.framesPerSecondMax > 0 ? 1000 / this.context.options.framesPerSecondMax : 0;
    const waitMs =
      Math.max(0, this.lastFrameMs + spacingMs - nowMs) + Math.min(this.strikes * strikeMs, strikesDelayMsMax);
    this.lastFrameMs = nowMs + waitMs;
    return waitMs;
  }

  private async frame(request: Uint8Array, wasDelayed: boolean): Promise<void> {
    const json = checkedJson(this.call, request);
    const checked = json instanceof Promise ? await json : json;
    const { options, replica } = this.context;
    const { payloadBytesMax, resultBytesMax } = sizeLimitsAt(replica.engine.level, options);
    const report = new FrameReport(
      this.check,
      checked?.request ?? request,
      {
        payloadBytesMax,
        resultBytesMax,
        engineLevel: replica.engine.level,
        rest: false,
        checkHost: hostCheck(options),
        checkedJson: checked,
        sender: principalOf(this.call)?.identity,
      },
      (frame, jobs) => rejectsJobsOf(this.context, this.call, frame, jobs),
    );
    if (report.refusal) throw toRpcError(report.refusal);
    try {
      if (!report.hasWork && report.jobsRejected && this.rejectsWholeFrame(report, report.jobsRejected))
        return await this.respond(report, report.rejectionResponse(report.jobsRejected));
      // This request is a retry of one that was already executed, but some of its jobs now fail validation, for example
      // because the server's limits have changed. Errors for the individual jobs would tell the client that they were
      // never enqueued, which may be false. We therefore return one error for the whole request.
      if (!report.hasWork && report.hasInvalidJobs && this.wasExecuted(report))
        return await this.respond(report, report.rejectionResponse(requestIdReused()));
      if (report.watchedRevision !== undefined) return await this.watchLeases(report, report.watchedRevision);
      if (!report.hasWork) return await this.respond(report, report.response(undefined));
      if (report.fetchOnly && report.freeSlots !== 0) this.countLongPoll();
      const turn = this.slots.take(this.namespace);
      if (turn) await turn;
      this.holdsSlot = true;
      if (this.call.aborted) return;
      // The caller was authorized when this request arrived, but may have lost access while the request waited. We
      // check again, because a loss of access does not always close the stream immediately.
      if (wasDelayed || turn || json instanceof Promise) this.context.guard.checkUnchanged(this.call);
      await (report.fetches && !hasRoomForResponse(this.call.principal) ? this.putOff(report) : this.work(report));
    } finally {
      this.releaseSlot();
      // Drop all references to the request so that it can be garbage collected. Once this method returns, the request
      // no longer counts towards the server's memory limit for requests.
      this.check.forget();
      this.stopSleeping = undefined;
    }
  }

  /**
   * Reports whether to reject a whole request, instead of returning an error for each of its new jobs. An error for an
   * individual job promises the client that the job was not enqueued and can safely be sent again. We cannot promise
   * that if an earlier attempt of the same request has been executed or may still be in flight.
   */
  private rejectsWholeFrame(report: FrameReport, { reason, retryAfterMs }: Refusal): boolean {
    if (!report.hasRetryId) return reason === "RATE_LIMITED";
    return retryAfterMs !== undefined || this.wasExecuted(report);
  }

  /** Reports whether the engine has already executed a request with the same `retry_id`. */
  private wasExecuted({ hasRetryId, body }: FrameReport): boolean {
    const { engine } = this.context.replica;
    return hasRetryId && engine.remembers(Verb.LIFECYCLE, callerOf(this.call).namespace, body);
  }

  /**
   * Counts the request towards the limit on waiting fetches if it arrived as a separate POST request instead of on a
   * stream. The limit on open streams does not cover such requests.
   */
  private countLongPoll(): void {
    if (!this.isClosed && isSingleExchange(this.call.header("content-type")))
      this.leave = this.context.open.waitingFetches.enter(this.call);
  }

  /**
   * Handles a long poll that tells a worker that a heartbeat has news, such as a request to stop a job.
   * It responds as soon as that happens, or when the request's wait time is over. `known` is the last `lease_revision`
   * that the worker has seen. That number changes with each piece of news.
   */
  private async watchLeases(report: FrameReport, known: number): Promise<void> {
    if (this.isClosed) return;
    this.countLongPoll();
    const queues = report.queues.map((queue) => fullName(principalOf(this.call), queue));
    const namespace = this.namespace || namespaceOf(queues);
    const revision = await new Promise<number>((respond) => {
      const { leaseWatches } = this.context;
      this.stopSleeping = leaseWatches.watch(namespace, report.workerId, known, this.waitMs(report), respond);
    });
    const response = { requestId: report.requestId, leaseRevision: BigInt(revision) };
    await this.respond(
      report,
      toBinary(LifecycleStreamResponseSchema, create(LifecycleStreamResponseSchema, response)),
    );
  }

  private waitMs({ waitMs }: FrameReport): number {
    return waitMs > 0 ? Math.min(waitMs, 60_000) : this.context.options.idleFetchSleepMs;
  }

  /**
   * Sends the response to a request on this stream. `bytes` is copied, so the caller may reuse the buffer immediately.
   * If the client is reading slowly, this returns a promise that resolves when more can be sent.
   */
  private respond(report: FrameReport, bytes: Uint8Array): void | Promise<void> {
    // The server normally throttles a stream whose requests keep failing. Requests from the SDKs, which we recognize by
    // their `retry_id`, are exempt. An SDK batches many unrelated calls into one request, and one invalid call must not
    // delay the others.
    const isStrike = report.isClientAtFault && !report.hasRetryId;
    this.strikes = isStrike ? this.strikes + 1 : 0;
    if (!this.isClosed) return this.out.send(bytes);
  }

  /**
   * Rejects a request without executing it, because too many large responses are still waiting to be sent to this
   * caller. The client will resend the request.
   */
  private putOff(report: FrameReport): void | Promise<void> {
    this.counters.overloaded++;
    this.releaseSlot();
    return this.respond(report, report.rejectionResponse(noRoom));
  }

  /**
   * Stops counting the current request towards the limit on concurrently processed stream requests. This is also called
   * when a fetch starts to wait for jobs, so that long polls do not block other requests.
   */
  private releaseSlot(): void {
    if (!this.holdsSlot) return;
    this.holdsSlot = false;
    this.slots.release(this.namespace);
  }

  /**
   * Builds the Raft command for a request, together with the details that are needed to fetch jobs. If an operator has
   * told the worker to stop fetching, the command is changed so that it leases no jobs.
   */
  private allowed(report: FrameReport): LifecycleQuery {
    const command = toCommand(this.context, this.call, Verb.LIFECYCLE, report.body, report);
    if (!report.fetches) return { command, queues: [], wanted: [], workerId: "", hostname: "" };
    const { workerId, hostname } = report;
    const set = this.queueSetOf(report);
    const wanted = set?.queues ?? report.queues.map((queue) => fullName(principalOf(this.call), queue));
    if (set && !set.selection.list)
      this.context.workers.selects(this.namespace, { workerId, hostname, queues: wanted }, set.selection);
    const found = this.context.workerCommands.allowed(command, wanted, workerId);
    if (found.command !== command && !report.fetchOnly) found.command = { ...command, body: report.withoutFetch() };
    return { ...found, wanted, workerId, hostname, set, mayFetch: found.command === command };
  }

  private queueSetOf({ queueSet }: FrameReport): KnownQueueSet | undefined {
    if (queueSet === "") return undefined;
    const { call, context } = this;
    if (typeof queueSet === "string") return context.queueSets.find(callerOf(call), queueSet);
    const selectors = queueSet.selectors.map(({ queue, pattern, weight, exclude, jobDefaults }) => ({
      queue: fullName(principalOf(call), queue),
      pattern,
      weight,
      exclude,
      jobDefaults: jobDefaults && toBinary(JobDefaultsSchema, jobDefaults),
    }));
    return context.queueSets.add(callerOf(call), { selectors, strict: queueSet.strict });
  }

  /**
   * Submits a request's command to the Raft log. Unlike `fetch`, this method does not wait for jobs to become
   * available.
   */
  private submit({ command, set, mayFetch }: LifecycleQuery, reply: Reply): void {
    const { replica, nowMs } = this.context;
    if (!mayFetch) return replica.submit(command, reply);
    if (!set) return replica.longPolls.fetchAtOnce(command, reply, this.isGone);
    const chosen = chooseQueues(command, set.selection, nowMs(), replica.longPolls.postponedJobsFor(command));
    replica.longPolls.fetchAtOnce(chosen.command, chosen.reporting(reply), this.isGone);
  }

  /**
   * Submits a request that only fetches jobs, and waits up to `waitMs` milliseconds for a job. The wait ends early if
   * an operator tells the worker to pause fetching, stop or resume.
   */
  private fetch(
    report: FrameReport,
    { command, queues, wanted, workerId, hostname, set, mayFetch }: LifecycleQuery,
    waitMs: number,
    reply: FetchReply,
  ): void {
    let awake: (() => void) | undefined;
    let waiting: LongPoll | undefined;
    let over = false;
    const none = (): void => {
      awake?.();
      reply.idle();
      reply.respond(report.response(undefined));
    };
    const respond = (bytes: Uint8Array): void => {
      awake?.();
      reply.granted(bytes);
      reply.respond(report.response(bytes));
    };
    const rejected = (refusal: Refusal): void => {
      awake?.();
      reply.reject(refusal);
    };
    const stopWaiting = (): void => {
      over = true;
      waiting?.end();
    };
    const onWaiting = (started: LongPoll): void => {
      waiting = started;
      this.releaseSlot();
      // The function is assigned to a local variable first. If it were assigned directly to the property, V8 would
      // allocate it in the old generation, where it would keep the request in memory until the next full garbage
      // collection.
      const stopSleeping = (): void => {
        started.cancel();
        none();
      };
      this.stopSleeping = stopSleeping;
      awake ??= this.context.workerCommands.sleeps(
        namespaceName(this.call),
        { workerId, hostname, queues: wanted },
        stopWaiting,
      );
      over ||= this.context.workerCommands.isOutdated(command, wanted, workerId, queues);
      if (over || this.isClosed) this.stopSleeping();
    };
    const { guard, replica } = this.context;
    // The server is not notified when an API key expires, so we check the caller's access again just before a waiting
    // fetch takes a job. If the key has expired, the fetch ends here without a job. A separate check closes the stream
    // within a second.
    const beforeWake = (): void => {
      const who = principalOf(this.call);
      if (who && guard.denial(who, guard.ruleOf(this.call)) && waiting?.cancel()) none();
    };
    replica.fetch(
      command,
      set && mayFetch ? set.selection : queues,
      waitMs,
      { respond, reject: rejected, none, beforeWake, isGone: this.isGone },
      onWaiting,
    );
  }

  /**
   * Executes a validated request from the stream. The promise resolves when the response has been sent, and rejects if
   * the stream must end.
   */
  private work(report: FrameReport): Promise<void> {
    return new Promise((done, reject) => {
      const query = this.allowed(report);
      const spans = tracing.jobs?.frame(
        this.traceparent,
        query.command.body,
        this.check,
        this.contexts,
        this.traceState,
      );
      if (spans) {
        if (spans.body !== query.command.body) query.command = { ...query.command, body: spans.body };
      } else if (this.traceparent !== undefined && report.adds)
        query.command = {
          ...query.command,
          body: frameWithTrace(this.traceparent, this.traceState, query.command.body),
        };
      if (this.check.frame.hasQueueSet) query.command = { ...query.command, body: withoutQueueSet(query.command.body) };
      const resolve = (bytes: Uint8Array): void => {
        const sent = this.respond(report, query.set?.id ? withQueueSetId(bytes, query.set.id) : bytes);
        // Free this request's concurrency slot without waiting for the response to be sent. Otherwise, a worker that
        // does not read its responses could hold on to slots and block other workers.
        this.releaseSlot();
        done(sent);
      };
      const rejected = (refusal: Refusal): void => {
        spans?.reject(refusal.code);
        const { cluster } = this.context;
        if (refusal.reason === "NOT_LEADER" && cluster?.hasPeers) {
          endWithLeader(cluster, this.out, report.requestId);
          // The transport does not notify us when we end a stream without an error, so we have to clean up here.
          this.stopSleeping = undefined;
          this.closed();
          return done();
        }
        if (
          refusal.reason === "NOT_LEADER" ||
          refusal.reason === "SHUTTING_DOWN" ||
          refusal.reason === "OUTCOME_UNKNOWN"
        )
          return reject(toRpcError(refusal));
        if (refusal.reason === "OVERLOADED") this.counters.overloaded++;
        resolve(report.rejectionResponse(refusal));
      };
      const idleMs = this.waitMs(report);
      const idle = (): void => {
        this.counters.idleFetches++;
      };
      const endSpans = (bytes: Uint8Array): void => {
        spans?.responded(bytes);
        if (report.fetches) tracing.jobs?.fetchedByFrame(this.traceparent, bytes);
      };
      if (report.fetchOnly)
        return this.fetch(report, query, report.freeSlots === 0 || query.set?.id === "" ? 0 : idleMs, {
          granted: endSpans,
          respond: resolve,
          reject: rejected,
          idle,
        });
      // The new jobs may be stored from this point on, so we let the call finish even if its API key is revoked in the
      // meantime. Aborting the call with an error would make the client believe that the jobs were not enqueued.
      if (report.adds && isSingleExchange(this.call.header("content-type")))
        this.context.guard.finishing.add(this.call);
      this.submit(query, {
        respond: (bytes, granted) => {
          endSpans(bytes);
          if (granted > 0 || !report.isIdle(bytes)) return resolve(report.response(bytes));
          const response = report.response(bytes).slice();
          idle();
          this.releaseSlot();
          // The fetch found no jobs, so we delay the response to keep the client from polling in a tight loop. The
          // delay is short, because the client may be waiting for the results of its acknowledgements. A job that
          // arrives during the delay is left for the client's next fetch.
          const { clock, options } = this.context;
          const cancelTimer = clock.after(Math.min(idleMs, options.idleFetchSleepMs), () => resolve(response));
          this.stopSleeping = () => {
            cancelTimer();
            resolve(response);
          };
          if (this.isClosed) this.stopSleeping();
        },
        reject: rejected,
      });
    });
  }
}

const rejectedBefore = refuse(
  "REQUEST_ID_REUSED",
  "These jobs were not enqueued, because the server has already processed a request with this `retry_id` without them. Send them again with a new `retry_id`.",
);

/**
 * Returns an error if the new jobs in a stream request must be rejected, or undefined if they may be enqueued. The
 * checks are the same as for `Enqueue`: permission, the caller's rate limit, and free memory and disk space. If the
 * request is a retry, its jobs are accepted or rejected as they were the first time, so that the client gets the
 * original response.
 */
function rejectsJobsOf(deps: NativeDeps, call: Call, frame: Uint8Array, jobs: number): Refusal | undefined {
  const denied = enqueueDenial(deps, call);
  if (denied !== undefined) return denied;
  const full = enqueueRefusal(deps, call, jobs);
  const { replica } = deps;
  const { namespace } = callerOf(call);
  if (!replica.engine.remembers(Verb.LIFECYCLE, namespace, frame)) return full;
  const hash = requestHash(LifecycleStreamRequestSchema, frame);
  return replica.engine.remembers(Verb.LIFECYCLE, namespace, frame, hash) ? undefined : (full ?? rejectedBefore);
}
