// A buf plugin that describes the REST API for the command line, so that `corvo` needs no descriptors and starts fast.
// It writes two files:
//
//   corvo/rest-types.ts   the types of all REST responses
//   corvo/cli.ts          each method's routes and request fields, and the commands that the `cli` option declares
//
// packages/cli/src/commands/rpc-command.ts turns these tables into commands.
import { getOption, ScalarType } from "@bufbuild/protobuf";
import { createEcmaScriptPlugin, getComments, runNodeJs } from "@bufbuild/protoplugin";
import {
  canBeEncoded,
  enumWord,
  restBindings,
  restFields,
} from "../../../packages/transport/src/descriptors/rest-rules.ts";

const header = "// @generated from proto/ by protoc-gen-corvo-cli. Do not edit.";
/** The fields that many requests have. The command line sets them from its common flags, or not at all. */
const commonFields = ["request_id", "validate_only", "min_index"];
/** The extensions that declare the options, by name. */
let extensions;

runNodeJs(createEcmaScriptPlugin({ name: "protoc-gen-corvo-cli", version: "v1", generateTs }));

function generateTs(schema) {
  const methods = schema.files
    .filter((file) => file.proto.package === "corvo.v1")
    .flatMap((file) => file.services.flatMap((service) => service.methods));
  if (methods.length === 0) return; // buf also runs the plugin for the protos of gRPC's own services.
  extensions = Object.fromEntries(schema.allFiles.flatMap((file) => file.extensions).map((one) => [one.name, one]));
  const rest = methods.filter((method) => restBindings(method, extensions).length > 0);
  const declared = methods.filter((method) => getOption(method, extensions.cli).command !== "");
  // These messages are the data of server-sent events, so no REST method returns them.
  const streamed = schema.files.flatMap((file) => file.messages).filter(({ name }) => name === "OutputEntry");
  printTypes(schema.generateFile("corvo/rest-types.ts"), rest, streamed);
  const f = schema.generateFile("corvo/cli.ts");
  f.print(header, "\n\nexport const methods = {");
  for (const method of rest) {
    const { fields, ...route } = describeMethod(method, new Set(rest.map(({ input }) => input)));
    const lines = fields.map((field) => `\n    ${JSON.stringify(field)},`).join("");
    f.print(`  ${method.localName}: ${JSON.stringify(route).slice(0, -1)},"fields":[${lines}\n  ]},`);
  }
  f.print("} as const;\n\nexport const declaredCommands = [");
  for (const method of declared) f.print(`  ${JSON.stringify(describeCommand(method))},`);
  f.print("] as const;");
}

/** Prints an interface for each message that occurs in a response. Fields without `always` can be missing. */
function printTypes(f, methods, streamed) {
  const messages = new Set(streamed);
  const typeOf = (field) => {
    if (field.message?.name === "Timestamp" || field.enum !== undefined) return "string";
    if (field.message !== undefined) return messages.add(field.message) && field.message.name;
    if (getOption(field, extensions.field).jsonText) return "unknown";
    if (field.scalar === ScalarType.BOOL) return "boolean";
    return field.scalar === ScalarType.STRING || field.scalar === ScalarType.BYTES ? "string" : "number";
  };
  const fullTypeOf = (field) =>
    ({ list: `${typeOf(field)}[]`, map: `Record<string, ${typeOf(field)}>` })[field.fieldKind] ?? typeOf(field);
  f.print(header, "\n\n/** The response body of each method. */\nexport interface Responses {");
  for (const method of methods) {
    const [{ responseBody }] = restBindings(method, extensions);
    f.print(`  ${method.localName}: ${responseBody ? fullTypeOf(responseBody) : typeOf({ message: method.output })};`);
  }
  f.print("}");
  for (const message of messages) {
    f.print(`\nexport interface ${message.name} {`);
    for (const { name, desc, rules } of restFields(message, extensions)) {
      f.print(`  ${name}${rules.always ? "" : "?"}: ${fullTypeOf(desc)};`);
      if (canBeEncoded({ name, rules })) f.print(`  encoded_${name}?: unknown;`);
    }
    f.print("}");
  }
}

function describeMethod(method, requests) {
  const has = (name) => method.input.fields.some((field) => field.name === name) || undefined;
  const pathFields = ({ segments }) => segments.filter((segment) => typeof segment !== "string").length;
  return {
    routes: restBindings(method, extensions)
      .sort((a, b) => pathFields(b) - pathFields(a))
      .map(({ verb, template, body }) => ({ verb, path: template, hasBody: body !== "none" })),
    isRead: getOption(method, extensions.access).action === "read" || undefined,
    hasRequestId: has("request_id"),
    hasDryRun: has("validate_only"),
    ...describeList(method),
    fields: describeFields(method.input, requests),
  };
}

/** Returns the response's field that holds the rows of a list, unless REST returns the bare list. */
function rowsOf(method) {
  return method.output.fields.find((field) => field.fieldKind === "list" && field.message !== undefined);
}

/** Says where the rows of a list are, and how to get the next page. */
function describeList(method) {
  const rows = rowsOf(method);
  const field = (message, ...names) => message.fields.find(({ name }) => names.includes(name));
  const limit = field(method.input, "limit");
  const next = field(method.output, "cursor", "next_page_token");
  if (rows === undefined || restBindings(method, extensions)[0].responseBody !== undefined) return {};
  if (limit === undefined || next === undefined) return { rowsField: rows.name };
  const documented = (pattern) => Number(pattern.exec(sentencesOf(limit).join(" "))?.[1].replaceAll(",", "") ?? 100);
  const paging = {
    cursorField: field(method.input, "cursor", "page_token").name,
    nextField: next.name,
    pageDefault: documented(/default is ([\d,]+)/),
    pageMax: getOption(limit, extensions.field).max ?? documented(/from 1 to ([\d,]+)/),
  };
  return { rowsField: rows.name, paging };
}

/** Describes the fields of a request. With `requests`, it includes the fields of nested messages that are not in it. */
function describeFields(message, requests) {
  return restFields(message, extensions)
    .filter(({ name }) => !commonFields.includes(name))
    .map(({ name, desc }) => {
      const rules = getOption(desc, extensions.field);
      const kind = kindOf(desc);
      const enumWords = desc.enum?.values.slice(1).map((value) => enumWord(desc.enum, value.name));
      const words = enumWords ?? (rules.knownWords ? rules.knownWords.split(" ") : (rules.items ?? rules).words);
      const isNested = requests && kind === "object" && desc.fieldKind === "message" && !requests.has(desc.message);
      return {
        name,
        kind,
        repeated: desc.fieldKind === "list" || undefined,
        optional: desc.proto.proto3Optional || undefined,
        required: rules.required || undefined,
        min: rules.min,
        max: rules.max,
        words: words.length > 0 ? words : undefined,
        help: flagHelp(desc, kind),
        fields: isNested ? describeFields(desc.message) : undefined,
      };
    });
}

/** Returns the form in which a user types the value of a field. */
function kindOf(field) {
  const { jsonText, jsonObject, unit, format } = getOption(field, extensions.field);
  const formats = extensions.field.file.enums.find(({ name }) => name === "Format");
  if (field.message?.name === "Timestamp" || formats.value[format].name === "FORMAT_TIME") return "time";
  if (field.message !== undefined || field.fieldKind === "map" || jsonObject) return "object";
  if (jsonText) return "json";
  if (formats.value[format].name.endsWith("DURATION")) return "duration";
  if (field.enum !== undefined || field.scalar === ScalarType.STRING || field.scalar === ScalarType.BYTES)
    return "text";
  if (field.scalar === ScalarType.BOOL) return "bool";
  if (field.scalar === ScalarType.DOUBLE || field.scalar === ScalarType.FLOAT) return "number";
  return { ms: "milliseconds", s: "seconds" }[unit] ?? "integer";
}

/**
 * Returns the sentences of a comment's first paragraph. After the first sentence, it leaves out those about protocols,
 * error reasons and other methods, because a user of the command line sees none of them.
 */
function sentencesOf(desc) {
  const aboutApi = /\b(REST|RPC|response|header)\b|`[A-Z_]{5,}`|`[A-Z][a-z]+[A-Z]\w+`/;
  const [paragraph] = getComments(desc)
    .leading.trim()
    .split(/\n\s*\n/);
  const sentences = paragraph.replace(/\s+/g, " ").split(/(?<=\.) (?=[A-Z`])/);
  return sentences.filter((sentence, i) => i === 0 || !aboutApi.test(sentence));
}

/** Rewords a field's comment for a flag. References to other fields of the request become `{field}`. */
function flagHelp(field, kind) {
  const { words } = getOption(field, extensions.field);
  const isSibling = (word) =>
    !words.includes(word) &&
    restFields(field.parent, extensions).some(({ name, desc }) => name === word && desc !== field);
  return sentencesOf(field).map((sentence) => {
    const reworded = sentence
      .replace(/^Returns only/, "Shows only")
      .replace(/^If true, (.)/, (_, letter) => letter.toUpperCase())
      .replace(/\b(send|Send)\b(?= (0|an empty|it))/, (word) => (word === "send" ? "pass" : "Pass"))
      .replace(/(?<=[Tt]his )field\b/g, "flag")
      .replace(/`([^`]*)`/g, (_, word) => (isSibling(word) ? `{${word}}` : word));
    if (kind !== "milliseconds") return reworded;
    return reworded.replace(/,? in milliseconds/, "").replace(/\b(how|this) many milliseconds/i, "$1 long");
  });
}

function describeCommand(method) {
  const { $typeName: _, ...option } = getOption(method, extensions.cli);
  const { resource, action } = getOption(method, extensions.access);
  const rows = action === "read" && (option.columns !== "" || method.name.startsWith("List")) && rowsOf(method);
  const rowFields = rows ? restFields(rows.message, extensions) : [];
  checkCommand(method, option, rowFields);
  const [first, ...others] = sentencesOf(method).map((sentence) => sentence.replaceAll("`", ""));
  const defaultColumns = rowFields.filter(({ desc }) => !["object", "json"].includes(kindOf(desc)));
  const command = {
    method: method.localName,
    ...option,
    summary: option.summary || imperative(first, rows ? "list" : "show"),
    note: option.note.length > 0 ? option.note : [others.join(" ")].filter(Boolean),
    columns: option.columns || defaultColumns.map(({ name }) => name).join(", "),
    rowKinds: rows ? Object.fromEntries(rowFields.map(({ name, desc }) => [name, kindOf(desc)])) : "",
    resource,
    groupSummary: imperative(sentencesOf(method.parent)[0], "show"),
  };
  return Object.fromEntries(Object.entries(command).filter(([, value]) => value.length !== 0));
}

/** Turns "Pauses a queue." into "pause a queue". `show` replaces the verb "Returns". */
function imperative(sentence, show) {
  const base = (verb) =>
    verb === "Returns"
      ? show
      : verb
          .toLowerCase()
          .replace(/ies$/, "y")
          .replace(/(?<=sh|ch|ss|x)es$|s$/, "");
  return sentence.replace(/^\w+s\b|(?<= and )\w+s(?= (it|them|its)\b)/g, base).replace(/\.$/, "");
}

/** Throws if a `cli` option names a field that does not exist, or lacks an example. */
function checkCommand(method, option, rowFields) {
  const fail = (problem) => {
    throw new Error(`The cli option of ${method.name} ${problem}.`);
  };
  const check = (text, pattern, fields) => {
    for (const [, name] of text.matchAll(pattern))
      if (!fields.some((field) => field.name === (name === "job" ? "job_id" : name)))
        fail(`names the field "${name}". Use one of: ${fields.map((field) => field.name).join(", ")}`);
  };
  if (restBindings(method, extensions).length === 0) fail("needs a google.api.http option");
  if (option.command.includes("<") && option.example.length === 0) fail("needs an example of its arguments");
  const [request, response] = [method.input, method.output].map((message) => restFields(message, extensions));
  check(option.command, /(\w+)(?:\.\.\.)?[>\]]/g, request);
  check(`${option.flags},${option.omit}`, /(\w+)(?=,|$)/g, request);
  check([option.confirm, option.name, ...option.success].join(), /\{(\w+)/g, [...request, ...response]);
  check(option.columns, /(\w+)(?=[,}.]|$)/g, rowFields);
}
