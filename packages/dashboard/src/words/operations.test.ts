import { create } from "@bufbuild/protobuf";
import { BulkTaskSchema } from "@corvo/gen/corvo/v1/bulk_pb.js";
import { expect, it } from "vitest";
import { resultText } from "./operations.js";

it("says why an operation has left jobs out", () => {
  const result = (skipped: Record<string, bigint>) => resultText(create(BulkTaskSchema, { affected: 299n, skipped }));
  expect(result({})).toBe("299 done");
  expect(result({ wrong_state: 1n, not_found: 2n })).toBe(
    "299 done, 1 left out (already in another state), 2 left out (not found)",
  );
});
