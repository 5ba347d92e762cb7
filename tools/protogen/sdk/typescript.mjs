// Prints the TypeScript SDK's result types with their converters, and its administrative calls.
import { create } from "@bufbuild/protobuf";
import { splitByAudience } from "./audience.mjs";
import { apply, literalsOf, typescriptName } from "./codecs.mjs";
import { camel, documenter, fileName, pascal } from "./model.mjs";

const valueName = ({ name }) => camel(name);
export const wire = (descriptor) => `${fileName(descriptor)}Pb.${descriptor.name}`;

const pageDeclaration = `/** One page of a list. */
export interface Page<Item> {
  /** The items of this page. A page can be short or even empty although more pages follow. */
  items: Item[];
  /** Pass this value as \`cursor\` to get the next page. It is empty on the last page. */
  cursor: string;
}
`;

/** Returns a function that prints the comment of a subject. */
export function docPrinter(model) {
  const document = documenter(model, { valueName, callName: ({ path }) => camel(path) });
  return (subject, indent, siblings) => {
    const lines = document(subject, `${indent} * `, siblings).map((line) => line.replaceAll("*/", "*\\/"));
    return lines.length === 1 ? `${indent}/** ${lines[0].trim().slice(2)} */` : [`${indent}/**`, lines, `${indent} */`];
  };
}

export function typescriptFiles(model) {
  const doc = docPrinter(model);
  const calls = model.groups.flatMap((group) => group.calls);
  const types = [
    model.wordTypes.map((type) => [
      doc(type, ""),
      `export type ${typescriptName(type.name)} = ${literalsOf(type.words).join(" | ")};\n`,
    ]),
    model.types.map((type) => typeDeclaration(type, doc)),
    pageDeclaration,
    calls.filter((call) => ownOptions(call).length > 0).map((call) => optionsDeclaration(call, doc)),
  ];
  const converters = [
    model.types.map((type) => [type.output && decoder(type), type.input && encoder(type)]),
    emptyMessage(model.jobs.request),
  ];
  const [client, ...groups] = model.groups;
  const groupClasses = groups.map((group) => [
    doc({ doc: `${group.doc} Use it as \`client.${camel(group.name)}\`.` }, ""),
    `export class ${pascal(group.name)}${group.extended ? "Base" : ""} {`,
    "  constructor(protected readonly caller: Caller) {}",
    group.calls.map((call) => method(call, doc)),
    "}\n",
  ]);
  const clientClass = [
    "/** The administrative calls of `CorvoClient`. */",
    "export class ClientBase extends WorkCalls {",
    groups
      .filter((group) => !group.extended)
      .map((group) => [doc(group, "  "), `  readonly ${camel(group.name)} = new ${pascal(group.name)}(this.caller);`]),
    client.calls.map((call) => method(call, doc)),
    "}",
  ];
  const typeNames = [...model.wordTypes, ...model.types].map(({ name }) => typescriptName(name));
  // These paths work from the folders gen/ and client/ alike.
  const typeImports = {
    '"@bufbuild/protobuf"': ["create", "type MessageInitShape"],
    '"@bufbuild/protobuf/wkt"': ["timestampDate", "timestampFromDate"],
    '"../core/calls.js"': [
      "type Caller",
      "type CallOptions",
      "type ChangeOptions",
      "callOptionNames",
      "changeOptionNames",
    ],
    '"../core/json.js"': ["jsonText"],
    '"../core/option-names.js"': ["checkOptions"],
  };
  const converterImports = {
    ...typeImports,
    '"../gen/types.gen.js"': ["Page", ...typeNames, ...calls.map((call) => call.optionsType)].map(
      (name) => `type ${name}`,
    ),
  };
  const groupImports = {
    ...converterImports,
    '"../gen/converters.gen.js"': model.types.flatMap(({ name }) => [`decode${name}`, `encode${name}`]),
  };
  const clientImports = {
    ...groupImports,
    '"../gen/calls.gen.js"': groups.map(({ name }) => pascal(name)),
    '"./work-calls.js"': ["WorkCalls"],
  };
  const { everyday, administrative } = splitByAudience(model);
  return {
    "sdks/typescript/src/gen/everyday-types.gen.ts": typeExports(everyday, "Page"),
    "sdks/typescript/src/gen/admin-types.gen.ts": typeExports(administrative),
    "sdks/typescript/src/gen/types.gen.ts": withImports(types, typeImports),
    "sdks/typescript/src/gen/converters.gen.ts": withImports(converters, converterImports),
    "sdks/typescript/src/gen/calls.gen.ts": withImports(groupClasses, groupImports),
    // This class extends the calls of producers and workers, so it belongs to the client's layer.
    "sdks/typescript/src/client/client-base.gen.ts": withImports(clientClass, clientImports),
  };
}

/** Exports the types of one audience, for its entry point. */
function typeExports({ types, wordTypes, groups }, ...others) {
  const callsWithOptions = groups.flatMap(({ calls }) => calls).filter((call) => ownOptions(call).length > 0);
  const names = [
    ...[...types, ...wordTypes].map(({ name }) => typescriptName(name)),
    ...callsWithOptions.map(({ optionsType }) => optionsType),
    ...others,
  ];
  return ["export type {", names.sort().map((name) => `  ${name},`), '} from "./types.gen.js";'];
}

/** Puts an import before the code for each of the candidates that the code uses. */
export function withImports(code, candidates) {
  const lines = code.flat(Number.POSITIVE_INFINITY).filter((line) => line && !/^\s*\/?\*/.test(line));
  const words = new Set(
    lines
      .join("\n")
      .replace(/"[^"]*"|\.\w+/g, (text) => (text[0] === "." ? text : ""))
      .match(/(?<![\w.])\w+|(?<=\.\.\.)\w+/g),
  );
  const imports = Object.entries(candidates).map(([module, names]) => {
    const used = names.filter((name) => words.has(name.replace("type ", "")));
    const isTypeOnly = used.every((name) => name.startsWith("type "));
    const list = isTypeOnly ? `type { ${used.join(", ").replaceAll("type ", "")} }` : `{ ${used.join(", ")} }`;
    return used.length > 0 && `import ${list} from ${module};`;
  });
  const modules = [...words].filter((word) => word.endsWith("Pb")).sort();
  return [
    modules.map((name) => `import * as ${name} from "@corvo/gen/corvo/v1/${name.slice(0, -2)}_pb.js";`),
    words.has("convert") && 'import * as convert from "../gen/conversions.js";',
    imports,
    "",
    code,
  ];
}

export function typeOf({ codec, shape }, modifier = "") {
  const [type] = codec.ts;
  if (shape === "list") return `${modifier}${type.includes("|") ? `(${type})` : type}[]`;
  return shape === "map" ? `Record<string, ${type}>` : type;
}

/** Converts a value, or each item of a list or map. `direction` is 1 to decode and 2 to check and encode. */
function converted(value, direction, source, mayBeUnset) {
  const name = value.name && valueName(value);
  const each = (item) =>
    apply(value.codec.ts[direction], direction === 2 ? apply(value.checks?.ts, item, name) : item, name);
  if (value.shape === "list") return `${source}${mayBeUnset ? "?" : ""}.map((item) => ${each("item")})`;
  if (each(source) === source) return source;
  const code = value.shape === "map" ? `convert.mapValues(${source}, (item) => ${each("item")})` : each(source);
  return mayBeUnset ? `${source} === undefined ? undefined : ${code}` : code;
}

function encoded(value, source, mayBeUnset) {
  const checks = [{ list: "checkedList", map: "checkedObject" }[value.shape], value.rejectsEmpty && "notEmpty"];
  const checked = checks
    .filter(Boolean)
    .reduce((code, check) => `convert.${check}("${valueName(value)}", ${code})`, source);
  const code = converted(value, 2, value.rejectsUnset ? `convert.withoutUndefined(${checked})` : checked);
  return mayBeUnset && code !== source ? `${source} === undefined ? undefined : ${code}` : code;
}

function read({ field, parent }, message) {
  const orEmpty = (one) => `(${message}.${one.localName} ?? create(${wire(one.message)}Schema))`;
  if (parent) return `${orEmpty(parent)}.${field.localName}`;
  return `${message}.${field.localName}`;
}

export function decoded(value, message) {
  const source = read(value, message);
  if (value.shape !== "message" || value.mayBeUnset) return converted(value, 1, source, value.mayBeUnset);
  return converted(value, 1, `${source} ?? create(${wire(value.field.message)}Schema)`);
}

function typeDeclaration({ name, values, input, output, ...type }, doc) {
  const isGeneric = values.some((value) => value.name === "result");
  const members = values.map((value) => {
    const key = valueName(value);
    if (!output) return `  ${key}?: ${typeOf(value, "readonly ")};`;
    if (!value.codec.isJson)
      return `  ${key}: ${typeOf(value, input ? "readonly " : "")}${value.mayBeUnset ? " | undefined" : ""};`;
    return [
      `  ${key}: ${key === "result" ? "Result | undefined" : typeOf(value)};`,
      `  /** The JSON text of \`${key}\`, which keeps every digit of large integers. It is empty if there is no value. */`,
      `  ${key}Json: string;`,
    ];
  });
  return [
    doc(type, "", values),
    `export interface ${typescriptName(name)}${isGeneric ? "<Result = unknown>" : ""} {`,
    values.map((value, i) => [doc(value, "  ", values), members[i]]),
    "}\n",
  ];
}

function decoder({ name, message, values }) {
  const members = values.map((value) => {
    const key = valueName(value);
    if (!value.codec.isJson) return `    ${key}: ${decoded(value, "message")},`;
    const source = read(value, "message");
    const parsed = `convert.parseJson(${source}${value.codec.isObject || key === "payload" ? ", {}" : ""})`;
    return [`    ${key}: ${parsed} as ${typeOf(value)},`, `    ${key}Json: ${source},`];
  });
  const signature = `export function decode${name}(message: ${wire(message)}): ${typescriptName(name)} {`;
  return [signature, "  return {", members, "  };", "}\n"];
}

function encoder({ name, message, values, output }) {
  const words = name.replace(/(?<=.)[A-Z]/g, " $&").toLowerCase();
  const member = (value) => encoded(value, `value.${valueName(value)}`, !output || value.mayBeUnset);
  return [
    `export function encode${name}(value: ${name}): MessageInitShape<typeof ${wire(message)}Schema> & { $typeName?: undefined } {`,
    `  checkOptions("a ${words}", value, { ${values.map((value) => `${valueName(value)}: true`).join(", ")} });`,
    "  return {",
    values.map((value) => `    ${value.field.localName}: ${member(value)},`),
    "  };",
    "}\n",
  ];
}

/** Prints a function that returns an empty message, for code that runs once per job and cannot afford `create`. */
function emptyMessage(message) {
  const zero = (field) => {
    if (field.fieldKind === "message" || field.proto.proto3Optional) return "undefined";
    const value = create(message)[field.localName];
    return typeof value === "bigint" ? "0n" : JSON.stringify(value);
  };
  return [
    `export function empty${message.name}(): ${wire(message)} {\n  return {\n    $typeName: "${message.typeName}",`,
    message.fields.map((field) => `    ${field.localName}: ${zero(field)},`),
    "  };\n}",
  ];
}

/** If a call has more than two arguments, all but the first are required options, because a row of values is hard to read. */
function positional({ args }) {
  return args.length > 2 ? args.slice(0, 1) : args;
}

function ownOptions(call) {
  const required = call.args.slice(positional(call).length).map((value) => ({ ...value, isRequired: true }));
  const { limit } = call.pages || {};
  const pageSize = limit && {
    ...limit,
    name: "page_size",
    defaultNumber: 200,
    doc: "How many items each request loads. The default is 200.",
  };
  const cursor = call.pages && {
    name: "cursor",
    field: call.pages.cursor,
    codec: { ts: ["string"] },
    doc: "The `cursor` of an earlier page, to continue after that page. By default the list starts at its beginning.",
  };
  return [...required, ...call.options, pageSize, cursor].filter(Boolean);
}

function optionsDeclaration(call, doc) {
  const values = ownOptions(call);
  return [
    `/** The options of \`client.${camel(call.path)}\`. */`,
    `export interface ${call.optionsType} extends ${call.changes ? "ChangeOptions" : "CallOptions"} {`,
    values.map((value) => [
      doc(value, "  ", values),
      `  ${valueName(value)}${value.isRequired ? "" : "?"}: ${typeOf(value, "readonly ")};`,
    ]),
    "}\n",
  ];
}

function method(call, doc) {
  const { result, pages, changes } = call;
  const [args, options] = [positional(call), ownOptions(call)];
  const kind = changes ? "change" : "call";
  const parameters = [
    ...args.map((value) => `${valueName(value)}: ${typeOf(value, "readonly ")}`),
    `options: ${options.length > 0 ? call.optionsType : `${pascal(kind)}Options`}${options[0]?.isRequired ? "" : " = {}"}`,
  ].join(", ");
  const option = (value) =>
    value.defaultNumber
      ? encoded(value, `options.${valueName(value)} ?? ${value.defaultNumber}`)
      : encoded(value, `options.${valueName(value)}`, !value.isRequired);
  const fields = [
    ...args.map((value) => `      ${value.field.localName}: ${encoded(value, valueName(value))},`),
    ...options.map((value) => `      ${value.field.localName}: ${option(value)},`),
  ];
  const stub = `this.caller.stub(${wire(call.method.parent)}).${call.method.localName}`;
  const send = changes
    ? `await this.caller.change(options, (call, requestId) => ${stub}({ ...request, requestId }, call))`
    : `await this.caller.read(options, (call) => ${stub}(request, call))`;
  const orUndefined = result?.parent ? " || undefined" : "";
  const value = result && (result.field ? decoded(result, "response") : converted(result, 1, "response")) + orUndefined;
  const single = result ? typeOf(result) + (result.parent ? " | undefined" : "") : "void";
  const name = camel(call.name);
  const comment = (first, last) => {
    const paragraphs = [first, ...args.map((one) => `@param ${valueName(one)} ${one.doc}`), last];
    return ["", doc({ doc: paragraphs.filter(Boolean).join("\n") }, "  ", [...args, ...options])];
  };
  const body = (returned) => [
    options[0]?.isRequired && `    convert.checkedObject("options of ${camel(call.path)}", options);`,
    `    checkOptions("${camel(call.path)}", options, { ...${kind}OptionNames${options.map((one) => `, ${valueName(one)}: true`).join("")} });`,
    "    const request = {",
    fields,
    "    };",
    changes &&
      [...args, ...options].some(({ field }) => /^(payload|result|checkpoint|value)_json$/.test(field.name)) &&
      "    await this.caller.coder?.encodeFor(request, request, options.requestId);",
    `    ${result ? "const response = " : ""}${send};`,
    single === "JobInfo" && "    await this.caller.coder?.decodeValues(response.job);",
    result && `    return ${returned};`,
    "  }",
  ];
  if (!pages)
    return [
      comment(call.doc, result?.doc && `@returns ${result.doc}`),
      `  async ${name}(${parameters}): Promise<${single}> {`,
      body(value),
    ];
  const [item] = result.codec.ts;
  return [
    comment(call.doc),
    `  async *${name}(${parameters}): AsyncGenerator<${item}, void, undefined> {`,
    "    let { cursor } = options;",
    "    do {",
    `      const page = await this.${name}Page(${[...args.map(valueName), "{ ...options, cursor }"].join(", ")});`,
    "      yield* page.items;",
    "      cursor = page.cursor;",
    '    } while (cursor !== "");',
    "  }",
    comment(`Returns one page of \`${name}\` with a cursor, so that you can load the next page later.`),
    `  async ${name}Page(${parameters}): Promise<Page<${item}>> {`,
    body(`{ items: ${value}, cursor: response.${pages.next.localName} }`),
  ];
}
