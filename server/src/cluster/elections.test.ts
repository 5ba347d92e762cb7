// Tests how leader changes are counted.

import { expect, test } from "vitest";
import { Elections } from "./elections.js";

test("counts other leaders, not the first one or the same again", () => {
  const elections = new Elections();
  elections.seen(0, 0);
  elections.seen(1, 10);
  elections.seen(0, 100);
  elections.seen(1, 150);
  expect(elections).toMatchObject({ count: 0, lastGapMs: 0 });
  elections.seen(0, 200);
  elections.seen(0, 250);
  elections.seen(2, 500);
  expect(elections).toMatchObject({ count: 1, lastGapMs: 300 });
  elections.seen(3, 600);
  expect(elections).toMatchObject({ count: 2, lastGapMs: 0 });
});
