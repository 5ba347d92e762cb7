// Prints the functions that create `Job` and `JobSummary`. A field with the name and type of a field of `EnqueueRequest`
// is filled from the job's stored request, so it needs no other code. The caller provides all other fields.

import type { DescField, DescFile, DescMessage } from "@bufbuild/protobuf";
import type { GeneratedFile, Schema } from "@bufbuild/protoplugin";
import { valueIn } from "./decoders.ts";

const shownMessages = ["corvo.v1.Job", "corvo.v1.JobSummary"];

/** These fields show something else than the request has, such as a default or the current value. */
const derivedFields = new Set([
  "queue",
  "payload_json",
  "checkpoint_json",
  "max_retries",
  "retry_backoff",
  "retry_base_delay_ms",
  "retry_max_delay_ms",
  "scheduled_at",
  "chain_id",
  "chain_config_json",
  "stable_key",
]);

export function printShownOptions(schema: Schema): void {
  const request = findMessage(schema.allFiles, "corvo.v1.EnqueueRequest");
  const f = schema.generateFile("corvo/v1/shown_options.ts");
  f.preamble(request.file);
  for (const name of shownMessages) printFunction(f, findMessage(schema.allFiles, name), request);
}

function findMessage(files: readonly DescFile[], name: string): DescMessage {
  return files.flatMap(({ messages }) => messages).find(({ typeName }) => typeName === name)!;
}

function printFunction(f: GeneratedFile, message: DescMessage, request: DescMessage): void {
  const reader = f.import(`${request.name}Reader`, `./${request.file.name}_fast.js`, true);
  const shape = f.importShape(message);
  const own = message.fields.filter((field) => !repeatsOption(field, request));

  f.print("");
  f.print("/** The fields of ", message.typeName, " that do not repeat an option. */");
  f.print("export interface ", message.name, "Fields {");
  for (const { localName } of own) f.print("  ", localName, ": ", shape, "[", f.string(localName), "];");
  f.print("}");

  f.print("");
  f.print("export function new", message.name, "(r: ", reader, ", own: ", message.name, "Fields): ", shape, " {");
  f.print("  return {");
  f.print("    $typeName: ", f.string(message.typeName), ",");
  for (const field of message.fields)
    f.print("    ", field.localName, ": ", own.includes(field) ? `own.${field.localName}` : valueIn(f, field), ",");
  f.print("  };");
  f.print("}");
}

function repeatsOption(field: DescField, request: DescMessage): boolean {
  const option = request.fields.find(({ name }) => name === field.name);
  if (option === undefined || derivedFields.has(field.name)) return false;
  const typeOf = ({ proto }: DescField): string => [proto.label, proto.type, proto.typeName].join();
  return typeOf(option) === typeOf(field);
}
