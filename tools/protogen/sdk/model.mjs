// Decides what the SDKs offer, independently of any language. It applies the conventions that are documented with the
// options `sdk`, `sdk_group`, `sdk_type` and `sdk_field` in proto/corvo/options/v1/options.proto.
//
// A "value" is an argument, an option or a result field. It has the `name` that users see, the `field` that it comes
// from, and a `codec` and `checks` from codecs.mjs.
import { getOption, hasOption, ScalarType } from "@bufbuild/protobuf";
import { MethodOptions_IdempotencyLevel } from "@bufbuild/protobuf/wkt";
import { getComments } from "@bufbuild/protoplugin";
import { checksFor, codecFor } from "./codecs.mjs";
import { buildJobModel } from "./jobs/model.ts";

/** Every client sets these request fields by itself. */
const automaticFields = ["request_id", "validate_only", "min_index"];
const cursorFields = { cursor: "cursor", page_token: "next_page_token" };
/** The fields that list event types. The protos declare them as plain strings, because they also accept `*`. */
const eventTypeFields = /\.(SetWebhookRequest\.events|ListEventsRequest\.types)$/;

export const camel = (name) => name.replace(/_([a-z0-9])/g, (_, letter) => letter.toUpperCase());
export const pascal = (name) => camel(`_${name}`);
const snake = (name) => name.replace(/(?<=.)[A-Z]/g, "_$&").toLowerCase();

/** Returns the groups of calls, the types that the calls use, and the named sets of words, such as job states. */
export function buildModel(schema) {
  const extensions = Object.fromEntries(schema.allFiles.flatMap((file) => file.extensions).map((e) => [e.name, e]));
  const option = (descriptor, name) => getOption(descriptor, extensions[name]);
  const files = schema.files.filter((file) => file.proto.package === "corvo.v1");
  const services = files.flatMap((file) => file.services);
  /** The messages in `not_empty` fields. The SDKs reject an empty value in any of their fields. */
  const filters = new Set(
    files
      .flatMap((file) => file.messages.flatMap(({ fields }) => fields))
      .filter((field) => option(field, "field").notEmpty)
      .map((field) => field.message),
  );
  const types = new Map();
  const wordTypes = new Map();

  function enumType(descriptor) {
    const name = option(descriptor, "sdk_enum") || descriptor.name;
    const words = descriptor.values.filter(({ number }) => number > 0);
    wordTypes.set(name, {
      name,
      doc: comment(descriptor),
      words: words.map(({ localName }) => localName.toLowerCase()),
      wordDocs: words.map(comment),
    });
    return name;
  }

  /**
   * Registers a message as a type of the SDKs. `use` is `input` or `output`, and a type can have both uses. It is `option`
   * for a job option, whose type jobs/model.ts declares.
   */
  function messageType(message, use) {
    const name = option(message, "sdk_type") || message.name.replace(/Response$/, "Result");
    if (use === "option") return name;
    if (!types.has(name)) types.set(name, { name, message, doc: comment(message) });
    const type = types.get(name);
    if (type.message !== message) throw new Error(`Two messages are both named ${name} in the SDKs. Set sdk_type.`);
    if (!type[use]) {
      type[use] = true;
      type.values = visibleFields(message).flatMap((field) => {
        const { lift } = option(field, "sdk_field");
        if (lift.length === 0) return value(field, use);
        return lift.map((inner) => value(findField(field.message, inner), use, field));
      });
    }
    return name;
  }

  function visibleFields(message) {
    return message.fields.filter((field) => {
      if (hasOption(field, extensions.sdk_field)) return !option(field, "sdk_field").skip;
      if ([...automaticFields, "log_index"].includes(field.name)) return false;
      return !option(field, "field").hidden && !comment(field).startsWith("This field is always");
    });
  }

  function ownWords(field) {
    const rules = option(field, "field");
    const lists = [option(field, "sdk_field").words, rules.words, rules.knownWords.split(" ").filter(Boolean)];
    return lists.find((list) => list.length > 0);
  }

  /** Returns the words of a named type, which either an enum or one of the type's fields declares. */
  function wordsOfType(type) {
    const declared = files.flatMap((file) => file.enums).find((one) => one.name === type);
    if (declared) return declared.values.filter(({ number }) => number > 0).map((one) => one.localName.toLowerCase());
    const fields = files.flatMap((file) => file.messages).flatMap((message) => message.fields);
    return fields.map((field) => option(field, "sdk_field").type === type && ownWords(field)).find(Boolean);
  }

  /** Returns the words of a field with a named type or with event types. The server checks other lists of words. */
  function allowedWords(field) {
    if (eventTypeFields.test(`${field.parent.typeName}.${field.name}`))
      return [...wordsOfType("EventType"), "gap", ...(field.name === "types" ? [] : ["*"])]; // Only webhooks know "*".
    if (field.scalar !== ScalarType.STRING) return undefined;
    const { type, extraWords } = option(field, "sdk_field");
    return type ? [...wordsOfType(type), ...extraWords] : undefined;
  }

  /** `parent` is the message field that contains `field`, if the value is lifted out of a nested message. */
  function value(field, use, parent) {
    const sdk = option(field, "sdk_field");
    const rules = option(field, "field");
    const isTime = field.message?.name === "Timestamp";
    const typeName = field.enum ? enumType(field.enum) : field.message && !isTime && messageType(field.message, use);
    const enumName = (descriptor, key) => descriptor.message.field[key].enum.value[descriptor.value[key]].localName;
    const format = enumName({ message: extensions.field.message, value: rules }, "format");
    const conversion = enumName({ message: extensions.sdk_field.message, value: sdk }, "conversion");
    const codec = codecFor(field, rules, sdk, { typeName, format, conversion });
    const name = sdk.name || field.name;
    const allowed = allowedWords(field) ?? (use === "option" ? ownWords(field) : undefined);
    // The SDKs reject other words, so they leave out what a comment says about how the server treats such words.
    const leniency = / (Unknown \w+ [^.]*|The names are not case-sensitive)\./g;
    const doc = (sdk.doc || comment(field)).replace(allowed && use === "input" ? leniency : /^$/, "");
    return {
      field,
      parent,
      rules,
      sdk,
      format,
      conversion,
      allowed,
      codec,
      checks: checksFor(field, rules, codec, allowed),
      name: codec.isJson ? name.replace(/_json$/, "") : name,
      doc: withLimit(doc, use === "output" ? {} : rules),
      defaultNumber: sdk.defaultNumber,
      positional: sdk.positional,
      zeroIsUnset: sdk.zeroIsUnset,
      goDisabledDoc: sdk.goDisabledDoc,
      shape: field.fieldKind,
      /** The field is the filter of a change, so a condition that is given without a value is an error. */
      rejectsUnset: rules.notEmpty && field.fieldKind === "message",
      isCondition: filters.has(field.parent),
      rejectsEmpty:
        (rules.notEmpty || filters.has(field.parent)) &&
        !codec.isConverted &&
        !field.proto.proto3Optional &&
        (["list", "map"].includes(field.fieldKind) || [ScalarType.STRING, ScalarType.BOOL].includes(field.scalar)),
      mayBeUnset:
        field.fieldKind === "message" ? isTime || !(rules.always || rules.required) : field.proto.proto3Optional,
    };
  }

  function resultOf(method, path) {
    if (path) {
      const [outer, inner] = path.split(".");
      const field = findField(method.output, outer);
      return inner ? value(findField(field.message, inner), "output", field) : value(field, "output");
    }
    const fields = visibleFields(method.output).filter(({ name }) => !Object.values(cursorFields).includes(name));
    // A response that names its type stays an object, because a bare value could be mistaken for something else.
    if (fields.length < 2 && !option(method.output, "sdk_type")) return fields[0] && value(fields[0], "output");
    return { codec: codecFor({ message: method.output }, {}, {}, { typeName: messageType(method.output, "output") }) };
  }

  function call(method, group) {
    const sdk = option(method, "sdk");
    const changes = method.idempotency !== MethodOptions_IdempotencyLevel.NO_SIDE_EFFECTS;
    if (changes && !method.input.field.requestId)
      throw new Error(
        `The SDKs cannot retry ${method.name} safely. Add request_id to its request, declare it as NO_SIDE_EFFECTS, or set (corvo.options.v1.sdk) = {skip: true}.`,
      );
    const values = visibleFields(method.input).map((field) => value(field, "input"));
    const http = option(method, "http");
    const routes = [http, ...http.additionalBindings].map(({ pattern }) => pattern.value ?? "");
    const isArgument = ({ field, rules }) =>
      rules.required || routes.every((route) => route.includes(`{${field.name}}`));
    const args = sdk.args.length
      ? sdk.args.map((name) => value(findField(method.input, name), "input"))
      : values.filter(isArgument);
    const result = resultOf(method, sdk.result);
    const cursor = result?.shape === "list" && values.find(({ field }) => field.name in cursorFields);
    const limit = cursor && values.find(({ field }) => field.name === "limit");
    const name = sdk.name || snake(method.name);
    return {
      method,
      name,
      path: group ? `${group}.${name}` : name,
      doc: (sdk.doc || comment(method)).replace(cursor ? /^Returns (a page of )?/ : /^$/, "Iterates over "),
      changes,
      args,
      options: values.filter((one) => one !== cursor && one !== limit && !args.some((arg) => arg.field === one.field)),
      optionsType: option(method.input, "sdk_type") || `${method.name}Options`,
      result: result && { ...result, mayBeUnset: false },
      pages: cursor && { limit, cursor: cursor.field, next: findField(method.output, cursorFields[cursor.name]) },
    };
  }

  const groups = new Map([["", { name: "", calls: [] }]]);
  for (const service of services) {
    const { name, doc, extended } = option(service, "sdk_group");
    if (!groups.has(name)) groups.set(name, { name, calls: [] });
    const group = groups.get(name);
    group.doc ||= doc;
    group.extended ||= extended;
    for (const method of service.methods)
      if (method.methodKind === "unary" && !option(method, "sdk").skip) group.calls.push(call(method, name));
  }
  const messages = files.flatMap((file) => file.messages);
  const named = (name) => messages.find((message) => message.name === name);
  const jobs = buildJobModel({ message: named, comment, visibleFields, value });
  for (const message of messages) {
    const typeName = option(message, "sdk_type");
    const isDeclared = types.has(typeName) || jobs.messages.some(({ name }) => name === typeName);
    if (typeName && !isDeclared && !message.name.endsWith("Request")) messageType(message, "output");
    for (const field of message.fields) {
      const { type } = option(field, "sdk_field");
      const declared = files.flatMap((file) => file.enums).find((one) => one.name === type);
      const known = ownWords(field);
      if (declared) enumType(declared);
      else if (type && known && !wordTypes.has(type))
        wordTypes.set(type, { name: type, doc: comment(field), words: known });
    }
  }
  return {
    jobs,
    services,
    groups: [...groups.values()],
    types: [...types.values()],
    wordTypes: [...wordTypes.values()],
  };
}

function findField(message, name) {
  const field = message.fields.find((one) => one.name === name);
  if (!field) throw new Error(`An SDK option names the field "${name}", which ${message.name} does not have.`);
  return field;
}

/** Adds a field's upper limit to its comment, unless the comment states it. The limits of names and IDs are left out. */
function withLimit(doc, { max, maxItems, maxLength, unit }) {
  const seconds = max / { s: 1, ms: 1e3 }[unit];
  const [amount, sentence] = [
    [seconds % 86_400 === 0 && seconds > 86_400 && seconds / 86_400, "The longest allowed duration is % days."],
    [seconds % 3600 === 0 && seconds / 3600, "The longest allowed duration is % hours."],
    [seconds, "The longest allowed duration is % seconds."],
    [max, "The largest allowed value is %."],
    [maxItems, "The list can have at most % items."],
    [maxLength > 255 && maxLength, "The maximum length is % characters."],
  ].find(([number]) => number > 0) ?? [0];
  const limit = amount.toLocaleString("en-US");
  return amount === 0 || doc.includes(limit) ? doc : `${doc} ${sentence.replace("%", limit)}`;
}

/** Returns a proto comment with one line for each paragraph, and without the remarks that apply only to REST. */
function comment(descriptor) {
  return (getComments(descriptor).leading ?? "")
    .trim()
    .replace(/(?<!\n)\n(?!\n) ?/g, " ")
    .replaceAll(", or omitted in REST,", "")
    .replace(/(?<=\.) (Over )?REST\b.*?\.(?= |$)/gm, "")
    .replace(/\n+ */g, "\n");
}

/**
 * Returns a function that adapts a proto comment to a language and wraps it into lines. `language` has the functions
 * `valueName` and `callName`, and the text that replaces "in milliseconds" in the comment of a duration.
 */
export function documenter({ groups }, language) {
  const calls = groups.flatMap((group) => group.calls);
  return (subject, prefix, siblings = []) => {
    let text = subject.doc.replace(/`(\w+)`/g, (quoted, word) => {
      const sibling = siblings.find(({ field }) => field.name === word);
      const call = calls.find(({ method }) => method.name === word);
      return sibling || call ? `\`${sibling ? language.valueName(sibling) : language.callName(call)}\`` : quoted;
    });
    if (subject.codec?.isConverted) text = text.replace(/,? as (an RFC 3339 timestamp|a decimal string)[^.]*/, "");
    if (subject.codec?.isDuration && language.durationUnit !== undefined)
      text = text
        .replace(/(,?) in (?:milli|micro)?seconds/, language.durationUnit && `$1${language.durationUnit}`)
        .replace(/(How|how) many \w*seconds/, "$1 long");
    const line = new RegExp(`\\S.{0,${112 - prefix.length}}(?= |$)|\\S+`, "g");
    const paragraphs = text.split("\n").map((paragraph) => (paragraph.match(line) ?? []).map((one) => prefix + one));
    return paragraphs.flatMap((lines, i) => (i === 0 ? lines : [prefix.trimEnd(), ...lines]));
  };
}

/** Go and Python have types for durations, so their names leave out the unit. */
export const withoutUnit = ({ name, codec }) => (codec.isDuration ? name.replace(/_(ms|us|seconds)$/, "") : name);

/** Returns the name of the proto file that declares something, such as `job` for job.proto. */
export const fileName = ({ file }) => file.name.split("/").at(-1);
