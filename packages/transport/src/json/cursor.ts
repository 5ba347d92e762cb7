// Walks through a JSON text that is too long to parse in one step, so that its fields and list items can be handled one
// by one.

import { scanJsonValue } from "@corvo/protocol";
import { type RpcError, rejected } from "../calls/handler.js";
import type { Turn } from "../limits/turn.js";

export const quote = 0x22;
export const comma = 0x2c;
export const colon = 0x3a;
export const backslash = 0x5c;
export const openBracket = 0x5b;
export const closeBracket = 0x5d;
export const openBrace = 0x7b;
export const closeBrace = 0x7d;

/** The number of bytes that are skipped between two checks of the clock. */
const stepBytes = 16 * 1024;
/** Enough for a name of a hundred characters, each written as an escape. */
const nameBytesMax = 600;

/** A position in a long JSON text. It parses only what it is asked for. */
export class JsonCursor {
  /** The offset of the quote that starts the current field's name. */
  nameAt = 0;
  at = 0;
  private stepEnd = stepBytes;

  /**
   * `tokenBytesMax` limits what is read without a pause: a field's name, or the white space around fields and items.
   */
  constructor(
    readonly text: Buffer,
    private readonly tokenBytesMax = 64 * 1024,
  ) {}

  /** Skips white space, and returns the next byte. */
  peek(): number | undefined {
    const { text } = this;
    const last = this.at + this.tokenBytesMax;
    for (let byte = text[this.at]; ; byte = text[++this.at]) {
      if (byte !== 0x20 && byte !== 0x0a && byte !== 0x0d && byte !== 0x09) return byte;
      if (this.at === last) throw invalidJson();
    }
  }

  /**
   * Yields the unescaped name of each field in the object at the cursor, with the cursor at the field's value. The
   * caller must move the cursor past that value before it continues.
   */
  *fields(): Generator<string> {
    for (const _ of this.parts(openBrace, closeBrace)) {
      if (this.peek() !== quote) throw invalidJson();
      const start = this.at + 1;
      this.nameAt = this.at;
      this.at++;
      if (!this.endString(start + this.tokenBytesMax)) throw invalidJson();
      const name = this.name(start, this.at - 1);
      if (this.peek() !== colon) throw invalidJson();
      this.at++;
      this.peek();
      yield name;
    }
  }

  /** Decodes a name. A name that is too long to be a known one is truncated, and keeps its escapes. */
  private name(start: number, end: number): string {
    const written = this.text.toString("latin1", start, Math.min(end, start + nameBytesMax));
    if (end - start > nameBytesMax || !written.includes("\\")) return written;
    try {
      return JSON.parse(`"${written}"`) as string;
    } catch {
      throw invalidJson();
    }
  }

  get atObject(): boolean {
    return kinds[this.text[this.at]] === Kind.open;
  }

  /** Yields once for each item in the list at the cursor. The caller must move the cursor past the item. */
  items(): Generator<void> {
    return this.parts(openBracket, closeBracket);
  }

  private *parts(open: number, close: number): Generator<void> {
    if (this.peek() !== open) throw invalidJson();
    this.at++;
    let byte = this.peek();
    while (byte !== close) {
      yield;
      byte = this.peek();
      if (byte !== comma && byte !== close) throw invalidJson();
      if (byte === comma) {
        this.at++;
        if (this.peek() === close) throw invalidJson();
      }
    }
    this.at++;
  }

  /** Validates the value at the cursor and returns its text, or undefined if it is longer than `bytesMax`. */
  value(bytesMax: number): Buffer | undefined {
    const { text, at } = this;
    const most = Math.min(text.length, at + bytesMax);
    const end = scanJsonValue(text, at, most);
    if (end < 0) {
      if (-1 - end >= most && most < text.length) return undefined;
      throw invalidJson();
    }
    this.at = end;
    return text.subarray(at, end);
  }

  /** Skips a value of any length, pausing for other work. Only its structure is checked. */
  async skip(turn: Turn): Promise<void> {
    const { text } = this;
    this.peek();
    let depth = 0;
    do {
      if (this.at >= this.stepEnd) await this.nextStep(turn);
      const kind = kinds[text[this.at++] ?? 0];
      if (kind === Kind.string) while (!this.endString(this.stepEnd)) await this.nextStep(turn);
      else if (kind === Kind.word) while (!this.endWord(this.stepEnd)) await this.nextStep(turn);
      else if (kind === Kind.open) depth++;
      else if (kind === Kind.other || depth === 0) throw invalidJson();
      else if (kind === Kind.close) depth--;
    } while (depth > 0);
  }

  private nextStep(turn: Turn): Promise<void> | undefined {
    this.stepEnd = this.at + stepBytes;
    return turn.end();
  }

  /**
   * Moves past the end of the current string. Returns false if the string continues beyond `last`, where the cursor
   * stops.
   */
  private endString(last: number): boolean {
    const { text } = this;
    const end = Math.min(last, text.length);
    let { at } = this;
    while (at < end && text[at] !== quote) at += text[at] === backslash ? 2 : 1;
    if (at >= text.length) throw invalidJson();
    this.at = at < end ? at + 1 : at;
    return at < end;
  }

  /** Moves past the end of the current number or keyword. Returns false if it continues beyond `last`. */
  private endWord(last: number): boolean {
    for (; this.at < last; this.at++) if (kinds[this.text[this.at] ?? 0] !== Kind.word) return true;
    return false;
  }
}

enum Kind {
  other,
  string,
  open,
  close,
  /** Commas, colons and white space. */
  between,
  /** Numbers, `true`, `false` and `null`. */
  word,
}
const kinds = new Uint8Array(256);
for (const [kind, bytes] of [
  [Kind.string, '"'],
  [Kind.open, "[{"],
  [Kind.close, "]}"],
  [Kind.between, ",: \n\r\t"],
  [Kind.word, "0123456789+-.Eaeflnrstu"],
] as const)
  for (const byte of Buffer.from(bytes)) kinds[byte] = kind;

export function invalidJson(): RpcError {
  return rejected("INVALID_MESSAGE", "invalid JSON");
}
