// Checks the shape of a JSON text before it is parsed. Sixteen million brackets would keep `JSON.parse` busy for
// seconds and take gigabytes of memory. The check reads only the structure, and leaves the syntax to the parser.

import { type DescMessage, ScalarType } from "@bufbuild/protobuf";
import { keyBytesMax, limits } from "@corvo/protocol";
import { rejected } from "../calls/handler.js";
import { backslash, closeBrace, closeBracket, colon, comma, openBrace, openBracket, quote } from "./cursor.js";

/** The deepest allowed nesting. */
export const jsonDepthMax = 128;
/** The most values in one text. A string counts as one value, even if it contains a payload. */
export const jsonValuesMax = limits.valuesMax;

/**
 * The most lists and objects directly inside one list or object. No request needs more (see `limits.itemsMax`), but a
 * list may have more strings. This also limits the fields of an object; the largest map is that of a heartbeat.
 */
export const jsonItemsMax = 10_000;

/** V8 hashes longer names by their length alone, so they would collide with each other. */
export const jsonNameBytesMax = keyBytesMax;

/** The exceeded limit, for the error message. */
export type JsonExcess = "depth" | "values" | "items" | "fields" | "name";

/** The number of lists and objects inside each open container. The array is reused, because reading is synchronous. */
const items = new Uint32Array(jsonDepthMax + 1);
/** The number of commas that each open container may still have. */
const commasLeft = new Int32Array(jsonDepthMax + 1);

export function jsonExcess(text: Uint8Array): JsonExcess | undefined {
  // Every value except the first needs at least two bytes.
  if (text.length < jsonDepthMax) return undefined;
  let depth = 0;
  let values = 0;
  let stringBytes = 0;
  for (let i = 0; i < text.length; i++) {
    const byte = text[i]!;
    if (byte === quote) {
      const start = i + 1;
      for (;;) {
        i = text.indexOf(quote, i + 1);
        if (i === -1) return undefined;
        let backslashes = 0;
        while (text[i - 1 - backslashes] === backslash) backslashes++;
        if ((backslashes & 1) === 0) break;
      }
      stringBytes = i - start;
    } else if (byte === colon) {
      if (stringBytes > jsonNameBytesMax) return "name";
    } else if (byte === openBrace || byte === openBracket) {
      if (depth > 0 && ++items[depth] > jsonItemsMax) return "items";
      if (++depth > jsonDepthMax) return "depth";
      if (++values > jsonValuesMax) return "values";
      items[depth] = 0;
      commasLeft[depth] = byte === openBrace ? jsonItemsMax - 1 : jsonValuesMax;
    } else if (byte === closeBrace || byte === closeBracket) {
      if (depth > 0) depth--;
    } else if (byte === comma) {
      if (++values > jsonValuesMax) return "values";
      if (depth > 0 && --commasLeft[depth] < 0) return "fields";
    }
  }
  return undefined;
}

/** Reading a longer text as a BigInt takes more than linear time: 0.2 s for a million digits. */
const integerCharsMax = 100;
const { INT64, UINT64, SINT64, FIXED64, SFIXED64 } = ScalarType;
const longIntegers = new Set<ScalarType | undefined>([INT64, UINT64, SINT64, FIXED64, SFIXED64]);

/** Throws if an integer in parsed JSON has too many digits. Values of the wrong type are left to the decoder. */
export function checkDigits(type: DescMessage, json: unknown): void {
  if (typeof json !== "object" || json === null) return;
  for (const [name, value] of Object.entries(json)) {
    const field = type.fields.find((one) => one.name === name || one.jsonName === name);
    if (field === undefined) continue;
    const isMany = field.fieldKind === "list" || field.fieldKind === "map";
    for (const one of isMany && typeof value === "object" ? Object.values(value ?? {}) : [value]) {
      if (field.message !== undefined) checkDigits(field.message, one);
      else if (longIntegers.has(field.scalar) && typeof one === "string" && one.length > integerCharsMax)
        throw rejected(
          "INVALID_MESSAGE",
          `Cannot parse the request: ${field.name} has too many digits for a whole number.`,
        );
    }
  }
}
