import { expect, it } from "vitest";
import { objectOf, pieces, shown, valueText } from "./untrusted.js";

it("writes invisible characters as escapes", () => {
  expect(shown("\u202emoc.knab@ada")).toBe("\\u202emoc.knab@ada");
  expect(shown("a\u200db\u2066\u0000\r\u3164\u{e0041}\ud800")).toBe(
    "a\\u200db\\u2066\\u0000\\u000d\\u3164\\udb40\\udc41\\ud800",
  );
});

it("leaves the texts of people as they are", () => {
  const texts = ["a\tb\r\nc\n", "Vie\u0323\u0302t", "שלום", "می\u200cخواهم", "हिन्दी", "👩🏽\u200d💻 ❤\ufe0f\u200d🔥"];
  expect(texts.map((text) => shown(text))).toEqual(texts);
});

it("limits the marks on a letter, and the length", () => {
  const text = shown(`a${"\u0301\u0316".repeat(60_000)}`);
  expect(text).toMatch(/^a\p{M}{4}\\u0301\\u0316[ -~]+…$/u);
  expect(text).toHaveLength(10_001);
  expect([shown("abc", 3), shown("abcd", 3), shown("ab😀", 3)]).toEqual(["abc", "abc…", "ab…"]);
});

it("splits a long text so that nothing is cut", () => {
  const text = `a${"\u{e0041}".repeat(3000)}${"😀".repeat(3000)}`;
  const all = pieces(text, text.length).map((piece) => shown(piece));
  expect(JSON.parse(`"${all.join("")}"`)).toBe(text);
  expect(pieces("abcd", 3)).toEqual(["abc"]);
});

it("assumes no shape of JSON", () => {
  for (const other of ["", "{", "null", "7", '"abc"', "[{}]"]) expect(objectOf(other)).toBeUndefined();
  const members = Object.values(objectOf('{"a":{"toString":0},"b":[],"c":null,"d":"x"}') ?? {});
  expect(members.map(valueText)).toEqual(["{…}", "[…]", "null", "x"]);
});
