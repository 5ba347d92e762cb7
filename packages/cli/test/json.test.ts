import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  elements,
  encodeObject,
  guessJson,
  indentJson,
  jsonMistake,
  objectFields,
  RawJson,
  unescapeHtmlCharacters,
} from "../src/text/json.js";

function mistake(text: string): string {
  const found = jsonMistake(text);
  return found ? `${found.offset}: ${found.reason}` : "none";
}

test("says what is wrong and where, also when Node's error has no position", () => {
  expect(mistake('{to: "x"}')).toBe("1: expected property name or '}'");
  expect(mistake('{"to" "x"}')).toBe("6: expected ':' after property name");
  expect(mistake('{"a": 1 "b": 2}')).toBe("8: expected ',' or '}' after property value");
  expect(mistake('{"a": 1,}')).toBe("8: expected double-quoted property name");
  expect(mistake("[1 2]")).toBe("3: expected ',' or ']' after array element");
  expect(mistake("[1,]")).toBe("3: unexpected character");
  expect(mistake("{'a': 1}")).toBe("1: expected property name or '}'");
  expect(mistake("['a']")).toBe("1: unexpected character");
  expect(mistake('"abc')).toBe("4: unterminated string");
  expect(mistake('"a\nb"')).toBe("2: bad control character in string literal");
  expect(mistake('"a\\x"')).toBe("3: bad escaped character");
  expect(mistake('"\\u12"')).toBe("5: bad Unicode escape");
  expect(mistake("01")).toBe("1: unexpected number");
  expect(mistake("1.")).toBe("2: unterminated fractional number");
  expect(mistake("NaN")).toBe("0: unexpected character");
  expect(mistake("x at position 7")).toBe("0: unexpected character");
  expect(mistake("truely")).toBe("4: unexpected non-whitespace character after JSON");
  expect(mistake("")).toBe("0: unexpected end");
  expect(mistake('{"a":')).toBe("5: unexpected end");
  expect(mistake('{"a": 1')).toBe("7: expected ',' or '}' after property value");
  expect(mistake("{")).toBe("1: expected property name or '}'");
  expect(mistake("1 2")).toBe("2: unexpected non-whitespace character after JSON");
  expect(mistake("[".repeat(128) + "]".repeat(128))).toBe("none");
  expect(mistake("[".repeat(129) + "]".repeat(129))).toBe("128: expected at most 128 levels");
});

test("cuts members and elements as they were written, and indents without touching scalars", async () => {
  await fc.assert(
    fc.property(fc.dictionary(fc.string(), fc.jsonValue()), (value) => {
      const text = JSON.stringify(value);
      const cut = objectFields(text) ?? new Map();
      expect([...cut.keys()].sort()).toEqual(Object.keys(JSON.parse(text)).sort());
      for (const [key, slice] of cut) expect(JSON.parse(slice)).toEqual(JSON.parse(text)[key]);
      expect(JSON.parse(indentJson(text))).toEqual(JSON.parse(text));
      expect(indentJson(text)).toBe(JSON.stringify(JSON.parse(text), undefined, 2));
    }),
  );
  expect(elements("[1.0, [2], {}]")).toEqual(["1.0", "[2]", "{}"]);
  expect(elements("[]")).toEqual([]);
  expect(objectFields("[]")).toBeUndefined();
  expect(elements("{}")).toBeUndefined();
  expect(indentJson('{"a":1.0,"b":18446744073709551615,"c":[ ],"d":{}}')).toBe(
    '{\n  "a": 1.0,\n  "b": 18446744073709551615,\n  "c": [],\n  "d": {}\n}',
  );
});

test("keeps the order of keys, repeated keys and __proto__", () => {
  const text = '{"b":{"2":1,"1":1,"1":2},"0":"\\u00e9","__proto__":[]}';
  expect([...objectFields(text)!]).toEqual([
    ["b", '{"2":1,"1":1,"1":2}'],
    ["0", '"\\u00e9"'],
    ["__proto__", "[]"],
  ]);
  expect(indentJson(text).replace(/\s/g, "")).toBe(text);
});

test("cuts very deep values and very long strings, but not invalid JSON", () => {
  const values = ["[".repeat(100_000) + "]".repeat(100_000), `"${"\\n".repeat(10_000_000)}"`];
  expect(elements(`[${values.join(",")}]`)?.map((text) => text.length)).toEqual(values.map((text) => text.length));
  expect(() => elements("[1, 2")).toThrow(SyntaxError);
});

test("builds requests with slices as they are", () => {
  expect(encodeObject({ queue: "q", payload: new RawJson('{"n":1.0}'), priority: undefined, max: null })).toBe(
    '{"queue":"q","payload":{"n":1.0},"max":null}',
  );
});

test("guesses what was meant", () => {
  expect(guessJson('{to: "x"}')).toBe('{"to": "x"}');
  expect(guessJson("{'a': 1, 'b': True,}")).toBe('{"a": 1, "b": true}');
  expect(guessJson("{to:ada@example.com}")).toBe('{"to":"ada@example.com"}');
  expect(guessJson("]")).toBeUndefined();
});

test("shows escaped angle brackets as they were", () => {
  expect(unescapeHtmlCharacters('"\\u003cb\\u003e \\u0026 \\\\u003c"')).toBe('"<b> & \\\\u003c"');
});

test("encodes objects with raw JSON at any depth", () => {
  expect(
    encodeObject({
      a: new RawJson("1.0"),
      b: undefined,
      c: { d: new RawJson("2.50"), e: undefined },
      f: [new RawJson("3.0"), "x"],
      g: null,
    }),
  ).toBe('{"a":1.0,"c":{"d":2.50},"f":[3.0,"x"],"g":null}');
});
