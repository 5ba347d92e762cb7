// The interceptor that checks signals sent with a job token, which is a credential that gives a browser access to a
// single job. The token may signal only that job, and only with the signal names listed in the token.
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
 * The maximum size, in bytes, of a signal value sent with a job token (a browser's credential for a single job). Each
 * job has limited space for unread signals. This limit keeps a browser from filling that space and blocking the signals
 * that the application sends.
 */
const valueBytesMax = 4096;

export const tokenSignals: Interceptor = (next) => (request) => {
  const { message } = request;
  if (!isMessage(message, SignalJobRequestSchema)) return next(request);
  const who = principalOf(callIn(request.contextValues));
  if (who?.token === undefined) return next(request);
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
  // All callers in a namespace share the same request IDs. We hash the browser's request ID together with the job ID,
  // so that a browser cannot claim an ID that the application is going to use later.
  if (message.requestId !== "")
    message.requestId = createHash("sha256").update(`${message.jobId} ${message.requestId}`).digest("base64url");
  return next(request);
};
