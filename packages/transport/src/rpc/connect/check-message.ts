// Checks a binary protobuf request before a handler decodes it.

import type { DescField, DescMessage, DescMethod } from "@bufbuild/protobuf";
import { BinaryReader, WireType } from "@bufbuild/protobuf/wire";
import { manyPartsRefusal } from "@corvo/protocol";
import { RpcError, rejected } from "../../calls/handler.js";
import { isStrictMethod } from "../../descriptors/access.js";
import { extensions } from "../../descriptors/extensions.js";
import { optionOf } from "../../descriptors/options.js";
import type { RestFieldRules } from "../../descriptors/rest-rules.js";

/** Throws if a protobuf request has too many fields and items, or an unknown field where that is not allowed. */
export function checkMessage(method: DescMethod, message: Uint8Array): void {
  const refusal = manyPartsRefusal(method.input, message);
  if (refusal) throw new RpcError(refusal.code, refusal.reason, refusal.message);
  const { isStrict, knownOnly } = rulesOf(method);
  if (isStrict) checkKnownFields(method.input, message, []);
  else if (knownOnly.length > 0)
    for (const [number, part] of partsOf(message)) {
      const field = knownOnly.find((one) => one.number === number);
      if (field?.message) checkKnownFields(field.message, part, [field.name]);
    }
}

/**
 * Rejects a message that has an unknown field at any depth. Decoders drop such fields, and a request that has lost a
 * condition would apply to more than intended. Malformed messages pass here, and fail when they are decoded.
 */
function checkKnownFields(type: DescMessage, bytes: Uint8Array, path: readonly string[]): void {
  for (const [number, part] of partsOf(bytes)) {
    const known = type.fields.find((field) => field.number === number);
    if (known === undefined) {
      const field = path.join(".") || undefined;
      throw rejected(
        "INVALID_VALUE",
        `The ${field ?? "request"} contains a field that this server does not know (protobuf field ${number}). Remove the field, or upgrade the server.`,
        { field },
      );
    }
    if (known.message !== undefined && known.fieldKind !== "map")
      checkKnownFields(known.message, part, [...path, known.name]);
  }
}

/** Yields the number of each field in a message, with its content if the field is length-delimited. */
function* partsOf(bytes: Uint8Array): Generator<[number: number, content: Uint8Array]> {
  const reader = new BinaryReader(bytes);
  const none = new Uint8Array();
  try {
    while (reader.pos < reader.len) {
      const [number, wire] = reader.tag();
      if (wire === WireType.LengthDelimited) yield [number, reader.bytes()];
      else {
        reader.skip(wire, number);
        yield [number, none];
      }
    }
  } catch (cause) {
    if (cause instanceof RpcError) throw cause;
  }
}

/** For each method, whether it is strict, and the `known_only` messages in its request. */
const rules = new WeakMap<DescMethod, { isStrict: boolean; knownOnly: DescField[] }>();

function rulesOf(method: DescMethod) {
  let found = rules.get(method);
  if (found === undefined) {
    const knownOnly = method.input.fields.filter(
      (field) => field.fieldKind === "message" && optionOf<RestFieldRules>(field, extensions.field)?.knownOnly,
    );
    rules.set(method, (found = { isStrict: isStrictMethod(method, extensions), knownOnly }));
  }
  return found;
}
