// A buf plugin that writes gen/openapi/openapi.json, the OpenAPI 3.1 document for every method with an HTTP rule. It
// reads routes and fields with the server's own TypeScript code, so it runs with tsx and always agrees with the server.

import { readFileSync } from "node:fs";
import { createEcmaScriptPlugin, runNodeJs } from "@bufbuild/protoplugin";
import { openApiDocument } from "./document.mjs";

const { version } = JSON.parse(readFileSync(new URL("../../../package.json", import.meta.url), "utf8"));

/** Serializes the document, and writes bigints with all their digits. */
function jsonOf(document) {
  const text = JSON.stringify(document, (_, value) => (typeof value === "bigint" ? `\u0000${value}` : value), 1);
  return text.replace(/"\\u0000(\d+)"/g, "$1");
}

runNodeJs(
  createEcmaScriptPlugin({
    name: "protoc-gen-corvo-openapi",
    version: "v1",
    generateTs(schema) {
      const extension = (typeName) => {
        const found = schema.allFiles.flatMap((file) => file.extensions).find((e) => e.typeName === typeName);
        if (found === undefined) throw new Error(`no file declares ${typeName}`);
        return found;
      };
      const extensions = {
        http: extension("google.api.http"),
        field: extension("corvo.options.v1.field"),
        method: extension("corvo.options.v1.method"),
        access: extension("corvo.options.v1.access"),
      };
      const services = schema.files.flatMap((file) => file.services);
      schema.generateFile("openapi.json").print(jsonOf(openApiDocument(services, extensions, version)));
    },
  }),
);
