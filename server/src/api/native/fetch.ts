// Handles Fetch and FetchBatch, including the long poll that waits for a job.

import type { QueueSelection } from "@corvo/engine";
import { type Clock, type CommandRule, limits, type Refusal } from "@corvo/protocol";
import type { Command, LongPoll } from "@corvo/replica";
import { withQueues } from "@corvo/replica";
import { type Call, checkRoomForResponse, type RpcError, type UnaryHandler } from "@corvo/transport";
import { fullName } from "../../auth/names.js";
import { principalOf } from "../../auth/principal.js";
import { dryRun, validated } from "../../rpc/commands.js";
import { callerOf } from "../../rpc/context.js";
import type { RpcDeps } from "../../rpc/deps.js";
import { toRpcError } from "../../util/messages.js";
import type { NativeDeps } from "./deps.js";

type FetchDeps = RpcDeps & Pick<NativeDeps, "workerCommands">;

/** The fields of a fetch request that the server needs in order to wait for jobs. */
export interface FetchQuery {
  queues: string[];
  /**
   * A wildcard pattern for the queues to fetch from. If it is set, `queues` is empty and `selection` provides the
   * matching queues.
   */
  pattern?: string;
  selection?: QueueSelection;
  leaseSeconds: number;
  /**
   * This is true if the worker has no free capacity and is only prefetching jobs to run later. Such a fetch does not
   * wait for new jobs to arrive, because new jobs should go to idle workers.
   */
  isOnlyAhead?: boolean;
  workerId: string;
  hostname: string;
}

/**
 * Returns the handler of `Fetch` or `FetchBatch`. If no job is available, the request waits for as long as the lease
 * duration that it asks for: 30 s by default, and at most 60 s. A wait of 30 s ends half a second early, because Corvo
 * 0.3 clients time out after exactly 30 s.
 */
export function fetchHandler(
  deps: FetchDeps & Pick<NativeDeps, "queueSets" | "workers">,
  rule: CommandRule,
  parseQuery: (body: Uint8Array) => FetchQuery,
  none: Uint8Array,
): UnaryHandler {
  return {
    kind: "unary",
    async handle(call, request) {
      const { command, valid } = validated(deps, call, rule, request);
      const query = parseQuery(command.body);
      if (query.pattern) {
        const selectors = [{ queue: "", pattern: query.pattern, weight: 0 }];
        query.selection = deps.queueSets.add(callerOf(call), { selectors, strict: false }).selection;
      }
      if (valid.dryRun) return dryRun(deps, call, query.selection ? withQueues(command, []) : command);
      checkRoomForResponse(call.principal);
      if (query.selection) deps.workers.selects(command.namespace, query, query.selection);
      const forMs = query.isOnlyAhead ? 0 : waitMs(deps.clock, call, query.leaseSeconds);
      return (await fetchJobs(deps, call, command, query, forMs)) ?? none;
    },
  };
}

/**
 * Fetches jobs, waiting up to `forMs` milliseconds for a job to become available. Resolves with the engine's response,
 * or with undefined if no job arrives in time. If the caller disconnects while it waits, no job is fetched.
 */
export function fetchJobs(
  deps: FetchDeps,
  call: Call,
  asked: Command,
  { queues: wanted, workerId, hostname, selection }: FetchQuery,
  forMs: number,
): Promise<Uint8Array | undefined> {
  const isUnary = call.method.methodKind === "unary";
  const who = isUnary || principalOf(call)?.isRevocable ? principalOf(call) : undefined;
  const lostAccess = (): RpcError | undefined => who && deps.guard.denial(who, deps.guard.ruleOf(call));
  const names = wanted.map((queue) => fullName(principalOf(call), queue));
  const { command, queues } = deps.workerCommands.allowed(asked, names, workerId);
  return new Promise((resolve, reject) => {
    let stop: (() => void) | undefined;
    let waiting: LongPoll | undefined;
    let over = false;
    let awake = (): void => {};
    let leave: (() => void) | undefined;
    let unwatch: (() => void) | undefined;
    const onResponse = (bytes: Uint8Array | undefined): void => {
      leave?.();
      unwatch?.();
      awake();
      resolve(bytes);
    };
    const fail = (error: RpcError): void => {
      leave?.();
      unwatch?.();
      awake();
      reject(error);
    };
    const onRejected = (refusal: Refusal): void => fail(toRpcError(refusal));
    const end = (why: RpcError): void => {
      over = true;
      if (waiting?.cancel()) deps.guard.watched.later(() => fail(why));
    };
    // The server is not notified when an API key or a session expires, so we check the caller's access again just
    // before a waiting fetch takes a job.
    const beforeWake = (): void => {
      const lost = lostAccess();
      if (lost !== undefined) end(lost);
    };
    const onWaiting = (started: LongPoll): void => {
      const first = stop === undefined;
      stop = () => {
        started.cancel();
        onResponse(undefined);
      };
      // The caller may have lost access while the fetch command was in flight.
      const lost = lostAccess();
      if (lost !== undefined) {
        started.cancel();
        return fail(lost);
      }
      if (first) {
        try {
          leave = deps.open.waitingFetches.enter(call);
        } catch (tooMany) {
          started.cancel();
          return reject(tooMany);
        }
        call.onAbort(() => stop?.());
        // Only a unary call needs to watch for its caller losing access here. For a streaming call, the server already
        // closes the whole stream when that happens.
        if (who && isUnary) unwatch = deps.guard.watch(who, deps.guard.ruleOf(call), end);
        awake = deps.workerCommands.sleeps(asked.namespace ?? "", { workerId, hostname, queues: wanted }, () => {
          over = true;
          // An operator has given the worker a command, so stop waiting for jobs.
          waiting?.end();
        });
      }
      waiting = started;
      over ||= deps.workerCommands.isOutdated(command, names, workerId, queues);
      // Stop waiting if the request is no longer wanted. For example, the caller may have disconnected while the
      // previous attempt to fetch a job was going through the Raft log.
      if (over || call.aborted) stop();
    };
    // A call also aborts at its deadline. With a request ID, its retry then comes for the jobs, so they stay leased.
    const isRetried = call.deadlineMs !== undefined && command.requestHash !== undefined;
    const reply = {
      respond: (bytes: Uint8Array) => onResponse(bytes.slice()),
      reject: onRejected,
      none: () => onResponse(undefined),
      beforeWake,
      isGone: () => call.aborted && !isRetried,
    };
    // Check the caller's access before fetching. One codeQ-compatible request can call `fetchJobs` several times, and
    // the caller may have lost access since the previous call.
    const lost = lostAccess();
    if (lost === undefined)
      deps.replica.fetch(command, selection && command === asked ? selection : queues, forMs, reply, onWaiting);
    else fail(lost);
  });
}

/**
 * Returns how many milliseconds a fetch may wait for a job. If the call has a deadline, the wait ends shortly before
 * that deadline.
 */
function waitMs(clock: Clock, call: Call, leaseSeconds: number): number {
  const askedMs = leaseSeconds <= 0 ? limits.longPollMsDefault : Math.min(leaseSeconds * 1000, limits.longPollMsMax);
  const adjustedMs = askedMs === 30_000 ? 29_500 : askedMs;
  if (call.deadlineMs === undefined) return adjustedMs;
  return Math.max(0, Math.min(adjustedMs, call.deadlineMs - clock.monotonicMs() - 50));
}
