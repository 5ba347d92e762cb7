import type { Engine } from "@corvo/engine";
import type { Refusal } from "@corvo/protocol";
import type { Command, Replica } from "@corvo/replica";
import { requestIdOnly } from "./wire.js";

/** What must be known of a shard before a command can be sent. It is asked in one go, and other work goes on meanwhile. */
export interface Query {
  request?: Pick<Command, "verb" | "namespace" | "requestHash" | "body">;
  /** Full names of the queues of a fetch. */
  queues?: readonly string[];
  /** Of each job: the time and the sequence in its ID. */
  jobs?: Float64Array;
  /** Idempotency keys. */
  keys?: readonly { namespace: string; key: Uint8Array }[];
}

export interface QueryResult {
  /** The shard has executed a request with that ID: this one, or another one. */
  remembered?: "same" | "other";
  /** Jobs that a fetch could lease. */
  available: number;
  /** Why it would be refused, whatever jobs there are. */
  refusal?: Refusal;
  /** Positions of the jobs that are live in this shard. */
  live: number[];
  uses: ReturnType<Engine["useOfKey"]>[];
}

/** A command for a query, without what the answer does not depend on. Undefined: it has no request ID. */
export function requestOf({ verb, namespace, requestHash, body }: Command): Query["request"] {
  return requestHash && { verb, namespace, requestHash, body: requestIdOnly(body) };
}

export function answerQuery(
  { engine, longPolls }: Pick<Replica, "engine" | "longPolls">,
  { request, queues, jobs, keys = [] }: Query,
): QueryResult {
  const live: number[] = [];
  for (let at = 0; jobs !== undefined && at < jobs.length; at += 2)
    if (engine.stateOfLive({ createdMs: jobs[at], seq40: jobs[at + 1] }) !== undefined) live.push(at / 2);
  return {
    remembered: request && remembered(engine, request),
    available: queues === undefined ? 0 : longPolls.available(queues),
    refusal: queues && longPolls.refusal(queues),
    live,
    uses: keys.map(({ namespace, key }) => engine.useOfKey(namespace, key)),
  };
}

function remembered(engine: Engine, request: NonNullable<Query["request"]>): QueryResult["remembered"] {
  const { verb, namespace, body, requestHash } = request;
  if (!engine.remembers(verb, namespace, body)) return undefined;
  return engine.remembers(verb, namespace, body, requestHash) ? "same" : "other";
}
