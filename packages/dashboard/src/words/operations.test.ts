import { create } from "@bufbuild/protobuf";
import { BulkTaskSchema } from "@corvo/gen/corvo/v1/bulk_pb.js";
import { expect, it } from "vitest";
import { resultText } from "./operations.js";

it("says why an operation has left jobs out", () => {
  const result = (skipped: Record<string, bigint>) => resultText(create(BulkTaskSchema, { affected: 299n, skipped }));
  expect(result({})).toBe("299 changed");
  expect(result({ wrong_state: 1n, not_found: 2n })).toBe(
    "299 changed, 1 skipped (in a state that does not allow it, or changed in the meantime), 2 skipped (not found)",
  );
});

it("a deletion says that workflows are a reason for skipping jobs", () => {
  expect(resultText(create(BulkTaskSchema, { action: "delete", skipped: { wrong_state: 2n } }))).toBe(
    "0 changed, 2 skipped (part of an unfinished workflow, or changed in the meantime)",
  );
});
