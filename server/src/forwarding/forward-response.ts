// Relays the leader's response to the client of a forwarded request, with back pressure and gRPC trailers.
import { once } from "node:events";
import type { ServerResponse } from "node:http";
import { type ClientHttp2Stream, constants, type OutgoingHttpHeaders, type ServerHttp2Stream } from "node:http2";
import { type NodeRequest, type NodeResponse, noteCaller, resetStream, setBodySource } from "@corvo/transport";
import { ForwardedCaller } from "../auth/principal.js";
import type { LeaderResponse } from "../cluster/ask-leader.js";
import { whenDrained } from "./back-pressure.js";
import { decodeNames, knownHeader, withoutConnection } from "./forward-headers.js";

/** Sends the leader's response to the client, as fast as the client reads it. */
export async function relayResponse(
  reply: LeaderResponse,
  request: NodeRequest,
  response: NodeResponse,
): Promise<void> {
  const { headers, parts, rest } = reply;
  const known = headers[knownHeader];
  if (known !== undefined) noteCaller(request, new ForwardedCaller(decodeNames(String(known))));
  const res = response as ServerResponse;
  const isGrpc = /^application\/grpc(?!-web)/.test(headers["content-type"] ?? "");
  const head = withoutConnection(headers);
  const status = isGrpc ? takeStatus(head) : undefined;
  if (rest === undefined && !isGrpc) head["content-length"] ??= parts.reduce((sum, { length }) => sum + length, 0);
  res.writeHead(Number(headers[":status"]), head);
  // `splice` empties `parts`, so that the chunks can be garbage collected after they are sent. Keeping them would use
  // memory that no limit accounts for.
  for (const part of parts.splice(0)) res.write(part);
  if (rest !== undefined) setBodySource(response, rest);
  if (rest !== undefined && !(await pump(rest, res)) && !isGrpc) return abortResponse(response);
  if (isGrpc) {
    const trailers = { ...status, ...withoutConnection(reply.trailers) };
    res.addTrailers(("grpc-status" in trailers ? trailers : leaderGone) as Record<string, string>);
  }
  res.end();
}

/**
 * Removes the gRPC status fields from the headers and returns them. The leader puts them in the headers if its response
 * has no messages, but clients expect them in the trailers.
 */
function takeStatus(head: OutgoingHttpHeaders): OutgoingHttpHeaders {
  const taken: OutgoingHttpHeaders = {};
  for (const name of ["grpc-status", "grpc-message", "grpc-status-details-bin"]) {
    if (head[name] !== undefined) taken[name] = head[name];
    delete head[name];
  }
  return taken;
}

const leaderGone = { "grpc-status": "14", "grpc-message": "The leader has changed. Try again." };

/**
 * Copies the rest of the leader's response body to the client. Returns false if the connection to the leader broke
 * before the response was complete.
 */
async function pump(from: ClientHttp2Stream, res: ServerResponse): Promise<boolean> {
  // The HTTP/2 response object does not say whether it needs to drain, so its underlying stream is used for that.
  const out = "stream" in res ? (res.stream as ServerHttp2Stream) : res;
  if (out === res) res.flushHeaders();
  try {
    for await (const part of from.iterator({ destroyOnReturn: false })) {
      if (!res.write(part)) await whenDrained(out);
    }
  } catch {
    return false;
  }
  from.end();
  // Waiting for `close` ensures that the trailers have arrived.
  if (!from.closed) await once(from, "close");
  return true;
}

/**
 * Aborts the response so that the client knows that it is incomplete. Over HTTP/2, this resets the stream, which RPC
 * clients report as an `unavailable` error.
 */
function abortResponse(response: NodeResponse): void {
  if ("stream" in response) resetStream(response.stream, constants.NGHTTP2_REFUSED_STREAM);
  else response.destroy();
}
