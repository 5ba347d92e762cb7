// Helps keep a browser's `EventSource` connected to a job's output stream. An `EventSource` reconnects when a stream
// closes, but stops permanently after an HTTP error status. A node that temporarily cannot serve the output therefore
// responds with an empty stream instead of an error.

import type { ServerResponse } from "node:http";
import type { NodeRequest, NodeResponse } from "@corvo/transport";

const reconnectMs = 1000;

/**
 * Returns the job ID from a URL of the form `/api/v1/jobs/{id}/output`, with or without a query string. Returns
 * undefined for any other URL.
 */
export function outputJobId(url: string): string | undefined {
  return /^\/api\/v1\/jobs\/([^/?]+)\/output(?:\?|$)/.exec(url)?.[1];
}

/** Reports whether a request looks like a browser's `EventSource` that is following a job's output. */
export function isOutputEventSource({ url = "", headers }: NodeRequest): boolean {
  return outputJobId(url) !== undefined && headers.accept === "text/event-stream" && !url.includes("follow=false");
}

/** Sends the headers of an event stream, and tells the client how soon to reconnect. */
export function beginEventStream(response: NodeResponse): ServerResponse {
  const res = response as ServerResponse;
  res.writeHead(200, {
    "Content-Type": "text/event-stream",
    "Cache-Control": "no-store, no-transform",
    "X-Accel-Buffering": "no",
  });
  res.write(`retry: ${reconnectMs}\n\n`);
  return res;
}
