import { type RpcType, rpcType } from "../core/content-type.js";
import { timeoutMs, timerMsMax } from "../core/timeout.js";
import type { NodeRequest } from "./drain-request.js";

/** What a request says about its message. */
export interface MessageFormat {
  readonly type: RpcType;
  /** True: the message can be compressed with gzip, and that is supported. */
  readonly gzip: boolean;
  /** For a GET request: its message is here. */
  readonly query: URLSearchParams | undefined;
}

export function formatOf(request: NodeRequest, supportsGzip: boolean): MessageFormat {
  const { headers, method, url = "" } = request;
  if (method === "GET") {
    const query = new URLSearchParams(url.slice(url.indexOf("?") + 1));
    const type = rpcType(query.get("encoding") === "json" ? "application/json" : "application/proto")!;
    return { type, gzip: supportsGzip && query.get("compression") === "gzip", query };
  }
  const type = rpcType(headers["content-type"])!;
  return { type, gzip: supportsGzip && headers[encodingHeader(type)] === "gzip", query: undefined };
}

function encodingHeader({ protocol, enveloped }: RpcType): string {
  if (protocol !== "connect") return "grpc-encoding";
  return enveloped ? "connect-content-encoding" : "content-encoding";
}

/**
 * Calls connect-node, which reads URL and headers at once. In them, the message is binary, not compressed, and of any
 * length: `ConnectRequest` passes it like that (see `message-bytes.ts`).
 */
export function serveAsBytes(request: NodeRequest, { type, gzip, query }: MessageFormat, serve: () => void): void {
  const { headers, url } = request;
  const changed = ["content-type", "content-length", "content-encoding"] as const;
  const before = changed.map((name) => headers[name]);
  // connect-node would reject a body by its declared length before the caller is authenticated.
  delete headers["content-length"];
  if (type.json && query === undefined) headers["content-type"] = type.contentType.replace(/json$/, "proto");
  if (gzip && !type.enveloped) delete headers["content-encoding"];
  if (query !== undefined) request.url = `${url!.split("?", 1)[0]}?${withoutMessage(query, gzip)}`;
  try {
    serve();
  } finally {
    request.url = url;
    changed.forEach((name, i) => {
      if (before[i] !== undefined) headers[name] = before[i];
    });
  }
}

function withoutMessage(query: URLSearchParams, gzip: boolean): URLSearchParams {
  const rest = new URLSearchParams(query);
  rest.delete("message");
  rest.delete("base64");
  if (gzip) rest.delete("compression");
  if (query.get("encoding") === "json") rest.set("encoding", "proto");
  return rest;
}

/** A name of 255 characters (RFC 1035 §2.3.4) and a port. Longer ones can take 90 ms to parse. */
const authorityCharsMax = 261;

/** connect-node throws if the request has no valid URL. RFC 9112 section 3.2 requires status 400. */
export function hasAuthority({ headers }: NodeRequest): boolean {
  const authority = headers[":authority"] ?? headers.host;
  if (typeof authority !== "string" || authority.length > authorityCharsMax) return false;
  return authority !== "" && URL.canParse(`http://${authority}`);
}

/**
 * connect-node starts a timer for every timeout, and a timer with a value above its range fires at once. Removes such
 * timeouts.
 */
export function cutTimeouts(request: NodeRequest): void {
  for (const [protocol, name] of [
    ["connect", "connect-timeout-ms"],
    ["grpc", "grpc-timeout"],
  ] as const) {
    const value = request.headers[name];
    if (typeof value !== "string") continue;
    try {
      if (timeoutMs(protocol, value)! > timerMsMax) delete request.headers[name];
    } catch {
      // connect-node rejects malformed timeouts in the format of the protocol.
    }
  }
}

const encodingCharsMax = 64;

/** connect-node repeats an unknown encoding in its error. As a header of gRPC, that would be up to six times as long. */
export function cutEncodings({ headers }: NodeRequest): void {
  for (const name of ["grpc-encoding", "connect-content-encoding", "content-encoding"]) {
    const value = headers[name];
    if (typeof value === "string" && value.length > encodingCharsMax) headers[name] = value.slice(0, encodingCharsMax);
  }
}
