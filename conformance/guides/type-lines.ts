import { afterEach, beforeAll, describe, test } from "vitest";
import { Reader } from "./reader.js";
import type { GuideSection } from "./row.js";
import { firstLine } from "./rows/usage-server.js";

/** Defines one test for each line. With `realTime`, the main server follows the system's clock. */
export function typeLines(sections: readonly GuideSection[], { realTime = false } = {}): void {
  let reader: Reader;
  beforeAll(async () => {
    reader = await Reader.begin(firstLine, realTime);
  });
  afterEach(() => reader.endLine());
  for (const { title, lines } of sections) {
    describe(title, () => {
      for (const { text, check } of lines)
        test(text, async () => {
          await check(reader, text);
        });
    });
  }
}
