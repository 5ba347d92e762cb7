import { fromBinary } from "@bufbuild/protobuf";
import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeAckRequest, encodeEnqueueRequest, encodeFetchRequest } from "@corvo/gen/corvo/v1/worker_fast.js";
import { EnqueueResponseSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { Verb } from "@corvo/protocol";
import { expect, test } from "vitest";
import { Bench } from "./kit.js";

const w = new Writer();
function bytes(write: () => void): Uint8Array {
  w.reset();
  write();
  return w.copy();
}

test("the texts of live jobs fill their place: that is told with room to spare, and what is there can be worked off", async () => {
  const bench = new Bench({ textSegmentsMax: 16 });
  const tagsJson = JSON.stringify({ filler: "x".repeat(250_000) }); // A large payload would not stay in memory.
  const add = (): string => {
    const { bytes: answer } = bench.apply({
      verb: Verb.ENQUEUE,
      body: bytes(() => encodeEnqueueRequest(w, { queue: "q", tagsJson })),
    });
    return fromBinary(EnqueueResponseSchema, answer!).jobId;
  };
  const ids: string[] = [];
  while (bench.engine.freeTextBytes > 0) ids.push(add());
  expect(ids.length).toBeGreaterThan(60);
  // Commands in flight when memory ran out, and results of all running jobs.
  for (let i = 0; i < 10; i++) ids.push(add());
  for (const _ of ids)
    expect(bench.apply({ verb: Verb.FETCH, body: bytes(() => encodeFetchRequest(w, { queues: ["q"] })) }).granted).toBe(
      1,
    );
  expect((await bench.restored()).freeTextBytes).toBeLessThanOrEqual(0);
  for (const jobId of ids) {
    const resultJson = JSON.stringify("r".repeat(100_000));
    expect(
      bench.apply({ verb: Verb.ACK, body: bytes(() => encodeAckRequest(w, { jobId, resultJson })) }).refusal,
    ).toBeUndefined();
  }
  expect(bench.engine.freeTextBytes).toBeGreaterThan(0);
  bench.engine.checkInvariants();
});
