// Converts between protobuf messages and the model's plain objects by following the descriptors, so a new field or
// method needs no code here. `Plain` in `model/command.ts` describes the same conversion for types.

import { create, type DescField, type DescMessage, fromBinary, toBinary } from "@bufbuild/protobuf";
import { type Timestamp, TimestampSchema } from "@bufbuild/protobuf/wkt";
import { contentOf, type NewJob, type RequestId } from "../model/command.js";

export type Fields = Record<string, unknown>;

/** The fields whose names would clash with those that every command has. */
const renamed: Record<string, string> = {
  "SetBudgetRequest.namespace": "of",
  "DeleteBudgetRequest.namespace": "of",
  "SetBudgetRequest.all_namespaces": "isShared",
  "DeleteBudgetRequest.all_namespaces": "isShared",
  "LifecycleStreamRequest.request_id": "correlation",
  "LifecycleStreamRequest.retry_id": "requestId",
};

function plainName(field: DescField): string {
  const name = renamed[`${field.parent.name}.${field.name}`] ?? field.localName.replace(/Json$/, "");
  return field.message === TimestampSchema ? `${name}Ms` : name;
}

export function encodePlain(schema: DescMessage, plain: object): Uint8Array {
  return toBinary(schema, create(schema, toInit(schema, plain as Fields)));
}

export function decodePlain<T = Fields>(schema: DescMessage, bytes: Uint8Array): T {
  return toPlain(schema, fromBinary(schema, bytes)) as T;
}

function toInit(schema: DescMessage, plain: Fields): Fields {
  const init: Fields = {};
  for (const field of schema.fields) {
    const value = plain[plainName(field)];
    if (value !== undefined) init[field.localName] = mapValues(field, value, toFieldValue);
  }
  return init;
}

export function toPlain(schema: DescMessage, message: Fields): Fields {
  const plain: Fields = {};
  for (const field of schema.fields) {
    const value = message[field.localName];
    if (value !== undefined) plain[plainName(field)] = mapValues(field, value, toPlainValue);
  }
  if (typeof plain.requestId === "string") {
    // An item of a batch is compared by its content. For a whole command, `decodeCommand` uses the hash in the log.
    const id = plain.requestId;
    plain.requestId = id === "" ? undefined : { id, hash: contentOf(plain as unknown as NewJob) };
  }
  return plain;
}

/** Converts a field's value, or each of its values if it is a list or a map. */
function mapValues(field: DescField, value: unknown, convert: (field: DescField, value: unknown) => unknown): unknown {
  if (field.fieldKind === "list") return (value as unknown[]).map((item) => convert(field, item));
  if (field.fieldKind !== "map") return convert(field, value);
  return Object.fromEntries(Object.entries(value as Fields).map(([key, item]) => [key, convert(field, item)]));
}

function toFieldValue(field: DescField, value: unknown): unknown {
  if (field.message === TimestampSchema) {
    const seconds = Math.floor((value as number) / 1_000);
    return { seconds: BigInt(seconds), nanos: Math.round(((value as number) - seconds * 1_000) * 1_000_000) };
  }
  if (field.message) return toInit(field.message, value as Fields);
  if (field.enum) return field.enum.values.find(({ localName }) => localName.toLowerCase() === value)?.number ?? 0;
  // The protobuf runtime accepts numbers for 64-bit fields.
  return plainName(field) === "requestId" ? (value as RequestId).id : value;
}

function toPlainValue(field: DescField, value: unknown): unknown {
  if (field.message === TimestampSchema) {
    const { seconds, nanos } = value as Timestamp;
    return Number(seconds) * 1_000 + nanos / 1_000_000;
  }
  if (field.message) return toPlain(field.message, value as Fields);
  if (field.enum) return value === 0 ? "" : field.enum.value[value as number].localName.toLowerCase();
  return typeof value === "bigint" ? Number(value) : value;
}
