import { hash } from "node:crypto";
import { type Clock, nodeRequestIdPrefix } from "@corvo/protocol";
import { accessLost, type Command, type FetchReply, type WaitingFetch } from "@corvo/replica";
import { requestOf } from "./query.js";
import type { Shard } from "./shard.js";
import { requestIdField, stringField, withText } from "./wire.js";

/** Queues that follow each other in a fetch and are in the same shard. */
export interface FetchRun {
  shard: Pick<Shard, "query" | "replica">;
  /** The names in the whole server. */
  queues: readonly string[];
  /** The command for at most `count` jobs of these queues. */
  command(count: number): Command;
}

/** A further part of a request for one shard. With the ID of the first one, it would get the answer of that one again. */
export function withOwnId(body: Uint8Array, run: number): Uint8Array {
  const id = stringField(body, requestIdField);
  if (id === "") return body;
  const prefix = id.startsWith(nodeRequestIdPrefix) ? nodeRequestIdPrefix : "";
  return withText(body, requestIdField, `${prefix}run-${run}-${hash("sha256", id, "base64url")}`);
}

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
  clock: Clock,
): void {
  const untilMs = clock.monotonicMs() + waitMs;
  let wasWoken = false;

  const attempt = async (last: boolean): Promise<void> => {
    const results = await Promise.all(
      runs.map(({ shard, queues, command }) => shard.query({ queues, request: requestOf(command(count)) })),
    );
    const refusal = results.find((one) => one.refusal)?.refusal ?? accessLost(runs[0].command(count));
    if (refusal !== undefined) return reply.refused(refusal);
    const known = runs.filter((_, i) => results[i].remembered);
    takeFrom(known.length > 0 ? known : runs.filter((_, i) => results[i].available > 0), 0, [], 0, last);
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
    if (isOver && granted > 0) {
      if (wasWoken) for (const { shard, queues } of runs) shard.replica.longPolls.passOn(queues);
      return reply.answer(Buffer.concat(taken), granted); // protobuf merges lists that follow each other
    }
    if (isOver) return sleep(last);
    const next = (): void => takeFrom(left, at + 1, taken, granted, last);
    run.shard.replica.fetch(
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
    const leftMs = untilMs - clock.monotonicMs();
    if (last || leftMs <= 0) return reply.none();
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
    const woken = (byDeadline: boolean): void => {
      wasWoken = true;
      if (stop()) void attempt(byDeadline);
    };
    for (const { shard, queues } of runs)
      waits.push(shard.replica.longPolls.wait(queues, leftMs, woken, reply.beforeWake));
    onSleep({ cancel: stop });
  };

  void attempt(waitMs <= 0);
}
