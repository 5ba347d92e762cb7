// Makes the kinds of a held job's holds searchable. The column `hold_kinds` lists them as JSON, in the order of the holds.

import { fromBinary } from "@bufbuild/protobuf";
import { HoldListSchema } from "@corvo/gen/corvo/internal/v1/job_pb.js";
import { HoldKind } from "@corvo/gen/corvo/v1/hold_pb.js";
import type { Condition } from "./jq.js";

/** Converts an encoded `HoldList` to the text of the column. */
export function holdKindsText(encoded: Uint8Array): string {
  const kinds = fromBinary(HoldListSchema, encoded).holds.map(({ kind }) => HoldKind[kind].toLowerCase());
  return JSON.stringify([...new Set(kinds)]);
}

export function holdCondition(kinds: readonly string[], firstOnly = false): Condition {
  const among = `IN (${kinds.map(() => "?").join(", ")})`;
  return {
    sql: firstOnly
      ? `j.hold_kinds ->> 0 ${among}`
      : `EXISTS (SELECT 1 FROM json_each(j.hold_kinds) WHERE value ${among})`,
    values: [...kinds],
  };
}
