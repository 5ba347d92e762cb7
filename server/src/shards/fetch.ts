import { hash } from "node:crypto";
import { nodeRequestIdPrefix, type Refusal } from "@corvo/protocol";
import type { Command, FetchReply, Replica, WaitingFetch } from "@corvo/replica";
import { stringField, withText } from "./wire.js";

/** Queues that follow each other in a fetch and are in the same shard. */
export interface FetchRun {
  replica: Replica;
  /** The names in the whole server. */
  queues: readonly string[];
  /** The command for at most `count` jobs of these queues. */
  command(count: number): Command;
}

/** `request_id`, or `retry_id` of a frame. */
const idField = 110;

/** A further part of a request for one shard. With the ID of the first one, it would get the answer of that one again. */
export function withOwnId(body: Uint8Array, run: number): Uint8Array {
  const id = stringField(body, idField);
  if (id === "") return body;
  const prefix = id.startsWith(nodeRequestIdPrefix) ? nodeRequestIdPrefix : "";
  return withText(body, idField, `${prefix}run-${run}-${hash("sha256", id, "base64url")}`);
}

/** Rounds without a job that follow each other at once; then there is a pause. */
const roundsMax = 3;
const pauseMs = 100;

/**
 * A fetch from queues of several shards: takes jobs in the order of the queues until there are `count`, or waits until
 * one of the shards has a job. A repeated fetch gets only what it got before.
 */
export function fetchFromShards(
  runs: readonly FetchRun[],
  count: number,
  waitMs: number,
  reply: FetchReply,
  onSleep: (waiting: WaitingFetch) => void,
  /** Waiting fetches that are counted once too often, because they wait in several shards. */
  counted: { twice: number },
): void {
  const untilMs = performance.now() + waitMs;
  let rounds = 0;

  const attempt = (last: boolean): void => {
    const refusal = firstRefusal(runs);
    if (refusal !== undefined) return reply.refused(refusal);
    const known = runs.filter(({ replica, command }) => {
      const { requestHash, verb, namespace, body } = command(count);
      return requestHash !== undefined && replica.engine.remembers(verb, namespace, body);
    });
    takeFrom(known.length > 0 ? known : runs.filter(hasJobs), 0, [], 0, last);
  };

  const takeFrom = (
    left: readonly FetchRun[],
    at: number,
    taken: Uint8Array[],
    granted: number,
    last: boolean,
  ): void => {
    const run = left[at];
    const isOver = run === undefined || granted >= count;
    // Protobuf merges lists that follow each other.
    if (isOver && granted > 0) return reply.answer(Buffer.concat(taken), granted);
    if (isOver) return sleep(last);
    const next = (): void => takeFrom(left, at + 1, taken, granted, last);
    run.replica.fetch(
      run.command(count - granted),
      run.queues,
      0,
      {
        answer: (bytes, more) => takeFrom(left, at + 1, [...taken, bytes.slice()], granted + more, last),
        none: next,
        refused: (why) => (granted > 0 ? next() : reply.refused(why)),
      },
      () => {},
    );
  };

  const sleep = (last: boolean): void => {
    const leftMs = untilMs - performance.now();
    if (last || leftMs <= 0) return reply.none();
    // While one shard was asked, another one may have got a job.
    if (runs.some(hasJobs) && rounds++ < roundsMax) return attempt(false);
    const isBusy = rounds > roundsMax;
    rounds = 0;
    const waits: WaitingFetch[] = [];
    let isOver = false;
    const stop = (): boolean => {
      if (isOver) return false;
      isOver = true;
      counted.twice -= runs.length - 1;
      for (const one of waits) one.cancel();
      return true;
    };
    counted.twice += runs.length - 1;
    const sleepMs = isBusy ? Math.min(leftMs, pauseMs) : leftMs;
    const woken = (byDeadline: boolean): void => {
      if (stop()) attempt(byDeadline && sleepMs === leftMs);
    };
    for (const { replica, queues } of runs)
      waits.push(replica.longPolls.wait(queues, sleepMs, woken, reply.beforeWake));
    onSleep({ cancel: stop });
  };

  attempt(waitMs <= 0);
}

function hasJobs({ replica, queues }: FetchRun): boolean {
  return replica.longPolls.available(queues) > 0;
}

function firstRefusal(runs: readonly FetchRun[]): Refusal | undefined {
  for (const { replica, queues } of runs) {
    const refusal = replica.longPolls.refusal(queues);
    if (refusal !== undefined) return refusal;
  }
  return undefined;
}
