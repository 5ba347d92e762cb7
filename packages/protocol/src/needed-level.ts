// Finds the engine level that a command needs, from the `engine_level` options of its method and of the fields that it
// sets. During an upgrade, the replica rejects the commands that the nodes of the last release would not understand.

import { type DescField, type DescMessage, getOption } from "@bufbuild/protobuf";
import { BinaryReader } from "@bufbuild/protobuf/wire";
import { commandTable } from "@corvo/gen/corvo/commands.js";
import { command as commandOption, field as fieldOption } from "@corvo/gen/corvo/options/v1/options_pb.js";
import { commandFlags } from "./entry.js";

/** The fields of a message that have an engine level or contain such a field, by their numbers. */
type LaterFields = ReadonlyMap<number, { readonly level: number; readonly contents?: () => LaterFields }>;

/** The number of the value in the entry of a map. */
const mapValueNumber = 2;

const laterFieldsByMessage = new Map<DescMessage, LaterFields>();
const methodsByVerb = new Map<number, (typeof commandTable)[number]["method"]>(
  commandTable.map(({ verb, method }) => [verb, method]),
);

/**
 * Returns 1 for the server's own commands, which have no method or wrap its request. The code that creates them asks
 * for the level.
 */
export function levelNeededBy({ verb, flags, body }: { verb: number; flags: number; body: Uint8Array }): number {
  const method = methodsByVerb.get(verb);
  if (method === undefined || (flags & commandFlags.finishedJob) !== 0) return 1;
  return Math.max(getOption(method, commandOption).engineLevel, levelOfMessage(method.input, body));
}

/** Returns the highest level of the fields that an encoded message sets, at any depth. */
export function levelOfMessage(schema: DescMessage, bytes: Uint8Array): number {
  return levelOf(bytes, laterFieldsOf(schema));
}

/** Reads the bytes without decoding them, because every frame of every worker passes here until the level rises. */
function levelOf(bytes: Uint8Array, laterFields: LaterFields): number {
  if (laterFields.size === 0) return 1;
  const reader = new BinaryReader(bytes);
  let needed = 1;
  while (reader.pos < reader.len) {
    const [number, wireType] = reader.tag();
    const field = laterFields.get(number);
    if (field !== undefined) needed = Math.max(needed, field.level);
    if (field?.contents === undefined) reader.skip(wireType, number);
    else needed = Math.max(needed, levelOf(reader.bytes(), field.contents()));
  }
  return needed;
}

function laterFieldsOf(schema: DescMessage): LaterFields {
  return laterFieldsByMessage.getOrInsertComputed(schema, () => {
    const described = schema.fields.map((field) => {
      const level = getOption(field, fieldOption).engineLevel;
      return [field.number, { level, contents: contentsOf(field) }] as const;
    });
    return new Map(described.filter(([, { level, contents }]) => level > 0 || contents !== undefined));
  });
}

function contentsOf({ fieldKind, message }: DescField): (() => LaterFields) | undefined {
  if (message === undefined || !hasLaterField(message)) return undefined;
  const contents = () => laterFieldsOf(message);
  return fieldKind === "map" ? () => new Map([[mapValueNumber, { level: 0, contents }]]) : contents;
}

/** `seen` ends the search in messages that contain themselves. */
function hasLaterField(schema: DescMessage, seen = new Set<DescMessage>()): boolean {
  if (seen.has(schema)) return false;
  seen.add(schema);
  return schema.fields.some(
    (field) =>
      getOption(field, fieldOption).engineLevel > 0 ||
      (field.message !== undefined && hasLaterField(field.message, seen)),
  );
}
