// The handler of `corvo run` that sends each job to a URL. Nothing can stop a remote handler, so a job whose request may
// have arrived is never given back before a response has come or the handler timeout has passed. It uses `node:http`,
// because `fetch` does not say whether a connection was established.

import http, { type ClientRequest, type IncomingMessage } from "node:http";
import https from "node:https";
import { setTimeout as sleep } from "node:timers/promises";
import { createSecureContext } from "node:tls";
import { urlToHttpOptions } from "node:url";
import type { FetchBatchJob } from "@corvo/gen/corvo/v1/worker_pb.js";
import { retryAfterMsOf } from "@corvo/protocol/retry-after";
import { standardHeaders } from "@corvo/protocol/webhook-signature";
import { type JobContext, outcome } from "@corvo/sdk";
import { fetchedJobJson } from "@corvo/server/fetched-job-json";
import { trustSystemCertificates } from "@corvo/server/outgoing";
import { traceHeaders } from "@corvo/server/trace-context";
import { shortDuration } from "../text/format.js";
import type { HttpTarget } from "./http-target.js";
import { credentialMask } from "./mask-credentials.js";
import type { Pace } from "./pace.js";
import { resultOf } from "./result.js";
import type { JobHandler } from "./work.js";

/** The lease is this much longer than the handler timeout, so that it outlasts the handler even if this process is killed. */
const leaseMarginMs = 15_000;
const connectMsMax = 5_000;
/** Covers a job's wait for a free slot, and its request's way to the handler. */
const startMsMax = 2_000;
/** No request could carry a longer result. Below this size, the server decides by its `--max-payload-size`. */
const responseBytesMax = 16 * 1024 * 1024;
const errorBytesMax = 1024;
/** The server's limit for the delay before a retry. */
const retryAfterMsMax = 366 * 86_400_000;
const webPage = /^\s*<(!doctype html|html)/i;

export function httpHandler(target: HttpTarget): JobHandler {
  const { timeoutMs } = target;
  const mask = credentialMask(target);
  const connect = connector(target);
  async function handle(job: JobContext, pace: Pace): Promise<void> {
    const request = await connect(job).catch((error: NodeJS.ErrnoException) =>
      pace.notStarted(`cannot connect to ${target.url.host}: ${error.message || error.code}`),
    );
    pace.started(job);
    const deadlineMs = performance.now() + timeoutMs;
    const failAtDeadline = async (why: string): Promise<never> => {
      await sleep(Math.max(0, deadlineMs - performance.now()), undefined, { ref: false });
      return outcome.retry({ cause: `The handler's outcome is unknown: ${why}` });
    };
    const response = await exchange(request, timeoutMs).catch((error: Error) => failAtDeadline(error.message));
    const { status, headers, body } = response;
    if (isSuccess(status) && !webPage.test(body.toString())) complete(body);

    const cause = errorOf(response, mask);
    if (String(headers["corvo-retry"]).toLowerCase() === "never") outcome.discard({ cause });
    const afterMs = retryAfterMsOf(headers, Date.now());
    // A gateway that gives up on a running handler can respond with any status above 500.
    const isRefused = status === 503 && afterMs !== undefined;
    if (status > 500 && !isRefused) await failAtDeadline(cause);
    outcome.retry({ cause, afterMs: afterMs && Math.min(afterMs, retryAfterMsMax) });
  }
  const options = {
    leaseSeconds: Math.ceil((timeoutMs + leaseMarginMs) / 1000),
    detachedWorkMs: timeoutMs + connectMsMax + startMsMax,
    stuckGraceMs: timeoutMs + leaseMarginMs,
    shutdownGraceMs: 0,
  };
  return { handle, options };
}

/** A request on an established connection, of which nothing has been sent yet. */
interface OpenRequest {
  request: ClientRequest;
  body: Buffer;
}

/**
 * Returns a function that opens a connection for one job alone. If a reused one broke, nobody could tell whether the
 * request had arrived. The connections share their certificates and TLS sessions, which are the larger part of the cost.
 */
function connector({ url, secret, headers }: HttpTarget): (job: JobContext) => Promise<OpenRequest> {
  const isSecure = url.protocol === "https:";
  if (isSecure) trustSystemCertificates();
  const agent = isSecure ? new https.Agent({ secureContext: createSecureContext() }) : new http.Agent();
  const { hostname, port, path } = urlToHttpOptions(url);

  return (job) => {
    const body = Buffer.from(bodyOf(job));
    const request = (isSecure ? https : http).request({
      hostname,
      port,
      path,
      agent,
      method: "POST",
      headers: {
        ...headers,
        ...traceHeaders(job.traceparent, job.tracestate),
        ...standardHeaders(secret, `${job.id}_${job.fence}`, body, Date.now()),
        "content-type": "application/json",
        "content-length": body.length,
      },
    });
    const timer = setTimeout(() => request.destroy(new Error("the connection timed out")), connectMsMax).unref();
    return new Promise<OpenRequest>((resolve, reject) => {
      request.on("error", reject).on("socket", (socket) => {
        socket.unref(); // An open request must not delay the exit after the shutdown timeout.
        socket.once(isSecure ? "secureConnect" : "connect", () => resolve({ request, body }));
      });
    }).finally(() => clearTimeout(timer));
  };
}

/** Writes a job as a REST fetch does, but always with `stable_key`, and without the fields for durable steps. */
function bodyOf(job: JobContext): string {
  const { message } = job as JobContext & { message: FetchBatchJob };
  // An attempt that an outage has excused raises the maximum, so that the handler can still recognize the last one.
  const maxRetries = message.maxRetries + message.attemptsBefore;
  return fetchedJobJson({ ...message, stableKey: job.stableKey, maxRetries, attemptsBefore: 0 });
}

interface HandlerResponse {
  status: number;
  headers: IncomingMessage["headers"];
  /** Reading has stopped if this is longer than `responseBytesMax`. */
  body: Buffer;
}

/** Sends the request and reads the response. Rejects if nobody knows whether the handler is still running. */
function exchange({ request, body }: OpenRequest, timeoutMs: number): Promise<HandlerResponse> {
  let timer: NodeJS.Timeout;
  return new Promise<HandlerResponse>((resolve, reject) => {
    const timeOut = () =>
      reject(new Error(`no complete response within ${shortDuration(timeoutMs)} (--handler-timeout)`));
    timer = setTimeout(timeOut, timeoutMs).unref();
    request.on("error", reject).on("response", (response) => read(response).then(resolve, reject));
    request.end(body);
  }).finally(() => {
    clearTimeout(timer);
    request.destroy();
  });
}

/** Listens to events, because an iterator costs more than the rest of reading a short response. */
function read(response: IncomingMessage): Promise<HandlerResponse> {
  const { statusCode: status = 0, headers } = response;
  const chunks: Buffer[] = [];
  let bytes = 0;
  return new Promise((resolve, reject) => {
    const end = () => resolve({ status, headers, body: Buffer.concat(chunks) });
    response.on("error", reject).on("end", end);
    response.on("data", (chunk: Buffer) => {
      chunks.push(chunk);
      bytes += chunk.length;
      if (bytes > responseBytesMax) end();
    });
  });
}

const isSuccess = (status: number): boolean => status >= 200 && status < 300;

function complete(body: Buffer): never {
  if (body.length > responseBytesMax)
    outcome.complete(undefined, { resultError: "The handler's response exceeds 16 MiB." });
  const { resultJson, resultError } = resultOf(body, "The handler's response");
  return outcome.complete(undefined, { resultJson, resultError });
}

/** Returns the error of an attempt whose response does not complete the job. */
function errorOf({ status, body }: HandlerResponse, mask: (text: string) => string): string {
  let problem = "";
  if (isSuccess(status)) problem = " (a web page, such as a sign-in page, does not complete a job)";
  else if (status >= 300 && status < 400) problem = " (redirects are not followed)";
  const text = body.toString();
  // Masking comes first, because the cut could leave the start of a token.
  const excerpt = Buffer.from(mask(text)).toString("utf8", 0, errorBytesMax);
  return `HTTP ${status}${problem}${text.trim() && `: ${excerpt}`}`;
}
