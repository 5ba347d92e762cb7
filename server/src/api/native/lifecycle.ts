// Handles StreamLifecycle, the stream over which the SDKs enqueue, acknowledge and fetch jobs in frames. Each frame
// gets one response, in order. This file also paces the streams and limits how many frames are in flight.

import { create, toBinary } from "@bufbuild/protobuf";
import { type Reads, requestIdReused } from "@corvo/engine";
import { LifecycleStreamRequestSchema, LifecycleStreamResponseSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { FrameCheck, type Refusal, refuse, requestHash, sleep, Verb } from "@corvo/protocol";
import { type Command, chooseQueues, type Reply, type WaitingFetch } from "@corvo/replica";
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
import { frameWithTrace, traceparentOf, tracing } from "../../tracing/carry.js";
import { toRpcError } from "../../util/messages.js";
import type { NativeDeps } from "./deps.js";
import { FrameReport, withoutQueueSet, withQueueSetId } from "./frame-report.js";
import { Slots } from "./slots.js";

/** Each consecutive frame with an error, called a strike, delays the stream's next frame by this much more. */
const strikeMs = 5;
const strikesDelayMsMax = 500;
const notServing = refuse("NOT_LEADER", "This node is not the leader. Try again.", { retryAfterMs: 100 });
const noRoom = refuse("OVERLOADED", "The server is preparing too many large responses. Try again shortly.");
const deadStream: BidiStream = { message() {}, end() {} };

export function lifecycleHandler(context: NativeDeps, counters: StreamCounters): BidiHandler {
  const slots = new Slots(context.options.framesInFlightMax, counters);
  const enter = (call: Call): (() => void) | undefined => {
    try {
      // A single frame in a POST is what clients fall back to when there is no room for a stream.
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
 * Ends a stream and tells its client to continue at the leader. `requestId` identifies the frame that was not executed.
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
 * A frame's command and the details of its fetch. `wanted` has the queues that the worker asked for, and `queues` has
 * those that it may fetch from.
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

/** Receives the outcome of a frame that only fetches. */
interface FetchReply {
  /** Called with the engine's response when jobs were leased. */
  granted(bytes: Uint8Array): void;
  respond(bytes: Uint8Array): void;
  reject(refusal: Refusal): void;
  /** Called when the fetch has ended without a job. */
  idle(): void;
}

/** Processes the frames of one lifecycle stream, one after another. */
class LifecycleStream implements BidiStream {
  private readonly check = new FrameCheck();
  private readonly namespace: string;
  /** The number of consecutive frames that had an error. */
  private strikes = 0;
  private lastFrameMs = Number.NEGATIVE_INFINITY;
  private isClosed = false;
  private holdsSlot = false;
  /** While a frame is waiting, this function ends the wait and sends the frame's response. */
  private stopSleeping: (() => void) | undefined;
  /** The stream's trace context, which applies to new jobs that have none of their own. */
  private readonly traceparent: string | undefined;
  private readonly contexts: Pick<Reads, "traceparentOfLive"> = {
    traceparentOfLive: (id) => readsOf(this.context, this.call).traceparentOfLive(id),
  };

  constructor(
    private readonly context: NativeDeps,
    private readonly counters: StreamCounters,
    private readonly slots: Slots,
    private readonly call: Call,
    private readonly out: MessageSink,
    /** Releases the call's place in the limit on open streams or waiting fetches. */
    private leave: (() => void) | undefined,
  ) {
    this.traceparent = traceparentOf(call);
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

  /** Returns how long to delay this frame. Frames are spaced out to `framesPerSecondMax`, and strikes add a delay. */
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
    const { options } = this.context;
    const report = new FrameReport(
      this.check,
      checked?.request ?? request,
      {
        payloadBytesMax: options.payloadBytesMax,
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
      // An earlier copy of the frame may have added these jobs under other limits.
      if (!report.hasWork && report.hasInvalidJobs && this.wasExecuted(report))
        return await this.respond(report, report.rejectionResponse(requestIdReused()));
      if (report.watchedRevision !== undefined) return await this.watchLeases(report, report.watchedRevision);
      if (!report.hasWork) return await this.respond(report, report.response(undefined));
      if (report.fetchOnly && report.freeSlots !== 0) this.countLongPoll();
      const turn = this.slots.take(this.namespace);
      if (turn) await turn;
      this.holdsSlot = true;
      if (this.call.aborted) return;
      // The caller was checked when the frame arrived, but may have lost access while the frame waited. Not every loss
      // of access ends a stream at once.
      if (wasDelayed || turn || json instanceof Promise) this.context.guard.checkUnchanged(this.call);
      await (report.fetches && !hasRoomForResponse(this.call.principal) ? this.putOff(report) : this.work(report));
    } finally {
      this.releaseSlot();
      // The transport stops counting the frame's memory here, so the stream must drop its references to the frame.
      this.check.forget();
      this.stopSleeping = undefined;
    }
  }

  /**
   * Reports whether a frame whose new jobs were rejected must be rejected as a whole. An error for a single job
   * promises that no copy of the frame has added it, so the client may send it in a new frame. That promise cannot be
   * made if an earlier copy has been executed or may still be on its way.
   */
  private rejectsWholeFrame(report: FrameReport, { reason, retryAfterMs }: Refusal): boolean {
    if (!report.hasRetryId) return reason === "RATE_LIMITED";
    return retryAfterMs !== undefined || this.wasExecuted(report);
  }

  /** Reports whether the engine has executed a frame with the same retry ID. */
  private wasExecuted({ hasRetryId, body }: FrameReport): boolean {
    const { engine } = this.context.replica;
    return hasRetryId && engine.remembers(Verb.LIFECYCLE, callerOf(this.call).namespace, body);
  }

  /** Counts a frame in its own POST request as a waiting fetch, because such a request is not counted as a stream. */
  private countLongPoll(): void {
    if (!this.isClosed && isSingleExchange(this.call.header("content-type")))
      this.leave = this.context.open.waitingFetches.enter(this.call);
  }

  /** Responds when the frame's worker has lost a lease, or when the frame has waited for long enough. */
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
   * Sends the response of a frame. Copies `bytes` before it returns. Returns a promise if the stream has to wait.
   */
  private respond(report: FrameReport, bytes: Uint8Array): void | Promise<void> {
    // Frames with a retry ID merge the calls of many callers, who must not be slowed down by each other's mistakes.
    const isStrike = report.error !== "" && !report.error.startsWith("OVERLOADED:") && !report.hasRetryId;
    this.strikes = isStrike ? this.strikes + 1 : 0;
    if (!this.isClosed) return this.out.send(bytes);
  }

  /**
   * Rejects a frame without executing any of it, because there is no room for its response. The client sends it again.
   */
  private putOff(report: FrameReport): void | Promise<void> {
    this.counters.overloaded++;
    this.releaseSlot();
    return this.respond(report, report.rejectionResponse(noRoom));
  }

  /**
   * Frees the frame's slot. This also happens when a frame starts to wait, so that waiting fetches do not block other
   * frames.
   */
  private releaseSlot(): void {
    if (!this.holdsSlot) return;
    this.holdsSlot = false;
    this.slots.release(this.namespace);
  }

  /**
   * Returns a frame's command and the details of its fetch. If the worker may not fetch, the command leases no jobs.
   */
  private allowed(report: FrameReport): LifecycleQuery {
    const command = toCommand(this.context, this.call, Verb.LIFECYCLE, report.body, report);
    if (!report.fetches) return { command, queues: [], wanted: [], workerId: "", hostname: "" };
    const { workerId, hostname } = report;
    const set = this.queueSetOf(report);
    const wanted = set?.firstQueue ?? report.queues.map((queue) => fullName(principalOf(this.call), queue));
    if (set?.id) this.context.workers.selects(this.namespace, { workerId, hostname, queues: wanted }, set.selection);
    const found = this.context.workerCommands.allowed(command, wanted, workerId);
    if (found.command !== command && !report.fetchOnly) found.command = { ...command, body: report.withoutFetch() };
    return { ...found, wanted, workerId, hostname, set, mayFetch: found.command === command };
  }

  private queueSetOf({ queueSet }: FrameReport): KnownQueueSet | undefined {
    if (queueSet === "") return undefined;
    const { call, context } = this;
    if (typeof queueSet === "string") return context.queueSets.find(callerOf(call), queueSet);
    const selectors = queueSet.selectors.map(({ queue, pattern, weight, exclude }) => ({
      queue: fullName(principalOf(call), queue),
      pattern,
      weight,
      exclude,
    }));
    return context.queueSets.add(callerOf(call), { selectors, strict: queueSet.strict });
  }

  /** Submits a frame that does not wait for jobs. */
  private submit({ command, set, mayFetch }: LifecycleQuery, reply: Reply): void {
    const { replica, nowMs } = this.context;
    if (!set || !mayFetch) return replica.submit(command, reply);
    const chosen = chooseQueues(command, set.selection, nowMs());
    replica.submit(chosen.command, chosen.reporting(reply));
  }

  /**
   * Submits a frame that only fetches, and lets it wait for jobs. The wait also ends if the operator's command for the
   * worker changes.
   */
  private fetch(
    report: FrameReport,
    { command, queues, wanted, workerId, hostname, set, mayFetch }: LifecycleQuery,
    waitMs: number,
    reply: FetchReply,
  ): void {
    let awake: (() => void) | undefined;
    let waiting: WaitingFetch | undefined;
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
      // If the wait cannot be cancelled, a fetch command is in flight, and its result becomes the response.
      if (waiting?.cancel()) none();
    };
    const onWaiting = (started: WaitingFetch): void => {
      waiting = started;
      this.releaseSlot();
      // V8 allocates a function literal in the old generation if it is assigned directly to a property, which would
      // keep the request alive.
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
    // No event announces that a key has expired, so access is checked before a waiting fetch takes a job. The stream
    // itself ends with its next frame, or within a second.
    const beforeWake = (): void => {
      const who = principalOf(this.call);
      if (who && guard.denial(who, guard.ruleOf(this.call))) stopWaiting();
    };
    replica.fetch(
      command,
      set && mayFetch ? set.selection : queues,
      waitMs,
      { respond, reject: rejected, none, beforeWake },
      onWaiting,
    );
  }

  /**
   * Executes a valid frame. The promise resolves when the response has been sent, and rejects if the stream must end.
   */
  private work(report: FrameReport): Promise<void> {
    return new Promise((done, reject) => {
      const query = this.allowed(report);
      const spans = tracing.jobs?.frame(this.traceparent, query.command.body, this.check, this.contexts);
      if (spans) {
        if (spans.body !== query.command.body) query.command = { ...query.command, body: spans.body };
      } else if (this.traceparent !== undefined && report.adds)
        query.command = { ...query.command, body: frameWithTrace(this.traceparent, query.command.body) };
      if (this.check.frame.hasQueueSet) query.command = { ...query.command, body: withoutQueueSet(query.command.body) };
      const resolve = (bytes: Uint8Array): void => {
        const sent = this.respond(report, query.set?.id ? withQueueSetId(bytes, query.set.id) : bytes);
        // The slot is freed at once, so that a worker that does not read its responses cannot hold up other workers.
        this.releaseSlot();
        done(sent);
      };
      const rejected = (refusal: Refusal): void => {
        spans?.reject(refusal.code);
        const { cluster } = this.context;
        if (refusal.reason === "NOT_LEADER" && cluster?.hasPeers) {
          endWithLeader(cluster, this.out, report.requestId);
          // The transport does not call back when a stream ends without an error, so the stream cleans up here.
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
        if (report.fetches) tracing.jobs?.fetchedByFrame(this.traceparent, this.lastFrameMs, bytes);
      };
      if (report.fetchOnly)
        return this.fetch(report, query, report.freeSlots === 0 || query.set?.id === "" ? 0 : idleMs, {
          granted: endSpans,
          respond: resolve,
          reject: rejected,
          idle,
        });
      // These jobs may now be stored, so revoking the key must not fail the call. The client would conclude that they
      // were rejected.
      if (report.adds && isSingleExchange(this.call.header("content-type")))
        this.context.guard.finishing.add(this.call);
      this.submit(query, {
        respond: (bytes, granted) => {
          endSpans(bytes);
          if (granted > 0 || !report.isIdle(bytes)) return resolve(report.response(bytes));
          const response = report.response(bytes).slice();
          idle();
          this.releaseSlot();
          // The acks of this frame are done, so its response must not wait long. A job that arrives now belongs to the
          // next frame.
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
 * Returns the reason why a valid frame must be executed without its new jobs, if there is one. The jobs need what a
 * single enqueue needs: the permission, room in the caller's rate limit, and room in memory and on disk. A retried
 * frame is treated as it was the first time, so that it gets its first response.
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
