// The order of woken workflows in a backlog that is too long for a transcript, and across a rise of the engine level.

import { fromBinary } from "@bufbuild/protobuf";
import { SignalJobRequestSchema, StepKind, WriteStepsRequestSchema } from "@corvo/gen/corvo/v1/step_pb.js";
import * as pb from "@corvo/gen/corvo/v1/worker_pb.js";
import { Verb } from "@corvo/protocol";
import { expect, test } from "vitest";
import { encode } from "../src/core/tables/bytes.js";
import { Dice } from "./dice.js";
import { Bench } from "./kit.js";

function enqueue(bench: Bench, count: number, group: string): string[] {
  const body = encode(pb.EnqueueRequestSchema, { queue: "q", flow: group ? { group } : undefined });
  const answers = bench.applyAll(Array(count).fill({ verb: Verb.ENQUEUE, body }));
  return answers.map(({ bytes }) => fromBinary(pb.EnqueueResponseSchema, bytes!).jobId);
}

function fetch(bench: Bench, count: number): pb.FetchBatchJob[] {
  const jobs: pb.FetchBatchJob[] = [];
  while (jobs.length < count) {
    const body = encode(pb.FetchBatchRequestSchema, { queues: ["q"], count: Math.min(100, count - jobs.length) });
    const fetched = fromBinary(pb.FetchBatchResponseSchema, bench.apply({ verb: Verb.FETCH_BATCH, body }).bytes!).jobs;
    expect(fetched).not.toEqual([]);
    jobs.push(...fetched);
  }
  return jobs;
}

/** Lets each job wait for the signal `go`. */
function suspend(bench: Bench, jobs: pb.FetchBatchJob[], name: string): void {
  for (const { jobId, fence, stepsCursor: cursor } of jobs) {
    const start = [{ name, kind: StepKind.WAIT, wait: { signals: ["go"] } }];
    const body = encode(WriteStepsRequestSchema, { updates: [{ jobId, fence, cursor, start, suspend: {} }] });
    bench.apply({ verb: Verb.WRITE_STEPS, body });
  }
}

function wake(bench: Bench, ids: string[]): void {
  for (const jobId of ids)
    bench.apply({ verb: Verb.SIGNAL, body: encode(SignalJobRequestSchema, { jobId, name: "go" }) });
}

const idsOf = (jobs: pb.FetchBatchJob[]): string[] => jobs.map(({ jobId }) => jobId);

const queues = [
  { kind: "a plain queue", group: "" },
  { kind: "a group", group: "acme" },
];

test.each(queues)(
  "in $kind, workflows that wake up in any order start in that of their creation",
  async ({ group }) => {
    const bench = new Bench();
    const ids = enqueue(bench, 1500, group);
    suspend(bench, fetch(bench, 1200), "first");
    const dice = new Dice(1);
    const drawn = ids.slice(0, 1200).map((id) => ({ id, lot: dice.below(1e6) }));
    const shuffled = drawn.sort((a, b) => a.lot - b.lot).map(({ id }) => id);
    wake(bench, shuffled.slice(0, 700));
    bench.engine = await bench.restored();
    wake(bench, shuffled.slice(700));
    bench.engine.checkInvariants();
    expect(idsOf(fetch(bench, 1500))).toEqual(ids);
  },
);

test.each(queues)("in $kind, workflows that woke up at engine level 1 go on after the level has risen", ({ group }) => {
  const bench = new Bench();
  bench.level = 1;
  const [a, b, c, d, e] = enqueue(bench, 5, group);
  suspend(bench, fetch(bench, 3), "first");
  wake(bench, [c, a]);
  expect(idsOf(fetch(bench, 1))).toEqual([d]);
  bench.level = 2;
  wake(bench, [b]);
  bench.engine.checkInvariants();
  // The tree stores the places of its jobs, so those that are in it already keep theirs.
  expect(idsOf(fetch(bench, 4))).toEqual(group ? [b, e, c, a] : [a, b, c, e]);
  bench.engine.checkInvariants();
});
