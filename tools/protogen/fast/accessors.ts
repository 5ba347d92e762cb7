// Prints the accessors of a reader, which turn the byte ranges of its fields into text, bytes and further readers. They
// work only when they are called, so code that uses the ranges pays nothing for them. runtime.ts lists them.

import { type DescField, type DescMessage, ScalarType } from "@bufbuild/protobuf";
import type { Printable } from "@bufbuild/protoplugin";
import { capital, isOptional, isText } from "./names.mjs";

export interface Accessor {
  name: string;
  /** Whether it is a method that takes the index of an item, and not a getter. */
  takesIndex?: boolean;
  type: Printable;
  value: Printable;
}

export interface Imports {
  runtime(name: string): Printable;
  readerOf(message: DescMessage): Printable;
}

/** Every reader has a `start` and an `end` of its own. */
const ownNames = new Set(["start", "end"]);

export function accessorsOf(field: DescField, imports: Imports): Accessor[] {
  const name = field.localName;
  const plainName = ownNames.has(name) ? `${name}Field` : name;
  const textName = field.scalar === ScalarType.BYTES ? `${name}Text` : plainName;
  const range = `this.buf, this.${name}Start, this.${name}End`;

  if (field.fieldKind === "list" && field.listKind !== "enum") {
    const each = (convert: Printable): Printable => [
      imports.runtime("mapRanges"),
      `(${range}, this.${name}Count, `,
      convert,
      ")",
    ];
    const bytes = { name: `${name}Bytes`, type: "Uint8Array[]", value: each(imports.runtime("bytesAt")) };
    if (field.message === undefined)
      return [bytes, { name: textName, type: "string[]", value: each(imports.runtime("textAt")) }];
    const reader = imports.readerOf(field.message);
    const read = ["(buf, start, end) => new ", reader, "().read(buf, start, end)"];
    const item = ["new ", reader, `().read(this.buf, this.${name}Start[index], this.${name}End[index])`];
    return [
      bytes,
      { name: plainName, type: [reader, "[]"], value: each(read) },
      { name: `${name}At`, takesIndex: true, type: reader, value: item },
    ];
  }

  const bytes = { name: `${name}Bytes`, type: "Uint8Array", value: [imports.runtime("bytesAt"), `(${range})`] };
  if (field.fieldKind === "message") {
    const reader = imports.readerOf(field.message);
    return [bytes, { name: plainName, type: reader, value: ["new ", reader, `().read(${range})`] }];
  }
  if (!isText(field)) return [];
  const text = { name: textName, type: "string", value: [imports.runtime("textAt"), `(${range})`] };
  const presence = { name: `has${capital(name)}`, type: "boolean", value: `this.${name}End > this.${name}Start` };
  // An optional field can be present although it is empty, so the reader stores its presence.
  return isOptional(field) ? [bytes, text] : [bytes, text, presence];
}
