// Reads single fields from the JSON that is stored with a job, without parsing the whole document.

import { type ByteRange, eachJsonField, eachJsonItem, isNamed, textOf } from "@corvo/protocol";

/**
 * Wraps an unparsed JSON value from a job's tags or checkpoint, and parses only the strings that are asked for. Clients
 * can store any JSON there, so parsing the whole value would be unsafe: a field could have an unexpected type, and
 * `JSON.parse` takes 75 ms for 256 KB of nested objects.
 */
export class StoredJson {
  constructor(
    private readonly buf: Uint8Array,
    private readonly range: ByteRange = { start: 0, end: buf.length },
  ) {}

  /** Returns the value if it is a string, and otherwise undefined. */
  get text(): string | undefined {
    const { start, end } = this.range;
    return this.buf[start] === 0x22 ? (JSON.parse(textOf(this.buf, start, end)) as string) : undefined;
  }

  /**
   * Returns the values of the named fields of this JSON object, in the order of `names`. A missing field gives
   * undefined.
   */
  fields(...names: string[]): (StoredJson | undefined)[] {
    const { buf, range } = this;
    const found: StoredJson[] = [];
    eachJsonField(buf, range.start, range.end, (keyStart, keyEnd, start, end) => {
      for (let i = 0; i < names.length; i++)
        if (isNamed(buf, keyStart, keyEnd, names[i])) found[i] = new StoredJson(buf, { start, end });
    });
    return found;
  }

  /** Returns up to `max` items if the value is an array. */
  items(max: number): StoredJson[] {
    const found: StoredJson[] = [];
    eachJsonItem(this.buf, this.range.start, this.range.end, (start, end) => {
      if (found.length < max) found.push(new StoredJson(this.buf, { start, end }));
    });
    return found;
  }
}
