// Prints the functions that copy a job's options out of its stored request, for handlers, lists and `GetJob`. Each copies
// only the fields of `EnqueueRequest` that are marked for it, so a payload or a new field never leaves by accident.

import { type DescField, type DescMessage, getOption, ScalarType } from "@bufbuild/protobuf";
import type { GenExtension } from "@bufbuild/protobuf/codegenv2";
import type { FieldOptions } from "@bufbuild/protobuf/wkt";
import type { GeneratedFile, Printable, Schema } from "@bufbuild/protoplugin";
import { importDecoder } from "./decoders.ts";
import { capital, is64, isOptional, isText, tagOf } from "./names.mjs";

interface Rules {
  restName: string;
  forHandlers: boolean;
  forLists: boolean;
  forDetails: boolean;
}

export function printOptionMasks(schema: Schema): void {
  const messages = schema.allFiles.flatMap((file) => file.messages);
  const named = (name: string) => messages.find(({ typeName }) => typeName === `corvo.v1.${name}`)!;
  const extension = schema.allFiles.flatMap((file) => file.extensions).find(({ name }) => name === "field")!;
  const rulesOf = (field: DescField) => getOption(field, extension as GenExtension<FieldOptions, Rules>);
  const [request, fetched, single] = ["EnqueueRequest", "FetchBatchJob", "FetchResponse"].map(named);
  const markedFor = (mark: keyof Rules) => request.fields.filter((field) => rulesOf(field)[mark]);
  const ownFieldOf = (option: DescField) =>
    fetched.fields.find(({ name }) => name === (rulesOf(option).restName || option.name));

  const f = schema.generateFile("corvo/v1/option_masks.ts");
  f.preamble(request.file);
  const nested = markedFor("forHandlers").filter((option) => ownFieldOf(option) === undefined);
  printMask(f, request, "Handler", nested);
  printMask(f, request, "Listed", markedFor("forLists"));
  printMask(f, request, "Detail", markedFor("forDetails"));

  f.print(
    "\n/** Writes the options of a `FetchBatchJob`. `shift` is added to the tags that differ in `FetchResponse`. */",
  );
  f.print("export function putFetchedOptions(", writerAndReader(f, request), ", shift: number): void {");
  const tagIn = (own: DescField) =>
    `${tagOf(own)}${single.field[own.localName].number === own.number ? "" : " + shift"}`;
  for (const option of markedFor("forHandlers")) {
    const own = ownFieldOf(option);
    if (own !== undefined) f.print("  ", copy(f, option, tagIn(own)));
  }
  f.print("  if (!hasHandlerOptions(r)) return;");
  f.print("  const at = ", runtime(f, "beginMessage"), "(w, ", tagIn(fetched.field.options), ");");
  f.print("  putHandlerOptions(w, r);");
  f.print("  ", runtime(f, "endMessage"), "(w, at);");
  f.print("}");

  f.print("\nconst masked = new ", runtime(f, "Writer"), "(256);");
  printGetters(f, request, "Listed", "JobSummary.options");
  printGetters(f, request, "Detail", "Job.options");
}

function printMask(f: GeneratedFile, request: DescMessage, name: string, options: DescField[]): void {
  f.print("\nfunction has", name, "Options(r: ", readerType(f, request), "): boolean {");
  f.print("  return ", options.map(isSet).join(" || ") || "false", ";");
  f.print("}");
  f.print("\nfunction put", name, "Options(", writerAndReader(f, request), "): void {");
  for (const option of options) f.print("  ", copy(f, option, String(tagOf(option))));
  f.print("}");
}

function printGetters(f: GeneratedFile, request: DescMessage, name: string, target: string): void {
  const parameter = ["(r: ", readerType(f, request), "): "];
  const prefix = name.toLowerCase();
  f.print("\n/** Returns the bytes of `", target, "`, or undefined if the job has none of these options. */");
  f.print("export function ", prefix, "OptionBytes", parameter, "Uint8Array | undefined {");
  f.print("  if (!has", name, "Options(r)) return undefined;");
  f.print("  put", name, "Options(masked.reset(), r);");
  f.print("  return masked.copy();");
  f.print("}");
  f.print("\n/** Returns `", target, "`. */");
  f.print("export function ", prefix, "Options", parameter, f.importShape(request), " | undefined {");
  f.print("  const bytes = ", prefix, "OptionBytes(r);");
  f.print("  return bytes && ", importDecoder(f, request), "(bytes);");
  f.print("}");
}

const runtime = (f: GeneratedFile, name: string) => f.import(name, "./corvo/fast/runtime.js");

const readerType = (f: GeneratedFile, { name, file }: DescMessage) =>
  f.import(`${name}Reader`, `./${file.name}_fast.js`, true);

const writerAndReader = (f: GeneratedFile, request: DescMessage): Printable => [
  ["w: ", runtime(f, "Writer")],
  [", r: ", readerType(f, request)],
];

/** Returns the condition under which the reader `r` has a value for a field. */
function isSet(field: DescField): string {
  const name = field.localName;
  if (field.fieldKind === "list") return `r.${name}Count > 0`;
  if (field.fieldKind === "message" || isOptional(field)) return `r.has${capital(name)}`;
  if (isText(field)) return `r.${name}End > r.${name}Start`;
  return field.scalar === ScalarType.BOOL ? `r.${name}` : `r.${name} !== 0`;
}

/** Returns the statement that copies a field from the reader `r` to the writer `w`, if it is set. */
function copy(f: GeneratedFile, field: DescField, tag: string): Printable {
  const value = `r.${field.localName}`;
  const put = (name: string, values: string): Printable => [runtime(f, name), `(w, ${tag}, ${values});`];
  const ifSet = (statement: Printable): Printable => [`if (${isSet(field)}) `, statement];
  if (field.fieldKind === "map") throw new Error(`${field}: an option cannot be a map. Use a list of messages.`);
  if (field.fieldKind === "list") {
    if (field.listKind === "enum") return ifSet(put("putPackedInt32", `${value}, ${value}Count`));
    return [`for (let i = 0; i < ${value}Count; i++) `, put("putRange", `r.buf, ${value}Start[i], ${value}End[i]`)];
  }
  if (field.fieldKind === "message" || isText(field))
    return ifSet(put("putRange", `r.buf, ${value}Start, ${value}End`));
  if (is64(field)) return ifSet(put("putUint64Parts", `${value}Lo, ${value}Hi`));
  return ifSet(put(putByScalar.get(field.scalar) ?? "putInt32", value));
}

const putByScalar = new Map<ScalarType | undefined, string>([
  [ScalarType.BOOL, "putBool"],
  [ScalarType.DOUBLE, "putDouble"],
  [ScalarType.UINT32, "putUint32"],
]);
