import { type DescField, type DescMessage, ScalarType } from "@bufbuild/protobuf";
import { BinaryReader, WireType } from "@bufbuild/protobuf/wire";
import { limits } from "./limits.js";
import { isRefusal, type Refusal, refuse } from "./refusal.js";

const { itemsMax, jsonDepthMax, valuesMax } = limits;
/** A message in a message counts as so many values. */
const valuesOfMessage = 5;

/** What the decoder finds in a message: its fields by number. */
interface Shape {
  fields: ReadonlyMap<number, Field>;
  /** True: an entry of a map, in which the decoder does not skip other fields. */
  isEntry: boolean;
}
interface Field {
  wire: WireType;
  isPacked: boolean;
  inner?: () => Shape;
}
const shapes = new WeakMap<DescMessage, Shape>();

/**
 * Refuses binary messages with more parts than JSON may have. Each empty part has two bytes on the wire, but an object
 * when protobuf-es decodes it, and no other call is served meanwhile. Also refuses malformed messages: protobuf-es ignores
 * wrong wire types and reads on after the end of a part, so it would find parts that are not counted here.
 */
export function partsRefusal(type: DescMessage, bytes: Uint8Array): Refusal | undefined {
  // Each part has at least two bytes.
  if (bytes.length <= 2 * itemsMax) return undefined;
  try {
    count(shapeOf(type), bytes, valuesMax, 1);
    return undefined;
  } catch (thrown) {
    return isRefusal(thrown) ? thrown : refuse("INVALID_MESSAGE", `invalid ${type.name}: malformed protobuf`);
  }
}

/** Returns how many of the allowed parts are left. Throws if the message is malformed. */
function count({ fields, isEntry }: Shape, bytes: Uint8Array, allowed: number, depth: number): number {
  if (depth > jsonDepthMax) throw tooMany(`messages in more than ${jsonDepthMax} others`);
  const items = new Map<number, number>();
  const reader = new BinaryReader(bytes);
  let left = allowed;
  while (reader.pos < reader.len) {
    const [number, wire] = reader.tag();
    if (--left < 0) throw tooMany(`more than ${valuesMax} values`);
    // Corvo has none, and the decoder would skip one of eight million parts at once.
    if (wire === WireType.StartGroup) throw new Error("group");
    const field = fields.get(number);
    if (field === undefined && isEntry) throw new Error("unknown field in an entry of a map");
    if (field === undefined || (wire === field.wire && field.inner === undefined)) {
      reader.skip(wire, number);
      continue;
    }
    if (wire !== WireType.LengthDelimited || (field.inner === undefined && !field.isPacked))
      throw new Error("wrong wire type");
    const part = reader.bytes();
    if (field.inner === undefined) {
      left -= packedValues(field.wire, part);
      continue;
    }
    const found = (items.get(number) ?? 0) + 1;
    if (found > itemsMax) throw tooMany(`a list of more than ${itemsMax} messages`);
    items.set(number, found);
    const inner = field.inner();
    // Even an empty one takes the decoder about a microsecond.
    if (!inner.isEntry && (left -= valuesOfMessage - 1) < 0) throw tooMany(`more than ${valuesMax} values`);
    if (part.length > 0) left = count(inner, part, left, depth + 1);
  }
  return left;
}

/** An upper limit for the number of values in a packed list. Throws if the last one is cut. */
function packedValues(wire: WireType, part: Uint8Array): number {
  const size = wire === WireType.Bit64 ? 8 : wire === WireType.Bit32 ? 4 : 1;
  if (part.length % size !== 0 || (size === 1 && part.length > 0 && part.at(-1)! > 127)) throw new Error("cut list");
  return part.length / size;
}

function shapeOf(type: DescMessage): Shape {
  const known = shapes.get(type);
  if (known !== undefined) return known;
  const shape = { fields: new Map(type.fields.map((field) => [field.number, fieldOf(field)])), isEntry: false };
  shapes.set(type, shape);
  return shape;
}

function fieldOf(field: DescField): Field {
  const { message } = field;
  const inner = message && { inner: () => shapeOf(message) };
  const value = { wire: message ? WireType.LengthDelimited : wireOf(field.scalar), isPacked: false, ...inner };
  if (field.fieldKind !== "map") return { ...value, isPacked: field.fieldKind === "list" };
  const key = { wire: wireOf(field.mapKey), isPacked: false };
  const fields = new Map([key, value].map((part, i) => [i + 1, part]));
  return { wire: WireType.LengthDelimited, isPacked: false, inner: () => ({ fields, isEntry: true }) };
}

/** `type`: undefined for an enum. */
function wireOf(type: ScalarType | undefined): WireType {
  switch (type) {
    case ScalarType.STRING:
    case ScalarType.BYTES:
      return WireType.LengthDelimited;
    case ScalarType.DOUBLE:
    case ScalarType.FIXED64:
    case ScalarType.SFIXED64:
      return WireType.Bit64;
    case ScalarType.FLOAT:
    case ScalarType.FIXED32:
    case ScalarType.SFIXED32:
      return WireType.Bit32;
    default:
      return WireType.Varint;
  }
}

const tooMany = (what: string): Refusal => refuse("TOO_LARGE", `the message has ${what}`);
