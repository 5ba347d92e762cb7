// Declares what an action of the Amazon SQS API gets from the HTTP layer, which has already authenticated the caller,
// brought the request to the leader of the caller's shard, and parsed its body.

import type { DescMethod } from "@bufbuild/protobuf";
import type { Call } from "@corvo/transport";
import type { NativeDeps } from "../api/native/deps.js";
import type { ServiceDeps } from "../api/services/deps.js";

/** The server's objects for the shard that stores the caller's namespace. There is one such object for each shard. */
export interface SqsDeps extends ServiceDeps, NativeDeps {}

/** One request of an SQS client. Nothing has been authorized yet: an action does that with `as`. */
export interface SqsCall {
  /** The request's JSON object. None of its fields has been checked. */
  readonly input: Readonly<Record<string, unknown>>;
  readonly deps: SqsDeps;
  /** The start of a queue's URL as this client reaches the server, such as `https://corvo.example.com`. */
  readonly baseUrl: string;
  /** The region in the request's signature, for ARNs. It is `us-east-1` if the request has no signature. */
  readonly region: string;
  /**
   * Returns a call of a Corvo method by this caller, for functions such as `readsOf`, `submit` and `executeOwn`. Throws
   * if the caller may not use the method or has exceeded its rate limit, against which the call counts `items` times.
   * If the method is audited, the action gets an audit record about `queue`.
   */
  as(method: DescMethod, about?: { items?: number; queue?: string }): Call;
  /** Reports whether the caller may use a method. This neither logs a denial nor counts against the rate limit. */
  may(method: DescMethod): boolean;
}

/**
 * Returns the response's JSON object. It can throw an `SqsError`, or an `RpcError`, which `toSqsError` translates. An
 * action that waits must settle when its call is aborted.
 */
export type Action = (call: SqsCall) => object | Promise<object>;
