import { type DescMessage, ScalarType } from "@bufbuild/protobuf";
import { BinaryReader, WireType } from "@bufbuild/protobuf/wire";
import { decodeUtf8 } from "@corvo/protocol";
import { droppedKey, droppedKeyError } from "@corvo/transport";

/** Throws if decoding would lose an entry of a map of scalars, like a tag of a filter. */
export function checkMapKeys(schema: DescMessage, bytes: Uint8Array): void {
  if (!hasMap(schema) || !Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).includes(droppedKey)) return;
  const field = fieldWithKey(schema, bytes);
  if (field !== undefined) throw droppedKeyError(field);
}

function fieldWithKey(schema: DescMessage, bytes: Uint8Array): string | undefined {
  for (const [number, part] of partsOf(bytes)) {
    const field = schema.fields.find((one) => one.number === number);
    if (field?.fieldKind === "map") {
      if (field.mapKind === "scalar" && field.mapKey === ScalarType.STRING && isDropped(part)) return field.name;
    } else if (field?.message !== undefined && hasMap(field.message)) {
      const inner = fieldWithKey(field.message, part);
      if (inner !== undefined) return `${field.name}.${inner}`;
    }
  }
  return undefined;
}

function isDropped(entry: Uint8Array): boolean {
  return [...partsOf(entry)].some(([number, key]) => number === 1 && decodeUtf8(key) === droppedKey);
}

/** The fields with a length, up to the first malformed one. */
function* partsOf(bytes: Uint8Array): Generator<[number: number, content: Uint8Array]> {
  const reader = new BinaryReader(bytes);
  try {
    while (reader.pos < reader.len) {
      const [number, wire] = reader.tag();
      if (wire === WireType.LengthDelimited) yield [number, reader.bytes()];
      else reader.skip(wire, number);
    }
  } catch {
    // protobuf-es ignores wire types, so it reads some messages that are malformed.
  }
}

const withMaps = new WeakMap<DescMessage, boolean>();

/** Most requests have no map of scalars, and are not searched. */
function hasMap(schema: DescMessage): boolean {
  let found = withMaps.get(schema);
  if (found !== undefined) return found;
  withMaps.set(schema, false); // for a message that contains itself
  found = schema.fields.some((field) =>
    field.fieldKind === "map" ? field.mapKind === "scalar" : field.message !== undefined && hasMap(field.message),
  );
  withMaps.set(schema, found);
  return found;
}
