// Decodes a long JSON request of Connect or gRPC to protobuf without blocking the event loop.

import type { DescMessage } from "@bufbuild/protobuf";
import { type RpcError, rejected } from "../calls/handler.js";
import type { Turn } from "../limits/turn.js";
import { JsonCursor, openBracket } from "./cursor.js";
import { jsonItemsMax, jsonValuesMax } from "./size-limits.js";

/** Longer texts are decoded in parts. */
export const shortJsonBytesMax = 64 * 1024;
/** Items of a list are decoded together up to this size. */
const partBytesMax = 64 * 1024;

/**
 * Decodes an object with one field. If that field is a part of a list, `firstItem` is the index of the part's first
 * item.
 */
export type DecodePart = (json: Uint8Array, firstItem: number) => Uint8Array;

/**
 * Decodes a long JSON text without blocking the event loop: each field by itself, and long lists in pieces. Protobuf
 * allows concatenating the encoded parts to get the encoded message.
 */
export async function decodeInParts(
  message: DescMessage,
  json: Uint8Array,
  decode: DecodePart,
  turn: Turn,
  valueBytesMax = Number.POSITIVE_INFINITY,
): Promise<Uint8Array> {
  await turn.next(); // Many requests can arrive at the same moment.
  const namesOf = (kind: string): Set<string> =>
    new Set(message.fields.filter((f) => f.fieldKind === kind).flatMap((f) => [f.name, f.jsonName]));
  const lists = namesOf("list");
  const maps = namesOf("map");
  const text = Buffer.from(json.buffer, json.byteOffset, json.length);
  const cursor = new JsonCursor(text);
  const parts: Uint8Array[] = [];
  const seen = new Set<string>();
  let fieldCount = 0;
  for (const name of cursor.fields()) {
    if (++fieldCount > jsonItemsMax) throw tooMuch(`an object with more than ${jsonItemsMax} fields`);
    const { nameAt, at } = cursor;
    const isList = lists.has(name) && text[at] === openBracket;
    if (isList || maps.has(name)) {
      if (seen.has(name)) throw rejected("INVALID_JSON", `invalid JSON: the field ${name} appears twice`);
      seen.add(name);
    }
    if (isList) {
      await eachPiece(cursor, turn, valueBytesMax, (start, end, first) =>
        parts.push(
          decode(
            Buffer.concat([opening, text.subarray(nameAt, at + 1), text.subarray(start, end), closingList]),
            first,
          ),
        ),
      );
    } else {
      await cursor.skip(turn);
      checkLength(cursor.at - at, valueBytesMax);
      parts.push(decode(Buffer.concat([opening, text.subarray(nameAt, cursor.at), closing]), 0));
    }
    await turn.end();
  }
  if (cursor.peek() !== undefined)
    throw rejected("INVALID_JSON", "invalid JSON: there is extra text after the end of the document");
  return Buffer.concat(parts);
}

const opening = Buffer.from("{");
const closing = Buffer.from("}");
const closingList = Buffer.from("]}");

/** Calls `take` for each group of items in the list at the cursor. */
async function eachPiece(
  cursor: JsonCursor,
  turn: Turn,
  valueBytesMax: number,
  take: (start: number, end: number, firstItem: number) => void,
): Promise<void> {
  let start = -1;
  let end = 0;
  let first = 0;
  let count = 0;
  let objects = 0;
  for (const _ of cursor.items()) {
    if (start >= 0 && cursor.at - start > partBytesMax) {
      take(start, end, first);
      start = -1;
      await turn.end();
    }
    if (start < 0) {
      start = cursor.at;
      first = count;
    }
    if (++count > jsonValuesMax) throw tooMuch(`a list of more than ${jsonValuesMax} values`);
    if (cursor.atObject && ++objects > jsonItemsMax) throw tooMuch(`a list of more than ${jsonItemsMax} objects`);
    const { at } = cursor;
    await cursor.skip(turn);
    end = cursor.at;
    checkLength(end - at, valueBytesMax);
  }
  // An empty list is decoded too, because its field may reject it.
  take(Math.max(start, 0), end, first);
}

function tooMuch(what: string): RpcError {
  return rejected("TOO_LARGE", `The request is too large: its JSON contains ${what}.`);
}

function checkLength(bytes: number, bytesMax: number): void {
  if (bytes > bytesMax) throw tooMuch(`a value of ${bytes} bytes (max ${bytesMax})`);
}
