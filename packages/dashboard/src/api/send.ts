// Sends the dashboard's changes. Every change goes through here, so that it takes effect once, however often the user
// asks for it while it is in flight or after its response was lost.
import { create, type DescMessage, type MessageInitShape, toJsonString } from "@bufbuild/protobuf";
import { Code, ConnectError, type Transport } from "@connectrpc/connect";
import type { Call } from "./call.js";
import { describeError, isOutcomeUnknown } from "./errors.js";

/** A change that takes longer counts as unanswered. */
const timeoutMs = 60_000;
/** The pauses before an unanswered request is sent again. After the last one, the user decides. */
const resendDelaysMs = [200, 1000];

/** The requests in flight, by their content. */
const inFlight = new Set<string>();
/** The IDs of requests that may or may not have taken effect, by their content. */
const unanswered = new Map<string, { requestId: string; subject: string }>();

const contentOf = ({ method, input }: Call): string =>
  `${method.name} ${toJsonString(method.input, create(method.input, input))}`;

/** Names the object that a request changes, which is its first field. */
const subjectOf = ({ method, input }: Call): string =>
  `${method.parent.name} ${(input as Record<string, unknown>)[method.input.fields[0]?.localName]}`;

/** Reports whether the server recognizes this request when it is sent again. */
export const isRepeatable = ({ method }: Pick<Call, "method">): boolean => "requestId" in method.input.field;

export const isInFlight = (call: Call): boolean => inFlight.has(contentOf(call));

/** Sends a change. If an equal one has had no response, this is another attempt of that one. */
export async function send<Response>(transport: Transport, call: Call<Response>): Promise<Response> {
  const content = contentOf(call);
  const subject = subjectOf(call);
  const requestId = call.onceFor ?? unanswered.get(content)?.requestId ?? randomId();
  inFlight.add(content);
  try {
    const response = await sendUntilAnswered(transport, call, requestId);
    // Pausing a queue after it was resumed is a new wish, even if an earlier pause had no response.
    for (const [other, request] of unanswered) if (request.subject === subject) unanswered.delete(other);
    return response as Response;
  } catch (cause) {
    if (isOutcomeUnknown(cause)) unanswered.set(content, { requestId, subject });
    throw cause;
  } finally {
    inFlight.delete(content);
  }
}

async function sendUntilAnswered(transport: Transport, call: Call, requestId: string): Promise<unknown> {
  if (!isRepeatable(call)) return await sendOnce(transport, call, call.input);
  const input = { ...call.input, requestId };
  let silence: unknown;
  for (let attempt = 0; ; attempt++) {
    try {
      return await sendOnce(transport, call, input);
    } catch (cause) {
      if (isOutcomeUnknown(cause)) silence = cause;
      // A server that has no leader or no capacity cannot tell what has become of an earlier attempt.
      else if (silence === undefined || !isTurnedAway(cause)) throw cause;
    }
    if (attempt === resendDelaysMs.length) throw silence;
    await new Promise((resolve) => setTimeout(resolve, resendDelaysMs[attempt]));
  }
}

const isTurnedAway = (cause: unknown): boolean =>
  [Code.Unavailable, Code.ResourceExhausted].includes(ConnectError.from(cause).code);

/** The conditions that a cluster can reject until its rolling upgrade from Corvo 0.5 has ended. */
const newConditions = ["seen", "maxSignals", "expectedVersion"];

async function sendOnce(transport: Transport, call: Call, input: MessageInitShape<DescMessage>): Promise<unknown> {
  try {
    return (await transport.unary(call.method, undefined, timeoutMs, undefined, input)).message;
  } catch (cause) {
    const { reason, field } = describeError(cause);
    const fields: Record<string, unknown> = input;
    const isRejected = (name: string) => reason === "UNSUPPORTED" || (reason === "INVALID_VALUE" && field === name);
    const condition = newConditions.find((name) => fields[name] !== undefined && isRejected(name));
    if (condition === undefined) throw cause;
    return await sendOnce(transport, call, { ...input, [condition]: undefined });
  }
}

/** `crypto.randomUUID` is missing on pages that are served without TLS. */
const randomId = (): string => `ui-${crypto.getRandomValues(new Uint32Array(4)).join("-")}`;
