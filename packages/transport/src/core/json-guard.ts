import { keyBytesMax, limits } from "@corvo/protocol";

/**
 * Limits for JSON that are checked before it is parsed: sixteen million brackets would keep JSON.parse busy for seconds
 * and block all other requests. Reads only the structure; the parser checks the syntax.
 */
export const jsonDepthMax = 128;
/** A string counts as one value, also a payload. */
export const jsonValuesMax = limits.valuesMax;

/**
 * Maximum number of lists and objects in one list or object; no request needs more (`limits.itemsMax`). There may be
 * more strings in a list. Also the maximum number of members of an object: the longest map is that of a heartbeat.
 */
export const jsonItemsMax = 10_000;

/** Longer names would collide with all others that the process has parsed. */
export const jsonNameBytesMax = keyBytesMax;

/** The exceeded limit, for the error message. */
export type JsonExcess = "depth" | "values" | "items" | "members" | "name";

/** Number of lists and objects in each open one. Reused, because reading is synchronous. */
const items = new Uint32Array(jsonDepthMax + 1);
/** Number of commas that each open one may still have. */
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
      if (depth > 0 && --commasLeft[depth] < 0) return "members";
    }
  }
  return undefined;
}

const quote = 0x22;
const backslash = 0x5c;
const openBrace = 0x7b;
const closeBrace = 0x7d;
const openBracket = 0x5b;
const closeBracket = 0x5d;
const comma = 0x2c;
const colon = 0x3a;
