import { JsonOut } from "./json-out.js";

/** Parts of `Call.restBody`: JSON as REST writes it, with one character for each byte. For short values. */

const out = new JsonOut(16_384);
const notPlain = /[^ !#-%'-;=?-[\]-~]/;
const notCompact = /[^!-%'-;=?-~]/;

/** A JSON string with this text. */
export function jsonString(text: string | Uint8Array): string {
  if (typeof text === "string") return notPlain.test(text) ? jsonString(Buffer.from(text)) : `"${text}"`;
  out.pos = 0;
  out.string(text, 0, text.length);
  return out.buf.toString("latin1", 0, out.pos);
}

/** A value that is valid JSON already. */
export function jsonValue(json: string): string {
  if (!notCompact.test(json)) return json;
  const bytes = Buffer.from(json);
  out.pos = 0;
  out.json(bytes, 0, bytes.length);
  return out.buf.toString("latin1", 0, out.pos);
}
