// A buf plugin that generates readers and writers that create no objects. Every message with `option
// (corvo.options.v1.message) = {fast: true}` gets a writer, and those in read-messages.ts get a reader. So do the
// messages inside them. Those of short methods need no option. runtime.ts explains how to use the generated code.

import { readFileSync } from "node:fs";
import { getExtension, hasExtension, ScalarType } from "@bufbuild/protobuf";
import { createEcmaScriptPlugin, runNodeJs } from "@bufbuild/protoplugin";
import { printDecoders } from "./decoders.ts";
import { printEncoder } from "./encoder.mjs";
import { printOptionMasks } from "./option-masks.ts";
import { withReaders } from "./read-messages.ts";
import { printReader } from "./reader.mjs";
import { printShortTables, shortMessagesOf } from "./short-methods.ts";
import { printShownOptions } from "./shown-options.ts";

const runtimePath = "corvo/fast/runtime";

runNodeJs(createEcmaScriptPlugin({ name: "protoc-gen-corvo-fast", version: "v1", generateTs }));

function generateTs(schema) {
  const short = shortMessagesOf(schema);
  const messages = fastMessages(schema, [...short.requests, ...short.responses]);
  if (messages.size === 0) return;
  const runtime = schema.generateFile(`${runtimePath}.ts`);
  runtime.print(`// @generated from tools/protogen/fast/runtime.ts. Do not edit.`);
  runtime.print(readFileSync(new URL("./runtime.ts", import.meta.url), "utf8").trimEnd());
  printOptionMasks(schema);
  printShownOptions(schema);
  printDecoders(schema, short.responses);
  printShortTables(schema, short);

  const readMessages = withReaders(messages, short.responses);
  const files = new Map();
  for (const message of messages) {
    const list = files.get(message.file) ?? [];
    list.push(message);
    files.set(message.file, list);
  }
  for (const [file, list] of files) {
    const f = schema.generateFile(`${file.name}_fast.ts`);
    f.preamble(file);
    const context = {
      f,
      runtime: (name, typeOnly = false) => f.import(name, `./${runtimePath}.js`, typeOnly),
      other: importer(f),
    };
    for (const message of list) {
      if (readMessages.has(message)) printReader(context, message);
      printEncoder(context, message);
    }
  }
}

/** Imports code that was generated for another message. */
function importer(f) {
  return (message, name, typeOnly = false) => f.import(name, `./${message.file.name}_fast.js`, typeOnly);
}

/** Returns the messages that have the option, `others`, and all messages inside them, in the order of the files. */
function fastMessages(schema, others) {
  const options = schema.allFiles.find((file) => file.name === "corvo/options/v1/options");
  const extension = options?.extensions.find((one) => one.name === "message");
  const found = new Set();
  if (!extension) return found;
  const visit = (message) => {
    if (found.has(message)) return;
    found.add(message);
    for (const field of message.fields) if (field.message) visit(field.message);
  };
  for (const message of others) visit(message);
  for (const file of schema.files) {
    for (const message of everyMessage(file)) {
      if (
        message.proto.options &&
        hasExtension(message.proto.options, extension) &&
        getExtension(message.proto.options, extension).fast
      )
        visit(message);
    }
  }
  for (const message of found) for (const field of message.fields) check(message, field);
  return new Set(schema.allFiles.flatMap(everyMessage).filter((message) => found.has(message)));
}

function everyMessage(holder) {
  const nested = "messages" in holder ? holder.messages : holder.nestedMessages;
  return nested.flatMap((message) => [message, ...everyMessage(message)]);
}

const scalars = new Set([
  ScalarType.STRING,
  ScalarType.BYTES,
  ScalarType.BOOL,
  ScalarType.INT32,
  ScalarType.UINT32,
  ScalarType.INT64,
  ScalarType.UINT64,
  ScalarType.DOUBLE,
]);

/** Throws if the generator does not support a field's type. */
function check(message, field) {
  const ok =
    (field.fieldKind === "scalar" && scalars.has(field.scalar)) ||
    field.fieldKind === "enum" ||
    (field.fieldKind === "message" && !field.delimitedEncoding) ||
    (field.fieldKind === "list" &&
      (field.listKind === "message" ||
        field.listKind === "enum" ||
        field.scalar === ScalarType.STRING ||
        field.scalar === ScalarType.BYTES)) ||
    (field.fieldKind === "map" && field.mapKind === "message" && field.mapKey === ScalarType.STRING);
  if (!ok || field.oneof)
    throw new Error(`${message.typeName}.${field.name}: the fast codec does not know this kind of field`);
}
