// Finds the methods that travel in frames, and prints the tables through which the server encodes their messages and the
// TypeScript SDK decodes their responses. Marking a method as `short` is therefore enough to give it the fast codec.

import { type DescMessage, getOption } from "@bufbuild/protobuf";
import type { GenExtension } from "@bufbuild/protobuf/codegenv2";
import type { MethodOptions } from "@bufbuild/protobuf/wkt";
import type { Printable, Schema } from "@bufbuild/protoplugin";
import { importDecoder } from "./decoders.ts";
import { className } from "./names.mjs";

export interface ShortMessages {
  requests: DescMessage[];
  responses: DescMessage[];
}

export function shortMessagesOf({ allFiles }: Schema): ShortMessages {
  const option = allFiles.flatMap((file) => file.extensions).find(({ name }) => name === "short");
  const methods = allFiles
    .flatMap((file) => file.services.flatMap((service) => service.methods))
    .filter((method) => option && getOption(method, option as GenExtension<MethodOptions, boolean>));
  return { requests: methods.map(({ input }) => input), responses: methods.map(({ output }) => output) };
}

export function printShortTables(schema: Schema, { requests, responses }: ShortMessages): void {
  const f = schema.generateFile("corvo/v1/short_messages.ts");
  f.preamble(responses[0].file);
  function printTable(name: string, type: Printable, messages: DescMessage[], entry: (one: DescMessage) => Printable) {
    f.print("\nexport const ", name, ": Readonly<Partial<Record<string, ", type, ">>> = {");
    for (const message of messages) f.print("  ", f.string(message.typeName), ": ", entry(message), ",");
    f.print("};");
  }
  const encoder = ["(w: ", f.import("Writer", "./corvo/fast/runtime.js", true), ", message: object) => void"];
  printTable("shortEncoders", encoder, [...requests, ...responses], (message) =>
    f.import(`encode${className(message)}`, `./${message.file.name}_fast.js`),
  );
  const decoder = ["(bytes: Uint8Array) => ", f.runtime.Message];
  printTable("responseDecoders", decoder, responses, (message) => importDecoder(f, message));
}
