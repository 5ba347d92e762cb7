// Converts the messages of Connect and gRPC calls between the client's format and the binary protobuf that handlers
// use. Short JSON is converted at once, and long JSON in steps that let other work run. REST has its own converters, in
// `rest/`.

import { setImmediate as nextTurn } from "node:timers/promises";
import {
  type DescMethod,
  fromBinary,
  fromJson,
  type JsonValue,
  type Registry,
  toBinary,
  toJsonString,
} from "@bufbuild/protobuf";
import { limits, manyPartsRefusal } from "@corvo/protocol";
import { type Call, canceled, RpcError, rejected, warningHeader } from "../calls/handler.js";
import { checksUnknownFields, isStrictMethod } from "../descriptors/access.js";
import { extensions } from "../descriptors/extensions.js";
import { uncountedBytesMax } from "../limits/memory-budget.js";
import { Turn } from "../limits/turn.js";
import { convertInTurns } from "./conversion-queue.js";
import { type DecodePart, decodeInParts, shortJsonBytesMax } from "./decode-in-parts.js";
import { jsonSteps } from "./encode-in-steps.js";
import { checkJson, messageCheck } from "./known-fields.js";
import { ListCounter } from "./list-counter.js";
import {
  type JsonExcess,
  jsonDepthMax,
  jsonExcess,
  jsonItemsMax,
  jsonNameBytesMax,
  jsonValuesMax,
} from "./size-limits.js";

const excessText: Record<JsonExcess, string> = {
  depth: `The JSON is nested more than ${jsonDepthMax} levels deep. Flatten it.`,
  values: `The JSON contains more than ${jsonValuesMax} values. Split it into several requests.`,
  items: `The JSON contains a list of more than ${jsonItemsMax} objects. Split it into several requests.`,
  fields: `The JSON contains an object with more than ${jsonItemsMax} fields. Use fewer fields.`,
  name: `A JSON field name is longer than ${jsonNameBytesMax} bytes. Use a shorter name.`,
};

/** Converts between the format on the wire and the binary protobuf of the handlers. */
export interface MessageCodec {
  /** Decodes a request. Returns a promise for a long JSON text, which is decoded in parts. */
  request(
    wire: Uint8Array,
    call?: Pick<Call, "aborted" | "principal"> & Partial<Pick<Call, "addHeader">>,
  ): Uint8Array | Promise<Uint8Array>;
  /** Encodes one response of a stream. The caller may reuse `binary` as soon as this returns. */
  streamResponse(binary: Uint8Array, call: Pick<Call, "aborted" | "principal">): Uint8Array | Promise<Uint8Array>;
  /** Encodes a call's only response. Returns a promise for a long message, which is converted in steps. */
  unaryResponse(binary: Uint8Array, call: Pick<Call, "aborted" | "principal">): Uint8Array | Promise<Uint8Array>;
}

/** The codec for binary protobuf, which needs no conversion. */
const binaryCodec: MessageCodec = {
  request: (wire) => wire,
  streamResponse: (binary) => binary,
  unaryResponse: (binary) => binary,
};

/** Messages up to this size are converted to JSON in about a millisecond. */
const shortResponseBytesMax = 64 * 1024;
/**
 * One log entry can complete thousands of calls, so only this many bytes are converted directly in each turn of the
 * event loop.
 */
const turnBytesMax = 1024 * 1024;
let turnBytes = 0;

/**
 * Reports whether a response may be converted right now, and counts it if so. Otherwise it has to wait for its turn.
 */
function fitsTurn(bytes: number): boolean {
  if (bytes <= uncountedBytesMax) return true;
  if (bytes > shortResponseBytesMax || turnBytes + bytes > turnBytesMax) return false;
  if (turnBytes === 0) void nextTurn().then(() => (turnBytes = 0));
  turnBytes += bytes;
  return true;
}

const utf8 = new TextDecoder("utf-8", { fatal: true });

/**
 * Returns the codec for protobuf's JSON mapping. It accepts both spellings of a name, and writes lowerCamelCase.
 *
 * As in REST, unknown fields and enum values get a `Corvo-Warning`, because clients of Corvo 0.3 may send some. They are
 * an error on a strict server, in the places that known-fields.ts checks, and on a stream, whose headers may be gone.
 */
export function jsonCodec(
  method: DescMethod,
  registry: Registry | undefined,
  valueBytesMax?: number,
  isStrictServer = false,
): MessageCodec {
  const toJsonBytes = (binary: Uint8Array): Uint8Array =>
    Buffer.from(toJsonString(method.output, fromBinary(method.output, binary), { registry }), "utf8");
  const longResponse = async (binary: Uint8Array, call: Pick<Call, "aborted" | "principal">): Promise<Uint8Array> => {
    const steps = jsonSteps(method.output, binary, registry);
    const json = await convertInTurns(steps, binary.length, call.principal, () => !call.aborted);
    if (json === undefined) throw canceled();
    return json;
  };
  const isChecked = checksUnknownFields(method, extensions);
  const isStream = method.methodKind === "client_streaming" || method.methodKind === "bidi_streaming";
  const isStrict = isStrictMethod(method, extensions) || (isChecked && (isStrictServer || isStream));
  const check = messageCheck(method.input, isStrict);
  const toMessage = (json: JsonValue, warn: (text: string) => void) => {
    try {
      return fromJson(method.input, json, { ignoreUnknownFields: !isStrict && !isChecked, registry });
    } catch (cause) {
      if (isStrict || !isChecked) throw cause;
      const message = fromJson(method.input, json, { ignoreUnknownFields: true, registry });
      // The library's message ends with the name of the first unknown field or value.
      const what = (cause as Error).message.split("from JSON: ").at(-1)!;
      warn(`ignored input: ${what.slice(0, 200).replaceAll(/[^ -~]/g, "?")}`);
      return message;
    }
  };
  const decode = (wire: Uint8Array, firstItem: number, warn: (text: string) => void, lists?: ListCounter) => {
    const excess = jsonExcess(wire);
    if (excess !== undefined) throw new RpcError("invalid_argument", "", excessText[excess]);
    try {
      const json = JSON.parse(utf8.decode(wire)) as JsonValue;
      lists?.count(method.input, json);
      if (check !== undefined) checkJson(check, json, "", firstItem);
      return toBinary(method.input, toMessage(json, warn));
    } catch (cause) {
      throw unreadable(cause);
    }
  };
  return {
    request(wire, call) {
      let hasWarned = false;
      const warn = (text: string): void => {
        if (!hasWarned) call?.addHeader?.(warningHeader, text);
        hasWarned = true;
      };
      if (wire.length <= shortJsonBytesMax) return decode(wire, 0, warn);
      const turn = new Turn(call?.principal, () => {
        if (call?.aborted) throw canceled();
      });
      const lists = new ListCounter();
      const decodePart: DecodePart = (part, firstItem) => decode(part, firstItem, warn, lists);
      return decodeInParts(method.input, wire, decodePart, turn, valueBytesMax);
    },
    streamResponse: (binary, call) =>
      fitsTurn(binary.length) ? toJsonBytes(binary) : longResponse(new Uint8Array(binary), call),
    unaryResponse: (binary, call) => (fitsTurn(binary.length) ? toJsonBytes(binary) : longResponse(binary, call)),
  };
}

/** Returns the error for JSON that cannot be decoded. An RpcError is returned unchanged. */
function unreadable(cause: unknown): RpcError {
  if (cause instanceof RpcError) return cause;
  const message = `Cannot parse the request: ${cause instanceof Error ? cause.message.slice(0, 200) : "invalid JSON"}`;
  return rejected("INVALID_MESSAGE", message);
}

/**
 * Native handlers reject a slightly too long list themselves, so that they can name its field and keep a stream open. A
 * message with more items than this never reaches them.
 */
const nativeItemsMax = 2 * limits.itemsMax;

/**
 * Adds a limit on fields and items to a codec. The handlers' readers have no such limit, because they also read the
 * log.
 */
function withFewParts(method: DescMethod, codec: MessageCodec): MessageCodec {
  const checked = (message: Uint8Array): Uint8Array => {
    const refusal = manyPartsRefusal(method.input, message, nativeItemsMax);
    if (refusal !== undefined) throw new RpcError(refusal.code, refusal.reason, refusal.message);
    return message;
  };
  return {
    ...codec,
    request(wire, call) {
      const message = codec.request(wire, call);
      return message instanceof Promise ? message.then(checked) : checked(message);
    },
  };
}

/** The codecs of all methods, created when they are first needed. */
export class Codecs {
  readonly #json = new Map<DescMethod, MessageCodec>();
  readonly #binary = new Map<DescMethod, MessageCodec>();
  constructor(
    private readonly registry: Registry | undefined,
    private readonly valueBytesMax: number,
    private readonly isStrict: boolean,
  ) {}

  /**
   * Returns the codec for the native path, which also limits binary requests, as `checkMessage` does for connect-node.
   */
  native(method: DescMethod, json: boolean): MessageCodec {
    if (json) return this.of(method, json);
    let codec = this.#binary.get(method);
    if (codec === undefined) this.#binary.set(method, (codec = withFewParts(method, binaryCodec)));
    return codec;
  }

  of(method: DescMethod, json: boolean): MessageCodec {
    if (!json) return binaryCodec;
    let codec = this.#json.get(method);
    if (codec === undefined)
      this.#json.set(
        method,
        (codec = withFewParts(method, jsonCodec(method, this.registry, this.valueBytesMax, this.isStrict))),
      );
    return codec;
  }
}
