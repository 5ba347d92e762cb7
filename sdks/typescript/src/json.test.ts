import { expect, test } from "vitest";
import { jsonText, parseExactly } from "./json.js";
import { recorder } from "./without-server.js";

test.each([
  [{ price: Number.NaN }, 'payload field "price" is NaN'],
  [[Number.POSITIVE_INFINITY], "is Infinity"],
  [{ a: { users: new Map([[1, 2]]) } }, 'field "users" is of type Map'],
  [new Set([1]), "payload is of type Set"],
  [{ cause: new Error("no") }, "is of type Error"],
  [{ due: new Date(Number.NaN) }, "an invalid Date"],
  [[1, undefined], "is undefined"],
])("a payload that JSON would change is rejected: %o", async (payload, message) => {
  await expect(recorder().enqueue("q", payload)).rejects.toThrow(message);
});

test("null, empty objects, absent fields and valid dates pass", () => {
  const value = { a: null, b: {}, c: undefined, d: new Date(0), e: Object.create(null), f: [null] };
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
