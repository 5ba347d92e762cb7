import { isUtf8Range, rangeIs, textOf } from "@corvo/protocol";
import { shortCharsMax } from "./short-fields.js";

type ReadText = (buf: Uint8Array, start: number, end: number) => string;

/** A field of text. Throws if protobuf-es would read something else: it refuses what is not UTF-8, and drops a byte order mark. */
export function text(buf: Uint8Array, start: number, end: number): string {
  if (start === end) return "";
  checked(buf, start, end);
  return buf instanceof Buffer ? buf.toString("utf8", start, end) : textOf(buf, start, end);
}

/** The same, but throws also if `limitTexts` might replace it. */
export function shortText(buf: Uint8Array, start: number, end: number): string {
  if (end - start > shortCharsMax) throw new Error("perhaps too long");
  return text(buf, start, end);
}

/** `text` for a field that stays in bytes. */
export function textBytes(buf: Uint8Array, start: number, end: number): Uint8Array {
  // Views of a `Buffer` take several times as long to make.
  return checked(new Uint8Array(buf.buffer, buf.byteOffset + start, end - start), 0, end - start);
}

function checked(buf: Uint8Array, start: number, end: number): Uint8Array {
  if (!isUtf8Range(buf, start, end)) throw new Error("not UTF-8");
  if (start < end && buf[start] === 0xef && buf[start + 1] === 0xbb) throw new Error("perhaps a byte order mark");
  return buf;
}

const repeatedCharsMax = 256;

/** For a field that mostly has the text of the last time, like a command. Comparing is faster than decoding. */
export function repeatedText(read: ReadText = text): ReadText {
  let last = "";
  return (buf, start, end) => {
    if (rangeIs(buf, start, end, last)) return last;
    const found = read(buf, start, end);
    if (found.length <= repeatedCharsMax && /^[ -~]*$/.test(found)) last = found;
    return found;
  };
}
