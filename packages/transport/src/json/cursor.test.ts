import { expect, it, vi } from "vitest";
import { Turn } from "../limits/turn.js";
import { JsonCursor } from "./cursor.js";

const cursor = (text: string): JsonCursor => new JsonCursor(Buffer.from(text));

it.each(['{"a":[1,{"b":"]}"}],"c":"\\\\"}', '"a\\"]"', "-1.5E+3", "null", "[[],[[]]]"])(
  "passes over %s",
  async (text) => {
    const at = cursor(`${text} ,`);
    await at.skip(new Turn());
    expect(at.at).toBe(text.length);
  },
);

it.each(["", "]", ",", '"a', "[", '{"a":', '["\\"]'])("refuses %s", async (text) => {
  await expect(cursor(text).skip(new Turn())).rejects.toThrow("invalid JSON");
});

it.each(['{"a" 1}', '{"a":1,}', "{1:2}", '{"a":1 "b":2}', "[]", '{"a":1'])("has no members in %s", (text) => {
  const at = cursor(text);
  expect(() => {
    for (const _ of at.fields()) at.value(10);
  }).toThrow("invalid JSON");
});

const long = 1_000_000;
it.each([
  ...["[],", "{},", '"a",', "1,", " "].map((item) => `[${item.repeat(long / item.length)}1]`),
  ...['\\"', "\\\\", "a", 'a\\"'].map((part) => `"${part.repeat(long / part.length)}"`),
  "1".repeat(long),
])("offers a pause every few kilobytes of text %#", async (text) => {
  const [at, turn] = [cursor(text), new Turn()];
  const offers = vi.spyOn(turn, "end");
  await at.skip(turn);
  expect(at.at).toBe(text.length);
  expect(offers.mock.calls.length).toBeGreaterThan(long / 20_000);
});

it("counts names and white space between short values", async () => {
  const member = `${" ".repeat(10_000)}"${"a".repeat(10_000)}":1`;
  const [at, turn] = [cursor(`{${Array(50).fill(member).join(",")}}`), new Turn()];
  const offers = vi.spyOn(turn, "end");
  for (const _ of at.fields()) await at.skip(turn);
  expect(offers).toHaveBeenCalledTimes(50);
});

it("refuses names that take long to read", () => {
  for (const name of ["a".repeat(100_000), '\\"'.repeat(50_000)])
    expect(() => cursor(`{"${name}":1}`).fields().next()).toThrow("invalid JSON");
});

it("reads the escapes in names", () => {
  const first = (name: string) => cursor(`{"${name}":1}`).fields().next().value;
  expect(first("\\u0071ueues")).toBe("queues");
  expect(first("\\u0061".repeat(100))).toBe("a".repeat(100));
  expect(() => first("\\x")).toThrow("invalid JSON");
});
