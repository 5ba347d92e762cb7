import { readFileSync } from "node:fs";
import { expect } from "vitest";
import type { GuideLine } from "./row.js";

const goTests = "sdks/go/client/client_test.go";

/**
 * A line of a guide's Go programs. The Go SDK's tests contain these programs and run them, so this only checks that
 * the named tests use every exported name in the line.
 */
export function goLine(text: string, says: string, ...tests: string[]): GuideLine {
  const check = async (): Promise<void> => {
    const functions = readFileSync(new URL(`../../${goTests}`, import.meta.url), "utf8").split(/^func /m);
    const source = tests.map((test) => functions.find((each) => each.startsWith(`${test}(`))).join("");
    for (const [name] of text.matchAll(/\b[A-Z]\w+/g)) expect(source).toMatch(new RegExp(`\\.${name}\\b`));
  };
  return { text, says, check, note: `run by ${tests.join(" and ")} in \`${goTests}\`` };
}
