import { afterEach, beforeAll, describe, test } from "vitest";
import { Reader } from "./reader.js";
import type { GuideSection } from "./row.js";
import { firstLine } from "./rows/usage-server.js";

/** Upper limit for one line on a busy machine. */
const timeout = 120_000;

/** One test per line. */
export function typeLines(sections: readonly GuideSection[]): void {
  let reader: Reader;
  beforeAll(async () => {
    reader = await Reader.begin(firstLine);
  });
  afterEach(() => reader.endLine());
  for (const { title, lines } of sections) {
    describe(title, () => {
      for (const { text, check } of lines)
        test(text, { timeout }, async () => {
          await check(reader, text);
        });
    });
  }
}
