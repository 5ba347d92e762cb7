import { JsonCursor, openBracket } from "../core/json-cursor.js";
import { RpcError } from "../rpc.js";
import type { ScanJson } from "./json-reader.js";

/** A member must begin within this size. */
const startBytesMax = 256 * 1024;

/**
 * True if a body has a list with this name. Reads only the start of the body. Returns false for an invalid body, whose
 * error is reported when it is read.
 */
export function hasList(body: Uint8Array, name: string, scanJson: ScanJson): boolean {
  const length = Math.min(body.length, startBytesMax);
  if (!hasQuoted(body, length, name)) return false;
  const start = Buffer.from(body.buffer, body.byteOffset, length);
  const cursor = new JsonCursor(start);
  try {
    for (const member of cursor.members()) {
      if (member === name) return start[cursor.at] === openBracket;
      cursor.value(scanJson, start.length);
    }
  } catch (e) {
    if (!(e instanceof RpcError)) throw e;
  }
  return false;
}

/** True if an ASCII name occurs in quotes. For the usual short body, this costs less than a call of `includes`. */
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
