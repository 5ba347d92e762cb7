// Tests that a bulk action resends the jobs that the engine returns, and reads large records a few at a time.

import { fromBinary } from "@bufbuild/protobuf";
import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { BulkChunkCommandReader, encodeBulkChunkDone } from "@corvo/gen/corvo/internal/v1/bulk_fast.js";
import { RetryJobRequestSchema } from "@corvo/gen/corvo/v1/job_pb.js";
import { parseJobId, Verb } from "@corvo/protocol";
import type { FinishedJobs, Replica } from "@corvo/replica";
import type { VisitRecord } from "@corvo/storage";
import { expect, test } from "vitest";
import { type BulkWork, Outcome, runChunk } from "./chunks.js";

function workOn(jobs: number, verb: Verb): BulkWork {
  const places = Array.from({ length: jobs }, (_, at) => at);
  const seqs = places.map((at) => at + 1);
  const caller = { flags: 0, namespace: "", principal: "" };
  return { verb, more: "", seqs, times: seqs, places, task: 0, block: 0, note: "", log: console, caller };
}

test.each([
  [1, Outcome.done],
  [0, Outcome.refused],
])("if each command handles %i of 20 jobs, all get the outcome %i", async (handled, outcome) => {
  const call = async ({ body }: { body: Uint8Array }): Promise<Uint8Array> => {
    const outcomes = new Uint8Array(new BulkChunkCommandReader().read(body).itemsCount);
    const w = new Writer();
    encodeBulkChunkDone(w, { outcomes: outcomes.fill(Outcome.again).fill(Outcome.done, 0, handled) });
    return w.copy();
  };
  const replica = { call, engine: { needsArchive: () => undefined } } as unknown as Replica;
  const outcomes = await runChunk(replica, {} as FinishedJobs, workOn(20, Verb.CANCEL));
  expect([...outcomes.values()]).toEqual(Array(20).fill(outcome));
});

test.each([
  { what: "large", recordBytes: 300_000, dependencies: 0 },
  { what: "with many dependencies", recordBytes: 10, dependencies: 1000 },
])("of finished jobs that are $what, a few are read at a time", async ({ recordBytes, dependencies }) => {
  const others = Array.from({ length: dependencies }, (_, i) => 1000 + i);
  const read: number[] = [];
  const findEach = async (seqs: number[], visit: VisitRecord): Promise<void> => {
    if (seqs[0] === others[0]) return expect(seqs).toEqual(others);
    const place = { segment: 1, offset: 0 };
    const isLast = (seq: number) => visit({ seq, place, bytes: new Uint8Array(recordBytes), isValue: false }) === false;
    read.push(seqs.findIndex(isLast) + 1 || seqs.length);
  };
  const call = async ({ body }: { body: Uint8Array }): Promise<Uint8Array> => {
    const w = new Writer();
    const { itemsCount } = new BulkChunkCommandReader().read(body);
    encodeBulkChunkDone(w, { outcomes: new Uint8Array(itemsCount).fill(Outcome.done) });
    return w.copy();
  };
  const needsArchive = (body: Uint8Array) => parseJobId(fromBinary(RetryJobRequestSchema, body).jobId)!.seq40;
  const engine = { needsArchive, runsAgain: () => true, dependenciesOfRecord: () => others };
  const outcomes = await runChunk({ call, engine } as never, { findEach } as never, workOn(50, Verb.RETRY));
  expect([...outcomes.values()]).toEqual(Array(50).fill(Outcome.done));
  expect(read).toEqual([...Array(12).fill(4), 2]);
});
