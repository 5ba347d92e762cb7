import { HoldKindSchema } from "@corvo/gen/corvo/v1/hold_pb.js";
import { expect, test } from "vitest";
import { whereFilter } from "./where.js";

test.each(["constructor", "toString"])("%s is the name of a tag like any other, and of no condition", (name) => {
  expect(whereFilter(`tag.${name}:a`, 0)).toEqual({ tags: { [name]: "a" } });
  expect(() => whereFilter(`tag.${name}:a tag.${name}:b`, 0)).toThrow("two conditions");
  expect(() => whereFilter(`queue:mail ${name}:a`, 0)).toThrow(`unknown search field "${name}"`);
});

test("the tag __proto__ is rejected, as the server rejects it", () => {
  expect(() => whereFilter("state:dead tag.__proto__:a", 0)).toThrow("you cannot filter jobs by tag.__proto__");
});

test("a * in quotes is a part of the name of a queue", () => {
  expect(whereFilter("queue:pay*", 0)).toEqual({ queue_prefix: "pay" });
  for (const queue of ["*", "pay*", "a*b"]) expect(whereFilter(`queue:"${queue}"`, 0)).toEqual({ queue });
});

test("a query can name every kind of hold, and can exclude suspended jobs", () => {
  const kinds = HoldKindSchema.values.slice(1).map(({ localName }) => localName.toLowerCase());
  expect(whereFilter(`hold:${kinds} state:parked`, 0)).toEqual({ hold_kind: kinds, state: ["parked"] });
  for (const query of ['hold:""', "hold:question,"]) expect(() => whereFilter(query, 0)).toThrow(/empty|unknown/);
});

test("the conditions on waiting steps keep a pattern's asterisk, and reject an unknown kind", () => {
  expect(whereFilter("step:translate/* waiting_for:child,race waiting>1h", 7_200_000)).toEqual({
    waiting_step: "translate/*",
    waiting_for: ["child", "race"],
    waiting_since_before: "1970-01-01T01:00:00.000Z",
  });
  expect(() => whereFilter("waiting_for:singal", 0)).toThrow('unknown kind of wait "singal"');
});

test("a time means the same instant in every zone, whenever the query runs", () => {
  expect(whereFilter("created>2026-05-01T09:30+05:30 started<2026-05-01T09:30:15.5Z", 123)).toEqual({
    created_after: "2026-05-01T04:00:00.000Z",
    started_before: "2026-05-01T09:30:15.500Z",
  });
});

test.each([
  ["created>2026-05-01T09:30", "needs a time zone", "created>2026-05-01T09:30Z"],
  ["created<2026-05-01", "needs a time zone", "created<2026-05-01T00:00Z"],
  ["created>2026-02-30T09:30Z", "is not a time", "for example"],
  ["created>0000-01-01T00:00Z", "out of range", ""],
  ["age>99999999999d", "out of range", ""],
  ["completed>1h", "is not a time", "for example"],
  ["created:2026-05-01T09:30Z", "needs the operator", "created>="],
  ["age<1h created>2026-05-01T09:30Z", "two conditions", "remove"],
  ["payload.to~ada", "needs the operator", "payload~"],
  ["payload.a..b:1", "is not a path", "payload.user.id"],
])("%s is refused", (query, message, hint) => {
  const refusal = { message: expect.stringContaining(message), hint: expect.stringContaining(hint) };
  expect(() => whereFilter(query, 0)).toThrow(expect.objectContaining(refusal));
});
