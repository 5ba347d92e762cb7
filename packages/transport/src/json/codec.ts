// Converts the messages of Connect and gRPC calls between the client's format and the binary protobuf that handlers
// use. Short JSON is converted at once, and long JSON in a thread. REST has its own converters, in `rest/`.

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
import { type Call, RpcError, rejected, warningHeader } from "../calls/handler.js";
import { checksUnknownFields, isStrictMethod } from "../descriptors/access.js";
import { extensions } from "../descriptors/extensions.js";
import { uncountedBytesMax } from "../limits/memory-budget.js";
import { queueConversion } from "./conversion-queue.js";
import { checkJson, messageCheck } from "./known-fields.js";
import {
  checkDigits,
  type JsonExcess,
  jsonDepthMax,
  jsonExcess,
  jsonItemsMax,
  jsonNameBytesMax,
  jsonValuesMax,
} from "./size-limits.js";
import { type Caller, inThread, type Task } from "./thread.js";

const excessText: Record<JsonExcess, string> = {
  depth: `The JSON is nested more than ${jsonDepthMax} levels deep. Flatten it.`,
  values: `The JSON contains more than ${jsonValuesMax} values. Split it into several requests.`,
  items: `The JSON contains a list of more than ${jsonItemsMax} objects. Split it into several requests.`,
  fields: `The JSON contains an object with more than ${jsonItemsMax} fields. Use fewer fields.`,
  name: `A JSON field name is longer than ${jsonNameBytesMax} bytes. Use a shorter name.`,
};

const excessReason = (excess: JsonExcess): string => (excess === "depth" || excess === "name" ? "" : "TOO_LARGE");

/** Converts between the format on the wire and the binary protobuf of the handlers. */
export interface MessageCodec {
  /** Decodes a request. Returns a promise for a long JSON text. */
  request(wire: Uint8Array, call: Caller & Partial<Pick<Call, "addHeader">>): Uint8Array | Promise<Uint8Array>;
  /** Encodes one response of a stream. The caller may reuse `binary` as soon as this returns. */
  streamResponse(binary: Uint8Array, call: Caller): Uint8Array | Promise<Uint8Array>;
  /** Encodes a call's only response. Returns a promise for a long message. */
  unaryResponse(binary: Uint8Array, call: Caller): Uint8Array | Promise<Uint8Array>;
}

/** The codec for binary protobuf, which needs no conversion. */
const binaryCodec: MessageCodec = {
  request: (wire) => wire,
  streamResponse: (binary) => binary,
  unaryResponse: (binary) => binary,
};

/** Messages up to this size are converted in about a millisecond. */
const shortBytesMax = 64 * 1024;
/**
 * One log entry can complete thousands of calls, so only this many bytes are converted directly in each turn of the
 * event loop.
 */
const turnBytesMax = 1024 * 1024;
let turnBytes = 0;

/**
 * Reports whether a response may be converted right now, and counts it if so. Otherwise it goes to the thread.
 */
function fitsTurn(bytes: number): boolean {
  if (bytes <= uncountedBytesMax) return true;
  if (bytes > shortBytesMax || turnBytes + bytes > turnBytesMax) return false;
  if (turnBytes === 0) void nextTurn().then(() => (turnBytes = 0));
  turnBytes += bytes;
  return true;
}

const utf8 = new TextDecoder("utf-8", { fatal: true });

/** Returns the codec for protobuf's JSON mapping. It accepts both spellings of a name, and writes lowerCamelCase. */
export function jsonCodec(method: DescMethod, registry: Registry | undefined, isStrictServer = false): MessageCodec {
  const decode = jsonDecoder(method, registry, isStrictServer);
  const longResponse = async (binary: Uint8Array, call: Caller): Promise<Uint8Array> => {
    const convert = () => inThread(encodeTask, call, method, binary, undefined);
    return (await queueConversion(binary.length, call.principal, convert)).bytes;
  };
  return {
    request(wire, call) {
      const report = ({ bytes, warning }: Decoded): Uint8Array => {
        if (warning !== undefined) call.addHeader?.(warningHeader, warning);
        return bytes;
      };
      if (wire.length <= shortBytesMax) return report(decode(wire));
      return inThread(decodeTask, call, method, wire, isStrictServer).then(report);
    },
    streamResponse: (binary, call) =>
      fitsTurn(binary.length) ? encode(method, binary, registry) : longResponse(new Uint8Array(binary), call),
    unaryResponse: (binary, call) =>
      fitsTurn(binary.length) ? encode(method, binary, registry) : longResponse(binary, call),
  };
}

export const decodeTask: Task<boolean, Decoded> = {
  name: "decode JSON",
  run: (method, wire, isStrictServer) => jsonDecoder(method, undefined, isStrictServer)(wire),
};

export const encodeTask: Task<undefined, { bytes: Uint8Array }> = {
  name: "encode JSON",
  run: (method, binary) => ({ bytes: encode(method, binary, undefined) }),
};

function encode({ output }: DescMethod, binary: Uint8Array, registry: Registry | undefined): Uint8Array {
  return Buffer.from(toJsonString(output, fromBinary(output, binary), { registry }), "utf8");
}

interface Decoded {
  bytes: Uint8Array;
  /** Says what has been ignored. */
  warning: string | undefined;
}

/**
 * Returns the function that decodes a method's requests.
 *
 * As in REST, unknown fields and enum values get a `Corvo-Warning`, because clients of Corvo 0.3 may send some. They are
 * an error on a strict server, in the places that known-fields.ts checks, and on a stream, whose headers may be gone.
 */
function jsonDecoder(method: DescMethod, registry: Registry | undefined, isStrictServer: boolean) {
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
  return (wire: Uint8Array): Decoded => {
    const excess = jsonExcess(wire);
    if (excess !== undefined) throw new RpcError("invalid_argument", excessReason(excess), excessText[excess]);
    try {
      const json = JSON.parse(utf8.decode(wire)) as JsonValue;
      if (wire.length > shortBytesMax) checkDigits(method.input, json);
      if (check !== undefined) checkJson(check, json);
      let warning: string | undefined;
      const message = toMessage(json, (text) => (warning = text));
      return { bytes: toBinary(method.input, message), warning };
    } catch (cause) {
      throw unreadable(cause);
    }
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
    private readonly isStrict: boolean,
  ) {}

  /**
   * Returns the codec for a hot method on the native path. It also limits binary requests, in place of `checkMessage`.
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
      this.#json.set(method, (codec = withFewParts(method, jsonCodec(method, this.registry, this.isStrict))));
    return codec;
  }
}
