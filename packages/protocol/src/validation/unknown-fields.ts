// Finds the fields of a binary request that this version of the server does not know. Only a newer client sends such a
// field, and it may be a restriction, so the request is rejected instead of being executed without it.
import type { DescMessage } from "@bufbuild/protobuf";
import { BinaryReader, WireType } from "@bufbuild/protobuf/wire";
import { limits } from "../limits.js";
import { partsRefusal } from "../message-guard.js";
import type { Refusal } from "../refusal.js";
import { refusalOf, type Violation, within } from "./violation.js";

/** Returns the error for a request with an unknown field at any depth. */
export function unknownFieldRefusal(type: DescMessage, bytes: Uint8Array): Refusal | undefined {
  const found = unknownFieldViolation(type, bytes);
  // Malformed bytes can look like an unknown field.
  return found && (partsRefusal(type, bytes) ?? { ...refusalOf(found), field: found.field || undefined });
}

/** Names the first message that has an unknown field. Malformed bytes pass here, and fail when they are decoded. */
export function unknownFieldViolation(type: DescMessage, bytes: Uint8Array, depth = 0): Violation | undefined {
  if (depth > limits.jsonDepthMax) return undefined;
  const counts = new Map<number, number>();
  for (const [number, content] of partsOf(bytes)) {
    const field = type.fields.find((one) => one.number === number);
    if (field === undefined) return unknownField(number);
    if (field.message === undefined) continue;
    const index = counts.get(number) ?? 0;
    counts.set(number, index + 1);
    for (const message of field.fieldKind === "map" ? valuesOfEntry(content) : [content]) {
      const found = unknownFieldViolation(field.message, message, depth + 1);
      if (found !== undefined)
        return within(field.fieldKind === "list" ? `${field.name}[${index}]` : field.name, found);
    }
  }
  return undefined;
}

function unknownField(number: number): Violation {
  return {
    reason: "INVALID_VALUE",
    field: "",
    describe: (path) =>
      `${path === "" ? "The request" : `The field "${path}"`} has an option that this server does not know (protobuf field ${number}). Remove the option, or upgrade the server. In a cluster, upgrade every node.`,
  };
}

/** On the wire, a map entry is a message whose field 2 is the value. */
function valuesOfEntry(entry: Uint8Array): Uint8Array[] {
  return [...partsOf(entry)].flatMap(([number, content]) => (number === 2 ? [content] : []));
}

const noContent = new Uint8Array();

/** Yields the number of each field in a message, with its content if the field is length-delimited. */
function* partsOf(bytes: Uint8Array): Generator<[number: number, content: Uint8Array]> {
  const reader = new BinaryReader(bytes);
  try {
    while (reader.pos < reader.len) {
      const [number, wire] = reader.tag();
      if (wire === WireType.StartGroup) return;
      if (wire !== WireType.LengthDelimited) reader.skip(wire, number);
      yield [number, wire === WireType.LengthDelimited ? reader.bytes() : noContent];
    }
  } catch {
    // The decoder reports malformed bytes.
  }
}
