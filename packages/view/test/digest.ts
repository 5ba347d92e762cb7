// Lets tests compare two search indexes.

import { createHash } from "node:crypto";
import { type Db, fact } from "../src/schema.js";

/**
 * Hashes the whole search index, independently of the order of writes. Two views at the same log index have the same
 * hash.
 */
export function viewDigest(db: Db): string {
  const hash = createHash("sha256");
  hash.update(String(fact(db, "index")));
  for (const sql of [
    "SELECT * FROM queues ORDER BY serial",
    "SELECT * FROM jobs ORDER BY seq",
    "SELECT * FROM tags ORDER BY pair, seq",
  ]) {
    for (const row of db.prepare(sql).raw().iterate()) hash.update(JSON.stringify(row));
    hash.update("\n");
  }
  return hash.digest("hex");
}
