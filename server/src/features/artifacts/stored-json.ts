// Reads single fields from the JSON that is stored with a job, without parsing the whole document.

import { type ByteRange, eachJsonField, eachJsonItem, isNamed, textOf } from "@corvo/protocol";

/**
 * An unparsed JSON value in a job's tags or checkpoint. Clients can write any JSON there, so this class only ever
 * parses strings. Parsing objects would be unsafe: one could be mistaken for a value of another type, and `JSON.parse`
 * takes 75 ms for 256 KB of nested objects.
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

  /** Returns the fields with these names in the same order, with undefined for each one that is missing. */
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
