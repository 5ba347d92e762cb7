import { expect, it } from "vitest";
import { JsonCursor } from "./json-cursor.js";
import { Turn } from "./turn.js";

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
    for (const _ of at.members()) at.value(() => at.at + 1, 10);
  }).toThrow("invalid JSON");
});

it.each(["[]", "{}", '"a",', "1,"])("lets others have their turn in a long list of %s", async (item) => {
  const separator = item.endsWith(",") ? "" : ",";
  const text = `[${(item + separator).repeat(8_000_000 / (item + separator).length)}1]`;
  expect(await turnsDuringSkip(text)).toBeGreaterThan(3);
});

it("lets others have their turn in a long string of escaped quotes", async () => {
  expect(await turnsDuringSkip(`"${'\\"'.repeat(4_000_000)}"`)).toBeGreaterThan(3);
});

it("refuses names and numbers that take long to read", async () => {
  for (const name of ["a".repeat(100_000), '\\"'.repeat(20_000)])
    expect(() => cursor(`{"${name}":1}`).members().next()).toThrow("invalid JSON");
  await expect(cursor(`[${"1".repeat(100_000)}]`).skip(new Turn())).rejects.toThrow("invalid JSON");
});

async function turnsDuringSkip(text: string): Promise<number> {
  const at = cursor(text);
  let turns = 0;
  let over = false;
  const count = (): void => {
    turns++;
    if (!over) setImmediate(count);
  };
  count();
  await at.skip(new Turn());
  over = true;
  expect(at.at).toBe(text.length);
  return turns;
}
