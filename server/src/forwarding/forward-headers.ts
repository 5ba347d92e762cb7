// Rewrites the headers of a forwarded request and its response, and defines the headers that nodes add for each other.
import type { IncomingHttpHeaders, OutgoingHttpHeaders } from "node:http";
import type { NodeRequest, NodeResponse } from "@corvo/transport";
import { peerOf, timeoutMs } from "@corvo/transport";
import { leadsHeader } from "../cluster/ask-leader.js";

/** This request header tells the leader the address of the client. */
export const clientHeader = "corvo-client";
/**
 * The leader uses this response header to tell the forwarding node who the caller is. The value identifies the caller's
 * namespace and credential, so that the forwarding node can apply its per-client limits.
 */
export const knownHeader = "corvo-known";

/**
 * This response header gives a client the URL of the leader for its namespace's shard, so that the client can send
 * later requests directly to that node.
 */
export const leaderHeader = "corvo-leader";

export const encodeNames = (names: readonly string[]): string =>
  String(new URLSearchParams(names.map((name) => ["n", name])));
export const decodeNames = (value: string): string[] => new URLSearchParams(value).getAll("n");

/**
 * These headers are not forwarded, either because they apply only to a single connection (RFC 9113 §8.2.2) or because
 * each node sets them itself.
 */
const connectionHeaders = new Set([
  "connection",
  "expect",
  "host",
  "http2-settings",
  "keep-alive",
  "proxy-connection",
  "transfer-encoding",
  "upgrade",
  leadsHeader,
  knownHeader,
]);

/**
 * Returns the headers for forwarding `request` to the leader. The `X-Request-Id` header is copied from `response`,
 * because this node has already assigned the ID there.
 */
export function requestHeaders(request: NodeRequest, response: NodeResponse): OutgoingHttpHeaders {
  const { te, host } = request.headers;
  return {
    ...withoutConnection(request.headers),
    ...(te !== undefined && { te: "trailers" }),
    ":method": request.method,
    ":path": request.url,
    ":scheme": "http",
    ":authority": authorityOf(host ?? request.headers[":authority"]?.toString()),
    "x-request-id": String(response.getHeader("x-request-id")),
    [clientHeader]: peerOf(request),
  };
}

/**
 * Converts a `Host` header into a valid HTTP/2 `:authority`. HTTP/1.1 tolerates an invalid or missing host, but
 * forwarding it over HTTP/2 would reset the stream, which would look as if the leader had failed. A missing host
 * becomes `localhost`, which does not change whether the leader treats the client as local.
 */
function authorityOf(host = "localhost"): string {
  return host.replace(/[^\w.:[\]~%!$&'()*+,;=@-]|^$/g, "!");
}

/**
 * Returns a copy of the headers in which the client's timeout is reduced by `spentMs`, the milliseconds that the
 * request has already spent on this node.
 */
export function withTimeLeft(headers: OutgoingHttpHeaders, spentMs: number): OutgoingHttpHeaders {
  const left = { ...headers };
  for (const [name, protocol, unit] of timeoutHeaders) {
    const given = timeoutMs(protocol, headers[name]?.toString());
    if (given !== undefined && given < timeoutMsMax) left[name] = `${Math.max(1, Math.ceil(given - spentMs))}${unit}`;
  }
  return left;
}

const timeoutHeaders = [
  ["connect-timeout-ms", "connect", ""],
  ["grpc-timeout", "grpc", "m"],
] as const;
/** gRPC's timeout header allows at most eight digits, so longer timeouts are forwarded unchanged. */
const timeoutMsMax = 100_000_000;

/**
 * Removes the headers that must not be forwarded, and trims trailing white space from the remaining values, because
 * HTTP/2 treats a value with a trailing space as invalid (RFC 9113 §8.2.1). Node.js can create such a value when it
 * joins a repeated HTTP/1.1 header with `, ` and the last value is empty.
 */
export function withoutConnection(headers: IncomingHttpHeaders): OutgoingHttpHeaders {
  const kept = Object.entries(headers).filter(([name]) => !name.startsWith(":") && !connectionHeaders.has(name));
  return Object.fromEntries(kept.map(([name, value]) => [name, typeof value === "string" ? trimmed(value) : value]));
}

/**
 * Removes trailing spaces and tabs. A regular expression would take quadratic time, and `trim` removes other white
 * space too.
 */
function trimmed(value: string): string {
  let end = value.length;
  while (value[end - 1] === " " || value[end - 1] === "\t") end--;
  return value.slice(0, end);
}
