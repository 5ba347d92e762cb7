// A buf plugin that writes the API reference in docs/reference/api: an index, and one page for each proto file with its
// methods, messages and enums. It reads REST routes and access rules with the same code as the server.
import { ScalarType } from "@bufbuild/protobuf";
import { nestedTypes } from "@bufbuild/protobuf/reflect";
import { createEcmaScriptPlugin, getComments, runNodeJs } from "@bufbuild/protoplugin";
import { accessOf, Caller } from "../../../packages/transport/src/descriptors/access.ts";
import { enumWord, restBindings, restField } from "../../../packages/transport/src/descriptors/rest-rules.ts";
import { code, generatedPage, prose, table } from "../../markdown.ts";

runNodeJs(
  createEcmaScriptPlugin({
    name: "protoc-gen-corvo-reference",
    version: "v1",
    generateTs(schema) {
      const declared = schema.allFiles.flatMap((file) => file.extensions);
      const extensions = Object.fromEntries(declared.map((extension) => [extension.name, extension]));
      const files = schema.files.filter((file) => file.proto.package === "corvo.v1");
      const write = (name, paragraphs) =>
        schema.generateFile(name).print(generatedPage("proto/corvo/v1", "npm run generate", paragraphs).trimEnd());
      write("README.md", index(files, extensions));
      for (const file of files) write(pageName(file), page(file, files, extensions));
    },
  }),
);

function pageName(file) {
  return `${file.name.split("/").at(-1)}.md`;
}

function comment(descriptor) {
  return (getComments(descriptor).leading ?? "").replaceAll(/^ /gm, "").trim();
}

function routes(method, extensions) {
  return restBindings(method, extensions).map(({ verb, template }) => code(`${verb} ${template}`));
}

function index(files, extensions) {
  const services = files.flatMap((file) => file.services).sort((a, b) => a.name.localeCompare(b.name));
  return [
    "# REST and RPC methods",
    "This page lists every method of Corvo's API. For URLs, authentication and errors, see [Calling the API](../calling-the-api.md). " +
      "A running server also describes its REST API at `/docs`, and serves an OpenAPI document at `/openapi.json`.",
    ...services.flatMap((service) => [
      `## ${service.name}`,
      table(
        ["Method", "REST route", "Summary"],
        service.methods.map((method) => [
          `[${method.name}](${pageName(service.file)}#${method.name.toLowerCase()})`,
          routes(method, extensions)[0] ?? "RPC only",
          comment(method).split(/(?<=\.)\s/)[0],
        ]),
      ),
    ]),
  ];
}

function page(file, allFiles, extensions) {
  const methods = file.services.flatMap((service) => service.methods);
  const shownWithMethod = new Set(methods.flatMap(({ input, output }) => [input, output]));
  const fields = allFiles.flatMap((other) => [...nestedTypes(other)]).flatMap((type) => type.fields ?? []);
  const isReferenced = (type) => fields.some(({ message }) => message === type);
  const types = [...nestedTypes(file)].filter(
    (type) => ["message", "enum"].includes(type.kind) && (!shownWithMethod.has(type) || isReferenced(type)),
  );
  return [
    `# ${file.services.map(({ name }) => name).join(" and ") || pageName(file).replace(".md", "")}`,
    ...file.services.map((service) => prose(comment(service))),
    "Fields have the same name in REST and RPC unless the table gives both. For how their values are encoded, see [Calling the API](../calling-the-api.md).",
    ...methods.flatMap((method) => methodSection(method, extensions)),
    types.length > 0 ? "## Types" : "",
    ...types.flatMap((type) => [
      `### ${typeName(type)}`,
      prose(comment(type)),
      type.kind === "enum" ? valueTable(type) : fieldTable(type, extensions),
    ]),
  ];
}

function methodSection(method, extensions) {
  const access = accessOf(method, extensions);
  const [binding] = restBindings(method, extensions);
  const streams = { unary: "", server_streaming: " (the server streams responses)" };
  const facts = [
    ...(binding ? [`**REST:** ${routes(method, extensions).join(" or ")}`] : []),
    `**RPC:** ${code(`${method.parent.typeName}/${method.name}`)}${streams[method.methodKind] ?? " (the client streams requests)"}`,
    `**Roles:** ${access.caller === Caller.anybody ? "no credential is needed" : access.roles.map(code).join(", ")}`,
  ];
  const { responseBody, rules } = binding ?? {};
  return [
    `## ${method.name}`,
    prose(comment(method)),
    facts.map((fact) => `- ${fact}`).join("\n"),
    fieldTable(method.input, extensions, "Request field"),
    responseBody ? `In REST, the response body is the value of ${code(responseBody.name)}.` : "",
    rules?.statusWord ? `In REST, the response body is ${code(`{"status": "${rules.statusWord}"}`)}.` : "",
    fieldTable(method.output, extensions, "Response field"),
  ];
}

function fieldTable(message, extensions, heading = "Field") {
  if (message.fields.length === 0) return "";
  const rows = message.fields.map((field) => {
    const { name, rules } = restField(field, extensions);
    const renamed = name === field.name ? "" : ` (RPC: ${code(field.name)})`;
    return [
      rules.hidden ? `${code(field.name)} (RPC only)` : code(name) + renamed,
      fieldType(field, rules),
      `${comment(field)} ${limits(rules)}`,
    ];
  });
  return table([heading, "Type", "Description"], rows);
}

function valueTable(type) {
  const rows = type.values.map((value) => [code(enumWord(type, value.name)), code(value.name), comment(value)]);
  return table(["REST", "RPC", "Description"], rows);
}

function typeName(type) {
  return type.typeName.replace("corvo.v1.", "");
}

function fieldType(field, rules) {
  const type = field.message ?? field.enum;
  let name = rules.jsonText ? "JSON" : ScalarType[field.scalar]?.toLowerCase();
  if (type?.typeName.startsWith("google.")) name = type.name.toLowerCase();
  else if (type)
    name = `[${typeName(type)}](${pageName(type.file)}#${typeName(type).replaceAll(".", "").toLowerCase()})`;
  if (field.fieldKind === "list" || field.fieldKind === "map") return `${field.fieldKind} of ${name}`;
  return name;
}

function limits(rules) {
  const { required, min, max, above, maxLength, maxBytes, minItems, maxItems, words = [] } = rules;
  const number = (value) => value.toLocaleString("en-US");
  return [
    required && "Required.",
    min !== undefined && `Minimum: ${number(min)}.`,
    above !== undefined && `Must be greater than ${number(above)}.`,
    max !== undefined && `Maximum: ${number(max)}.`,
    maxLength > 0 && `Maximum length: ${number(maxLength)}.`,
    maxBytes > 0 && `Maximum size: ${number(maxBytes / 1024)} KiB.`,
    (rules.payload || rules.resultOrCheckpoint) && "Maximum size: `--max-payload-size`.",
    minItems > 0 && `Minimum number of items: ${number(minItems)}.`,
    maxItems > 0 && `Maximum number of items: ${number(maxItems)}.`,
    words.length > 0 && `Allowed values: ${words.map(code).join(", ")}.`,
  ]
    .filter(Boolean)
    .join(" ");
}
