import { expect, test } from "vitest";
import { recorder } from "../fakes/without-server.js";
import { parseJson } from "../gen/conversions.js";
import { jsonText, parseExactly } from "./json.js";

test.each([
  [{ price: Number.NaN }, 'payload field "price" is NaN'],
  [[Number.POSITIVE_INFINITY], "is Infinity"],
  [{ a: { users: new Map([[1, 2]]) } }, 'field "a.users" is of type Map'],
  [new Set([1]), "payload is of type Set"],
  [{ cause: new Error("no") }, "is of type Error"],
  [{ due: new Date(Number.NaN) }, "an invalid Date"],
  [{ files: [Buffer.from("a")] }, 'field "files.0" is binary data'],
  [{ file: new Uint8Array(1) }, 'field "file" is binary data'],
  [{ id: 1n }, 'field "id" is a bigint'],
  [{ id: () => 1 }, 'field "id" is a function'],
  [{ id: Symbol() }, 'field "id" is a symbol'],
  [{ cause: Object.assign(new Error("no"), { code: 1 }) }, "is of type Error"],
  [{ title: "😀".slice(0, 1) }, 'field "title" contains half of a character'],
  [[1, undefined], "is undefined"],
])("a payload that JSON would change is rejected: %o", async (payload, message) => {
  await expect(recorder().enqueue("q", payload)).rejects.toThrow(message);
});

test.each<object>([
  { uniqueKey: "a\ud83d" },
  { dependsOn: "job_1" },
  { ignoreMissingDependencies: "false" },
  { backoffMaxMs: 0 },
])("an option that would change its meaning is rejected: %j", async (options) => {
  await expect(recorder().enqueue("q", 1, options)).rejects.toThrow(`Invalid ${Object.keys(options)[0]}`);
});

test("a misspelled cost is rejected", async () => {
  await expect(recorder().reportUsage("job_1", { costUSD: 1 } as object)).rejects.toThrow('Did you mean "costUsd"?');
});

test("null, empty objects, absent fields and valid dates pass", () => {
  const value = { a: null, b: {}, c: undefined, d: new Date(0), e: Object.create(null), f: [null], g: "😀\\ud83d" };
  expect(jsonText(value, "payload")).toBe(JSON.stringify(value));
});

test("an integer that would be rounded is an error, and other long numbers are not", () => {
  expect(() => parseExactly('{"a\\"":{"id":-1234567890123456789}}', "payload")).toThrow("integer -1234567890123456789");
  const fine = JSON.stringify(['\\"1234567890123456789', 2 ** 60, 0.1234567890123456, Number.MAX_SAFE_INTEGER]);
  expect(parseExactly(fine, "payload")).toEqual(JSON.parse(fine));
});

test("an integer that would be rounded is found at any position", () => {
  for (const text of ["N", "[123456789012345,N]", '{"a":null,"b":[{"c":"x"},{"c":[N]}]}', '{"__proto__":N}'])
    expect(() => parseExactly(text.replace("N", "9007199254740993"), "payload")).toThrow("integer 9007199254740993");
  expect(() => parseExactly("9".repeat(400), "payload")).toThrow("integer 999");
});

test("a stored job has a bigint where a number would be rounded", () => {
  const text = '{"a\\"":["9007199254740993",9007199254740993,1e21],"b":{"c":-9007199254740995}}';
  expect(parseJson(text)).toEqual({
    'a"': ["9007199254740993", 9007199254740993n, 1e21],
    b: { c: -9007199254740995n },
  });
});
