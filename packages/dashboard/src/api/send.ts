// Sends the dashboard's changes. Every change goes through here, so that one press of a button takes effect once,
// however often its request has to be sent.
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

const contentOf = ({ method, input }: Call): string =>
  `${method.name} ${toJsonString(method.input, create(method.input, input))}`;

/** Reports whether the server recognizes this request when it is sent again. */
export const isRepeatable = ({ method }: Pick<Call, "method">): boolean => "requestId" in method.input.field;

export const isInFlight = (call: Call): boolean => inFlight.has(contentOf(call));

/** The IDs of a dialog's requests that may or may not have taken effect, by their content. */
export type Unanswered = Map<string, string>;

/** Sends a change under a new request ID, unless it repeats one of the `unanswered` requests. */
export async function send<Response>(
  transport: Transport,
  call: Call<Response>,
  unanswered?: Unanswered,
): Promise<Response> {
  const content = contentOf(call);
  const requestId = call.onceFor ?? unanswered?.get(content) ?? randomId();
  inFlight.add(content);
  try {
    const response = await sendUntilAnswered(transport, call, requestId);
    unanswered?.delete(content);
    return response as Response;
  } catch (cause) {
    if (isOutcomeUnknown(cause)) unanswered?.set(content, requestId);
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
