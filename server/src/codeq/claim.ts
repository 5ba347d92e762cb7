// Implements codeQ's claim requests, with which workers lease tasks, on top of Corvo's fetch. In codeQ, a task's type
// is called its "command", and each command maps to one Corvo queue.

import { fromBinary } from "@bufbuild/protobuf";
import type { QueriedJob } from "@corvo/engine";
import {
  FetchBatchRequestSchema,
  FetchBatchResponseSchema,
  ReleaseRequestSchema,
} from "@corvo/gen/corvo/v1/worker_pb.js";
import { type Clock, commandRule, limits, Verb } from "@corvo/protocol";
import { type Call, checkRoomForResponse, rejected } from "@corvo/transport";
import { fetchJobs } from "../api/native/fetch.js";
import { submit } from "../rpc/changes.js";
import { validated } from "../rpc/commands.js";
import { readsOf } from "../rpc/context.js";
import { encode } from "../util/messages.js";
import { CallParts } from "./call-parts.js";
import { codeqCaller } from "./caller.js";
import { invalidRequest } from "./create.js";
import type { CodeqDeps } from "./deps.js";
import { findUnfinished } from "./find-task.js";
import { memoryOfFetch } from "./memory.js";
import { commandOf, queueOf } from "./task.js";

export interface ClaimOptions {
  /**
   * The task types ("commands" in codeQ) to claim. If the list is empty, all types that the caller may claim are used.
   */
  commands: readonly string[];
  leaseSeconds: number;
  count: number;
  waitMs: number;
  /**
   * An optional limit on the total size of the claimed tasks, in bytes. The first task is delivered even if it is
   * larger.
   */
  bytesMax?: number;
}

/**
 * How often a waiting claim that accepts any task type checks for newly created queues, in milliseconds. While the
 * tenant has no queues at all, the shorter `noQueuesMs` is used instead.
 */
const newQueuesMs = 1000;
const noQueuesMs = 100;
/**
 * A claim request that accepts any task type polls for new queues while it waits. Its polling interval grows by this
 * many milliseconds, on average, for each other such request of the same tenant. A tenant therefore causes at most
 * about 100 polls per second.
 */
const pausePerClaimMs = 10;

/** Leases tasks for workers. */
export class TaskClaims {
  /** For each namespace, the number of claim requests in progress that accept any task type. */
  private readonly waiting = new Map<string, number>();
  private releasing: Promise<unknown> = Promise.resolve();

  constructor(private readonly deps: CodeqDeps) {}

  /** Leases tasks to the caller, and waits if there are none. Returns an empty list if none arrived in time. */
  async claim(call: Call, options: ClaimOptions): Promise<QueriedJob[]> {
    const commands = allowedCommands(call, options.commands);
    checkRoomForResponse(call.principal);
    if (commands !== undefined) return lease(this.deps, call, options, commands.map(queueOf), options.waitMs);
    const { namespace } = codeqCaller(call);
    this.count(namespace, 1);
    try {
      return await this.claimAnyCommand(call, options, namespace);
    } finally {
      this.count(namespace, -1);
    }
  }

  /**
   * Returns claimed tasks to their queues when they could not be sent to the worker. Each call waits for the previous
   * call to finish. Every job needs its own Raft command, so releasing all of a stream's tasks at once could overflow
   * the queue of pending commands.
   */
  giveBackAll(call: Call, jobs: readonly QueriedJob[]): Promise<unknown> {
    const one = (job: QueriedJob): Promise<void> => release(this.deps, call, job.id, job.fence);
    return (this.releasing = this.releasing.then(() => Promise.allSettled(jobs.map(one))));
  }

  /**
   * Claims tasks from any of the tenant's queues. New queues can appear during the wait, so the fetch is repeated with
   * a fresh list of queues.
   */
  private async claimAnyCommand(call: Call, options: ClaimOptions, namespace: string): Promise<QueriedJob[]> {
    const { readTurns, replica, clock } = this.deps;
    const untilMs = clock.monotonicMs() + options.waitMs;
    const attempts = new CallParts(call);
    for (;;) {
      // Wait until the read scheduler gives this client a turn, so that it cannot starve other clients. Listing the
      // queues below can be slow: there can be 100,000 queues, and every waiting claim request lists them.
      await readTurns.next(call);
      // Check that the caller's API key is still valid. Revoking a key interrupts a waiting fetch, but a revocation
      // between two fetches would otherwise go unnoticed.
      this.deps.guard.checkAgain(call);
      const queues = claimableQueues(this.deps, call);
      const leftMs = Math.max(0, untilMs - clock.monotonicMs());
      const others = this.waiting.get(namespace)! - 1;
      const usualMs = queues.length > 0 ? newQueuesMs : noQueuesMs;
      const pauseMs = Math.min(leftMs, usualMs + 2 * Math.random() * others * pausePerClaimMs);
      const startMs = clock.monotonicMs();
      const jobs = await attempts.run(async (attempt) => {
        if (queues.length > 0) return lease(this.deps, attempt, options, queues, pauseMs);
        const leave = this.deps.open.waitingFetches.enter(attempt);
        await pause(clock, attempt, pauseMs).finally(leave);
        return [];
      });
      if (jobs.length > 0 || call.aborted || clock.monotonicMs() >= untilMs || replica.serving === false) return jobs;
      // If the fetch returned empty well before its timeout, for example because the server is stopping, the claim
      // ends. Another fetch would also return at once, and this would become a busy loop.
      if (clock.monotonicMs() - startMs < pauseMs / 2) return [];
    }
  }

  private count(namespace: string, change: number): void {
    const now = (this.waiting.get(namespace) ?? 0) + change;
    if (now === 0) this.waiting.delete(namespace);
    else this.waiting.set(namespace, now);
  }
}

/** Resolves after `ms` milliseconds, or as soon as the caller disconnects. */
export function pause(clock: Clock, call: Call, ms: number): Promise<void> {
  return new Promise((resolve) => {
    const cancel = clock.after(ms, resolve);
    call.onAbort(() => {
      cancel();
      resolve();
    });
  });
}

/**
 * Returns the task types ("commands" in codeQ) to claim, in order, or undefined if any type will do. Throws if the
 * caller asked for a type that it may not claim.
 */
function allowedCommands(call: Call, asked: readonly string[]): readonly string[] | undefined {
  const { eventTypes } = codeqCaller(call).rights;
  const all = eventTypes.includes("*");
  // The length is checked before blank entries are removed, because the whole list stays in memory while the claim
  // request waits.
  if (asked.length > limits.fetchQueuesMax)
    throw invalidRequest(`a claim can list at most ${limits.fetchQueuesMax} commands; split them over several claims`);
  const commands = asked.filter((command) => command.trim() !== "");
  if (commands.length === 0) return all ? undefined : eventTypes;
  if (!all && commands.some((command) => !eventTypes.includes(command)))
    throw rejected("FORBIDDEN", "event type not allowed");
  return commands;
}

/**
 * Returns the names of the tenant's queues, up to the maximum that one fetch may list. Queues with pending tasks come
 * first.
 */
function claimableQueues(deps: CodeqDeps, call: Call): string[] {
  const most = limits.fetchQueuesMax;
  const full: string[] = [];
  const empty: string[] = [];
  for (const { name, pending } of readsOf(deps, call).eachQueue()) {
    if (pending > 0) full.push(name);
    else if (empty.length < most) empty.push(name);
    if (full.length === most) break;
  }
  return [...full, ...empty].slice(0, most);
}

async function lease(
  deps: CodeqDeps,
  call: Call,
  { leaseSeconds, count, bytesMax = Number.POSITIVE_INFINITY }: ClaimOptions,
  queues: string[],
  waitMs: number,
): Promise<QueriedJob[]> {
  const workerId = codeqCaller(call).rights.id;
  const leaseDuration = leaseSeconds > 0 ? leaseSeconds : deps.options.codeq.defaultLeaseSeconds;
  const request = { queues, workerId, count, leaseDuration: Math.min(leaseDuration, 86_400) };
  const bytes = encode(FetchBatchRequestSchema, request);
  const { command } = validated(deps, call, commandRule(Verb.FETCH_BATCH), bytes);
  const query = { queues, leaseSeconds: leaseDuration, workerId, hostname: "" };
  // Reserve extra memory for the fetch while it waits. Even a tiny codeQ claim request can expand into a fetch that
  // lists 100 queues, so the memory reserved for the request itself is not enough.
  const memory = deps.codeqMemory.forClaim(call, waitMs > 0 ? memoryOfFetch(bytes.length, queues.length) : 0);
  let response: Uint8Array | undefined;
  try {
    response = await fetchJobs(deps, call, command, query, waitMs);
  } finally {
    memory.set(0);
  }
  if (response === undefined) return [];
  // Look up the fetched jobs, and leave out any job that was cancelled or deleted since the fetch.
  const jobs = fromBinary(FetchBatchResponseSchema, response).jobs.flatMap(({ jobId, fence }) => {
    const job = findUnfinished(deps, call, jobId);
    return job?.fence === Number(fence) ? [job] : [];
  });
  const kept = call.aborted ? 0 : countFitting(jobs, bytesMax);
  if (kept < jobs.length) for (const job of jobs.splice(kept)) void release(deps, call, job.id, job.fence);
  for (const job of jobs) deps.codeqMetrics.taskClaimed(commandOf(job));
  return jobs;
}

/** Returns an upper bound for the size of a task on the wire. */
export function taskBytes({ payload, queue, workerId, request }: QueriedJob): number {
  const texts = [queue, workerId, request.callbackUrl, request.codeqCommand, request.codeqTraceState];
  return texts.reduce((sum, text) => sum + 3 * text.length, 256 + payload.length);
}

/**
 * Returns how many jobs from the start of the list fit into `bytesMax` bytes. The first job is always included, even if
 * it is larger.
 */
function countFitting(jobs: readonly QueriedJob[], bytesMax: number): number {
  let bytes = 0;
  for (let i = 0; i < jobs.length; i++) {
    bytes += taskBytes(jobs[i]);
    if (bytes > bytesMax) return Math.max(1, i);
  }
  return jobs.length;
}

/** Puts a claimed task back in its queue because the worker never received it. This does not count as an attempt. */
async function release(deps: CodeqDeps, call: Call, jobId: string, fence: number): Promise<void> {
  const request = { jobId, fence: BigInt(fence) };
  // If the release fails, the task goes back to its queue when its lease expires.
  await submit(deps, call, Verb.RELEASE, ReleaseRequestSchema, request).catch(() => {});
}
