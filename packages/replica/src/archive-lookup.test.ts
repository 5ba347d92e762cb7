// Tests that finished dependencies are read from the archive in one search, without keeping their records in memory.

import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeArchivedJob } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import type { VisitRecord } from "@corvo/storage";
import { expect, it, vi } from "vitest";
import { finishedFacts } from "./archive-lookup.js";

it("dependencies are read in one search, and their facts keep no record in memory", async () => {
  const place = { segment: 1, offset: 0 };
  const findEach = vi.fn(async (_: readonly number[], visit: VisitRecord) => {
    for (const seq of [1, 3]) {
      const w = new Writer();
      encodeArchivedJob(w, { seq, createdMs: 10 * seq, queue: "mail", request: new Uint8Array(10_000) });
      visit({ seq, place, bytes: Buffer.from(w.copy()), isValue: false });
    }
  });
  const facts = await finishedFacts({ findEach }, [3, 2, 1]);
  expect(facts).toMatchObject([{ seq: 3, createdMs: 30, ...place }, { seq: 2 }, { seq: 1, createdMs: 10 }]);
  expect([findEach.mock.calls.length, (facts[0].queue as Uint8Array).buffer.byteLength]).toEqual([1, 4]);
});
