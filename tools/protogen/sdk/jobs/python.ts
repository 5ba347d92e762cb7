// Prints the Python SDK's job options and its fetched job.

import type { DescMessage } from "@bufbuild/protobuf";
import { apply } from "../codecs.mjs";
import { fileName } from "../model.mjs";
import { attribute, converterName, decoded, docPrinter, keyword, typeOf, valueName, wire } from "../python.mjs";
import { docOf, handlerDocOf } from "./model.ts";
import type { Code, Computed, Files, JobModel, Member, Option, OptionMessage } from "./types.ts";

type Doc = (subject: { doc: string }, indent: string, sections?: Record<string, object[]>) => string;

/** The other SDKs have this as an option of the call. */
const requestId = {
  name: "request_id",
  prefix: "",
  field: { name: "request_id" },
  sdk: { perCall: true },
  codec: { py: ["str", "$", "convert.short(NAME, $, 128)"] },
  doc: "Makes it safe for your application to retry the call. For one hour, a request with the same ID (up to 128 bytes) returns the first response and creates no second job.",
} as unknown as Option;

export function pythonJobFiles(model: { jobs: JobModel; wordTypes: { name: string }[] }): Files {
  const { jobs } = model;
  const doc: Doc = docPrinter(model);
  const allOptions = [...jobs.options, ...jobs.messages.flatMap(({ options }) => options)];
  const descriptors = [
    ...jobs.messages.map(({ message }) => message),
    ...allOptions.flatMap(({ field }) => field.enum ?? []),
  ];
  const modules = new Set([jobs.request, ...descriptors].map((descriptor) => `${fileName(descriptor)}_pb2`));
  const wordTypes = model.wordTypes.filter(({ name }) => allOptions.some(({ codec }) => codec.typeName === name));
  const imports = [
    "from collections.abc import Callable, Mapping, Sequence",
    "from dataclasses import dataclass",
    "from datetime import UTC, datetime",
    "from typing import Any, Literal, TypedDict\n",
    `from corvo.v1 import ${[...modules].sort().join(", ")}\n`,
    "from .._core import conversions as convert",
    "from .._core.conversions import Duration",
    "from .._gen.flow_types import Flow, decode_flow",
    `from .._gen.words_gen import ${wordTypes.map(({ name }) => name).join(", ")}`,
  ];
  const withDecoders = (names: string[]) =>
    names.flatMap((name) => [name, converterName("decode", { name })]).join(", ");
  const outputTypes = jobs.members
    .flatMap(({ value }) => value?.codec.typeName ?? [])
    .filter((name) => name !== "Flow");
  return {
    "sdks/python/src/corvo/_jobs/job_options_gen.py": [
      '"""The options of a job, and how each one maps to a field of `EnqueueRequest`."""\n',
      imports,
      "from .flow import encode_flow",
      optionsCode(jobs, doc),
    ],
    "sdks/python/src/corvo/_jobs/fetched_job_gen.py": [
      '"""A job that a worker has fetched."""\n',
      imports,
      `from .._gen.types_gen import ${withDecoders(outputTypes)}`,
      `from .job_options_gen import ${withDecoders(jobs.messages.map(({ name }) => name))}`,
      fetchedJob(jobs, doc),
    ],
  };
}

function optionsCode({ request, fetched, options: fromProto, messages, copies }: JobModel, doc: Doc): Code {
  const options = [...fromProto, requestId];
  const exported = ["EnqueueOptions", ...messages.map(({ name }) => name)].sort();
  const typedDict = (head: string, summary: string, members: Option[]) => [
    `\n\nclass ${head}:`,
    doc({ doc: summary }, "    ", { Attributes: members.map((option) => docOf(option, "py")) }),
    "",
    members.map((option) => `    ${valueName(option)}: ${typeOf(option, true)}`),
  ];
  const tableRow = (option: Option) =>
    `    "${valueName(option)}": ("${option.field.name}", lambda value: ${encoded(option, "value")}),`;
  const takingNone = options.filter(({ codec }) => codec.isJson && !codec.isObject);
  const copied = copies.map(({ from, to }) => {
    const source = attribute("request", from);
    return `        ${keyword(to, from.message ? `${source} if request.HasField("${from.name}") else None` : source)},`;
  });
  return [
    `\n__all__ = [${exported.map((name) => `"${name}"`).join(", ")}]`,
    '"""The types that `corvo` exports."""',
    messages.map((one) => [dataclass(one, doc), encoder(one), decoder(one.name, one.message, one.options)]),
    typedDict(
      "JobOptions[In = Any](TypedDict, total=False)",
      "The options of a job. Durations are seconds or a `timedelta`.",
      options.filter(({ sdk }) => !sdk.perCall),
    ),
    typedDict(
      "EnqueueOptions(JobOptions, total=False)",
      "The options of `enqueue`: everything in `JobOptions`, and the options that a definition cannot have.",
      options.filter(({ sdk }) => sdk.perCall),
    ),
    "\n\nOPTION_FIELDS: dict[str, tuple[str, Callable[[Any], Any]]] = {",
    options.map(tableRow),
    "}",
    '"""For each of `EnqueueOptions`, its field in the request, and a function that checks and converts its value."""',
    `OPTIONS_TAKING_NONE = frozenset([${takingNone.map((option) => `"${valueName(option)}"`).join(", ")}])`,
    '"""The options for which None is a value. For the others, it means that the option is not set."""',
    `\n\ndef fetched_from(request: ${wire(request)}) -> ${wire(fetched)}:`,
    '    """Returns what a fetched job repeats of its request, for the test helpers."""',
    `    return ${wire(fetched)}(`,
    copied,
    "        options=request,",
    "    )",
  ];
}

function dataclass({ name, doc: summary, options }: OptionMessage, doc: Doc): Code {
  return [
    `\n\n@dataclass(frozen=True, slots=True)\nclass ${name}:`,
    doc({ doc: summary }, "    ", { Attributes: options.map((option) => docOf(option, "py")) }),
    "",
    options.map((option) => `    ${valueName(option)}: ${typeOf(option, true)} | None = None`),
  ];
}

function encoded(option: Option, source: string): string {
  const name = option.prefix + valueName(option);
  const each = (item: string) => apply(option.codec.py[2], item, name);
  return option.shape === "list" ? `[${each("item")} for item in convert.items("${name}", ${source})]` : each(source);
}

/** Returns the value of an option in a message, which is None unless the option is set. */
function decodedOption({ field, shape, codec }: Option, message: string): string {
  const source = attribute(message, field);
  const each = (item: string) => apply(codec.py[1], item);
  if (shape === "list") return `[${each("item")} for item in ${source}] or None`;
  const hasPresence = shape === "message" || field.proto.proto3Optional;
  return `(${each(source)}) if ${hasPresence ? `${message}.HasField("${field.name}")` : source} else None`;
}

function encoder({ name, message, options }: OptionMessage): Code {
  const member = (option: Option) => {
    const source = `value.${valueName(option)}`;
    return `        ${keyword(option.field, `None if ${source} is None else ${encoded(option, source)}`)},`;
  };
  return [
    `\n\ndef ${converterName("encode", { name })}(value: ${name}) -> ${wire(message)}:`,
    `    return ${wire(message)}(`,
    options.map(member),
    "    )",
  ];
}

function decoder(name: string, message: DescMessage, options: Option[]): Code {
  return [
    `\n\ndef ${converterName("decode", { name })}(message: ${wire(message)}) -> ${name}:`,
    `    return ${name}(`,
    options.map((option) => `        ${valueName(option)}=${decodedOption(option, "message")},`),
    "    )",
  ];
}

function fetchedJob({ members, handlerOptions }: JobModel, doc: Doc): Code {
  const property = (subject: Pick<Option, "name" | "doc" | "codec">, [type, expression, timing]: Computed): Code => {
    const value = expression.replace(/\bjob\./g, "self._message.");
    return [
      `\n    @property\n    def ${valueName(subject)}(self) -> ${type}:`,
      doc(subject, "        "),
      timing === "cached"
        ? `        if not self._value:\n            self._value.append(${value})\n        return self._value[0]`
        : `        value: ${type} = ${value}\n        return value`,
    ];
  };
  const ofMember = ({ name, value, ...member }: Member): Code => {
    const computed = member.py ?? (value && ([typeOf(value), decoded(value, "job")] as Computed));
    const codec = value?.codec ?? ({} as Option["codec"]);
    return computed && property({ name, codec, doc: member.doc.replace("NONE", "None") }, computed);
  };
  const ofOption = (option: Option): Code => {
    const type = option.shape === "list" ? `list[${option.codec.py[0]}]` : option.codec.py[0];
    return property(handlerDocOf(option, "None"), [`${type} | None`, decodedOption(option, "job.options")]);
  };
  const summary =
    "A job that a worker has fetched. Reading `payload` raises `ValueError` if it does not match the declared type.";
  return [
    "\n\nclass FetchedJob[In]:",
    doc({ doc: summary }, "    "),
    '\n    __slots__ = ("_message", "_read", "_value")\n',
    "    def __init__(self, message: Any, read: Callable[[str], In]) -> None:",
    "        self._message = message\n        self._read = read\n        self._value: list[In] = []",
    members.map(ofMember),
    handlerOptions.map(ofOption),
    "\n    def __repr__(self) -> str:",
    '        return f"<job {self.id} of {self.queue!r}, attempt {self.attempt}>"',
  ];
}
