// Generated code decodes its descriptors when it is loaded, which delays the first numbers. This decodes them during the build.
import { fromBinary, isFieldSet } from "@bufbuild/protobuf";
import { FieldDescriptorProtoSchema, FileDescriptorProtoSchema } from "@bufbuild/protobuf/wkt";

/** Files that only declare options. The pages read none. */
const optionFiles = ["file_corvo_options_v1_options", "file_corvo_options_v1_short", "file_google_api_annotations"];

/** Generated code in which `unpackFile` from the module `runtime` makes the descriptor. Undefined: the code has none. */
export function withPackedFile(code, runtime) {
  const found = /\bfileDesc\("([\w+/=]+)"(?:, \[([^\]]*)\])?\)/.exec(code);
  if (found === null) return undefined;
  const [call, base64, imports] = found;
  const needed = (imports?.match(/\w+/g) ?? []).filter((name) => !optionFiles.includes(name));
  const unpacked = `unpackFile(${JSON.stringify(packFile(base64))}, [${needed}])`;
  return `import { unpackFile } from ${JSON.stringify(runtime)};\n${code.replace(call, () => unpacked)}`;
}

/** JSON of a `PackedFile` of src/api/descriptors.ts. */
export function packFile(base64) {
  const file = fromBinary(FileDescriptorProtoSchema, Buffer.from(base64, "base64"));
  const { name, syntax, messageType, enumType, service } = file;
  const services = service.map(({ name, method }) => [name, method.map(packMethod)]);
  return JSON.stringify([name, file.package, syntax, messageType.map(packMessage), enumType.map(packEnum), services]);
}

function packMessage({ name, field, nestedType, enumType, oneofDecl, options }) {
  // The last oneofs only stand for optional fields, which protobuf-es knows by `proto3Optional` alone.
  const declared = oneofDecl.length - field.filter(({ proto3Optional }) => proto3Optional).length;
  const oneofs = oneofDecl.slice(0, declared).map((oneof) => oneof.name);
  const isEntry = Number(options?.mapEntry === true);
  return trimmed([name, field.map(packField), oneofs, nestedType.map(packMessage), enumType.map(packEnum), isEntry]);
}

function packField(field) {
  const { name, number, type, typeName, label, options } = field;
  const rare = {};
  for (const key of [field.proto3Optional ? "proto3Optional" : "oneofIndex", "jsonName"])
    if (isFieldSet(field, FieldDescriptorProtoSchema.field[key])) rare[key] = field[key];
  if (label !== 1) rare.label = label;
  // These two change how a field is written.
  for (const key of ["packed", "jstype"])
    if (options && Object.hasOwn(options, key)) rare.options = { ...rare.options, [key]: options[key] };
  return trimmed([name, number, type, typeName, Object.keys(rare).length > 0 && rare]);
}

const packEnum = ({ name, value }) => [name, value.map(({ name, number }) => [name, number])];

function packMethod({ name, inputType, outputType, options, serverStreaming, clientStreaming }) {
  return trimmed([name, inputType, outputType, options?.idempotencyLevel ?? 0, serverStreaming, clientStreaming]);
}

/** Without the empty values at its end. */
const trimmed = (list) => list.slice(0, list.findLastIndex((value) => value && value.length !== 0) + 1);
