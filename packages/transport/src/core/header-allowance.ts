import { keyBytesMax } from "@corvo/protocol";

/** Size of HPACK's dynamic table (RFC 7541). The server never announces another one. */
const tableBytes = 4096;
/** An entry takes at least 32 bytes. */
const entriesMax = tableBytes / 32;
/** Lower indexes are those of the static table, whose entries are short and valid. */
const firstDynamicIndex = 62;
/** A connection can save the allowance of so many requests. */
const saved = { fields: 32, bytes: 4 };

/** A longer coded name can have more than `keyBytesMax` characters. Node puts it into an object before any limit of ours applies. */
const nameBytesMax = Math.floor((keyBytesMax * 5) / 8);

/** What the next byte of a header block belongs to. */
type Part = "field" | "index" | "name" | "value";

/**
 * Limits the work and the memory that the header blocks of one connection cost in nghttp2.
 *
 * One byte of HPACK can name an entry of 4 KB. nghttp2 checks it each time, and Node's limits count only valid headers. So each
 * request allows as many fields, and as many bytes from the table, as it may have. It needs more only if it is too large: a proxy
 * sends the requests of strangers on the same connection as those of everybody else.
 *
 * Node's limits also count only finished fields, and no budget sees a block before its end. So one block has a limit too.
 *
 * It decodes no strings, and counts them as long as they were sent: with Huffman coding, at least 5/8 of their size. It need not
 * follow evictions, which change no index, or find errors, after which nghttp2 reads no more.
 */
export class HeaderAllowance {
  #fields: number;
  #bytes: number;
  /** What the current block has taken from the table, and its strings as soon as they are announced: nghttp2 allocates them then. */
  #blockBytes = 0;
  /** Number of streams whose trailers have not come. */
  #trailers = 0;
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

  /** `blockBytesMax`: by default so much that a request which is a little too large loses only its stream. */
  constructor(
    private readonly fieldsPerRequest: number,
    private readonly bytesPerRequest: number,
    private readonly blockBytesMax = 2 * bytesPerRequest,
  ) {
    this.#fields = saved.fields * fieldsPerRequest;
    this.#bytes = saved.bytes * bytesPerRequest;
  }

  /** A block begins: that of a new stream, or trailers, which are allowed as much once for each stream. */
  begin(isNewStream: boolean): void {
    this.#blockBytes = 0;
    if (!isNewStream && this.#trailers === 0) return;
    this.#trailers += isNewStream ? 1 : -1;
    this.#fields = Math.min(this.#fields + this.fieldsPerRequest, saved.fields * this.fieldsPerRequest);
    this.#bytes = Math.min(this.#bytes + this.bytesPerRequest, saved.bytes * this.bytesPerRequest);
  }

  /** Counts the next part of a header block, which may end at any byte. False: it is beyond the allowance. */
  take(bytes: Uint8Array, from: number, to: number): boolean {
    let at = from + this.#skip;
    while (at < to) {
      const byte = bytes[at++];
      const integer = this.#part === "field" ? this.#beginField(byte) : this.#readInteger(byte, 0x7f);
      if (integer === undefined) continue;
      if (this.#part === "index") this.#useIndex(integer);
      else at += this.#useLength(integer);
      if (this.#fields < 0 || this.#bytes < 0 || this.#blockBytes > this.blockBytesMax) return false;
      if (this.#nameBytes > nameBytesMax) return false;
    }
    this.#skip = at - to;
    return true;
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
    const bytes = this.#nameBytes + (kind === "indexed" ? this.#values[entry] : 0);
    this.#bytes -= bytes;
    this.#blockBytes += bytes;
  }

  /** Returns the length. */
  #useLength(length: number): number {
    this.#blockBytes += length;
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
