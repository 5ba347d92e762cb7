// Decodes REST bodies that are too long to convert in one turn of the event loop.

import type { ScanJson } from "../json/cursor.js";
import { JsonToProto } from "./decode.js";
import { BodyError } from "./errors.js";
import { type FieldPlan, Kind, type MessagePlan } from "./plan.js";

/**
 * The most objects in one list or map. No request needs more, but a list may have more strings, such as a bulk action's
 * job IDs.
 */
const objectsMax = 10_000;

/**
 * The most fields in all messages and maps of a value that is read in one step, since each can take a microsecond. That
 * is more than fit into the default `valueBytesMax`. Fields inside payloads and other free-form JSON do not count.
 */
const fieldsMax = 250_000;

/**
 * Converts a long body like `JsonToProto`, but lets other work run between the body's fields and between the items of
 * its lists and maps. A single value is read in one step, so it is limited to `valueBytesMax`.
 */
export class LongJsonToProto extends JsonToProto {
  private fieldsLeft = fieldsMax;

  constructor(
    scanJson: ScanJson,
    private readonly valueBytesMax: number,
    /** The server's payload limit, for error messages, or 0 if there is none. */
    private readonly payloadBytesMax = 0,
  ) {
    super(scanJson);
  }

  /** Adds the fields of a JSON body step by step, and returns the message. */
  *steps(plan: MessagePlan, bytes: Uint8Array): Generator<void, Uint8Array> {
    this.out.ensure(bytes.length); // A message is hardly ever longer than its JSON.
    if (this.openBody(plan, bytes)) {
      const base = this.open(plan);
      if (this.enter(0x7d)) {
        do {
          this.limitValue();
          const field = this.readKey(plan);
          if (field === undefined) this.skip();
          else if (this.hasItems(field)) yield* this.itemSteps(plan, field, base);
          else this.field(plan, field, base);
          yield;
        } while (this.more(0x7d));
      }
      this.seenTop = base;
    }
    this.closeBody(plan);
    return this.take();
  }

  private hasItems(field: FieldPlan): boolean {
    return (field.repeated || field.kind === Kind.map) && !field.packed && this.buf[this.pos] !== 0x6e;
  }

  private *itemSteps(plan: MessagePlan, field: FieldPlan, base: number): Generator<void> {
    const start = this.openField(plan, field, base);
    const close = this.closing(field);
    const at = this.depth++;
    if (this.enter(close)) {
      const most = (field.value ?? field).kind === Kind.message ? objectsMax : Number.POSITIVE_INFINITY;
      let index = 0;
      do {
        if (index === most) this.tooMany(at);
        this.limitValue();
        this.item(field, close, at, index++);
        yield;
      } while (this.more(close));
    }
    this.out.ensure(16);
    this.depth = at;
    this.closeField(field, base, start);
  }

  /** Limits the size of the value that starts here. */
  private limitValue(): void {
    this.end = Math.min(this.buf.length, this.pos + this.valueBytesMax);
    this.fieldsLeft = fieldsMax;
  }

  /** Every field has one colon, so fields are counted here. */
  protected override colon(): void {
    if (--this.fieldsLeft < 0)
      throw new BodyError(
        `The request contains an object with more than ${fieldsMax} fields. Use fewer fields.`,
        undefined,
        {
          reason: "TOO_LARGE",
        },
      );
    super.colon();
  }

  private tooMany(depth: number): never {
    this.depth = depth;
    const field = this.path();
    throw new BodyError(`${field} has more than ${objectsMax} items. Send fewer items.`, undefined, { field });
  }

  protected override tooLong(): never {
    const field = this.path() || undefined; // An unknown field has no path.
    const last = this.trail[this.depth - 1];
    const isPayload = typeof last === "object" && last.desc.name.endsWith("payload_json");
    const message =
      isPayload && this.payloadBytesMax > 0 && this.end - this.pos > this.payloadBytesMax
        ? `${field} too large: the limit is ${this.payloadBytesMax} bytes (--max-payload-size)`
        : `${field ?? "an unknown field"} too large: the limit is ${this.valueBytesMax} bytes`;
    throw new BodyError(message, undefined, { field, reason: "PAYLOAD_TOO_LARGE" });
  }
}
