import { expect, it } from "vitest";
import { valueAt } from "./json-value.js";

it("finds a value in a document, with all its digits", () => {
  const json = String.raw`{"a":{"id":9007199254740993,"n":-1.50e+3},"say":"\"7\" 8","list":[true,null]}`;
  const found = {
    "a.id": "9007199254740993",
    "a.n": "-1.50e+3",
    say: '"7" 8',
    a: "{…}",
    list: "[…]",
    "list.1": "null",
    "say.length": undefined,
    constructor: undefined,
  };
  for (const [path, value] of Object.entries(found)) expect(valueAt(json, path.split("."))).toBe(value);
  expect([valueAt("", ["a"]), valueAt(`{"a":"${"x".repeat(70_000)}"}`, ["a"])]).toEqual([undefined, "too large"]);
});
