// Forwards a unary request to the leader. The body is buffered, so that the request can be retried with the next leader
// when that is safe.
import type { Http2Stream } from "node:http2";
import { fromBinary } from "@bufbuild/protobuf";
import { LifecycleStreamResponseSchema, WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { sleep } from "@corvo/protocol";
import {
  BodyBuffer,
  type Budget,
  type BudgetPart,
  countedBytes,
  isCutOff,
  methodPath,
  type NodeRequest,
  type NodeResponse,
  outOfBudget,
  peerOf,
  RpcError,
  rejected,
  respondWithError,
  SharedTurns,
  transportLimits,
} from "@corvo/transport";
import { askLeader, isNotAdmitted, isSuccess, type LeaderResponse } from "../cluster/ask-leader.js";
import type { Cluster } from "../cluster/cluster.js";
import { serverStopping } from "../util/messages.js";
import { leaderHeader, requestHeaders, withTimeLeft } from "./forward-headers.js";
import { relayResponse } from "./forward-response.js";
import type { RetryableRequest } from "./retryable.js";

/**
 * How many milliseconds to wait before forwarding a request again. The pause gives the cluster time to notice that the
 * leader is gone.
 */
const pauseMs = 25;
/**
 * If the connection to the leader breaks after a request was sent, the request's outcome is unknown. We stop retrying
 * after this has happened this many times, because the request itself may be what breaks the connection.
 */
const lossesMax = 10;
/** A request body larger than this many bytes is read only after the caller has been authenticated. */
const shortBodyBytesMax = transportLimits.anonymousMessageBytesMax;
/**
 * The largest request body that this node forwards. It is twice the message size limit, to allow for gRPC's framing and
 * for JSON's overhead. The leader enforces the exact limit.
 */
const bodyBytesMax = 2 * transportLimits.messageBytesMax;
/**
 * After an election, all requests that were waiting for a leader wake up at the same moment. This scheduler resumes
 * them in short time slices, so that they do not block the event loop and delay Raft's messages.
 */
const turns = new SharedTurns();

export interface ForwardedCall {
  req: NodeRequest;
  res: NodeResponse;
  /** Whether the request is an RPC rather than a REST request. */
  isRpc: boolean;
  /**
   * Authenticates the caller, and throws if the caller may not send a large request. Resolves with undefined if this
   * node cannot identify the caller, in which case the request is treated as anonymous.
   */
  admit: (gone: AbortSignal) => Promise<object | undefined>;
  /** Prepares the request so that it can be retried, for example by adding a request ID. */
  retryable: (body: Uint8Array) => RetryableRequest;
  count: CountForwarded;
  /**
   * If this is true, a successful response gets a header with the leader's URL, so that the client can call the leader
   * directly next time.
   */
  namesLeader?: boolean;
  /**
   * Returns the `Cluster` of the shard to which the next attempt is sent. The shard can change between attempts,
   * because this node may not know at first which shard stores the caller's namespace.
   */
  reroute?: () => Cluster;
  /** While the call is open, this set has a function that rejects it with `SHUTTING_DOWN`. */
  endsAtShutdown?: Set<() => void>;
}

/**
 * Updates the metrics for forwarded requests. It is called with `repeated` for each retry, and with one of the other
 * values for a request's final outcome.
 */
export type CountForwarded = (outcome: "answered" | "repeated" | "unavailable" | "unknown") => void;

/**
 * Forwards a request and relays the response. If the leader fails, it retries with the next leader when that is safe.
 */
export async function forwardCall(cluster: Cluster, budget: Budget, waitMs: number, call: ForwardedCall) {
  const { req, res } = call;
  const peer = peerOf(req);
  const anonymous = budget.anonymousPart(peer);
  let known: BudgetPart | undefined;
  const gone = new AbortController();
  const end = (): void => {
    if (res.headersSent) return;
    gone.abort();
    respondWithError(req, res, call.isRpc, serverStopping());
  };
  call.endsAtShutdown?.add(end);
  res.once("close", () => {
    call.endsAtShutdown?.delete(end);
    anonymous.release();
    known?.release();
    gone.abort();
  });
  try {
    const body = await readBody(call, gone.signal, (bytes, caller) => {
      if (gone.signal.aborted) return false;
      const counted = countedBytes(bytes);
      if (caller === undefined) return anonymous.set(counted);
      known ??= budget.part(caller, peer);
      return anonymous.set(0) && known.set(counted);
    });
    await (known ?? anonymous).keepDuring(askLeaders(cluster, waitMs, call, body, gone.signal));
  } catch (thrown) {
    if (gone.signal.aborted) return;
    if (!(thrown instanceof RpcError)) throw thrown;
    respondWithError(req, res, call.isRpc, thrown);
  }
}

async function askLeaders(
  first: Cluster,
  waitMs: number,
  { req, res, retryable, count, namesLeader, reroute }: ForwardedCall,
  given: Uint8Array,
  gone: AbortSignal,
): Promise<void> {
  const { headers: added, body, mayRetry } = retryable(given);
  const headers = { ...requestHeaders(req, res), ...added };
  if (headers["content-length"] !== undefined) headers["content-length"] = body.length;
  const { clock } = first;
  const startMs = clock.monotonicMs();
  let untilMs = startMs + waitMs;
  let losses = 0;
  for (;;) {
    const cluster = reroute?.() ?? first;
    const leader = await cluster.whenLeader(untilMs - clock.monotonicMs(), () => !gone.aborted);
    const turn = turns.wait(peerOf(req));
    if (turn !== undefined) {
      await turn;
      if (cluster.leader?.peerAddress !== leader?.peerAddress) continue;
    }
    if (gone.aborted) return;
    const askedMs = clock.monotonicMs();
    if (leader === undefined || askedMs > untilMs) {
      count(losses > 0 ? "unknown" : "unavailable");
      throw losses > 0 ? outcomeUnknown() : leaderUnavailable();
    }
    const left = withTimeLeft(headers, askedMs - startMs);
    const response = await askLeader(cluster.http, leader.peerAddress, left, body, gone);
    if (gone.aborted) return;
    if (typeof response === "object") {
      // The leader has rejected this retry, but an earlier attempt may have been executed, so we report the outcome as
      // unknown. The rejection proves nothing, because it can happen before the leader checks for a duplicate request
      // ID. If we passed it on, the client would assume that nothing had happened, and could enqueue the same jobs
      // again under a new request ID.
      if (losses > 0 && (isNotAdmitted(response) || isRejectedFrame(req, response))) {
        count("unknown");
        throw outcomeUnknown();
      }
      count("answered");
      if (namesLeader && leader.clientUrl !== "" && isSuccess(response))
        response.headers[leaderHeader] = leader.clientUrl;
      return relayResponse(response, req, res);
    }
    if (response === "oversized")
      throw new RpcError("invalid_argument", "", "The request headers are too large. Send fewer or shorter headers.");
    // Extend the deadline for finding a leader by the time that this attempt took. A fetch can spend a long time in a
    // long poll at the leader, and should still be retried if that leader then fails.
    if (response !== "unsent") untilMs += clock.monotonicMs() - askedMs;
    if (response === "lost" && (++losses === lossesMax || !mayRetry())) {
      count("unknown");
      throw outcomeUnknown();
    }
    count("repeated");
    await sleep(clock, pauseMs);
  }
}

/**
 * Reports whether the leader rejected a `StreamLifecycle` request. This requires decoding the body, because the leader
 * returns such errors in a response with a successful HTTP status.
 */
function isRejectedFrame({ url }: NodeRequest, response: LeaderResponse): boolean {
  if (!url?.startsWith(methodPath(WorkerService.method.streamLifecycle)) || !isSuccess(response)) return false;
  if (response.rest !== undefined || response.headers["content-encoding"] !== undefined) return false;
  const { error, frameError } = fromBinary(LifecycleStreamResponseSchema, Buffer.concat(response.parts));
  return error === "NOT_LEADER" || frameError !== undefined;
}

/**
 * Reads the request body into memory. `hold` reserves memory for the bytes read so far, and returns false if none is
 * available. Small bodies are read without authentication, and share a memory budget for anonymous callers. If the body
 * is large or that budget is used up, the caller is authenticated first.
 */
export async function readBody(
  { req, admit }: ForwardedCall,
  gone: AbortSignal,
  hold: (bytes: number, caller: object | undefined) => boolean,
): Promise<Uint8Array> {
  const body = new BodyBuffer();
  const declared = Number(req.headers["content-length"]) || undefined;
  const { stream } = req as { stream?: Http2Stream };
  let isAdmitted = (declared ?? 0) > shortBodyBytesMax;
  let caller = isAdmitted ? await admit(gone) : undefined;
  if ((declared ?? 0) > bodyBytesMax) throw tooLong();
  for await (const part of req as AsyncIterable<Buffer>) {
    const bytes = body.length + part.length;
    if (bytes > bodyBytesMax) throw tooLong();
    body.add(part, declared);
    if (!isAdmitted && (bytes > shortBodyBytesMax || !hold(body.capacity, undefined))) {
      isAdmitted = true;
      caller = await admit(gone);
    }
    if (isAdmitted && !hold(body.capacity, caller)) throw outOfBudget();
  }
  if (isCutOff(body.length, declared, stream))
    throw new RpcError("canceled", "", "The connection closed before the whole request had arrived.");
  return body.take();
}

const tooLong = (): RpcError =>
  new RpcError(
    "resource_exhausted",
    "",
    `The request is larger than the limit of ${bodyBytesMax} bytes. Send less data in one request.`,
  );

export const leaderUnavailable = (): RpcError =>
  rejected("NOT_LEADER", "The cluster has no leader right now. Try again shortly.", { retryAfterMs: 100 });

const outcomeUnknown = (): RpcError =>
  rejected(
    "OUTCOME_UNKNOWN",
    "The leader became unreachable before it responded, so it is unknown whether the request was executed.",
  );
