import { readdirSync, readFileSync } from "node:fs";
import type { DescFile } from "@bufbuild/protobuf";
import { expect, it } from "vitest";
import { packFile } from "../../pack-descriptors.mjs";
import { unpackFile } from "./descriptors.js";

const root = new URL("../../../../", import.meta.url);
const api = new URL("gen/ts/dist/corvo/v1/", root);
const wellKnown = new URL("node_modules/@bufbuild/protobuf/dist/esm/wkt/google/protobuf/", root);
const generated = [
  ...readdirSync(api)
    .filter((name) => name.endsWith("_pb.js"))
    .map((name) => new URL(name, api)),
  ...["any", "struct", "timestamp", "wrappers"].map((name) => new URL(`${name}_pb.js`, wellKnown)),
];

/** All that the library has derived from a file. What is described elsewhere in it is only named. */
function described({ name, edition, messages, enums, services }: DescFile): unknown {
  const links = ["file", "parent", "message", "enum", "input", "output", "oneof"];
  const text = JSON.stringify({ name, edition, messages, enums, services }, (key, value) => {
    if (key === "proto" || key === "deprecated") return undefined;
    return links.includes(key) && value ? String(value) : value;
  });
  return JSON.parse(text);
}

it("describes every message, field and method as the generated code does", async () => {
  expect(generated.length).toBeGreaterThan(20);
  for (const url of generated) {
    const exported = Object.values<DescFile>(await import(url.href));
    const file = exported.find(({ kind }) => kind === "file")!;
    const [, base64] = /fileDesc\("([^"]+)"/.exec(readFileSync(url, "utf8"))!;
    const imports = file.dependencies.filter(({ extensions }) => extensions.length === 0);
    expect(described(unpackFile(packFile(base64), imports))).toEqual(described(file));
  }
});
