/** Size of HPACK's dynamic table (RFC 7541). The server never announces another one. */
const tableBytes = 4096;
/** An entry takes at least 32 bytes. */
const entriesMax = tableBytes / 32;
/** Lower indexes are those of the static table, whose entries are short and valid. */
const firstDynamicIndex = 62;
/** A connection can save the allowance of so many streams. */
const savedStreamsMax = 32;

/** What the next byte of a header block belongs to. */
type Part = "field" | "index" | "name" | "value";

/**
 * Limits the work that the header blocks of one connection make for nghttp2.
 *
 * One byte of HPACK can name an entry of 4 KB. nghttp2 checks it each time, and Node's limits count only valid headers. So each new
 * stream allows as many fields as a request may have, and as many bytes from the table as the table holds. A request needs more
 * only if it is too large or repeats a long header.
 *
 * It decodes no strings, and counts them as long as they were sent: with Huffman coding, at least 5/8 of their size. It need not
 * follow evictions, which change no index, or find errors, after which nghttp2 reads no more.
 */
export class HeaderAllowance {
  #fields: number;
  #bytes = savedStreamsMax * tableBytes;
  /** What was sent and taken from the table since the latest stream began. */
  #blockBytes = 0;
  /** Sizes of the latest entries of the table, as rings. */
  readonly #names: number[] = [];
  readonly #values: number[] = [];
  #entries = 0;

  #part: Part = "field";
  /** Of the current field. `indexed`: it has no strings. `added`: it becomes an entry. */
  #kind: "indexed" | "added" | "literal" | "resize" = "indexed";
  #nameBytes = 0;
  /** An integer of several bytes so far, and the weight of its next byte. 0: none has begun. */
  #integer = 0;
  #weight = 0;
  /** Rest of the current string. */
  #skip = 0;

  /** `blockBytesMax`: how large the headers of one stream may be at the moment, as they are counted here. */
  constructor(
    private readonly fieldsPerStream: number,
    private readonly blockBytesMax = (): number => Number.POSITIVE_INFINITY,
  ) {
    this.#fields = savedStreamsMax * fieldsPerStream;
  }

  /** A stream begins. */
  grant(): void {
    this.#blockBytes = 0;
    this.#fields = Math.min(this.#fields + this.fieldsPerStream, savedStreamsMax * this.fieldsPerStream);
    this.#bytes = Math.min(this.#bytes + tableBytes, savedStreamsMax * tableBytes);
  }

  /** Counts the next part of a header block, which may end at any byte. False: it is beyond the allowance. */
  take(bytes: Uint8Array, from: number, to: number): boolean {
    const bytesBefore = this.#bytes;
    let at = from + this.#skip;
    while (at < to) {
      const byte = bytes[at++];
      const integer = this.#part === "field" ? this.#beginField(byte) : this.#readInteger(byte, 0x7f);
      if (integer === undefined) continue;
      if (this.#part === "index") this.#useIndex(integer);
      else at += this.#useLength(integer);
      if (this.#fields < 0 || this.#bytes < 0) return false;
    }
    this.#skip = at - to;
    this.#blockBytes += to - from + bytesBefore - this.#bytes;
    return this.#blockBytes <= this.blockBytesMax();
  }

  #beginField(byte: number): number | undefined {
    this.#fields--;
    this.#part = "index";
    this.#kind = byte >= 0x80 ? "indexed" : byte >= 0x40 ? "added" : byte >= 0x20 ? "resize" : "literal";
    return this.#readInteger(byte, byte >= 0x80 ? 0x7f : byte >= 0x40 ? 0x3f : byte >= 0x20 ? 0x1f : 0x0f);
  }

  /** `prefix`: its bits in its first byte. Undefined: more bytes follow. */
  #readInteger(byte: number, prefix: number): number | undefined {
    if (this.#weight === 0) {
      this.#integer = byte & prefix;
      if (this.#integer < prefix) return this.#integer;
      this.#weight = 1;
      return undefined;
    }
    this.#integer += (byte & 0x7f) * this.#weight;
    // nghttp2 refuses more than 32 bits.
    this.#weight = byte < 0x80 ? 0 : Math.min(this.#weight * 0x80, 2 ** 32);
    return byte < 0x80 ? this.#integer : undefined;
  }

  #useIndex(index: number): void {
    const kind = this.#kind;
    this.#part = kind === "indexed" || kind === "resize" ? "field" : index === 0 ? "name" : "value";
    this.#nameBytes = 0;
    const age = index - firstDynamicIndex;
    if (kind === "resize" || age < 0 || age >= this.#entries) return;
    const entry = (this.#entries - 1 - age) % entriesMax;
    this.#nameBytes = this.#names[entry];
    this.#bytes -= this.#nameBytes + (kind === "indexed" ? this.#values[entry] : 0);
  }

  /** Returns the length. */
  #useLength(length: number): number {
    if (this.#part === "name") {
      this.#nameBytes = length;
      this.#part = "value";
      return length;
    }
    if (this.#kind === "added") {
      const entry = this.#entries++ % entriesMax;
      this.#names[entry] = this.#nameBytes;
      this.#values[entry] = length;
    }
    this.#part = "field";
    return length;
  }
}
