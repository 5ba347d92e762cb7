// Creates Node's HTTP/2 request and response objects for the handlers that need them. A listener for the `request`
// event would make Node create them for every stream. The response is patched because, when its stream is reset, Node's
// version may never tell its handler, and so leak it.

import type { OutgoingHttpHeaders, ServerResponse } from "node:http";
import { Http2ServerRequest, Http2ServerResponse, type IncomingHttpHeaders, type ServerHttp2Stream } from "node:http2";

/** Creates Node's response object for a stream that may be reset at any time. */
export function createResponse(stream: ServerHttp2Stream): ServerResponse {
  const response = new Http2ServerResponse(stream) as unknown as ServerResponse;
  // Node sets this only for HTTP/1.1. A handler that has waited needs it, because it may have missed `close`.
  response.destroyed = false;
  response.once("close", () => {
    response.destroyed = true;
  });
  // Node does not report the end of a HEAD request that was reset before its response.
  stream.once("close", () => {
    if (!response.destroyed) response.emit("close");
  });
  return response;
}

/** Creates Node's request object for a stream. */
export function createRequest(
  stream: ServerHttp2Stream,
  headers: IncomingHttpHeaders,
  rawHeaders: string[],
): Http2ServerRequest {
  const request = new Http2ServerRequest(stream, headers, {}, rawHeaders);
  stream.removeAllListeners("trailers"); // The request would keep trailers in memory, and nothing reads them.
  return request;
}

/**
 * Passes the headers and trailers of a stream's response through functions, whoever sends them. Node has no hook for
 * that, and a single header that is too long would close the whole session.
 */
export function rewriteResponseHeaders(
  stream: ServerHttp2Stream,
  headers: (given: OutgoingHttpHeaders) => OutgoingHttpHeaders,
  trailers: (given: OutgoingHttpHeaders) => OutgoingHttpHeaders,
): void {
  const respond = stream.respond.bind(stream);
  stream.respond = (given, options) => respond(headers(given as OutgoingHttpHeaders), options);
  const sendTrailers = stream.sendTrailers.bind(stream);
  stream.sendTrailers = (given) => sendTrailers(trailers(given));
}
