// The interceptor that restricts a job token to its own job and to the signals that it lists.
import { createHash } from "node:crypto";
import { isMessage } from "@bufbuild/protobuf";
import type { Interceptor } from "@connectrpc/connect";
import { SignalJobRequestSchema } from "@corvo/gen/corvo/v1/step_pb.js";
import { quoted } from "@corvo/protocol";
import { rejected } from "@corvo/transport";
import { checkTokenJob } from "../../auth/job-tokens.js";
import { principalOf } from "../../auth/principal.js";
import { forbidden } from "../../auth/refusals.js";
import { callIn } from "../../util/call-context.js";

/**
 * The maximum size of a signal's value from a job token. At this size, a browser's unread signals always leave room for
 * the application's signals.
 */
const valueBytesMax = 4096;

export const tokenSignals: Interceptor = (next) => (request) => {
  const { message } = request;
  if (!isMessage(message, SignalJobRequestSchema)) return next(request);
  const who = principalOf(callIn(request.contextValues));
  if (who?.token === undefined) return next(request);
  if (message.queue !== "" || message.uniqueKey !== "")
    throw forbidden('A job token cannot find a job by its unique key. Send "job_id" instead.');
  checkTokenJob(who, message.jobId);
  if (!who.token.signals.includes(message.name))
    throw forbidden(
      `This token may not send the signal ${quoted(message.name)}. List it in "signals" when you create the token.`,
    );
  if (Buffer.byteLength(message.valueJson) > valueBytesMax)
    throw rejected(
      "TOO_LARGE",
      `A job token can send a value of at most ${valueBytesMax} bytes. Send a larger value from your server, with an API key.`,
      { field: "value_json" },
    );
  message.fromToken = true;
  // Request IDs are shared within a namespace. Without this hash, a browser could use up an ID that the application is
  // going to send.
  if (message.requestId !== "")
    message.requestId = createHash("sha256").update(`${message.jobId} ${message.requestId}`).digest("base64url");
  return next(request);
};
