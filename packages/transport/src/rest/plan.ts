// Turns a message's descriptor into a plan: the lookup tables that the REST decoder and encoder need, so that they
// never consult a descriptor during a request.

import { type DescEnum, type DescField, type DescMessage, ScalarType } from "@bufbuild/protobuf";
import { encodedName } from "@corvo/protocol";
import { extensions } from "../descriptors/extensions.js";
import { enumWord, type RestField, restField } from "../descriptors/rest-rules.js";
import { foldName, hashFolded } from "./field-names.js";

/** The value of `google.protobuf.FeatureSet.FieldPresence.IMPLICIT`. */
const implicitPresence = 2;

/** How a value is represented in JSON and in protobuf. */
export const Kind = {
  string: 1,
  json: 2,
  bytes: 3,
  bool: 4,
  int32: 5,
  uint32: 6,
  sint32: 7,
  fixed32: 8,
  sfixed32: 9,
  int64: 10,
  uint64: 11,
  sint64: 12,
  fixed64: 13,
  sfixed64: 14,
  enum: 15,
  float: 16,
  double: 17,
  timestamp: 18,
  message: 19,
  map: 20,
  /** A text like `1h` in a request, which becomes a number of milliseconds. */
  duration: 21,
} as const;
export type Kind = (typeof Kind)[keyof typeof Kind];

/** The protobuf wire type of each kind. The other kinds are varints. */
const wireTypes: Record<number, number> = {
  [Kind.fixed32]: 5,
  [Kind.sfixed32]: 5,
  [Kind.float]: 5,
  [Kind.fixed64]: 1,
  [Kind.sfixed64]: 1,
  [Kind.double]: 1,
  [Kind.string]: 2,
  [Kind.json]: 2,
  [Kind.bytes]: 2,
  [Kind.timestamp]: 2,
  [Kind.message]: 2,
  [Kind.map]: 2,
};

/** Everything that the converters need to know about a field, computed once. */
export interface FieldPlan {
  /** The position in `MessagePlan.fields`. */
  readonly index: number;
  readonly desc: DescField;
  /** The name in REST. */
  readonly name: string;
  /** The bytes of `,"name":`. */
  readonly keyOut: Uint8Array;
  /** The name in lower case without underscores, for matching the keys of a request. */
  readonly folded: Uint8Array;
  readonly number: number;
  readonly kind: Kind;
  readonly repeated: boolean;
  /** The wire type of one value, even in a packed list. */
  readonly wireType: number;
  /** The tag to write. For a packed list, this is the tag of the whole list. */
  readonly tag: number;
  readonly packed: boolean;
  /** Whether a zero value is written, because it differs from an absent one. */
  readonly explicit: boolean;
  /** Whether a zero value means the same as an absent one. */
  readonly zeroIsAbsent: boolean;
  readonly always: boolean;
  /** Whether REST neither reads nor writes the field, so that only the method's rules use it. */
  readonly hidden: boolean;
  readonly keepNull: boolean;
  readonly objectOnly: boolean;
  /** Whether JSON other than an object or null is reported as ignored. */
  readonly expectsObject: boolean;
  /** Whether this is a JSON field under its RPC name, such as `payload_json`, whose value is a string as in RPC. */
  readonly asText: boolean;
  /** Whether this is a JSON field under a name such as `encoded_payload`, whose value is the envelope of an encoded value. */
  readonly asEnvelope: boolean;
  /**
   * If this is set for a map, requests may also send a list of objects whose key is in this field. The name is folded.
   */
  readonly listKey: Uint8Array | undefined;
  /** Whether unknown fields inside this message are an error. */
  readonly knownOnly: boolean;
  /** Whether an empty value is an error. For a message, this applies to each of its fields instead. */
  readonly notEmpty: boolean;
  /** The names of the fields that a body cannot have if this list is empty. */
  readonly overrides: readonly string[];
  /** Whether invalid Unicode is replaced with U+FFFD instead of being rejected. */
  readonly freeText: boolean;
  /** If this is set, only these values have a meaning, and any other value is reported as ignored. */
  readonly knownWords: readonly Uint8Array[] | undefined;
  /** The allowed words that are a digit, such as the priority "5", as bytes. A request can write them as numbers. */
  readonly digitWords: readonly number[];
  /** What `always` writes if the field is absent. A message writes its own `always` fields instead. */
  readonly zeroOut: Uint8Array;
  /** The plan of the field's message, if it is one. */
  readonly message: MessagePlan | undefined;
  /** The plans of a map's key (field 1) and value (field 2). */
  readonly key: FieldPlan | undefined;
  readonly value: FieldPlan | undefined;
  /** An enum's names by number, and its numbers by name. */
  readonly words: Map<number, Uint8Array> | undefined;
  readonly numbers: Map<string, number> | undefined;
}

/** The fields of a message in REST, by name and by number. */
export class MessagePlan {
  /** All fields, in the order of the proto. */
  fields: FieldPlan[] = [];
  /** The fields that are not hidden, in the order of the output. */
  shown: FieldPlan[] = [];
  /** The lists for which `[]` differs from an absent value. */
  checkedLists: FieldPlan[] = [];
  /** The fields by number. */
  byNumber: (FieldPlan | undefined)[] = [];
  /** A hash table of the fields by folded name. Its size is a power of two. */
  private buckets: FieldPlan[][] = [];
  mask = 0;
  /** The folded names that `without` has left out. A body may have them, but they have no effect. */
  redundant: Uint8Array[] = [];

  constructor(
    readonly desc: DescMessage,
    fields: FieldPlan[],
  ) {
    this.fill(fields);
  }

  /** Fills the plan. This is separate from the constructor because a message can contain itself. */
  fill(fields: FieldPlan[]): void {
    this.fields = fields;
    this.shown = fields.filter((f) => !f.hidden);
    this.checkedLists = fields.filter((f) => f.overrides.length > 0);
    this.byNumber = [];
    for (const f of fields) {
      if (f.number > 4096)
        throw new Error(
          `${this.desc.typeName}.${f.name}: field number ${f.number} is above 4096, the maximum for REST`,
        );
      this.byNumber[f.number] = f;
    }
    this.index(this.shown);
  }

  /** Returns a plan without the named fields. They come from the path or a raw body, so a JSON body cannot set them. */
  without(names: ReadonlySet<string>): MessagePlan {
    const copy = new MessagePlan(this.desc, this.fields);
    copy.index(this.shown.filter((f) => !names.has(f.desc.name)));
    copy.redundant = [...names].map((name) => this.fields.find((f) => f.desc.name === name)?.folded ?? foldName(name));
    return copy;
  }

  /** The names that a request can have, for an error message. */
  get acceptedNames(): string {
    const isSetElsewhere = ({ folded }: FieldPlan): boolean => this.redundant.includes(folded);
    return this.shown
      .filter((field) => !isSetElsewhere(field))
      .map(({ name }) => name)
      .join(", ");
  }

  bucket(hash: number): FieldPlan[] {
    return this.buckets[hash & this.mask];
  }

  private index(fields: FieldPlan[]): void {
    const names = [
      ...fields,
      ...fields.filter((f) => f.kind === Kind.json && f.name !== f.desc.name).map(underRpcName),
      ...fields.flatMap(underAlias),
      ...fields.flatMap(underEncodedName),
    ];
    let size = 4;
    while (size < names.length * 2) size *= 2;
    this.mask = size - 1;
    this.buckets = Array.from({ length: size }, () => []);
    for (const f of names) {
      const bucket = this.buckets[hashFolded(f.folded) & this.mask];
      const duplicate = bucket.find((g) => Buffer.compare(g.folded, f.folded) === 0);
      if (duplicate !== undefined)
        throw new Error(`${this.desc.typeName}: ${f.name} and ${duplicate.name} have the same name in REST`);
      bucket.push(f);
    }
  }
}

/** Returns a JSON field under its RPC name, such as `progress_json` for `progress`. */
function underRpcName(field: FieldPlan): FieldPlan {
  const { name } = field.desc;
  return { ...field, name, folded: foldName(name), asText: true };
}

/** Returns a field under its name for encoded values, or nothing if it cannot have one. */
function underEncodedName(field: FieldPlan): FieldPlan[] {
  const { payload, resultOrCheckpoint } = restField(field.desc, extensions).rules;
  if (!payload && !resultOrCheckpoint) return [];
  const name = encodedName(field.name);
  return [{ ...field, name, folded: foldName(name), asEnvelope: true, objectOnly: true, keepNull: false }];
}

/** Returns a field under its alias, such as `max_attempts` for `max_retries`, or nothing if it has no alias. */
function underAlias(field: FieldPlan): FieldPlan[] {
  const { restAlias: name, unit } = restField(field.desc, extensions).rules;
  if (name === "") return [];
  return [{ ...field, name, folded: foldName(name), kind: unit === "ms" ? Kind.duration : field.kind }];
}

const plans = new Map<DescMessage, MessagePlan>();

/** Returns the plan of a message, which is built on first use. */
export function planOf(desc: DescMessage): MessagePlan {
  let plan = plans.get(desc);
  if (plan === undefined) {
    if (desc.typeName.startsWith("google.protobuf.")) throw new Error(`REST does not support ${desc.typeName}`);
    plan = new MessagePlan(desc, []);
    plans.set(desc, plan);
    plan.fill(desc.fields.map((f, index) => fieldPlan(f, index, restField(f, extensions))));
  }
  return plan;
}

function fieldPlan(desc: DescField, index: number, { name, rules }: RestField): FieldPlan {
  const repeated = desc.fieldKind === "list";
  const kind = rules.jsonText ? Kind.json : kindOf(desc);
  if (rules.jsonText && (desc.scalar !== ScalarType.STRING || repeated || desc.fieldKind === "map"))
    throw new Error(`${desc.toString()}: json_text needs a string`);
  if ("delimitedEncoding" in desc && desc.delimitedEncoding)
    throw new Error(`${desc.toString()}: groups are not supported`);
  const wireType = wireTypes[kind] ?? 0;
  const packed = repeated && wireType !== 2;
  const map = desc.fieldKind === "map";
  const messageOf = desc.fieldKind === "map" ? undefined : desc.message;
  const enumOf = desc.fieldKind === "map" ? undefined : desc.enum;
  return {
    ...{ index, desc, name, kind, repeated, wireType, packed },
    keyOut: Buffer.from(`,${JSON.stringify(name)}:`),
    folded: foldName(name),
    number: desc.number,
    tag: desc.number * 8 + (packed ? 2 : wireType),
    explicit: desc.presence !== implicitPresence && !repeated && !map,
    zeroIsAbsent: desc.presence === implicitPresence && !repeated && !map,
    always: rules.always,
    hidden: rules.hidden,
    keepNull: rules.keepNull,
    objectOnly: rules.jsonObject,
    expectsObject: rules.expectsObject,
    asText: false,
    asEnvelope: false,
    listKey: rules.listKey === "" ? undefined : foldName(rules.listKey),
    knownOnly: rules.knownOnly,
    notEmpty: rules.notEmpty,
    overrides: rules.overrides,
    freeText: rules.freeText,
    knownWords: rules.knownWords === "" ? undefined : rules.knownWords.split(" ").map((word) => Buffer.from(word)),
    digitWords: [...rules.words, ...rules.knownWords.split(" ")]
      .filter((word) => /^\d$/.test(word))
      .map((word) => word.charCodeAt(0)),
    zeroOut: Buffer.from(repeated ? "[]" : zeroText(kind, enumOf)),
    message: kind === Kind.message && messageOf !== undefined ? planOf(messageOf) : undefined,
    key: map ? entryPart(desc, 1, scalarKinds[desc.mapKey], undefined, undefined) : undefined,
    value: map
      ? {
          ...entryPart(
            desc,
            2,
            mapValueKind(desc),
            desc.mapKind === "message" ? desc.message : undefined,
            desc.mapKind === "enum" ? desc.enum : undefined,
          ),
          knownOnly: rules.knownOnly,
        }
      : undefined,
    words: enumOf && wordsOf(enumOf),
    numbers: enumOf && numbersOf(enumOf),
  };
}

/** Returns the plan of a map entry's key or value. */
function entryPart(
  desc: DescField,
  number: number,
  kind: Kind,
  message: DescMessage | undefined,
  enumOf: DescEnum | undefined,
): FieldPlan {
  const wireType = wireTypes[kind] ?? 0;
  return {
    ...{ index: 0, desc, name: desc.name, number, kind, wireType },
    ...{
      repeated: false,
      packed: false,
      explicit: false,
      zeroIsAbsent: false,
      always: false,
      hidden: false,
      keepNull: false,
      objectOnly: false,
      expectsObject: false,
      asText: false,
      asEnvelope: false,
      listKey: undefined,
      knownOnly: false,
      notEmpty: false,
      overrides: [],
      freeText: false,
      knownWords: undefined,
      digitWords: [],
      key: undefined,
      value: undefined,
    },
    keyOut: new Uint8Array(0),
    folded: new Uint8Array(0),
    tag: number * 8 + wireType,
    zeroOut: Buffer.from(zeroText(kind, enumOf)),
    message: kind === Kind.message && message !== undefined ? planOf(message) : undefined,
    words: enumOf && wordsOf(enumOf),
    numbers: enumOf && numbersOf(enumOf),
  };
}

const scalarKinds: Record<number, Kind> = {
  [ScalarType.STRING]: Kind.string,
  [ScalarType.BYTES]: Kind.bytes,
  [ScalarType.BOOL]: Kind.bool,
  [ScalarType.INT32]: Kind.int32,
  [ScalarType.UINT32]: Kind.uint32,
  [ScalarType.SINT32]: Kind.sint32,
  [ScalarType.FIXED32]: Kind.fixed32,
  [ScalarType.SFIXED32]: Kind.sfixed32,
  [ScalarType.INT64]: Kind.int64,
  [ScalarType.UINT64]: Kind.uint64,
  [ScalarType.SINT64]: Kind.sint64,
  [ScalarType.FIXED64]: Kind.fixed64,
  [ScalarType.SFIXED64]: Kind.sfixed64,
  [ScalarType.FLOAT]: Kind.float,
  [ScalarType.DOUBLE]: Kind.double,
};

function kindOf(desc: DescField): Kind {
  if (desc.fieldKind === "map") return Kind.map;
  if (desc.scalar !== undefined) return scalarKinds[desc.scalar];
  if (desc.enum !== undefined) return Kind.enum;
  return messageKind(desc.message as DescMessage);
}

function mapValueKind(desc: DescField & { fieldKind: "map" }): Kind {
  if (desc.mapKind === "message") return messageKind(desc.message);
  return desc.mapKind === "enum" ? Kind.enum : scalarKinds[desc.scalar];
}

function messageKind(message: DescMessage): Kind {
  return message.typeName === "google.protobuf.Timestamp" ? Kind.timestamp : Kind.message;
}

/**
 * Returns the JSON for an absent value that must be written. For a time, that is Go's zero time, which existing clients
 * expect.
 */
function zeroText(kind: Kind, enumOf: DescEnum | undefined): string {
  if (kind === Kind.enum && enumOf !== undefined)
    return JSON.stringify(enumWord(enumOf, enumOf.value[0]?.name ?? "unspecified"));
  if (kind === Kind.string || kind === Kind.bytes) return '""';
  if (kind === Kind.bool) return "false";
  if (kind === Kind.json || kind === Kind.map || kind === Kind.message) return "{}";
  if (kind === Kind.timestamp) return '"0001-01-01T00:00:00Z"';
  return "0";
}

function wordsOf(desc: DescEnum): Map<number, Uint8Array> {
  return new Map(desc.values.map((v) => [v.number, Buffer.from(JSON.stringify(enumWord(desc, v.name)))]));
}

/** Maps an enum's short and full names, both in lower case, to its numbers. */
function numbersOf(desc: DescEnum): Map<string, number> {
  return new Map(
    desc.values.flatMap((v) => [
      [v.name.toLowerCase(), v.number] as const,
      [enumWord(desc, v.name), v.number] as const,
    ]),
  );
}
