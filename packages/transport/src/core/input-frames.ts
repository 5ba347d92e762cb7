import type { HeaderAllowance } from "./header-allowance.js";

const prefaceBytes = 24;
const headBytes = 9;
const priorityBytes = 5;
const dataType = 0;
const headersType = 1;
const resetType = 3;
const continuationType = 9;
const endHeadersFlag = 0x04;
const paddedFlag = 0x08;
const priorityFlag = 0x20;
/** nghttp2 cannot be stopped within a piece. It needs up to 2 µs to drop headers or data. */
export const framesInPieceMax = 128;
/** Frames of all other types. One that concerns each of 2,000 streams takes 0.3 ms. */
export const controlsInPieceMax = 16;

/**
 * Follows the frames that a client of HTTP/2 sends (RFC 9113), and counts their header blocks. It copies nothing and checks no frame:
 * after one that is malformed or out of place, nghttp2 reads no more.
 */
export class InputFrames {
  /** Number of frames that have begun. */
  count = 0;
  /** Those among them that are not for headers or data. */
  #controls = 0;
  /** Bytes of the head of a frame so far, and what they have said. */
  #head = 0;
  #length = 0;
  #type = -1;
  #flags = 0;
  #stream = 0;
  #lastStream = 0;
  /** What is left of the payload, in this order. */
  #padLength = 0;
  #priority = 0;
  #block = 0;
  #other = prefaceBytes;
  /** Number of header blocks that have begun. */
  #blocks = 0;
  #isInBlock = false;
  /** True: the frame has headers or data for a call. CONTINUATION keeps that of its HEADERS. */
  #hasContent = false;

  /** `isHeard`: false if the session drops what comes for this stream. `reset`: called for each RST_STREAM. */
  constructor(
    private readonly allowance: Pick<HeaderAllowance, "begin" | "take">,
    private readonly isHeard: (stream: number, isNew: boolean) => boolean,
    private readonly reset: () => void,
  ) {}

  /** Number of header blocks that have ended. */
  get endedBlocks(): number {
    return this.#isInBlock ? this.#blocks - 1 : this.#blocks;
  }

  /** Number of the header block that has begun and not ended, if there is one. */
  get openBlock(): number | undefined {
    return this.#isInBlock ? this.#blocks : undefined;
  }

  /**
   * Takes the next bytes of the connection, up to the end of a frame with headers or data for a call, of as many frames as a
   * piece may have, or else of the chunk. Returns that end. Undefined: they are beyond the allowance.
   */
  next(chunk: Uint8Array, from: number): number | undefined {
    const lastFrame = this.count + framesInPieceMax;
    const lastControl = this.#controls + controlsInPieceMax;
    let at = from;
    do {
      let bytes = 1;
      if (this.#padLength > 0) {
        this.#padLength = 0;
        this.#other = Math.min(chunk[at], this.#block);
        this.#block -= this.#other;
      } else if (this.#priority > 0) {
        this.#priority--;
      } else if (this.#block > 0) {
        bytes = Math.min(chunk.length - at, this.#block);
        this.#block -= bytes;
        if (!this.allowance.take(chunk, at, at + bytes)) return undefined;
      } else if (this.#other > 0) {
        bytes = Math.min(chunk.length - at, this.#other);
        this.#other -= bytes;
      } else {
        this.#readHead(chunk[at]);
      }
      at += bytes;
      if (this.#head + this.#padLength + this.#priority + this.#block + this.#other > 0) continue;
      const isOfBlock = this.#type === headersType || this.#type === continuationType;
      if (isOfBlock && (this.#flags & endHeadersFlag) !== 0) this.#isInBlock = false;
      if (this.#hasContent || this.count >= lastFrame || this.#controls >= lastControl) break;
    } while (at < chunk.length);
    return at;
  }

  #readHead(byte: number): void {
    const at = this.#head++;
    if (at < 3) this.#length = ((this.#length << 8) | byte) & 0xff_ffff;
    else if (at === 3) this.#type = byte;
    else if (at === 4) this.#flags = byte;
    else this.#stream = ((this.#stream << 8) | byte) & 0x7fff_ffff;
    if (this.#head < headBytes) return;
    this.#head = 0;
    this.count++;
    if (this.#type === headersType) this.#beginBlock();
    else if (this.#type === continuationType) this.#block = this.#length;
    else {
      this.#other = this.#length;
      this.#hasContent = this.#type === dataType && this.isHeard(this.#stream, false);
      if (this.#type !== dataType) this.#controls++;
      if (this.#type === resetType) this.reset();
    }
  }

  #beginBlock(): void {
    this.#padLength = (this.#flags & paddedFlag) === 0 ? 0 : 1;
    this.#priority = (this.#flags & priorityFlag) === 0 ? 0 : priorityBytes;
    this.#block = Math.max(0, this.#length - this.#padLength - this.#priority);
    this.#blocks++;
    this.#isInBlock = true;
    const isNew = this.#stream > this.#lastStream;
    if (isNew) this.#lastStream = this.#stream;
    this.#hasContent = this.isHeard(this.#stream, isNew);
    this.allowance.begin(isNew);
  }
}
