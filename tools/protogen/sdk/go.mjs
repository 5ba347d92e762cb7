// Prints the Go SDK's generated calls with their types: the everyday ones in package corvo, and the others in package
// admin. The output is already what gofmt would write, so that generating it needs no Go toolchain: blank lines separate
// the fields of a struct, which therefore need no alignment.
import { splitByAudience } from "./audience.mjs";
import { apply } from "./codecs.mjs";
import { camel, documenter, pascal, withoutUnit } from "./model.mjs";

const initialisms = /(Id|Url|Usd|Api|Sdk|Jq|Sso|Oidc|Saml|Rps)(?=s?([A-Z]|$))/g;
const capitalized = (name) => name.replace(initialisms, (word) => word.toUpperCase());
const exported = (name) => capitalized(pascal(name));
export const valueName = (value) =>
  exported(value.goDisabledDoc ? "disabled" : withoutUnit(value)) +
  (value.shape === "list" && value.name === "state" ? "s" : "");
export const parameter = (value) =>
  capitalized(camel(withoutUnit(value))).replace(/^(type|func|range|map|default)$/, "$1_");
export const wireName = ({ name }) => pascal(name);
const stubName = ({ name }) => name[0].toLowerCase() + name.slice(1, -"Service".length);
const lowerFirst = (text) => text[0].toLowerCase() + text.slice(1);

const emptyConditionsNote = `//
// Set the pointer fields with new(value). A field that is nil or false, or has the zero time, restricts nothing. A string,
// slice or map that is empty but not nil is rejected with [InvalidArgument].`;

const clientDoc = `// Client offers the administrative calls of a Corvo server or cluster. Create one with [New]. It is safe for concurrent
// use. It retries failed requests like a [corvo.Client], and returns a [*corvo.Error] when a call finally fails.`;

export function goFiles(model) {
  const { everyday, administrative } = splitByAudience(model);
  const groups = administrative.groups.slice(1);
  const client = [
    clientDoc,
    "type Client struct {",
    groups.map(({ name, doc }) => [
      documenter(model, {})({ doc: startingWith(pascal(name), doc) }, "\t// "),
      `\t${pascal(name)} *${pascal(name)}\n`,
    ]),
    "\tconnection\n}\n",
  ];
  const sharedNames = [...everyday.types, ...everyday.wordTypes].map(({ name }) => name);
  const admin = [client, packageCode(administrative, model)];
  return {
    "sdks/go/calls.gen.go": file("corvo", packageCode(everyday, model)),
    "sdks/go/admin/calls.gen.go": file("admin", qualified(admin, [...sharedNames, "CallOption", "InvalidArgument"])),
  };
}

/** The packages that generated code may use, in the two blocks of an import declaration. */
const packages = [
  ["cmp", "context", "encoding/json", "iter", "time"],
  [
    "connectrpc.com/connect",
    "corvo.dev/corvo",
    "corvo.dev/corvo/gen/go/corvo/v1",
    "corvo.dev/corvo/gen/go/corvo/v1/corvov1connect",
    "corvo.dev/corvo/internal/convert",
    "corvo.dev/corvo/internal/core",
  ],
];

const linesOf = (code) =>
  code.flat(Number.POSITIVE_INFINITY).flatMap((text) => (text === false ? [] : (text?.split("\n") ?? [])));
const isComment = (line) => /^\s*\/\//.test(line);

export function file(name, code) {
  const statements = linesOf(code)
    .filter((line) => !isComment(line))
    .join("\n");
  const importLine = (path) => {
    const alias = path.endsWith("/v1") ? "corvov1" : "";
    const isUsed = new RegExp(`\\b${alias || path.split("/").at(-1)}\\.[A-Z]`).test(statements);
    return isUsed ? [`\t${alias && `${alias} `}"${path}"`] : [];
  };
  const imports = packages
    .map((block) => block.flatMap(importLine).join("\n"))
    .filter(Boolean)
    .join("\n\n");
  return [`package ${name}\n`, `import (\n${imports}\n)\n`, linesOf(code).map(withLongLiteralBroken)];
}

/** gofmt leaves a function literal on one line only if it has at most 100 characters. */
function withLongLiteralBroken(line) {
  const [indent] = /^\t*/.exec(line);
  return line.replace(/(func\(item [^{]*) \{ (return .*) \}/, (literal, head, body) =>
    literal.length > 100 ? `${head} {\n${indent}\t${body}\n${indent}}` : literal,
  );
}

/** Puts `corvo.` before these names, in code and in the links of comments. The name of a field or method stays as it is. */
export function qualified(code, names) {
  const inCode = new RegExp(`(?<![\\w"]|[^.]\\.|^\\t|^func \\([^)]*\\) )(${names.join("|")})\\b`, "g");
  const inComment = new RegExp(`(?<=\\[)(${names.join("|")})(?=\\])`, "g");
  return linesOf(code).map((line) => line.replace(isComment(line) ? inComment : inCode, "corvo.$1"));
}

/** Prints the calls and types of one audience. Comments can refer to any call of the whole model. */
function packageCode(model, wholeModel) {
  const callName = ({ path }) => path.split(".").map(exported).join(".");
  const document = documenter(wholeModel, { valueName, callName, durationUnit: "" });
  const doc = (name, subject, indent, siblings) =>
    document(
      { ...subject, doc: startingWith(name, subject.goDisabledDoc || subject.doc, subject.shape) },
      `${indent}// `,
      siblings,
    );
  const struct = (name, values, isInput) => [
    `type ${name} struct {`,
    values.map((value, i) => [
      i > 0 && "",
      doc(valueName(value), value, "\t", values),
      `\t${valueName(value)} ${typeOf(value, isInput)}`,
    ]),
    "}\n",
  ];
  const groups = model.groups.slice(1);
  return [
    "// stubs holds the Connect client of each service.\ntype stubs struct {",
    model.services.map((service) => `\t${stubName(service)} corvov1connect.${service.name}Client`).join("\n\n"),
    "}\n\nfunc newStubs(client connect.HTTPClient, url string, options ...connect.ClientOption) (s stubs) {",
    model.services.map((one) => `\ts.${stubName(one)} = corvov1connect.New${one.name}Client(client, url, options...)`),
    "\treturn s\n}\n",
    "// addGroups sets the fields that hold the client's groups of calls.\nfunc (c *Client) addGroups() {",
    groups.map(({ name }) => `\tc.${pascal(name)} = &${pascal(name)}{c}`),
    "}\n",
    groups.map((group) => [doc(pascal(group.name), group, ""), `type ${pascal(group.name)} struct{ c *Client }\n`]),
    model.groups.map((group) =>
      group.calls.map((call) => {
        const options = ownOptions(call);
        const name = capitalized(call.optionsType);
        const paragraphs = [call.doc, ...call.args.map((one) => `${parameter(one)}: ${one.doc}`)];
        if (call.result?.doc && !call.pages) paragraphs.push(`Result: ${call.result.doc}`);
        return [
          options.length > 0 && [
            `// ${name} holds the options of [${group.name ? "" : "Client."}${callName(call)}].`,
            struct(name, options, true),
          ],
          doc(exported(call.name), { doc: paragraphs.join("\n"), codec: { isDuration: true } }, "", options),
          method(call, group),
        ];
      }),
    ),
    model.types.map((type) => [
      doc(type.name, type, "", type.values),
      type.values.some((value) => value.rejectsEmpty) && emptyConditionsNote,
      struct(type.name, type.values, !type.output),
    ]),
    model.usedTypes.map((type) => [type.output && decoder(type), type.input && encoder(type)]),
    // Sets of words that are not enums, such as Priority, are written by hand, because their constants have no prefix.
    model.wordTypes
      .filter((type) => type.wordDocs)
      .map(({ name, words, wordDocs, ...type }) => [
        doc(name, type, ""),
        `type ${name} string\n\n// The values of [${name}].\nconst (`,
        words.map((word, i) => [
          i > 0 && "",
          document({ doc: wordDocs[i] }, "\t// "),
          `\t${name.replace(/^Job/, "")}${exported(word)} ${name} = "${word}"`,
        ]),
        ")\n",
      ]),
  ];
}

/** The verb that connects a name to a comment, by the comment's first words. The last pattern matches a verb. */
const verbs = [
  [/^(The|An?|One|Your|Something|This node's|When|Why|How|What|Whether|True|False|Up) /, "is "],
  [/^(Every|All|Further|Details|Conditions|Labels|Links|Warnings|Limits on|Limits for|Comma-separated) /, "holds "],
  [/^Which /, "says "],
  [/^(?!This |Pass )(Permanently |[A-Z][a-z]*s,? )/, ""],
];

/** By Go's convention, a comment starts with the name of what it describes. */
export function startingWith(name, comment, shape) {
  const text = comment.replace(/^Pass this value as/, "The value to pass as");
  const [, verb] = verbs.find(([pattern]) => pattern.test(text)) ?? [];
  if (verb === undefined) return text;
  const isCollection = shape === "list" || shape === "map";
  return `${name} ${isCollection && verb === "is " ? "lists " : verb}${lowerFirst(text)}`;
}

/** These fields are not in a call's struct of options, because call options such as WithNote set them. */
const callOptionFields = ["note", "hold_id", "from_step", "as_new", "skip_undo", "undo_anyway", "force", "if_state"];

function ownOptions({ options, changes }) {
  return options.filter((value) => !changes || !callOptionFields.includes(value.name) || value.mayBeUnset);
}

/** A value is a pointer only if its zero value could not stand for "not set". */
function isPointer({ mayBeUnset, codec, rules, zeroIsUnset, goDisabledDoc }, isInput) {
  if (!mayBeUnset || zeroIsUnset || goDisabledDoc || codec.go[0] === "time.Time") return false;
  return !(rules.min > 0 || rules.above >= 0) && (isInput || codec.go[0] !== "int");
}

function itemType({ codec }, isInput) {
  return (isInput && codec.go[3]) || codec.go[0];
}

/** A string that must not be empty is a pointer, so that an unset variable differs from a field that was left out. */
function isRestrictingText(value, isInput) {
  return isInput && value.rejectsEmpty && value.shape === "scalar" && wireType(value) === "string";
}

export function typeOf(value, isInput) {
  if (isRestrictingText(value, isInput)) return `*${itemType(value, isInput)}`;
  const prefix = { list: "[]", map: "map[string]" }[value.shape] ?? (isPointer(value, isInput) ? "*" : "");
  return prefix + itemType(value, isInput);
}

export function wireType({ field }) {
  if (field.message)
    return field.message.name === "Timestamp" ? "*convert.Timestamp" : `*corvov1.${field.message.name}`;
  if (field.enum) return `corvov1.${field.enum.name}`;
  return { 1: "float64", 3: "int64", 4: "uint64", 5: "int32", 8: "bool", 9: "string", 12: "[]byte", 13: "uint32" }[
    field.scalar
  ];
}

function converted(value, isInput, given) {
  const notEmpty = isRestrictingText(value, isInput)
    ? "convert.NotEmptyText"
    : isInput && value.rejectsEmpty && { list: "convert.NotEmptyList", map: "convert.NotEmptyMap" }[value.shape];
  const name = value.field && withoutUnit(value);
  const present = notEmpty ? `${notEmpty}(check, "${name}", ${given})` : given;
  // A list is checked as a whole, because gofmt would break a long function literal into several lines.
  const check = value.shape === "list" ? value.checks.go?.replace("CheckedWord", "CheckedWords") : value.checks?.go;
  const source = isInput ? apply(check, present, name) : given;
  if (value.goDisabledDoc) return isInput ? `new(!${source})` : `!${source}`;
  const each = (item) => apply(value.codec.go[isInput ? 2 : 1], item, name);
  if (isInput && value.rejectsUnset) return `requireStates(check, ${each(source)})`;
  const isScalarPointer = isPointer(value, isInput) && !value.codec.isMessage;
  const helper =
    { list: "convert.MapList", map: "convert.MapValues" }[value.shape] ?? (isScalarPointer && "convert.MapPointer");
  if (isPointer(value, isInput) && value.codec.isMessage)
    return isInput
      ? `convert.EncodeIfSet(${source}, func(item ${itemType(value)}) ${wireType(value)} { return ${each("item")} })`
      : `convert.DecodeIfSet(${source}, ${each("").slice(0, -2)})`;
  if (isInput && value.field.proto.proto3Optional && !isScalarPointer) return `convert.NonZero(${each(source)})`;
  if (!helper || each(source) === source) return each(source);
  const [from, to] = isInput ? [itemType(value, true), wireType(value)] : [wireType(value), itemType(value)];
  return `${helper}(${source}, func(item ${from}) ${to} { return ${each("item")} })`;
}

export function decoded(value, message) {
  if (!value.field) return converted(value, false, message);
  const owner = value.parent ? `${message}.Get${wireName(value.parent)}()` : message;
  const isScalarPointer = isPointer(value) && !value.codec.isMessage;
  return converted(
    value,
    false,
    `${owner}.${isScalarPointer ? wireName(value.field) : `Get${wireName(value.field)}()`}`,
  );
}

function decoder({ name, message, values }) {
  return [
    `func decode${name}(message *corvov1.${message.name}) (value ${name}) {`,
    "\tif message == nil {\n\t\treturn value\n\t}",
    values.map((value) => `\tvalue.${valueName(value)} = ${decoded(value, "message")}`),
    "\treturn value\n}\n",
  ];
}

function encoder({ name, message, values }) {
  return [
    `func encode${name}(check *convert.Check, value ${name}) *corvov1.${message.name} {`,
    `\tmessage := new(corvov1.${message.name})`,
    values.map(
      (value) => `\tmessage.${wireName(value.field)} = ${converted(value, true, `value.${valueName(value)}`)}`,
    ),
    "\treturn message\n}\n",
  ];
}

function method(call, group) {
  const { args, result, pages, changes } = call;
  const options = ownOptions(call);
  const [receiver, client] = group.name ? [`g *${pascal(group.name)}`, "g.c"] : ["c *Client", "c"];
  const parameters = [
    "ctx context.Context",
    ...args.map((value) => `${parameter(value)} ${typeOf(value, true)}`),
    options.length > 0 && `o ${capitalized(call.optionsType)}`,
    changes && "options ...CallOption",
  ];
  const stub = `${client}.rpc.${stubName(call.method.parent)}.${call.method.name}`;
  const send = `checkedCall(ctx, ${client}, check, ${stub}, request${changes ? ", options..." : ""})`;
  const option = (value) =>
    value.defaultNumber ? `convert.OrDefault(o.${valueName(value)}, ${value.defaultNumber})` : `o.${valueName(value)}`;
  const body = [
    `check, request := new(convert.Check), new(corvov1.${call.method.input.name})`,
    ...args.map((value) => `request.${wireName(value.field)} = ${converted(value, true, parameter(value))}`),
    ...options.map((value) => `request.${wireName(value.field)} = ${converted(value, true, option(value))}`),
    pages && `request.${wireName(pages.cursor)}${pages.limit ? ", request.Limit = cursor, 200" : " = cursor"}`,
    `${result ? "response" : "_"}, err := ${send}`,
    `return ${result ? `${decoded(result, "response")}, ` : ""}${pages ? `response.Get${wireName(pages.next)}(), ` : ""}err`,
  ].filter(Boolean);
  const signature = `func (${receiver}) ${exported(call.name)}(${parameters.filter(Boolean).join(", ")})`;
  if (!pages)
    return [
      `${signature} ${result ? `(${typeOf(result)}, error)` : "error"} {`,
      body.map((line) => `\t${line}`),
      "}\n",
    ];
  return [
    `${signature} iter.Seq2[${itemType(result)}, error] {`,
    `\treturn convert.Pages(func(cursor string) (${typeOf(result)}, string, error) {`,
    body.map((line) => `\t\t${line}`),
    "\t})\n}\n",
  ];
}
