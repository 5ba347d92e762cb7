/** Length, type, flags, stream (RFC 9113, section 4.1). */
const headBytes = 9;
const dataType = 0;

/** Follows the frames that a server of HTTP/2 sends, and repeats those with data for which `twice` says so. */
export class DataFrames {
  /** The beginning of a frame, which was passed on already. */
  private begun: Buffer = Buffer.alloc(0);

  constructor(private readonly twice: () => boolean) {}

  /** The same bytes, with each copy right behind its frame. */
  pass(bytes: Buffer): Buffer {
    const all = Buffer.concat([this.begun, bytes]);
    const parts: Buffer[] = [];
    let passed = this.begun.length;
    let at = 0;
    while (at + headBytes <= all.length) {
      const length = all.readUIntBE(at, 3);
      const end = at + headBytes + length;
      if (end > all.length) break;
      if (all[at + 3] === dataType && length > 0 && this.twice()) {
        parts.push(all.subarray(passed, end), all.subarray(at, end));
        passed = end;
      }
      at = end;
    }
    this.begun = all.subarray(at);
    return Buffer.concat([...parts, all.subarray(passed)]);
  }
}
