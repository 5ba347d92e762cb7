// How each kind of proto field appears in the SDKs. For each language, a codec has the native type, the expression that
// decodes the wire value, and the expression that encodes the native value. In an expression, `$` stands for the value
// and `NAME` for its quoted name, and a missing expression leaves the value unchanged. The functions that the
// expressions call are in conversions.ts, internal/convert and conversions.py of the SDKs. A codec of a named type also
// has its `typeName`.
import { ScalarType } from "@bufbuild/protobuf";

const string = { ts: ["string"], go: ["string"], py: ["str"] };
const bool = { ts: ["boolean"], go: ["bool"], py: ["bool"] };
const int32 = { ts: ["number"], go: ["int", "int($)", "check.Int32(NAME, $)"], py: ["int"] };
const int64 = { ts: ["number", "Number($)", "BigInt($)"], go: ["int64"], py: ["int"] };
const scalars = {
  [ScalarType.STRING]: string,
  [ScalarType.BOOL]: bool,
  [ScalarType.BYTES]: { ts: ["Uint8Array"], go: ["[]byte"], py: ["bytes"] },
  [ScalarType.DOUBLE]: { ts: ["number"], go: ["float64"], py: ["float"] },
  [ScalarType.INT32]: int32,
  [ScalarType.UINT32]: { ...int32, go: ["int", "int($)", "check.Uint32(NAME, $)"] },
  [ScalarType.INT64]: int64,
  [ScalarType.UINT64]: { ...int64, go: ["uint64"] },
};
const timestamp = {
  ts: ["Date", "timestampDate($)", "timestampFromDate(convert.validDate(NAME, $))"],
  go: ["time.Time", "convert.TimeOf($)", "convert.TimestampOf($)"],
  py: ["datetime", "$.ToDatetime(UTC)", "convert.timestamp(NAME, $)"],
};

/** The codecs that a field selects with `sdk_field.conversion`. */
const conversions = {
  TIME_TEXT: {
    ts: ["Date", "new Date($)", "convert.validDate(NAME, $).toISOString()"],
    go: ["time.Time", "convert.ParseTime($)", "convert.TimeText($)"],
    py: ["datetime", "datetime.fromisoformat($)", "convert.moment(NAME, $).isoformat()"],
  },
  UNIX_NANOSECONDS: {
    ts: ["Date", "new Date(Number($ / 1_000_000n))"],
    go: ["time.Time", "time.Unix(0, int64($)).UTC()"],
    py: ["datetime", "datetime.fromtimestamp($ / 1e9, UTC)"],
  },
  DECIMAL_TEXT: {
    ts: ["number", "Number($)", "String($)"],
    go: ["uint64", "convert.ParseDecimal($)", "convert.DecimalText($)"],
    py: ["int", "int($ or 0)", "str($)"],
  },
  JSON_LIST: {
    ts: ["string[]", "convert.parseJson($, []) as string[]"],
    go: ["[]string", "convert.ParseList($)"],
    py: ["list[str]", "convert.parsed($, [])"],
  },
  PRIORITY_NUMBER: {
    typeName: "Priority",
    ts: ["Priority", "convert.priorityName($)"],
    go: ["Priority", "Priority(convert.PriorityName($))"],
    py: ["Priority", "convert.priority_name($)"],
  },
  QUEUE_NAME: {
    ts: ["string", "$", "convert.checkedQueue($)"],
    go: ["string", "$", "check.Queue($)"],
    py: ["str", "$", "convert.queue_name($)"],
  },
  NEGATED: { ts: ["boolean", "!$"], go: ["bool", "!$"], py: ["bool", "not $"] },
  POLICY_TAGS: {
    ts: ["Record<string, string>", "convert.policyTags(message)", "jsonText($, NAME)"],
    go: ["map[string]string", "convert.PolicyTags(message)", "check.StringMap(NAME, $)"],
    py: ["dict[str, str]", "convert.policy_tags(message)", "convert.object_json($, NAME)", "Mapping[str, str]"],
  },
  AT_LEAST_ONE: { ts: ["number", "$ || 1"], go: ["int", "max(1, int($))"], py: ["int", "$ or 1"] },
};

/** These names would hide a global or another export in TypeScript. */
export const typescriptName = (name) =>
  ({ Event: "JobEvent", Backoff: "JobBackoff", Agent: "AgentLimits" })[name] ?? name;

/** Chooses the codec of a field from its type, its limits (`rules`) and its `sdk_field` option. */
export function codecFor(field, rules, sdk, { typeName, format, conversion }) {
  if (field.message) return typeName ? message(typeName) : timestamp;
  if (field.enum) return enumeration(field.enum, typeName);
  if (conversion in conversions) return { ...conversions[conversion], isConverted: true };
  if (rules.jsonText || conversion === "JSON") return json(rules.jsonObject || field.name.startsWith("tags"));
  if (["TIME", "DATE_OR_TIME"].includes(format)) return { ...conversions.TIME_TEXT, isConverted: true };
  if (format === "PERIOD") return { ...string, go: ["time.Duration", "$", "convert.PeriodText($)"] };
  if (sdk.max > 0) return pageSize(sdk.max, field.scalar === ScalarType.STRING);
  const scalar = scalars[field.scalar];
  if (!scalar) throw new Error(`The SDKs have no codec for ${field}. Add it to tools/protogen/sdk/codecs.mjs.`);
  if (["s", "ms", "us"].includes(rules.unit)) return duration(scalar, rules.unit, ScalarType[field.scalar]);
  const known = [sdk.words, rules.words, rules.knownWords.split(" ").filter(Boolean)].find((list) => list.length > 0);
  return sdk.type || known ? words(sdk.type, sdk.type ? sdk.extraWords : known) : scalar;
}

function message(name) {
  const snake = name.replace(/(?<=.)[A-Z]/g, "_$&").toLowerCase();
  return {
    isMessage: true,
    typeName: name,
    ts: [typescriptName(name), `decode${name}($)`, `encode${name}($)`],
    go: [name, `decode${name}($)`, `encode${name}(check, $)`],
    py: [name, `decode_${snake}($)`, `encode_${snake}($)`],
  };
}

/** The server returns these enums as the producer sent them, so a value that was omitted stands for the first value. */
const enumsWithDefault = new Set(["SequenceMode"]);

function enumeration({ name, file, sharedPrefix }, typeName) {
  const module = file.name.split("/").at(-1);
  const prefix = sharedPrefix.toUpperCase();
  const [ts, go, py] = enumsWithDefault.has(name) ? ["$ || 1", "max($, 1)", "$ or 1"] : ["$", "$", "$"];
  return {
    typeName,
    ts: [
      typeName,
      `convert.enumWord(${module}Pb.${name}Schema, ${ts}) as ${typeName}`,
      `convert.enumNumber(NAME, ${module}Pb.${name}Schema, $)`,
    ],
    go: [
      typeName,
      `${typeName}(convert.EnumWord("${prefix}", ${go}))`,
      `corvov1.${name}(check.Enum(NAME, "${prefix}", corvov1.${name}_value, string($)))`,
    ],
    py: [typeName, `convert.enum_word(${module}_pb2.${name}, "${prefix}", ${py})`, `"${prefix}" + $.upper()`],
  };
}

/** A string with a known set of values: those of the named `type`, if there is one, and those in `list`. */
function words(type, list) {
  const quoted = list.map((word) => `"${word}"`);
  const ts = [type && typescriptName(type), ...quoted].filter(Boolean).join(" | ");
  // Python has None in place of an empty string.
  const literals = quoted.filter((word) => word !== '""');
  const py = [type, literals.length > 0 && `Literal[${literals.join(", ")}]`].filter(Boolean).join(" | ");
  return {
    typeName: type,
    ts: [ts, `$ as ${ts}`],
    go: type ? [type, `${type}($)`, "string($)"] : ["string"],
    py: [py, "convert.word($)"],
  };
}

/** JSON text. In TypeScript and Python, a result has both the parsed value and the text. */
function json(isObject) {
  return {
    isJson: true,
    isObject,
    ts: [isObject ? "Record<string, unknown>" : "unknown", "$", "jsonText($, NAME)"],
    go: ["json.RawMessage", "convert.RawJSON($)", "check.JSON(NAME, $)", "any"],
    py: [isObject ? "dict[str, Any]" : "Any", "$", "convert.optional_json($, NAME)"],
  };
}

function duration(scalar, unit, wireType) {
  const [goUnit, perSecond] = { s: ["Second", 1], ms: ["Millisecond", 1e3], us: ["Microsecond", 1e6] }[unit];
  const type = wireType.toLowerCase();
  return {
    isDuration: true,
    ts: scalar.ts,
    go: [
      "time.Duration",
      `time.Duration($) * time.${goUnit}`,
      `convert.DurationIn[${type}](check, NAME, $, time.${goUnit})`,
    ],
    py: ["float", `$ / ${perSecond}`, `convert.duration_in(NAME, $, ${perSecond})`, "Duration"],
  };
}

/** A limit that the server would silently replace with its default if it were out of range. */
function pageSize(max, isText) {
  const wrap = (convert, value) => (isText ? `${convert}(${value})` : value);
  return {
    isPageSize: true,
    ts: ["number", "$", wrap("String", `convert.checkedLimit(NAME, $, ${max})`)],
    go: ["int", "$", wrap("convert.DecimalText", `check.Limit(NAME, $, ${max})`)],
    py: ["int", "$", wrap("str", `convert.whole(NAME, $, 1, ${max})`)],
  };
}

/**
 * Returns the expression, for each language, that checks a value before it is encoded. `allowed` lists the words of a
 * string that has a fixed set of them. Go's compiler and Python's protobuf library already reject most wrong types.
 */
export function checksFor(field, rules, codec, allowed) {
  if (allowed) {
    const list = allowed.map((word) => `"${word}"`).join(", ");
    return {
      ts: `convert.checkedWord(NAME, $, [${list}])`,
      go: `convert.CheckedWord(check, NAME, $, ${list})`,
      py: `convert.one_of(NAME, $, [${list}])`,
    };
  }
  if (codec.isMessage) return { ts: "convert.checkedObject(NAME, $)" };
  if (codec.ts[0] === "string") return { ts: 'convert.checkedType(NAME, $, "string")' };
  if (codec.ts[0] === "boolean") return { ts: 'convert.checkedType(NAME, $, "boolean")' };
  if (codec.ts[0] !== "number" || codec.isPageSize) return {};
  if (field.scalar === ScalarType.DOUBLE) return { ts: "convert.checkedNumber(NAME, $)" };
  // No call takes a negative number, and the server would treat one as "no limit" or "use the default".
  const is32Bits = [ScalarType.INT32, ScalarType.UINT32].includes(field.scalar);
  const range = `0, ${rules.max || (is32Bits ? 2 ** 31 - 1 : Number.MAX_SAFE_INTEGER)}`;
  return {
    ts: `convert.checkedInteger(NAME, $, ${range})`,
    py: codec.isDuration ? undefined : `convert.whole(NAME, $, ${range})`,
  };
}

/** Fills in an expression of a codec. */
export function apply(expression = "$", value, name) {
  return expression.replace(/\$|\bNAME\b/g, (hole) => (hole === "$" ? value : `"${name}"`));
}

/** Returns the literals of a type's words. A digit, such as a low priority, can also be written as a number. */
export function literalsOf(words) {
  return [...words.map((word) => `"${word}"`), ...words.filter((word) => /^\d$/.test(word))];
}
