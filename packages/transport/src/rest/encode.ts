// Encodes REST responses. This file handles messages, lists and maps, and its base class in `encode-values.ts` handles
// scalar values. It runs once per job, so it works on bytes.

import { encodedName, isEncoded } from "@corvo/protocol";
import { ProtoValues } from "./encode-values.js";
import { type FieldPlan, Kind, type MessagePlan } from "./plan.js";

/** How many numbers `ProtoToJson.slots` has for each field. The four constants below are their positions. */
const slotsPerField = 4;
const COUNT = 0;
const START = 1;
const END = 2;
const FIRST = 3;

/**
 * Converts a protobuf response to JSON: fields in the order of the proto with their REST names, without zero values
 * (except `always`), 64-bit integers as exact numbers, JSON texts inline without white space. Responses come from our
 * own handlers, so malformed bytes throw. One instance serves all responses in turn.
 */
export class ProtoToJson extends ProtoValues {
  /**
   * For each field of the open messages: the number of its values, the start and end of the last value, and the offset
   * of its first tag.
   */
  private slots = new Int32Array(1024);
  private top = 0;
  /** The start of the value that ends at `pos`. */
  private from = 0;

  /** Reads the structure of a message. Call `flag` or `write` afterwards. */
  open(plan: MessagePlan, bytes: Uint8Array): void {
    this.buf = bytes;
    this.top = 0;
    this.out.pos = 0;
    this.scan(plan, 0, bytes.length);
  }

  /** Returns the value of a bool field in the open message. */
  flag(field: FieldPlan): boolean {
    const slot = field.index * slotsPerField;
    return this.slots[slot + COUNT] > 0 && this.buf[this.slots[slot + START]] !== 0;
  }

  /** Writes the open message, or only its field `body`, and a newline. */
  write(plan: MessagePlan, body: FieldPlan | undefined): void {
    const { out } = this;
    if (body === undefined) this.object(plan, 0, this.buf.length);
    else if (this.slots[body.index * slotsPerField + COUNT] === 0) this.absent(body);
    else this.value(body, body.index * slotsPerField, this.buf.length);
    out.ensure(1);
    out.buf[out.pos++] = 0x0a;
  }

  /** The size of the output. */
  get length(): number {
    return this.out.pos;
  }

  /**
   * Returns the output as a string for the encoding latin1, with one character per byte. Node can send it together with
   * the header.
   */
  takeText(): string {
    const text = this.out.buf.toString("latin1", 0, this.out.pos);
    this.done();
    return text;
  }

  takeBytes(): Buffer {
    const bytes = this.out.take();
    this.done();
    return bytes;
  }

  private done(): void {
    this.out.pos = 0;
    this.buf = empty;
  }

  // Reading

  /**
   * Reads the fields of a message into slots. Returns the index of its first slot. The caller frees the slots by
   * setting `top` to it.
   */
  private scan(plan: MessagePlan, start: number, end: number): number {
    const base = this.top;
    const top = base + plan.fields.length * slotsPerField;
    if (top > this.slots.length) {
      const grown = new Int32Array(top * 2);
      grown.set(this.slots);
      this.slots = grown;
    }
    this.top = top;
    const { slots } = this;
    for (let i = base; i < top; i++) slots[i] = 0; // This loop is faster than `fill`, which calls into the runtime.
    const { byNumber } = plan;
    this.pos = start;
    while (this.pos < end) {
      const at = this.pos;
      const tag = this.varint(end);
      const wire = tag & 7;
      const field = byNumber[tag >>> 3];
      let from = this.pos;
      if (wire === 0) this.skipVarint(end);
      else if (wire === 2) {
        const length = this.varint(end);
        from = this.pos;
        this.pos = from + length;
      } else if (wire === 1) this.pos += 8;
      else if (wire === 5) this.pos += 4;
      else throw new Error(`a response contains wire type ${wire}`);
      if (this.pos > end) throw new Error("a response is truncated");
      if (field === undefined || (wire !== field.wireType && !(field.packed && wire === 2))) continue;
      const slot = base + field.index * slotsPerField;
      if (slots[slot + COUNT]++ === 0) slots[slot + FIRST] = at;
      slots[slot + START] = from;
      slots[slot + END] = this.pos;
    }
    return base;
  }

  // Objects

  /** Writes the message whose slots begin at `base` and whose bytes stop at `end`. */
  private object(plan: MessagePlan, base: number, end: number): void {
    const start = this.out.pos;
    const { shown } = plan;
    for (let i = 0; i < shown.length; i++) {
      const field = shown[i];
      if (this.key(field, base)) this.value(field, base + field.index * slotsPerField, end);
    }
    this.closeObject(start);
  }

  /** Ends an object whose output begins at `start`. */
  private closeObject(start: number): void {
    const { out } = this;
    out.ensure(2);
    if (out.pos === start) out.pos += 2;
    else out.pos++;
    // Every field starts with a comma. The first comma is replaced with the brace.
    out.buf[start] = 0x7b;
    out.buf[out.pos - 1] = 0x7d;
  }

  /** Writes a field's key if the field is shown. Returns true if the caller must write its value. */
  private key(field: FieldPlan, base: number): boolean {
    const { out, slots } = this;
    const slot = base + field.index * slotsPerField;
    if (slots[slot + COUNT] === 0) {
      if (!field.always) return false;
      out.put(field.keyOut, 0, field.keyOut.length);
      this.absent(field);
      return false;
    }
    if (!field.always && field.zeroIsAbsent && this.isZero(field, slots[slot + START], slots[slot + END])) return false;
    if (field.kind === Kind.json && isEncoded(this.buf, slots[slot + START], slots[slot + END])) {
      out.literal(`,"${encodedName(field.name)}":`);
      out.json(this.buf, slots[slot + START] + 1, slots[slot + END]);
      return false;
    }
    out.put(field.keyOut, 0, field.keyOut.length);
    return true;
  }

  private value(field: FieldPlan, slot: number, end: number): void {
    const { slots } = this;
    const count = slots[slot + COUNT];
    if (field.repeated) this.list(field, slots[slot + FIRST], end, count);
    else if (field.kind === Kind.map) this.map(field, slots[slot + FIRST], end, count);
    else if (field.kind === Kind.message && count > 1) this.merged(field, slots[slot + FIRST], end, count);
    else this.single(field, slots[slot + START], slots[slot + END]);
  }

  /** Writes the JSON of an absent value. */
  private absent(field: FieldPlan): void {
    if (field.kind === Kind.message && !field.repeated && field.message !== undefined) this.nested(field.message, 0, 0);
    else this.out.put(field.zeroOut, 0, field.zeroOut.length);
  }

  protected nested(plan: MessagePlan, start: number, end: number): void {
    const base = this.scan(plan, start, end);
    this.object(plan, base, end);
    this.top = base;
  }

  /** Writes a message that was encoded in several parts, which protobuf merges into one. */
  private merged(field: FieldPlan, first: number, end: number, count: number): void {
    const parts: Uint8Array[] = [];
    this.each(field, first, end, count, (from, to) => parts.push(this.buf.subarray(from, to)));
    const whole = this.buf;
    this.buf = Buffer.concat(parts);
    this.nested(field.message as MessagePlan, 0, this.buf.length);
    this.buf = whole;
  }

  /** Calls back for every value of a field, starting at its first tag. */
  private each(
    field: FieldPlan,
    first: number,
    end: number,
    count: number,
    run: (from: number, to: number, wire: number) => void,
  ): void {
    let pos = first;
    for (let left = count; left > 0; left--) {
      this.pos = pos;
      const wire = this.next(field, end);
      pos = this.pos;
      run(this.from, pos, wire);
    }
  }

  /** Moves `from` and `pos` to start and end of the next value of a field. Returns its wire type. */
  private next(field: FieldPlan, end: number): number {
    for (;;) {
      const tag = this.varint(end);
      const wire = tag & 7;
      this.from = this.pos;
      if (wire === 0) this.skipVarint(end);
      else if (wire === 2) {
        const length = this.varint(end);
        this.from = this.pos;
        this.pos += length;
      } else this.pos += wire === 1 ? 8 : 4;
      if (tag >>> 3 === field.number && (wire === field.wireType || (field.packed && wire === 2))) return wire;
    }
  }

  private list(field: FieldPlan, first: number, end: number, count: number): void {
    const { out } = this;
    out.ensure(2);
    out.buf[out.pos++] = 0x5b;
    let comma = false;
    const one = (from: number, to: number): void => {
      out.ensure(1);
      if (comma) out.buf[out.pos++] = 0x2c;
      comma = true;
      this.single(field, from, to);
    };
    this.each(field, first, end, count, (from, to, wire) => {
      if (wire === field.wireType) return one(from, to);
      for (let p = from; p < to;) {
        this.pos = p;
        if (field.wireType === 0) this.skipVarint(to);
        else this.pos += field.wireType === 1 ? 8 : 4;
        const next = this.pos;
        one(p, next);
        p = next;
      }
    });
    out.ensure(1);
    out.buf[out.pos++] = 0x5d;
  }

  private map(field: FieldPlan, first: number, end: number, count: number): void {
    const { out } = this;
    out.ensure(1);
    out.buf[out.pos++] = 0x7b;
    let comma = false;
    this.each(field, first, end, count, (from, to) => {
      out.ensure(1);
      if (comma) out.buf[out.pos++] = 0x2c;
      comma = true;
      this.entry(field, from, to);
    });
    out.ensure(1);
    out.buf[out.pos++] = 0x7d;
  }

  /** Writes one entry of a map. */
  private entry(field: FieldPlan, from: number, to: number): void {
    const { out } = this;
    const key = field.key as FieldPlan;
    const value = field.value as FieldPlan;
    let keyFrom = 0;
    let keyTo = 0;
    let valueFrom = -1;
    let valueTo = -1;
    this.pos = from;
    while (this.pos < to) {
      const tag = this.varint(to);
      const wire = tag & 7;
      let start = this.pos;
      if (wire === 0) this.skipVarint(to);
      else if (wire === 2) {
        const length = this.varint(to);
        start = this.pos;
        this.pos = start + length;
      } else this.pos += wire === 1 ? 8 : 4;
      if (tag === key.tag) [keyFrom, keyTo] = [start, this.pos];
      else if (tag === value.tag) [valueFrom, valueTo] = [start, this.pos];
    }
    if (key.kind === Kind.string) this.out.string(this.buf, keyFrom, keyTo);
    else {
      out.ensure(2);
      out.buf[out.pos++] = 0x22;
      if (keyTo > 0) this.single(key, keyFrom, keyTo);
      else this.out.put(key.zeroOut, 0, key.zeroOut.length);
      out.ensure(1);
      out.buf[out.pos++] = 0x22;
    }
    out.ensure(1);
    out.buf[out.pos++] = 0x3a;
    if (valueFrom < 0) this.absent(value);
    else this.single(value, valueFrom, valueTo);
  }
}

const empty = new Uint8Array(0);
