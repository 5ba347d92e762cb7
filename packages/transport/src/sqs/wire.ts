// Recognizes the requests of Amazon SQS clients, and writes their responses in AWS's JSON protocol.

import type { IncomingHttpHeaders, ServerResponse } from "node:http";
import { type NodeResponse, requestIdHeader } from "../calls/http.js";
import type { BufferedResponse } from "../http1/buffered-messages.js";
import { noteResponse } from "../limits/unread-responses.js";
import type { SqsError } from "./errors.js";

const targetPrefix = "AmazonSQS.";

/** Returns the action that an SQS client asks for, or undefined for any other request. The path does not matter. */
export function sqsActionOf(verb: string | undefined, headers: IncomingHttpHeaders): string | undefined {
  const target = headers["x-amz-target"];
  const isSqs = typeof target === "string" && verb === "POST" && target.startsWith(targetPrefix);
  return isSqs ? target.slice(targetPrefix.length) : undefined;
}

export function sendSqs(res: NodeResponse | BufferedResponse, status: number, json: object, ...more: string[]): void {
  const body = Buffer.from(JSON.stringify(json));
  noteResponse(body.length);
  const headers = ["Content-Type", "application/x-amz-json-1.0", "Content-Length", String(body.length)];
  headers.push("x-amzn-RequestId", String(res.getHeader(requestIdHeader)), ...more);
  (res as ServerResponse).writeHead(status, headers).end(body);
}

export function sendSqsError(res: NodeResponse | BufferedResponse, error: SqsError): void {
  const { status, type, queryCode, message } = error;
  const queryError = `${queryCode};${status < 500 ? "Sender" : "Receiver"}`;
  sendSqs(res, status, { __type: `com.amazonaws.sqs#${type}`, message }, "x-amzn-query-error", queryError);
}
