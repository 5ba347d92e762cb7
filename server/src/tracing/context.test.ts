// Tests the parsing and formatting of W3C trace contexts.

import { expect, it } from "vitest";
import { contextOf, traceparent } from "./context.js";

const valid = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";

it("parses and formats a trace context", () => {
  expect(traceparent(contextOf(valid)!)).toBe(valid);
  expect(contextOf(`f0${valid.slice(2, -2)}0a`)).toMatchObject({ traceFlags: 10, isRemote: true });
});

it("rejects what the W3C specification does not allow", () => {
  const zeroIds = [32, 16].map((length) => valid.replace(new RegExp(`-\\w{${length}}-`), `-${"0".repeat(length)}-`));
  const changed = [...valid].flatMap((_, at) =>
    ["", "g", "A", "é", "\n", "00"].map((letters) => valid.slice(0, at) + letters + valid.slice(at + 1)),
  );
  expect([`ff${valid.slice(2)}`, `${valid}\n`, ...zeroIds, ...changed].filter(contextOf)).toEqual([]);
});
