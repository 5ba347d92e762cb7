import * as fc from "fast-check";
import { expect, it } from "vitest";
import { checkProperty } from "../test/property.js";
import { queueScopeFault, readGlob, readQueueScope, scopeWithin } from "./queue-scope.js";

/** The definition: slow, but short enough to be obviously correct. */
function matches(pattern: string, text: string): boolean {
  if (pattern === "") return text === "";
  if (pattern[0] !== "*") return text !== "" && text[0] === pattern[0] && matches(pattern.slice(1), text.slice(1));
  return Array.from({ length: text.length + 1 }, (_, i) => i).some((i) => matches(pattern.slice(1), text.slice(i)));
}

const pattern = fc.string({ unit: fc.constantFrom("a", "b", ".", "*"), maxLength: 8 });
const name = fc.string({ unit: fc.constantFrom("a", "b", "."), maxLength: 10 });

it("`*` stands for any text, everything else for itself", async () => {
  await checkProperty(fc.property(pattern, name, (one, text) => readGlob(one)(text) === matches(one, text)));
});

it("a scope is within another only if its queues are", async () => {
  await checkProperty(
    fc.property(pattern, pattern, name, (inner, outer, text) => {
      if (outer !== "" && inner !== "" && scopeWithin(inner, outer) && matches(inner, text))
        expect(matches(outer, text)).toBe(true);
    }),
  );
});

// A match that backtracks would not end within the lifetime of the machine.
it("a pattern with many stars is matched without backtracking", () => {
  expect(readGlob(`${"*a".repeat(100)}*b`)("a".repeat(255))).toBe(false);
});

it("limits the work of matching a scope", () => {
  const scope = (pattern: string, count: number): string => Array(count).fill(pattern).join();
  for (const good of [scope("a", 100), scope("a*b", 25), scope("*a*", 4)])
    expect(queueScopeFault(good)).toBeUndefined();
  expect(queueScopeFault(scope("a*b", 26))).toMatch(/25 patterns that contain/);
  expect(queueScopeFault("*a*a*a*,*a*a*")).toMatch(/4 parts between/);
});

it.each(["*", "c*", "*.0", "corvo.overflow.0"])(
  "the scope %s has no overflow queue, which takes the jobs of other scopes",
  (scope) => {
    expect(readQueueScope(scope)?.("corvo.overflow.0")).toBe(false);
  },
);

it("a scope that names an overflow queue is refused, and an existing one stays within wider ones", () => {
  expect(queueScopeFault("a,corvo.overflow.*")).toContain("overflow");
  expect(scopeWithin("a,corvo.overflow.*", "*")).toBe(true);
});
