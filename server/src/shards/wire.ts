import { BinaryReader, BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import { decodeUtf8, Verb } from "@corvo/protocol";

/** A field of a message with content: text, bytes or another message. */
interface Field {
  number: number;
  /** The whole field, with its tag. */
  bytes: Uint8Array;
  /** Undefined: a number. */
  content: Uint8Array | undefined;
}

function* fieldsOf(message: Uint8Array): Generator<Field> {
  const reader = new BinaryReader(message);
  while (reader.pos < reader.len) {
    const start = reader.pos;
    const [number, type] = reader.tag();
    let content: Uint8Array | undefined;
    if (type === WireType.LengthDelimited) content = reader.bytes();
    else reader.skip(type, number);
    yield { number, bytes: message.subarray(start, reader.pos), content };
  }
}

/** The text of a field. Empty: there is none. */
export function stringField(message: Uint8Array, number: number): string {
  return decodeUtf8(messageField(message, number));
}

/** The content of a field. The last one counts. */
export function messageField(message: Uint8Array, number: number): Uint8Array {
  let found: Uint8Array | undefined;
  for (const field of fieldsOf(message)) if (field.number === number) found = field.content;
  return found ?? new Uint8Array(0);
}

/** The contents of a repeated field. */
export function itemsOf(message: Uint8Array, number: number): Uint8Array[] {
  return [...fieldsOf(message)].flatMap((field) => (field.number === number && field.content ? [field.content] : []));
}

export function hasField(message: Uint8Array, number: number): boolean {
  for (const field of fieldsOf(message)) if (field.number === number) return true;
  return false;
}

/** A payload can have millions, which take seconds. The closer look skips payloads. */
const missesMax = 1000;

/**
 * True if the tag of a text field with a number from 16 to 2047 occurs at any depth, also with needless bytes. A match in a
 * payload only costs a closer look.
 */
export function mayHaveField(message: Uint8Array, number: number): boolean {
  const first = 0x80 | ((number & 15) << 3) | WireType.LengthDelimited;
  for (let at = message.indexOf(first), misses = 0; at !== -1; at = message.indexOf(first, at + 1))
    if ((message[at + 1] & 0x7f) === number >> 4 || ++misses === missesMax) return true;
  return false;
}

/** The message without a field, and the content of the field. */
export function withoutField(message: Uint8Array, number: number): { body: Uint8Array; rest: Uint8Array } {
  const others = [...fieldsOf(message)].filter((field) => field.number !== number).map(({ bytes }) => bytes);
  return { body: messageField(message, number), rest: Buffer.concat(others) };
}

/** The message with every item of a repeated field changed. */
export function withItems(message: Uint8Array, number: number, change: (item: Uint8Array) => Uint8Array): Uint8Array {
  const all = Array.from(fieldsOf(message), (field) =>
    field.number === number && field.content !== undefined ? delimited(number, change(field.content)) : field.bytes,
  );
  return Buffer.concat(all);
}

/** The message without the other items of a repeated field. */
export function keepingItems(
  message: Uint8Array,
  number: number,
  keeps: (item: Uint8Array, at: number) => boolean,
): Uint8Array {
  let at = 0;
  const kept = [...fieldsOf(message)].filter(
    (one) => one.number !== number || !one.content || keeps(one.content, at++),
  );
  return Buffer.concat(kept.map(({ bytes }) => bytes));
}

/** The message with another text in a field. */
export function withText(message: Uint8Array, number: number, text: string): Uint8Array {
  return Buffer.concat([message, delimited(number, Buffer.from(text))]);
}

function delimited(number: number, content: Uint8Array): Uint8Array {
  return new BinaryWriter().tag(number, WireType.LengthDelimited).bytes(content).finish();
}

/** The value of a field that is a small number. 0: there is none. */
export function numberField(message: Uint8Array, number: number): number {
  let found = 0;
  for (const field of fieldsOf(message))
    if (field.number === number && field.content === undefined) {
      const reader = new BinaryReader(field.bytes);
      reader.tag();
      found = reader.uint32();
    }
  return found;
}

/** The message with another value in a field that is a number. */
export function withNumber(message: Uint8Array, number: number, value: number): Uint8Array {
  return Buffer.concat([message, new BinaryWriter().tag(number, WireType.Varint).uint32(value).finish()]);
}

/** `request_id`, or `retry_id` of a frame. */
export const requestIdField = 110;

/** The request without its other fields. Empty: it has no ID, or is no valid message. */
export function requestIdOnly(request: Uint8Array): Uint8Array {
  try {
    const id = messageField(request, requestIdField);
    return id.length === 0 ? id : delimited(requestIdField, id);
  } catch {
    return new Uint8Array(0);
  }
}

/** Numbers of fields of a LifecycleStreamRequest. */
export const frameFields = { queues: 2, count: 6, acks: 7, enqueues: 8 } as const;

/** Field of the batch in an EnqueueRequest. */
export const batchIdField = 121;

/** Field of the dependencies in an EnqueueRequest. */
export const dependsOnField = 120;

/** Field of the jobs in a StepRequest. */
export const stepJobs = 9;

const jobsField: Readonly<Record<number, number>> = {
  [Verb.ENQUEUE_BATCH]: 1,
  [Verb.LIFECYCLE]: frameFields.enqueues,
  [Verb.STEP]: stepJobs,
};

export function addsJobs(verb: number): boolean {
  return verb === Verb.ENQUEUE || verb in jobsField;
}

/** The jobs that a command adds. */
export function jobsIn({ verb, body }: { verb: number; body: Uint8Array }): Uint8Array[] {
  if (verb === Verb.ENQUEUE) return [body];
  return verb in jobsField ? itemsOf(body, jobsField[verb]) : [];
}

/** The body of such a command with each job changed. */
export function withJobs(
  { verb, body }: { verb: number; body: Uint8Array },
  change: (job: Uint8Array) => Uint8Array,
): Uint8Array {
  return verb === Verb.ENQUEUE ? change(body) : withItems(body, jobsField[verb], change);
}

/** One part of a request that concerns several shards. */
export interface Part {
  shard: number;
  body: Uint8Array;
  /** For each divided field: the positions of its items in the request. */
  places: ReadonlyMap<number, readonly number[]>;
}

/**
 * Divides a request. `shardOf`: the shard of each item, by the number of the repeated field. All parts get the other
 * fields. In the order in which shards occur.
 */
export function divide(request: Uint8Array, shardOf: Readonly<Record<number, (item: Uint8Array) => number>>): Part[] {
  const common: Uint8Array[] = [];
  const parts = new Map<number, { pieces: Uint8Array[]; places: Map<number, number[]> }>();
  const counts = new Map<number, number>();
  for (const { number, bytes, content } of fieldsOf(request)) {
    const place = shardOf[number];
    if (place === undefined || content === undefined) {
      common.push(bytes);
      continue;
    }
    const shard = place(content);
    let part = parts.get(shard);
    if (part === undefined) parts.set(shard, (part = { pieces: [], places: new Map() }));
    part.pieces.push(bytes);
    const at = counts.get(number) ?? 0;
    counts.set(number, at + 1);
    const places = part.places.get(number);
    if (places === undefined) part.places.set(number, [at]);
    else places.push(at);
  }
  return Array.from(parts, ([shard, { pieces, places }]) => ({
    shard,
    body: Buffer.concat([...common, ...pieces]),
    places,
  }));
}
