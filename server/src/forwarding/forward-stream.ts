// Forwards a streaming request to the leader in both directions, with back pressure. A stream is never retried, so it
// fails when the leader changes.
import { once } from "node:events";
import { type ClientHttp2Stream, constants } from "node:http2";
import {
  endOnlyWhenComplete,
  misdirected,
  type NodeRequest,
  type NodeResponse,
  type RpcError,
  rejected,
  resetStream,
  respondWithError,
} from "@corvo/transport";
import type { Cluster } from "../cluster/cluster.js";
import { detach } from "../util/uncaught.js";
import { written } from "./back-pressure.js";
import type { CountForwarded } from "./forward-call.js";
import { leaderHeader, requestHeaders } from "./forward-headers.js";
import { relayResponse } from "./forward-response.js";

export async function forwardStream(
  { http, leader }: Cluster,
  req: NodeRequest,
  res: NodeResponse,
  isRpc: boolean,
  count: CountForwarded,
  namesLeader = false,
): Promise<void> {
  count(leader === undefined ? "unavailable" : "answered");
  if (leader === undefined) return respondWithError(req, res, isRpc, leaderGone());
  const stream = http.request(leader.peerAddress, requestHeaders(req, res), { endStream: false });
  endOnlyWhenComplete(stream);
  res.once("close", () => resetStream(stream));
  // This empty listener keeps a stream error from crashing the process. Every error is followed by a `close` event,
  // which is handled below.
  stream.on("error", () => {});
  detach("forwarding a stream", send(req, stream));
  const trailers = {};
  const response = { headers: {}, trailers, parts: [], rest: stream };
  stream.on("trailers", (received) => Object.assign(trailers, received));
  const [headers] = await Promise.race([once(stream, "response"), once(stream, "close")]).catch(() => []);
  if (typeof headers !== "object" || headers[":status"] === misdirected) {
    const isLost =
      typeof headers !== "object" && !stream.pending && stream.rstCode !== constants.NGHTTP2_REFUSED_STREAM;
    return res.destroyed ? undefined : respondWithError(req, res, isRpc, isLost ? connectionLost() : leaderGone());
  }
  if (namesLeader && leader.clientUrl !== "") headers[leaderHeader] = leader.clientUrl;
  await relayResponse({ ...response, headers }, req, res);
}

/** Copies the request body to the leader. It stops early if the leader responds before the request is complete. */
async function send(req: NodeRequest, stream: ClientHttp2Stream): Promise<void> {
  try {
    for await (const part of req as AsyncIterable<Buffer>) {
      if (stream.destroyed || stream.writableEnded) return;
      await written(stream, part);
    }
    stream.end();
  } catch {
    resetStream(stream);
  }
}

const leaderGone = (): RpcError => rejected("NOT_LEADER", "The leader has changed. Try again.", { retryAfterMs: 100 });
/**
 * Returns the error for a request whose connection to the leader broke. Unlike `NOT_LEADER`, this error does not
 * promise that the request had no effect. Clients reconnect after either error.
 */
export const connectionLost = (): RpcError =>
  rejected(
    "UNAVAILABLE",
    "The connection to the leader broke. The request may have taken effect, so check before you repeat a write.",
  );
