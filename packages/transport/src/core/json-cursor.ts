import type { ScanJson } from "../rest/json-reader.js";
import { type RpcError, refused } from "../rpc.js";
import type { Turn } from "./turn.js";

const quote = 0x22;
const comma = 0x2c;
const colon = 0x3a;
const backslash = 0x5c;
export const openBracket = 0x5b;
const closeBracket = 0x5d;
export const openBrace = 0x7b;
const closeBrace = 0x7d;

/** White space between two tokens, a number, or the name of a member. */
const tokenBytesMax = 64 * 1024;
/** Tokens, or quotes in a string, that are passed over between two looks at the clock. */
const skipTokens = 10_000;

/** A place in a long JSON text. Nothing is made of the text but what is asked for. */
export class JsonCursor {
  /** Where the name of the present member begins, with its quote. */
  nameAt = 0;
  constructor(
    readonly text: Buffer,
    public at = 0,
  ) {}

  /** The next byte that is not white space. */
  peek(): number | undefined {
    const { text } = this;
    const last = this.at + tokenBytesMax;
    for (let byte = text[this.at]; ; byte = text[++this.at]) {
      if (byte !== 0x20 && byte !== 0x0a && byte !== 0x0d && byte !== 0x09) return byte;
      if (this.at === last) throw invalidJson();
    }
  }

  /**
   * At an object: yields the name of each member as it is written, with the cursor at the value. The caller moves the
   * cursor behind that value before it continues.
   */
  *members(): Generator<string> {
    for (const _ of this.parts(openBrace, closeBrace)) {
      if (this.peek() !== quote) throw invalidJson();
      const start = this.at + 1;
      this.nameAt = this.at;
      this.at++;
      if (!this.endString() || this.at - start > tokenBytesMax) throw invalidJson();
      const name = this.text.toString("latin1", start, Math.min(this.at - 1, start + 100));
      if (this.peek() !== colon) throw invalidJson();
      this.at++;
      this.peek();
      yield name;
    }
  }

  get atObject(): boolean {
    return kinds[this.text[this.at]] === Kind.open;
  }

  /** At a list: the same for its items. */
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

  /** The text of the value here, which may have so many bytes. Undefined: it has more. */
  value(scan: ScanJson, bytesMax: number): Buffer | undefined {
    const { text, at } = this;
    const most = Math.min(text.length, at + bytesMax);
    const end = scan(text, at, most);
    if (end < 0) {
      if (-1 - end >= most && most < text.length) return undefined;
      throw invalidJson();
    }
    this.at = end;
    return text.subarray(at, end);
  }

  /** Passes over a value of any length. Only its structure is read. */
  async skip(turn: Turn): Promise<void> {
    const { text } = this;
    this.peek();
    for (let depth = 0, tokens = 1; ; tokens++) {
      const kind = kinds[text[this.at] ?? comma];
      if (kind === Kind.string) {
        this.at++;
        while (!this.endString()) await turn.end();
      } else if (kind === Kind.word) this.skipWord();
      else if (kind === Kind.other || (depth === 0 && kind !== Kind.open)) throw invalidJson();
      else {
        if (kind === Kind.open) depth++;
        else if (kind === Kind.close) depth--;
        this.at++;
      }
      if (depth === 0) return;
      if (this.at >= text.length) throw invalidJson();
      if (tokens % skipTokens === 0) await turn.end();
    }
  }

  /** In a string: moves behind its end. False: many quotes belong to it, and it goes on here. */
  private endString(): boolean {
    const { text } = this;
    for (let quotes = 0; quotes < skipTokens; quotes++) {
      const end = text.indexOf(quote, this.at);
      if (end < 0) throw invalidJson();
      let first = end;
      while (text[first - 1] === backslash && first > this.at) first--;
      this.at = end + 1;
      if ((end - first) % 2 === 0) return true;
    }
    return false;
  }

  private skipWord(): void {
    const last = this.at + tokenBytesMax;
    while (kinds[this.text[this.at]] === Kind.word) if (++this.at === last) throw invalidJson();
  }
}

enum Kind {
  other,
  string,
  open,
  close,
  /** Commas, colons and white space. */
  between,
  /** Numbers, `true`, `false`, `null`. */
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
  return refused("INVALID_MESSAGE", "invalid JSON");
}
