import { expect, test } from "vitest";
import { findOffsets } from "./offsets.ts";

test("offsets and shared readers are found", () => {
  const lines = [
    "  if (r.uniqueKeyEnd > 0) return;",
    "  const { queueStart } = request;",
    "  const isNew = change.checkpointJsonEnd !== 0;",
    "  const bytes = r.buf.subarray(r.start, r.end);",
    "  const { buf, start, end } = readStep(step);",
    "const request = new EnqueueRequestReader();",
    "  const { ending } = readDocument(s, row);",
  ];
  expect(findOffsets(lines.join("\n"))).toEqual([1, 2, 3, 4, 5, 6, 7]);
});

test("accessors, local readers, comments and similar names are allowed", () => {
  const lines = [
    "  const { queue, uniqueKeyBytes } = s.job(row).request;",
    "  const request = new EnqueueRequestReader().read(bytes);",
    "  if (mayStart) wakeToEnd(run); // It ignores queueStart.",
  ];
  expect(findOffsets(lines.join("\n"))).toEqual([]);
});
