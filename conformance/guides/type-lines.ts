import { afterEach, beforeAll, describe, test } from "vitest";
import { Reader } from "./reader.js";
import type { GuideSection } from "./row.js";
import { firstLine } from "./rows/usage-server.js";

/** Only so that a line that hangs ends. One compiles the Go SDK, which takes minutes on a new, busy machine. */
const timeout = 600_000;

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
