// Converts the records that the engine's queries return to messages of the API. Records use plain numbers and bytes.
// The message's descriptor says which of their properties to copy, so a new field needs no conversion code.
import { create, type DescField, type DescMessage, isMessage, type MessageShape, ScalarType } from "@bufbuild/protobuf";
import type { Timestamp } from "@bufbuild/protobuf/wkt";
import { decodeUtf8 } from "./utf8.js";

/** The names of the properties from which the field `K` can be filled. */
type Source<K extends string> =
  K | `${K}Ms` | (K extends `${infer Start}At` ? `${Start}Ms` : K extends `${infer Start}Json` ? Start : never);

/** No record has `hiddenFields`, which the server sets when it sends a response. */
type Filled<M> = Exclude<keyof M & string, `$${string}` | "hiddenFields">;

/** The fields of the message `M` for which the record `R` has no property. */
type Missing<M, R> = {
  [K in Filled<M> as [Source<K> & keyof R] extends [never] ? K : never]: unknown;
};

/**
 * Fills each field of a message from the record's property of the same name, and ignores all other properties. A
 * timestamp such as `createdAt` can also come from `createdMs`, and JSON such as `payloadJson` from the bytes in
 * `payload`. Numbers become bigints where needed. The compiler reports any field that the record does not provide.
 */
export function toMessage<Desc extends DescMessage, R extends object>(
  schema: Desc,
  record: R & NoInfer<Missing<MessageShape<Desc>, R>>,
): MessageShape<Desc> {
  return convertMessage(schema, record) as MessageShape<Desc>;
}

function convertMessage(schema: DescMessage, record: object): unknown {
  const source = record as Record<string, unknown>;
  const message: Record<string, unknown> = create(schema);
  for (const field of schema.fields) {
    const value = source[field.localName] ?? source[otherName(field)];
    if (value === undefined) continue;
    message[field.localName] = Array.isArray(value) ? value.map((item) => convert(field, item)) : convert(field, value);
  }
  return message;
}

const isTimestamp = (field: DescField): boolean => field.message?.typeName === "google.protobuf.Timestamp";
const otherNames = new Map<DescField, string>();

function otherName(field: DescField): string {
  let name = otherNames.get(field);
  if (name === undefined) {
    name = isTimestamp(field) ? `${field.localName.replace(/At$/, "")}Ms` : field.localName.replace(/Json$/, "");
    otherNames.set(field, name);
  }
  return name;
}

function convert(field: DescField, value: unknown): unknown {
  if (field.fieldKind === "map" || isMessage(value)) return value;
  if (isTimestamp(field)) return timestamp(value as number);
  if (field.message !== undefined) return convertMessage(field.message, value as object);
  if (field.scalar === ScalarType.INT64 || field.scalar === ScalarType.UINT64) return BigInt(value as number);
  return field.scalar === ScalarType.STRING && value instanceof Uint8Array ? decodeUtf8(value) : value;
}

/** The latest time that RFC 3339 and protobuf can express. A job that is scheduled for then can expire even later. */
export const timeMsMax = Date.UTC(9999, 11, 31, 23, 59, 59, 999);

/** Converts Unix milliseconds to a protobuf timestamp. Returns undefined for 0, which means that there is no time. */
export function timestamp(atMs: number): Timestamp | undefined {
  if (atMs === 0) return undefined;
  const ms = Math.min(atMs, timeMsMax);
  const seconds = Math.floor(ms / 1000);
  return { $typeName: "google.protobuf.Timestamp", seconds: BigInt(seconds), nanos: (ms - seconds * 1000) * 1_000_000 };
}
