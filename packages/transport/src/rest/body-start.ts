// Looks at the start of a REST body without decoding it, to choose its route or to see whether it is empty.

import { RpcError } from "../calls/handler.js";
import { JsonCursor, openBracket } from "../json/cursor.js";

/** `hasList` finds a field only if it starts within this many bytes. */
const startBytesMax = 256 * 1024;
/** Above this size, the native search for a name is faster than a loop. */
const shortBytesMax = 1024;

/**
 * Reports whether a body has a list with this name. It reads only the start of the body. For an invalid body it returns
 * false, and the decoder reports the error later.
 */
export function hasList(body: Uint8Array, name: string): boolean {
  const length = Math.min(body.length, startBytesMax);
  const isShort = length <= shortBytesMax;
  if (isShort && !hasQuoted(body, length, name)) return false;
  const start = Buffer.from(body.buffer, body.byteOffset, length);
  if (!isShort && !start.includes(`"${name}"`)) return false;
  const cursor = new JsonCursor(start);
  try {
    for (const field of cursor.fields()) {
      if (field === name) return start[cursor.at] === openBracket;
      cursor.value(start.length);
    }
  } catch (e) {
    if (!(e instanceof RpcError)) throw e;
  }
  return false;
}

/**
 * Reports whether an ASCII name occurs in quotes. For the usual short body, this is cheaper than calling `includes`.
 */
function hasQuoted(body: Uint8Array, length: number, name: string): boolean {
  for (let at = 0; at + name.length + 1 < length; at++) {
    if (body[at] !== 0x22 || body[at + name.length + 1] !== 0x22) continue;
    let same = 0;
    while (same < name.length && body[at + 1 + same] === name.charCodeAt(same)) same++;
    if (same === name.length) return true;
  }
  return false;
}

/** True if a body contains only white space. */
export function isBlank(body: Uint8Array): boolean {
  for (const b of body) if (b !== 0x20 && b !== 0x0a && b !== 0x0d && b !== 0x09) return false;
  return true;
}
