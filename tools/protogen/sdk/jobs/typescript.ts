// Prints the TypeScript SDK's job options and its fetched job.

import { type DescMessage, ScalarType } from "@bufbuild/protobuf";
import { apply, typescriptName } from "../codecs.mjs";
import { camel } from "../model.mjs";
import { decoded, docPrinter, typeOf, wire, withImports } from "../typescript.mjs";
import { docOf, handlerDocOf } from "./model.ts";
import type { Code, Computed, Files, JobModel, Member, Option, OptionMessage } from "./types.ts";

type Doc = (subject: { doc: string }, indent: string, siblings?: Option[]) => Code;

export function typescriptJobFiles(model: { jobs: JobModel; wordTypes: { name: string }[] }): Files {
  const { jobs } = model;
  const doc: Doc = docPrinter(model);
  const outputTypes = jobs.members.flatMap(({ value }) => value?.codec.typeName ?? []);
  const namedTypes = [...outputTypes, ...model.wordTypes.map(({ name }) => name)];
  const imports = {
    '"@bufbuild/protobuf"': ["create"],
    '"@bufbuild/protobuf/wkt"': ["timestampDate", "timestampFromDate"],
    '"../core/duration.js"': ["parseDurationMs"],
    '"../core/json.js"': ["jsonText", "parseExactly"],
    '"../core/option-names.js"': ["checkOptions", "type OptionNames"],
    '"../gen/converters.gen.js"': outputTypes.map((name) => `decode${name}`),
    '"../gen/types.gen.js"': namedTypes.map((name) => `type ${typescriptName(name)}`),
    '"./flow.js"': ["decodeFlowOptions", "encodeFlow", "type FlowOptions"],
  };
  const messageTypes = jobs.messages.map(({ name }) => typescriptName(name));
  const fromOptions = {
    '"./job-options.gen.js"': [
      ...jobs.messages.map(({ name }) => `decode${name}`),
      ...messageTypes.map((name) => `type ${name}`),
    ],
  };
  const publicTypes = ["EnqueueOptions", "FollowUpOptions", ...messageTypes].sort().join(", ");
  return {
    "sdks/typescript/src/jobs/job-options.gen.ts": withImports(optionsCode(jobs, doc), imports),
    "sdks/typescript/src/jobs/option-types.gen.ts": `export type { ${publicTypes} } from "./job-options.gen.js";`,
    "sdks/typescript/src/jobs/fetched-job.gen.ts": withImports(fetchedJob(jobs, doc), { ...imports, ...fromOptions }),
  };
}

const keyOf = ({ name }: { name: string }) => camel(name);

/** Public types refer to messages by name, so that their declarations do not need the whole module. */
function importOfMessages(...names: string[]): string {
  return `import { ${names.map((name) => `type ${name}`).join(", ")} } from "@corvo/gen/corvo/v1/worker_pb.js";\n`;
}

function optionsCode({ request, fetched, options, messages, copies }: JobModel, doc: Doc): Code {
  const tableRow = (option: Option) => {
    const signature = `(value: ${typeOf(option, "readonly ")}): ${request.name}["${option.field.localName}"]`;
    const encode = `${signature} => ${encoded(option, "value")}`;
    const takesNull = option.codec.isJson && !option.codec.isObject ? ", takesNull: true" : "";
    return `  ${keyOf(option)}: { field: "${option.field.localName}", encode: ${encode}${takesNull} },`;
  };
  const summary = "The options of a job. Options in a call override those in the job's definition.";
  return [
    importOfMessages(request.name, fetched.name, "JobOptions"),
    declaration("EnqueueOptions", `${summary} Durations are rounded up to whole units.`, options, doc),
    messages.map((one) => declaration(typescriptName(one.name), one.doc, one.options, doc)),
    "const optionFields = {",
    options.map(tableRow),
    "} as const;\n",
    "type OptionFields = typeof optionFields;\n",
    "/** The options that a batch callback can have. */",
    "export type FollowUpOptions = {",
    '  [Name in keyof EnqueueOptions as OptionFields[Name]["field"] extends keyof JobOptions ? Name : never]: EnqueueOptions[Name];',
    "};\n",
    "interface OptionField {",
    `  field: keyof ${wire(request)};`,
    "  /** Checks the option's value and converts it for the field. */",
    "  encode(value: unknown): unknown;",
    '  /** Whether null is a value. For other options it means "not set", as it often does in plain JavaScript. */',
    "  takesNull?: true;",
    "}\n",
    "export const fieldsByOption: Readonly<Record<string, OptionField>> = optionFields;\n",
    "export const enqueueOptionNames = convert.mapValues(fieldsByOption, () => true) as OptionNames<EnqueueOptions>;\n",
    messages.map((one) => [encoder(one), decoder(one.name, typescriptName(one.name), one.message, one.options)]),
    "/** Converts a request back into its options, for the test helpers. */",
    decoder("Options", "EnqueueOptions", request, options),
    "/** Returns what a fetched job repeats of its request, for the test helpers. */",
    `export function fetchedFrom(request: ${wire(request)}): ${fetched.name} {`,
    `  return create(${wire(fetched)}Schema, {`,
    copies.map(({ from, to }) => `    ${to.localName}: request.${from.localName},`),
    "    options: request,",
    "  });",
    "}",
  ];
}

function declaration(name: string, summary: string, options: Option[], doc: Doc): Code {
  return [
    doc({ doc: summary }, ""),
    `export interface ${name} {`,
    options.map((option) => [
      doc(docOf(option, "ts"), "  ", options),
      `  ${keyOf(option)}?: ${typeOf(option, "readonly ")};`,
    ]),
    "}\n",
  ];
}

function encoded(option: Option, source: string): string {
  const name = camel(option.prefix + option.name);
  const each = (item: string) => apply(option.codec.ts[2], item, name);
  if (option.shape !== "list") return each(source);
  return `convert.checkedList("${name}", ${source}).map((item) => ${each("item")})`;
}

/** Returns the value of an option in a message, which is undefined unless the option is set. */
function decodedOption({ field, shape, codec }: Option, message: string): string {
  const source = `${message}.${field.localName}`;
  const each = (item: string) => apply(codec.ts[1], item);
  if (shape === "list") return `${source}.length > 0 ? ${source}.map((item) => ${each("item")}) : undefined`;
  const isSet = field.proto.proto3Optional ? " !== undefined" : field.scalar === ScalarType.BYTES ? ".length > 0" : "";
  return `${source}${isSet} ? ${each(source)} : undefined`;
}

function encoder({ name, message, options }: OptionMessage): Code {
  const names = options.map((option) => `${keyOf(option)}: true`).join(", ");
  const member = (option: Option) => {
    const source = `value.${keyOf(option)}`;
    return `    ${option.field.localName}: ${source} == null ? undefined : ${encoded(option, source)},`;
  };
  return [
    `function encode${name}(value: ${typescriptName(name)}): ${wire(message)} {`,
    `  checkOptions("${camel(options[0].prefix.slice(0, -1))}", value, { ${names} });`,
    `  return create(${wire(message)}Schema, {`,
    options.map(member),
    "  });",
    "}\n",
  ];
}

function decoder(name: string, type: string, message: DescMessage, options: Option[]): Code {
  return [
    `export function decode${name}(message: ${wire(message)}): ${type} {`,
    "  return convert.defined({",
    options.map((option) => `    ${keyOf(option)}: ${decodedOption(option, "message")},`),
    "  });",
    "}\n",
  ];
}

interface Property {
  key: string;
  doc: string;
  computed: Computed;
}

function propertyOf(member: Member): Property[] {
  const { value } = member;
  const converted = value && [typeOf(value) + (value.mayBeUnset ? " | undefined" : ""), decoded(value, "job")];
  const computed = member.ts ?? (converted as Computed | undefined);
  if (!computed) return [];
  const none = { string: "an empty string", number: "0" }[computed[0]] ?? "undefined";
  return [{ key: keyOf(member), doc: member.doc.replace("NONE", none), computed }];
}

function fetchedJob({ fetched, members, handlerOptions }: JobModel, doc: Doc): Code {
  const properties: Property[] = [
    ...members.flatMap(propertyOf),
    ...handlerOptions.map((option): Property => {
      const expression = `job.options && (${decodedOption(option, "job.options")})`;
      const { doc } = handlerDocOf(option, "undefined");
      return { key: keyOf(option), doc, computed: [`${typeOf(option, "readonly ")} | undefined`, expression] };
    }),
  ];
  const declared = ({ key, computed: [type, expression, timing] }: Property): Code => {
    if (!timing) return `  readonly ${key}: ${type};`;
    if (timing === "getter") return `  get ${key}(): ${type} {\n    return ${expression};\n  }`;
    const getter = `  get ${key}(): ${type} {\n    return (this.#${key} ??= { value: ${expression} }).value;\n  }`;
    return [getter, `  #${key}: { value: ${type} } | undefined;`];
  };
  const summary =
    "A job that a worker has fetched. Its JSON is parsed on first use. Reading `payload` or `lastCheckpoint` throws a `RangeError` if it contains an integer that JavaScript would round; use `payloadJson` or `checkpointJson` to get every digit.";
  return [
    importOfMessages(fetched.name),
    doc({ doc: summary }, ""),
    "export class FetchedJob<Payload = unknown> {",
    properties.map((property) => [doc(property, "  "), declared(property)]),
    `  readonly #job: ${fetched.name};\n`,
    `  constructor(job: ${fetched.name}) {`,
    "    this.#job = job;",
    properties.map(({ key, computed: [, expression, timing] }) => !timing && `    this.${key} = ${expression};`),
    "  }\n",
    "  /** @internal Replaces the payload with the value that the job's schema has parsed. */",
    "  restore(payload: Payload): void {",
    "    this.#payload = { value: payload };",
    "  }",
    "}",
  ];
}
