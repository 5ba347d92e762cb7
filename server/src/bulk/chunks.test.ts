import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { BulkChunkCommandReader, encodeBulkChunkDone } from "@corvo/gen/corvo/internal/v1/bulk_fast.js";
import { Verb } from "@corvo/protocol";
import { expect, test } from "vitest";
import type { ArchiveAccess, ReplicaAccess } from "../shards/interfaces.js";
import { Outcome, runChunk } from "./chunks.js";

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
  const replica = { call, engine: { needsArchive: () => undefined } } as unknown as ReplicaAccess;
  const places = Array.from({ length: 20 }, (_, at) => at);
  const seqs = places.map((at) => at + 1);
  const caller = { flags: 0, namespace: "", principal: "" };
  const work = { verb: Verb.CANCEL, more: "", seqs, times: seqs, places, task: 0, block: 0, note: "", caller };
  const outcomes = await runChunk(replica, {} as ArchiveAccess, work);
  expect([...outcomes.values()]).toEqual(Array(20).fill(outcome));
});
