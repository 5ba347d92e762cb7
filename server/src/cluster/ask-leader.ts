// Sends one buffered HTTP request to the leader's peer port and classifies the result, so that the caller knows whether
// it is safe to retry the request with the next leader.
import { type ClientHttp2Stream, constants, type IncomingHttpHeaders, type OutgoingHttpHeaders } from "node:http2";
import { Code } from "@connectrpc/connect";
import { endOnlyWhenComplete, misdirected, resetStream } from "@corvo/transport";
import type { PeerHttp } from "./peer-http.js";

/**
 * Responses up to this size are buffered until they are complete, so that the request can be retried if the leader
 * fails.
 */
const heldBytesMax = 64 * 1024;

/**
 * The leader's response, or the reason why there is no response. `unsent` means that the request never reached the
 * leader, and `refused` that the leader did not execute it. `lost` means that it may or may not have been executed, and
 * `oversized` that its headers are too large to send.
 */
export type Outcome = LeaderResponse | "unsent" | "refused" | "lost" | "oversized";

/**
 * Sends a request with a fully buffered body to the leader. Aborting the signal `gone` cancels the request. Failures
 * are reported through the `Outcome`. The promise rejects only if Node refuses to start the request.
 */
export function askLeader(
  http: PeerHttp,
  address: string,
  headers: OutgoingHttpHeaders,
  body: Uint8Array,
  gone: AbortSignal,
): Promise<Outcome> {
  return new Promise((resolve) => {
    const stream = http.request(address, headers, { endStream: body.length === 0 });
    endOnlyWhenComplete(stream);
    const response: LeaderResponse = { headers: {}, trailers: {}, parts: [], rest: undefined };
    let isEnded = false;
    let bytes = 0;
    const cancel = (): void => resetStream(stream);
    const hold = (part: Buffer): void => {
      response.parts.push(part);
      bytes += part.length;
      if (bytes <= heldBytesMax) return;
      stream.off("data", hold).pause();
      response.rest = stream;
      resolve(response);
    };
    stream
      .on("response", (received) => (response.headers = received))
      .on("trailers", (received) => (response.trailers = received))
      .on("data", hold)
      .on("end", () => (isEnded = true))
      .on("frameError", (_type, code) => {
        // This error code means that the request's headers are too large. Any other code means that the connection was
        // already closing, and the `close` handler below deals with that case.
        if (code === constants.NGHTTP2_FRAME_SIZE_ERROR) resolve("oversized");
      })
      // Errors are handled by the `close` event that follows them.
      .on("error", () => {})
      .on("close", () => {
        gone.removeEventListener("abort", cancel);
        if (stream.pending) resolve("unsent");
        else if (stream.rstCode === constants.NGHTTP2_REFUSED_STREAM) resolve("refused");
        else if (!isEnded || response.headers[":status"] === undefined) resolve("lost");
        else resolve(interpret(response));
      });
    gone.addEventListener("abort", cancel);
    if (gone.aborted) cancel();
    if (body.length > 0) stream.end(body);
  });
}

/**
 * Checks whether a response is an error from a node that is no longer the leader. If so, returns `refused` if the
 * request was not executed, or `lost` if its outcome is unknown. Any other response is returned unchanged.
 */
function interpret(response: LeaderResponse): Outcome {
  const { headers } = response;
  const status = Number(headers[":status"]);
  if (status === misdirected) return "refused";
  if (headers[leadsHeader] === "0") {
    const grpcStatus = grpcStatusOf(response);
    if (status === 503 || grpcStatus === "14") return "refused";
    if (status >= 500 || grpcStatus === "2") return "lost";
  }
  return response;
}

/**
 * Reports whether the leader executed the call without an error, judging by the part of the response received so far.
 */
export function isSuccess(response: LeaderResponse): boolean {
  return Number(response.headers[":status"]) < 400 && (grpcStatusOf(response) ?? "0") === "0";
}

/** Reports whether the leader rejected the call because of its credentials, a resource limit, or an outage. */
export function isNotAdmitted(response: LeaderResponse): boolean {
  const codes = [Code.Unauthenticated, Code.PermissionDenied, Code.ResourceExhausted, Code.Unavailable];
  return (
    [401, 403, 429, 503].includes(Number(response.headers[":status"])) || codes.includes(Number(grpcStatusOf(response)))
  );
}

function grpcStatusOf({ headers, trailers, parts }: LeaderResponse): string | undefined {
  const status = trailers["grpc-status"] ?? headers["grpc-status"];
  // gRPC-Web sends its trailers as the last frame of the body, which is the only frame in an error response.
  const isWebError = headers["content-type"]?.startsWith("application/grpc-web") && parts[0]?.[0] === 0x80;
  return isWebError ? /grpc-status: ?(\d+)/i.exec(Buffer.concat(parts).toString("latin1"))?.[1] : status?.toString();
}

/** A response from the leader, whose body may still be arriving. */
export interface LeaderResponse {
  headers: IncomingHttpHeaders;
  trailers: IncomingHttpHeaders;
  /** The chunks of the body that have arrived so far. */
  parts: Buffer[];
  /** The stream with the rest of the body. It is undefined if the body is complete. */
  rest: ClientHttp2Stream | undefined;
}

/** This response header tells a forwarding node whether the responding node was the leader at the time. */
export const leadsHeader = "corvo-leads";
