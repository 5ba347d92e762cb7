// Prints functions that do what `fromBinary` does, for the messages that are decoded once for each job or call. They use
// the generated readers and build each message as one literal, which is several times as fast. They drop unknown fields.

import { type DescField, type DescMessage, ScalarType } from "@bufbuild/protobuf";
import type { GeneratedFile, Printable, Schema } from "@bufbuild/protoplugin";
import { capital, className, is64, isOptional } from "./names.mjs";

/** These get a decoder, beside the responses of short methods. The other messages inside them are rare. */
const frequentMessages = [
  "corvo.v1.EnqueueRequest",
  "corvo.v1.FetchBatchJob",
  "corvo.v1.Job",
  "google.protobuf.Timestamp",
];

export function printDecoders(schema: Schema, shortResponses: readonly DescMessage[]): void {
  const all = schema.allFiles.flatMap((file) => file.messages);
  const decoded = [...all.filter(({ typeName }) => frequentMessages.includes(typeName)), ...shortResponses];
  const f = schema.generateFile("corvo/v1/decoders.ts");
  f.preamble(decoded.at(-1)!.file);
  for (const message of decoded) printDecoder(f, message, decoded);
}

export const importDecoder = (f: GeneratedFile, message: DescMessage): Printable =>
  f.import(`decode${className(message)}`, "./corvo/v1/decoders.js");

function printDecoder(f: GeneratedFile, message: DescMessage, decoded: readonly DescMessage[]): void {
  const name = className(message);
  const reader = f.import(`${name}Reader`, `./${message.file.name}_fast.js`);
  const parameters = "bytes: Uint8Array, start = 0, end = bytes.length";
  f.print("\nconst readerOf", name, " = /* @__PURE__ */ new ", reader, "();\n");
  f.print("export function decode", name, "(", parameters, "): ", f.importShape(message), " {");
  f.print("  ", message.fields.length > 0 ? "const r = " : "", "readerOf", name, ".read(bytes, start, end);");
  f.print("  return {");
  f.print("    $typeName: ", f.string(message.typeName), ",");
  for (const field of message.fields) f.print("    ", field.localName, ": ", valueIn(f, field, decoded), ",");
  f.print("  };");
  f.print("}");
}

/**
 * Returns the expression that takes a field from the reader `r`, in the form that protobuf-es has for it. The messages in
 * `decoded` have a decoder of their own.
 */
export function valueIn(f: GeneratedFile, field: DescField, decoded: readonly DescMessage[] = []): Printable {
  const value = `r.${field.localName}`;
  const ifPresent = (present: Printable): Printable => [`r.has${capital(field.localName)} ? `, present, " : undefined"];
  const byLibrary = (bytes: string): Printable => [
    f.import("fromBinary", "@bufbuild/protobuf"),
    ["(", f.importSchema(field.message!), `, ${bytes})`],
  ];
  const copyable = field.scalar === ScalarType.BYTES ? `${value}Bytes` : value;

  if (field.fieldKind === "map") throw new Error(`${field}: a decoder cannot read a map. Use a list of messages.`);
  if (field.fieldKind === "list") {
    const scalars = field.enum ? `[...${value}.subarray(0, ${value}Count)]` : copyable;
    const items = field.message ? [`${value}Bytes.map((item) => `, byLibrary("item"), ")"] : scalars;
    return [`${value}Count > 0 ? `, items, " : []"];
  }
  if (field.message && !decoded.includes(field.message)) return ifPresent(byLibrary(`${value}Bytes`));
  if (field.message) return ifPresent(`decode${className(field.message)}(bytes, ${value}Start, ${value}End)`);
  const bigIntOf = f.import("bigIntOf", "./corvo/fast/runtime.js");
  const scalar = is64(field) ? [bigIntOf, `(${value}, ${value}Lo, ${value}Hi)`] : copyable;
  return isOptional(field) ? ifPresent(scalar) : scalar;
}
