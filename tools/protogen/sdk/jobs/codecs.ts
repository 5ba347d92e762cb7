// How the SDKs check and convert each kind of job option. An option differs from an argument of a generated call in two
// ways. It is checked against the limits in the proto, because a definition or the outbox has no server to ask. And a
// duration is rounded up, because programs compute it.

import { ScalarType } from "@bufbuild/protobuf";
import type { Codec, Value } from "./types.ts";

const longestMs = 366 * 86_400_000;
const units: Record<string, { ms: number; suffix: string; word: string; go: string }> = {
  s: { ms: 1000, suffix: "_seconds", word: "seconds", go: "time.Second" },
  ms: { ms: 1, suffix: "_ms", word: "ms", go: "time.Millisecond" },
  us: { ms: 0.001, suffix: "_us", word: "microseconds", go: "time.Microsecond" },
};

/** The messages whose options are written by hand, because they are combined with those of a job's definition. */
export const handWrittenCodecs: Record<string, Codec> = {
  Flow: {
    isMessage: true,
    ts: ["FlowOptions", "decodeFlowOptions($)", "encodeFlow($)"],
    go: ["Flow", "decodeFlow($)"],
    py: ["Flow", "decode_flow($)", "encode_flow($)", "Flow | Callable[[In], Flow | None]"],
    notes: { py: "You can also pass a function that returns the flow for a payload." },
  },
};

const isDurationText = ({ format }: Value) => format === "DURATION" || format === "SHORT_DURATION";

/** Returns what the name of a duration ends with in TypeScript, which has no type for durations. */
export function unitSuffix(value: Value): string {
  return isDurationText(value) ? "_ms" : (units[value.rules.unit]?.suffix ?? "");
}

export function optionCodec(value: Value): Codec {
  const { field, codec } = value;
  if (field.fieldKind === "map") throw new Error(`${field} cannot be a map. Use JSON text or a list of messages.`);
  if (field.message?.name === "Timestamp") return { ...codec, goChecks: ["validTime(NAME, $)"] };
  if (field.message) return handWrittenCodecs[field.message.name] ?? message(codec);
  if (field.enum) return enumeration(value);
  if (value.conversion === "DELAY") return delay;
  if (value.conversion === "LONGEST_BACKOFF") return longestBackoff;
  if (isDurationText(value)) return durationText(value.format === "DURATION" ? longestMs : 3_600_000);
  if (codec.isDuration) return duration(value);
  if (field.name === "tags_json") return tags(json(codec));
  if (codec.isJson) return json(codec);
  if (value.conversion !== "UNSPECIFIED" || codec.go[0] === "time.Time" || codec.go[0] === "time.Duration")
    throw new Error(`Job options have no codec for ${field}. Add it to tools/protogen/sdk/jobs/codecs.ts.`);
  if (field.scalar === ScalarType.STRING) return value.allowed ? words(value, value.allowed) : text(value);
  if (field.scalar === ScalarType.BOOL)
    return { ...codec, ts: ["boolean", "$", 'convert.checkedType(NAME, $, "boolean")'] };
  return field.scalar === ScalarType.BYTES ? codec : number(value);
}

/** TypeScript has a separate type for the options of a definition, and Go has the method `Defaults`. */
function tags(codec: Codec): Codec {
  const [type, decode, encode, input] = codec.py;
  return {
    ...codec,
    py: [type, decode, encode, `${input} | Callable[[In], ${input} | None]`],
    notes: { py: "You can also pass a function that returns the tags for a payload." },
  };
}

function message(codec: Codec): Codec {
  const [type, decode, encode = ""] = codec.ts;
  return { ...codec, ts: [type, decode, encode.replace("$", "convert.checkedObject(NAME, $)")] };
}

function enumeration({ field, codec }: Value): Codec {
  const [type, decode, encode = ""] = codec.py;
  const values = field.enum?.values.filter((one) => one.number > 0) ?? [];
  const list = quoted(values.map(({ localName }) => localName.toLowerCase()));
  return { ...codec, py: [type, decode, encode.replace("$", `convert.one_of(NAME, $, [${list}])`)] };
}

function text({ rules, sdk, shape, codec }: Value): Codec {
  const most = (shape === "list" ? rules.items : rules)?.maxLength || 2 ** 31 - 1;
  const note = `It must have 1 to ${most.toLocaleString("en-US")} bytes.`;
  const check = sdk.rejectsZero ? ["checkedKey", "checkKey", "key"] : ["checkedText", "atMost", "short"];
  return {
    ...codec,
    ts: ["string", "$", `convert.${check[0]}($, NAME)`],
    go: ["string"],
    goChecks: [`${check[1]}(NAME, $, ${most})`],
    py: ["str", "$", `convert.${check[2]}(NAME, $, ${most})`],
    notes: sdk.rejectsZero && rules.maxLength > 0 ? { ts: note, go: note, py: note } : {},
  };
}

function words({ codec }: Value, allowed: string[]): Codec {
  const list = quoted(allowed);
  return {
    ...codec,
    ts: [codec.ts[0], codec.ts[1], `convert.checkedWord(NAME, $, [${list}])`],
    go: [codec.go[0], codec.go[1], `string(convert.CheckedWord(check, NAME, $, ${list}))`],
    py: [codec.py[0], codec.py[1], `convert.one_of(NAME, $, [${list}])`],
  };
}

function number({ field, rules, sdk, codec }: Value): Codec {
  const type = ScalarType[field.scalar as ScalarType].toLowerCase();
  // The server would treat a negative number as "no limit" or "use the default".
  const least = rules.min || (sdk.rejectsZero ? 1 : 0);
  const most = rules.max || (type.endsWith("32") ? 2 ** 31 - 1 : Number.MAX_SAFE_INTEGER);
  const goChecks = [`between(NAME, $, ${least}, ${most})`];
  if (type === "double") return { ...codec, ts: ["number", "$", "convert.checkedNumber(NAME, $)"], goChecks };
  return {
    ts: ["number", codec.ts[1], asWireNumber(codec, `convert.checkedInteger(NAME, $, ${least}, ${most})`)],
    go: ["int", "int($)", `${type}($)`],
    goChecks,
    py: ["int", "$", `convert.whole(NAME, $, ${least}, ${most})`],
  };
}

function json(codec: Codec): Codec {
  if (!codec.isObject)
    return {
      ...codec,
      ts: ["unknown", "convert.parseJson($)", codec.ts[2]],
      py: ["Any", "convert.parsed($)", codec.py[2]],
    };
  return {
    ...codec,
    ts: [codec.ts[0], `convert.parseJson($) as ${codec.ts[0]}`, codec.ts[2]],
    go: [codec.go[0], codec.go[1], codec.go[2], "map[string]any"],
    py: [codec.py[0], "convert.parsed($)", "convert.object_json($, NAME)", "Mapping[str, Any]"],
  };
}

function duration({ field, rules, sdk, codec }: Value): Codec {
  const unit = units[rules.unit];
  const type = ScalarType[field.scalar as ScalarType].toLowerCase();
  const most = rules.max || Math.min(longestMs / unit.ms, type.endsWith("32") ? 2 ** 31 - 1 : Number.POSITIVE_INFINITY);
  const ts = sdk.rejectsZero ? "convert.timeAllowed(NAME, $)" : "$";
  const py = sdk.rejectsZero ? "convert.time_allowed(NAME, $)" : "$";
  return {
    isDuration: true,
    ts: ["number", codec.ts[1], asWireNumber(codec, `convert.checkedDuration(NAME, ${ts}, ${most}, "${unit.word}")`)],
    go: codec.go,
    goChecks: [...(sdk.rejectsZero ? ["timeAllowed(NAME, $)"] : []), `spanUpTo(NAME, $, ${most}*${unit.go})`],
    py: [
      "float",
      codec.py[1],
      `convert.duration_in(NAME, ${py}, ${1000 / unit.ms}, ${(most * unit.ms) / 1000})`,
      "Duration",
    ],
  };
}

/** A duration that is sent as text, such as `5s`. Unlike a number, it can be 0 without counting as unset. */
function durationText(mostMs: number): Codec {
  return {
    isDuration: true,
    ts: ["number", "parseDurationMs($)", `convert.checkedDuration(NAME, $, ${mostMs}, "ms") + "ms"`],
    go: ["time.Duration", "convert.ParseDuration($)", "durationText($)"],
    goChecks: [`spanUpTo(NAME, $, ${mostMs}*time.Millisecond)`],
    py: [
      "float",
      "convert.parse_duration($)",
      `str(convert.duration_in(NAME, $, 1000, ${mostMs / 1000})) + "ms"`,
      "Duration",
    ],
  };
}

const longestBackoff: Codec = {
  ...durationText(longestMs),
  ts: ["number", "parseDurationMs($) || Number.POSITIVE_INFINITY", "convert.longestBackoff(NAME, $)"],
  py: ["float", 'convert.parse_duration($) or float("inf")', "convert.longest_backoff(NAME, $)", "Duration"],
  notes: { ts: "Use `Infinity` for no limit.", go: "Use 0 for no limit.", py: "Use `math.inf` for no limit." },
};

const delay: Codec = {
  isDuration: true,
  ts: ["number", "Number($)", "BigInt(convert.remainingMs(NAME, $))"],
  go: ["time.Duration", "time.Duration($) * time.Millisecond", "core.Milliseconds(max($, 0))"],
  goChecks: ["span(NAME, max($, 0))"],
  py: ["float", "$ / 1000", "convert.millis(NAME, convert.remaining(NAME, $))", "Duration"],
};

/** Wraps an expression in the conversion that a 64-bit field needs in TypeScript. */
const asWireNumber = ({ ts }: Codec, expression: string) => (ts[2] ? `BigInt(${expression})` : expression);

const quoted = (list: string[]) => list.map((word) => `"${word}"`).join(", ");
