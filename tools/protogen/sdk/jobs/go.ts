// Prints the Go SDK's job options and its fetched job. Like ../go.mjs, it prints what gofmt would write.

import { type DescMessage, ScalarType } from "@bufbuild/protobuf";
import { apply } from "../codecs.mjs";
import { decoded, file, parameter, qualified, startingWith, typeOf, valueName, wireName, wireType } from "../go.mjs";
import { documenter, withoutUnit } from "../model.mjs";
import { docOf, handlerDocOf } from "./model.ts";
import type { Code, Computed, Files, JobModel, Member, Option, OptionMessage } from "./types.ts";

interface StructField {
  name: string;
  type: string;
  doc: string;
  codec?: Option["codec"];
}

/** Prints a comment. The functions that set `siblings` replace the names of their fields. */
type Doc = (subject: { doc: string }, prefix: string, siblings?: Option[]) => Code;

export function goJobFiles(model: { jobs: JobModel; groups: unknown[] }): Files {
  const { jobs } = model;
  const linkTo = (option: Option) => `[With${valueName(option)}]`;
  const document = documenter(model, { valueName: linkTo, callName: () => "", durationUnit: "" });
  const doc: Doc = (subject, prefix, siblings) =>
    document(subject, prefix, siblings).map((line: string) => line.replace(/`(\[\w+\])`/g, "$1"));
  const settable = jobs.options.filter(({ codec }) => codec.go[2] || !codec.isMessage);
  const recorded = jobs.options.map(recordedFieldOf);
  const namesInCorvo = jobs.options.flatMap((option) => [`With${valueName(option)}`, option.codec.go[0]]);
  const exportedNames = namesInCorvo.filter((name) => /^[A-Z]/.test(name));
  return {
    "sdks/go/job_options.gen.go": file("corvo", [
      settable.map((option) => optionFunction(option, jobs, doc)),
      jobs.messages.map((one) => [
        doc({ doc: `${startingWith(one.name, one.doc)} A field with its zero value is not set.` }, "// "),
        struct(one.name, one.options.map(fieldOf), doc),
        encoder(one),
        decoder(one.name, one.message, one.options),
      ]),
      "// recordedOptions has the fields of corvotest.Options, whose package cannot call the decoders of this one.",
      struct("recordedOptions", recorded, doc),
      decoder("recordedOptions", jobs.request, jobs.options),
    ]),
    "sdks/go/corvotest/options.gen.go": file("corvotest", [
      "// Options holds the options that a job was enqueued with. An option that was not set has its zero value.",
      qualified([struct("Options", recorded, doc)], exportedNames),
    ]),
    "sdks/go/delivery.gen.go": file("corvo", delivery(jobs, doc)),
    "sdks/go/internal/jobs/fetched.gen.go": file("jobs", [
      "// FetchedFrom returns what a fetched job repeats of its request, for package corvotest.",
      `func FetchedFrom(request *corvov1.${jobs.request.name}) *corvov1.${jobs.fetched.name} {`,
      `\tjob := &corvov1.${jobs.fetched.name}{Options: request}`,
      jobs.copies.map(({ from, to }) => `\tjob.${wireName(to)} = request.${wireName(from)}`),
      "\treturn job\n}",
    ]),
  };
}

const isPointer = ({ field, shape, codec }: Option) =>
  shape !== "list" && (field.proto.proto3Optional || codec.isMessage);

/** JSON is the same in both directions only as text, so a struct has that. */
const fieldType = (option: Option) =>
  (option.shape === "list" ? "[]" : isPointer(option) ? "*" : "") + option.codec.go[0];

function fieldOf(option: Option): StructField {
  const name = valueName(option);
  return { name, type: fieldType(option), codec: option.codec, doc: startingWith(name, docOf(option, "go").doc) };
}

function recordedFieldOf(option: Option): StructField {
  const name = valueName(option);
  const source = option.codec.isMessage && !option.codec.go[2] ? "its options" : `[With${name}]`;
  return { name, type: fieldType(option), doc: `${name} is set by ${source}.` };
}

function struct(name: string, fields: StructField[], doc: Doc): Code {
  const declared = (field: StructField, i: number) => [
    i > 0 && "",
    doc(field, "\t// "),
    `\t${field.name} ${field.type}`,
  ];
  return [`type ${name} struct {`, fields.map(declared), "}\n"];
}

/** By Go's convention, a parameter whose type says what it is has a single letter. */
function parameterOf(option: Option): string {
  const { sdk, codec, shape } = option;
  const letter =
    { "time.Duration": "d", "time.Time": "t", int: "n" }[codec.go[0]] ?? codec.typeName?.[0]?.toLowerCase();
  const lastWord = parameter({ ...option, name: withoutUnit(option).split("_").at(-1) });
  const name = sdk.goParameter || (shape === "list" ? undefined : letter) || lastWord;
  return /^(job|check|item|convert|core|time|max|len|new|string|int)$/.test(name) ? "value" : name;
}

function optionFunction(option: Option, { request, options }: JobModel, doc: Doc): Code {
  const name = `With${valueName(option)}`;
  const isFlag = option.field.scalar === ScalarType.BOOL && !isPointer(option);
  const type = (option.shape === "list" ? "..." : "") + (option.codec.go[3] ?? option.codec.go[0]);
  const text = docOf(option, "go").doc;
  // A verb that was put before a noun suits a field, and not a function. The comment's own verb stays.
  const added = new RegExp(`^${name} (?!${text.split(" ")[0].toLowerCase()} )(is|holds|says) `);
  const comment = startingWith(name, text).replace(added, `${name} sets `);
  return [
    doc(
      { ...option, doc: comment.startsWith(name) ? comment : `${name} sets this option. ${comment}` },
      "// ",
      options,
    ),
    `func ${name}(${isFlag ? "" : `${parameterOf(option)} ${type}`}) EnqueueOption {`,
    `\treturn jobOption(func(job *corvov1.${request.name}) error {`,
    "\t\tcheck := new(convert.Check)",
    assignment(option, "job", isFlag ? "true" : parameterOf(option)).map((line) => `\t\t${line}`),
    "\t\treturn check.Err\n\t})\n}\n",
  ];
}

/** Returns the statements that check a value and store it in a message. */
function assignment(option: Option, message: string, source: string): string[] {
  const { field, codec, rules, prefix, shape } = option;
  const name = prefix + withoutUnit(option);
  const target = `${message}.${wireName(field)}`;
  const item = shape === "list" ? "item" : source;
  const checks = (codec.goChecks ?? []).map((check) => `check.Report(${apply(check, item, name)})`);
  const value = apply(codec.go[2], item, name);
  if (shape !== "list")
    return [...checks, `${target} = ${field.proto.proto3Optional && !field.message ? `new(${value})` : value}`];
  return [
    ...(rules.maxItems > 0 ? [`check.Report(atMostItems("${name}", len(${source}), ${rules.maxItems}))`] : []),
    `${target} = make([]${wireType(option)}, len(${source}))`,
    `for i, item := range ${source} {`,
    ...[...checks, `${target}[i] = ${value}`].map((line) => `\t${line}`),
    "}",
  ];
}

function encoder({ name, message, options }: OptionMessage): Code {
  const member = (option: Option) => {
    const source = `value.${valueName(option)}`;
    return [
      `\tif ${isSet(option, source)} {`,
      assignment(option, "message", isPointer(option) ? `*${source}` : source).map((line) => `\t\t${line}`),
      "\t}",
    ];
  };
  return [
    `func encode${name}(check *convert.Check, value ${name}) *corvov1.${message.name} {`,
    `\tmessage := new(corvov1.${message.name})`,
    options.map(member),
    "\treturn message\n}\n",
  ];
}

function isSet(option: Option, source: string): string {
  const type = fieldType(option);
  if (type === "bool") return source;
  if (type === "time.Time") return `!${source}.IsZero()`;
  return `${source} != ${zeroOf(type)}`;
}

function zeroOf(type: string): string {
  if (/^(\*|\[\]|json\.)/.test(type)) return "nil";
  return /^(int|float64|time\.Duration)$/.test(type) ? "0" : '""';
}

/** Returns the statements that store the value of an option in `target`. They leave it alone if the option is not set. */
function decodedOption(option: Option, target: string, message: string): string[] {
  const source = `${message}.${wireName(option.field)}`;
  const each = (item: string) => apply(option.codec.go[1], item);
  if (option.shape === "list")
    return [`for _, item := range ${source} {`, `\t${target} = append(${target}, ${each("item")})`, "}"];
  if (!isPointer(option)) return [`${target} = ${each(source)}`];
  return [`if ${source} != nil {`, `\t${target} = new(${each(option.field.message ? source : `*${source}`)})`, "}"];
}

function decoder(name: string, message: DescMessage, options: Option[]): Code {
  return [
    `func decode${name[0].toUpperCase()}${name.slice(1)}(message *corvov1.${message.name}) (value ${name}) {`,
    options
      .flatMap((option) => decodedOption(option, `value.${valueName(option)}`, "message"))
      .map((line) => `\t${line}`),
    "\treturn value\n}\n",
  ];
}

/** Pairs of fields that share a comment, with their declaration. */
const pairs: Record<string, string> = {
  ID: "ID    string\n\tQueue string",
  Attempt: "Attempt     int\n\tMaxAttempts int",
  IdempotencyKey: "IdempotencyKey, UniqueKey string",
};

function deliveryFieldOf(member: Member): (StructField & { expression: string })[] {
  const { value } = member;
  const computed = member.go ?? (value && ([typeOf(value), decoded(value, "job")] as Computed));
  if (!computed) return [];
  const [type, withGetters] = computed;
  // The message is never nil, and this code runs for every job.
  const expression = withGetters.replace(/\.Get(\w+)\(\)/, ".$1");
  const name = valueName({ name: member.name, codec: value?.codec ?? {} });
  const doc = startingWith(name, member.doc.replace("NONE", zeroOf(type).replace('""', "an empty string")));
  return [{ name, type, doc, codec: value?.codec, expression }];
}

function delivery({ fetched, members, handlerOptions }: JobModel, doc: Doc): Code {
  const fields = members.flatMap(deliveryFieldOf);
  const optionFields = handlerOptions.map((option) => fieldOf(handlerDocOf(option, "the zero value")));
  const declared = (field: StructField, i: number, all: StructField[]) => {
    if (all[i - 1]?.name in pairs) return [];
    if (field.name in pairs) return [doc(field, "\t// "), doc(all[i + 1], "\t// "), `\t${pairs[field.name]}\n`];
    return [doc(field, "\t// "), `\t${field.name} ${field.type}\n`];
  };
  const decodedOptions = handlerOptions.flatMap((option) => decodedOption(option, `d.${valueName(option)}`, "options"));
  return [
    "// Delivery is a job that a worker has fetched. Its methods are safe for concurrent use.",
    "type Delivery struct {",
    [...fields, ...optionFields].map(declared),
    "\tdeliveryState\n}\n",
    `func decodeDelivery(job *corvov1.${fetched.name}) *Delivery {`,
    "\td := new(Delivery)",
    fields.map(({ name, expression }) => `\td.${name} = ${expression}`),
    decodedOptions.length > 0 && [
      "\tif options := job.Options; options != nil {",
      decodedOptions.map((line) => `\t\t${line}`),
      "\t}",
    ],
    "\treturn d\n}",
  ];
}
