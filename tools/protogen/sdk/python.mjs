// Prints the Python SDK's result types with their converters, and its administrative calls. Every call has an
// asynchronous form, and a synchronous form that runs the asynchronous one over a blocking transport.
import { splitByAudience } from "./audience.mjs";
import { apply, literalsOf } from "./codecs.mjs";
import { documenter, fileName, pascal, withoutUnit } from "./model.mjs";

const isKeyword = (name) => ["from", "async", "in", "is", "global", "class", "import", "pass"].includes(name);
export const valueName = (value) => withoutUnit(value) + (isKeyword(value.name) ? "_" : "");
export const wire = (descriptor) => `${fileName(descriptor)}_pb2.${descriptor.name}`;
export const attribute = (owner, { name }) => (isKeyword(name) ? `getattr(${owner}, "${name}")` : `${owner}.${name}`);
export const keyword = ({ name }, code) =>
  isKeyword(name) ? `**convert.keyword("${name}", ${code})` : `${name}=${code}`;
export const converterName = (verb, { name }) => `${verb}_${name.replace(/(?<=.)[A-Z]/g, "_$&").toLowerCase()}`;

/** These types are also options of a job, so flow.py defines them by hand. */
const flowTypes = ["Flow", "LimitUse", "Sequence"];

/** The text that `str()` returns for the types that users are likely to print. */
const descriptions = {
  Explanation: 'f"job {self.job_id} of {self.queue!r} is {self.state}: {self.summary}"',
};

/** Returns a function that prints a docstring in Google's style. `sections` maps a heading such as `Args` to its values. */
export function docPrinter(model) {
  const document = documenter(model, { valueName, callName: ({ path }) => path, durationUnit: " in seconds" });
  return (subject, indent, sections = {}) => {
    const siblings = Object.values(sections)
      .flat()
      .filter((value) => value.field);
    const entry = (value, heading) => {
      const label = heading === "Returns" ? "" : `${valueName(value)}: `;
      const text = value.zeroIsUnset
        ? value.doc.replace(/\b(is|or) (0|empty)\b/, "$1 None").replace("The default, 0,", "None")
        : value.doc;
      const lines = document({ ...value, doc: label + text.replaceAll("\n", " ") }, `${indent}        `, siblings);
      return lines.map((line, i) => (i === 0 || !label ? line.slice(4) : line));
    };
    const lines = [
      ...document(subject, indent, siblings),
      ...Object.entries(sections).flatMap(([heading, values]) =>
        values.length > 0 ? ["", `${indent}${heading}:`, ...values.flatMap((value) => entry(value, heading))] : [],
      ),
    ];
    const text = lines.join("\n").trimStart().replaceAll("\\", "\\\\");
    return `${indent}"""${text}${lines.length > 1 ? `\n${indent}` : ""}"""`;
  };
}

export function pythonFiles(model) {
  const types = model.types.filter(({ name }) => !flowTypes.includes(name));
  const doc = docPrinter(model);
  const modules = [...new Set([...model.services, ...types.map(({ message }) => message)].map(fileName))].sort();
  const imports = [
    "import builtins",
    "from collections.abc import AsyncIterator, Iterator, Mapping, Sequence\nfrom dataclasses import dataclass",
    "from datetime import UTC, datetime\nfrom functools import cached_property\nfrom typing import Any, Literal\n",
    `from corvo.v1 import ${modules.map((name) => `${name}_pb2`).join(", ")}\n`,
    "from .._core import conversions as convert\nfrom .._core.conversions import Duration\nfrom .flow_types import Flow, decode_flow",
  ];
  const namesOf = (list) => list.map(({ name }) => name);
  const importFrom = (module, names) => `from ${module} import (\n${names.map((name) => `    ${name},\n`).join("")})`;
  imports.push(importFrom(".words_gen", namesOf(model.wordTypes)));
  const converters = types.flatMap((type) => [
    ...(type.output ? [converterName("decode", type)] : []),
    ...(type.input ? [converterName("encode", type)] : []),
  ]);
  const [client, ...groups] = model.groups;
  const groupClass = (group, isSync) => {
    const prefix = isSync ? "Sync" : "";
    const name = group === client ? "ClientBase" : pascal(group.name) + (group.extended ? "Base" : "");
    const text =
      group === client ? "The administrative calls of the client." : `${group.doc} Use it as \`client.${group.name}\`.`;
    return [
      `\n\nclass ${prefix}${name}(${prefix}Calls):`,
      doc({ doc: text }, "    "),
      isSync && `\n    _calls: ${name}`,
      group.calls.map((call) => method(call, doc, isSync)),
      groups
        .filter((one) => group === client && !one.extended)
        .map((one) => [
          `\n    @cached_property\n    def ${one.name}(self) -> ${prefix}${pascal(one.name)}:`,
          doc(one, "        "),
          `        return ${prefix}${pascal(one.name)}(self.${isSync ? `_calls.${one.name}` : "_connection"})`,
        ]),
    ];
  };
  const { everyday, administrative } = splitByAudience(model);
  const generated = new Set(namesOf([...model.wordTypes, ...types]));
  const sortedNames = (list) =>
    namesOf([...list])
      .filter((name) => generated.has(name))
      .sort();
  const exportList = (exported) => `\n__all__ = [\n${exported.map((name) => `    "${name}",\n`).join("")}]`;
  const everydayList = (list) =>
    `${exportList(sortedNames(list))}\n"""The types that \`corvo\` exports. The others are in \`corvo.admin\`."""`;
  return {
    "sdks/python/src/corvo/admin.py": [
      '"""The types of the calls that search jobs and manage queues, limits, access and the server."""\n',
      "from ._client.admin_calls import CallerIdentity",
      importFrom("._gen.types_gen", sortedNames(administrative.types)),
      importFrom("._gen.words_gen", sortedNames(administrative.wordTypes)),
      exportList(["CallerIdentity", ...sortedNames([...administrative.types, ...administrative.wordTypes])]),
    ],
    // These have a file of their own, because the hand-written `flow_types` needs one, and `types_gen` needs that file.
    "sdks/python/src/corvo/_gen/words_gen.py": [
      '"""The generated types whose values are words. Import them from `corvo` or `corvo.admin`."""\n',
      "from typing import Literal",
      `${everydayList(everyday.wordTypes)}\n`,
      model.wordTypes.map((type) => [`${type.name} = Literal[${literalsOf(type.words).join(", ")}]`, doc(type, "")]),
    ],
    "sdks/python/src/corvo/_gen/types_gen.py": [
      '"""The generated types, with their converters. Import them from `corvo` or `corvo.admin`."""\n',
      imports,
      everydayList(everyday.types),
      types.map((type) => [dataclass(type, doc), type.output && decoder(type), type.input && encoder(type)]),
    ],
    "sdks/python/src/corvo/_gen/calls_gen.py": [
      '"""The administrative calls, each in an asynchronous and a synchronous form."""\n',
      imports,
      "from .._core.calls import Calls, SyncCalls\nfrom .._core.threads import iterate, run",
      importFrom(".types_gen", [...namesOf(types), ...converters]),
      [false, true].map((isSync) => [...groups, client].map((group) => groupClass(group, isSync))),
    ],
  };
}

/** In a result, a value that the server may leave out is None instead of an empty string or 0. */
function isNoneIfEmpty({ codec, shape, rules, parent, field, zeroIsUnset }) {
  if (zeroIsUnset !== undefined) return zeroIsUnset;
  const isText = codec.py[0] === "str" || codec.py[1] === "convert.word($)";
  return isText && shape === "scalar" && !(rules.always || rules.required) && !parent && !field.proto.proto3Optional;
}

export function typeOf(value, isInput) {
  const type = (isInput && value.codec.py[3]) || value.codec.py[0];
  if (value.shape === "list") return `${isInput ? "Sequence" : "list"}[${type}]`;
  if (value.shape === "map") return `${isInput ? "Mapping" : "dict"}[str, ${type}]`;
  return type + (!isInput && (value.mayBeUnset || isNoneIfEmpty(value)) ? " | None" : "");
}

function converted(value, isInput, source) {
  const name = value.field && valueName(value);
  const each = (item) =>
    apply(value.codec.py[isInput ? 2 : 1], isInput ? apply(value.checks.py, item, name) : item, name);
  if (value.shape === "list" && isInput)
    return `[${each("item")} for item in convert.items("${valueName(value)}", ${source})]`;
  if (value.shape === "list") return `[${each("item")} for item in ${source}]`;
  return value.shape === "map" ? `{key: ${each("item")} for key, item in ${source}.items()}` : each(source);
}

function encoded(value, source, mayBeNone) {
  const checked = value.rejectsEmpty ? `convert.not_empty("${valueName(value)}", ${source})` : source;
  const code = converted(value, true, value.rejectsUnset ? `convert.without_none(${checked})` : checked);
  return keyword(value.field, mayBeNone && code !== source ? `None if ${source} is None else ${code}` : code);
}

function read({ field, parent }, message) {
  return field ? attribute(parent ? attribute(message, parent) : message, field) : message;
}

export function decoded(value, message) {
  const code = converted(value, false, read(value, message));
  if (value.mayBeUnset) return `${code} if ${message}.HasField("${value.field.name}") else None`;
  return isNoneIfEmpty(value) ? `${code} or None` : code;
}

function dataclass({ name, values, output, ...type }, doc) {
  const isGeneric = values.some((value) => value.name === "result");
  const isLazy = (value) => output && value.codec.isJson && value.name !== "result";
  const declaration = (value) => {
    const omitted = value.isCondition ? "convert.OMITTED" : "None";
    if (!output) return `    ${valueName(value)}: ${typeOf(value, true)} | None = ${omitted}`;
    if (!value.codec.isJson) return `    ${valueName(value)}: ${typeOf(value)}`;
    return [!isLazy(value) && "    result: Result | None", `    ${value.name}_json: str`];
  };
  return [
    `\n\n@dataclass(frozen=True, slots=True${output ? "" : ", kw_only=True"})`,
    `class ${name}${isGeneric ? "[Result = Any]" : ""}:`,
    doc(type, "    ", { Attributes: values.filter((value) => !isLazy(value)) }),
    "",
    values.map(declaration),
    values.filter(isLazy).map((value) => {
      const empty = value.codec.isObject || value.name === "payload" ? ", {}" : "";
      return [
        `\n    @property\n    def ${value.name}(self) -> ${value.codec.py[0]}:`,
        doc(value, "        "),
        `        value: ${value.codec.py[0]} = convert.parsed(self.${value.name}_json${empty})\n        return value`,
      ];
    }),
    name in descriptions && `\n    def __str__(self) -> str:\n        return ${descriptions[name]}`,
  ];
}

function decoder(type) {
  const member = (value) => {
    if (!value.codec.isJson) return `        ${valueName(value)}=${decoded(value, "message")},`;
    const source = read(value, "message");
    return [
      value.name === "result" && `        result=convert.parsed(${source}),`,
      `        ${value.name}_json=${source},`,
    ];
  };
  const signature = `\n\ndef ${converterName("decode", type)}(message: ${wire(type.message)}) -> ${type.name}:`;
  return [signature, `    return ${type.name}(`, type.values.map(member), "    )"];
}

function encoder(type) {
  return [
    `\n\ndef ${converterName("encode", type)}(value: ${type.name}) -> ${wire(type.message)}:`,
    type.values.some((value) => value.isCondition) && "    value = convert.omitted_as_none(value)",
    `    return ${wire(type.message)}(`,
    type.values.map(
      (value) => `        ${encoded(value, `value.${valueName(value)}`, !type.output || value.mayBeUnset)},`,
    ),
    "    )",
  ];
}

const requestId = {
  name: "request_id",
  codec: { py: ["str"] },
  doc: "An ID of up to 128 bytes that makes it safe for your application to retry this call within an hour.",
};

function method(call, doc, isSync) {
  const { name, args, result, pages, changes } = call;
  const options = changes ? [...call.options, requestId] : call.options;
  const optional = (value) => `${valueName(value)}: ${typeOf(value, true)} | None = ${value.defaultNumber || "None"}`;
  const keywords = options.filter((value) => !value.positional);
  const parameters = [
    "self",
    ...args.map((value) => `${valueName(value)}: ${typeOf(value, true)}`),
    ...options.filter((value) => value.positional).map(optional),
    ...(keywords.length > 0 ? ["*", ...keywords.map(optional)] : []),
  ];
  // The builtin is qualified because groups of calls have a method named `list`, which hides it.
  const single = result ? typeOf(result).replace(/^list/, "builtins.list") + (result.parent ? " | None" : "") : "None";
  const type = pages ? `${isSync ? "" : "Async"}Iterator[${result.codec.py[0]}]` : single;
  const head = [
    `\n    ${isSync ? "" : "async "}def ${name}(${parameters.join(", ")}) -> ${type}:`,
    doc(call, "        ", { Args: [...args, ...options], Returns: result?.doc && !pages ? [result] : [] }),
  ];
  if (isSync) {
    const passed = [...args.map(valueName), ...options.map((value) => `${valueName(value)}=${valueName(value)}`)];
    return [head, `        return ${pages ? "iterate" : "run"}(self._calls.${name}(${passed.join(", ")}))`];
  }
  const fields = [
    ...args.map((value) => encoded(value, valueName(value))),
    ...call.options.map((value) => encoded(value, valueName(value), true)),
    ...(pages?.limit ? ["limit=200"] : []),
  ];
  const send = changes
    ? `await self._change(request, ${wire(call.method.output)}, request_id)`
    : `await self._connection.call(request, ${wire(call.method.output)})`;
  const value = result && decoded(result, "response") + (result.parent ? " or None" : "");
  return [
    head,
    `        request = ${wire(call.method.input)}(${fields.map((field) => `\n            ${field},`).join("")}\n        )`,
    pages
      ? [
          `        while True:\n            response = ${send}`,
          `            for found in ${value}:\n                yield found`,
          `            if not response.${pages.next.name}:\n                return`,
          `            request.MergeFrom(type(request)(${pages.cursor.name}=response.${pages.next.name}))`,
        ]
      : [
          `        ${result ? "response = " : ""}${send}`,
          result && `        result: ${type} = ${value}\n        return result`,
        ],
  ];
}
