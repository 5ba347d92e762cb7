// Runs any command from its descriptor, so a new command or field needs no code in the transcript runner.
//
// The line `set-throttle mail rate=1 window_ms=1000` sends the verb `SET_THROTTLE`. The first word after the verb is the
// request's first field, and `name=value` sets any other field. The result shows the fields of the response. Queries
// of flow control work in the same way, as in `list-limit-keys tenant key=acme`.

import {
  type DescField,
  type DescMessage,
  fromBinary,
  fromJson,
  type JsonObject,
  ScalarType,
  toBinary,
  toJson,
} from "@bufbuild/protobuf";
import { commandTable, Verb } from "@corvo/gen/corvo/commands.js";
import { LimitService } from "@corvo/gen/corvo/v1/limit_pb.js";
import { SchedulingService } from "@corvo/gen/corvo/v1/scheduling_pb.js";
import type { TranscriptNames } from "./transcript-names.js";

/** Returns the verb and the RPC method for the first word of a line. */
export function findCommand(word: string) {
  return commandTable.find(({ verb }) => Verb[verb] === word.toUpperCase().replaceAll("-", "_"));
}

/** Returns the RPC method for the first word of a line that only reads. */
export function findQuery(word: string) {
  const methods = [...LimitService.methods, ...SchedulingService.methods];
  return methods.find(({ name }) => name.toLowerCase() === word.replaceAll("-", ""));
}

/** Encodes the arguments that are named after a field. Write messages, lists and maps as JSON, or `a,b` for a list of strings. */
export function encodeArguments(
  schema: DescMessage,
  args: Iterable<[string, string]>,
  names: TranscriptNames,
): Uint8Array {
  const json: JsonObject = {};
  for (const [name, text] of args) {
    const field = schema.fields.find((candidate) => candidate.name === name);
    if (field === undefined) throw new Error(`${schema.name} has no field "${name}"`);
    json[name] = isWrittenAsJson(field)
      ? field.fieldKind === "list" && !text.startsWith("[")
        ? text.split(",")
        : JSON.parse(text)
      : name.endsWith("_id")
        ? names.entityId(names.jobId(text))
        : text;
  }
  return toBinary(schema, fromJson(schema, json));
}

function isWrittenAsJson(field: DescField): boolean {
  return field.fieldKind !== "enum" && (field.fieldKind !== "scalar" || field.scalar === ScalarType.BOOL);
}

/** Shows the fields of a response that are set. The field `status` is shown without its name. */
export function showResponse(schema: DescMessage, bytes: Uint8Array): string {
  const { decision: _forAuditLog, ...json } = toJson(schema, fromBinary(schema, bytes), {
    useProtoFieldName: true,
  }) as JsonObject;
  const fields = Object.entries(json).map(([name, value]) =>
    name === "status" ? value : `${name}=${typeof value === "string" ? value : JSON.stringify(value)}`,
  );
  return fields.join(" ") || "done";
}
