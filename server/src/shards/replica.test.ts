import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeAckBatchRequest } from "@corvo/gen/corvo/v1/worker_fast.js";
import { ManualClock, type Refusal, Verb } from "@corvo/protocol";
import { internalCommand, notLeader, outcomeUnknown, type Reply } from "@corvo/replica";
import { expect, test } from "vitest";
import { IdempotencyKeys } from "./idempotency-keys.js";
import { ShardedReplica } from "./replica.js";

test.each([
  ["nobody has executed anything", [notLeader(), notLeader()], "NOT_LEADER"],
  ["one shard may have executed its part", [notLeader(), outcomeUnknown()], "OUTCOME_UNKNOWN"],
  ["one shard has executed its part", [undefined, notLeader()], "OUTCOME_UNKNOWN"],
])("a divided request is refused: %s", async (_, refusals: (Refusal | undefined)[], reason) => {
  const parts = refusals.map((refusal) => ({
    counters: {},
    engine: { hasBudgets: false },
    submit: (_command: unknown, reply: Reply) =>
      refusal === undefined ? reply.answer(new Uint8Array(0), 0) : reply.refused(refusal),
  }));
  const engine = { hadForeignJobs: false, shardOfLive: () => undefined };
  const clock = new ManualClock();
  const keys = new IdempotencyKeys(parts as never, [], clock);
  const replica = new ShardedReplica(
    parts.map((replica) => ({ replica })) as never,
    engine as never,
    {} as never,
    [],
    keys,
    clock,
  );
  const w = new Writer(256);
  encodeAckBatchRequest(w, { items: [0, 1].map((seq) => ({ jobId: `job_18ea0fd52f904a40000000000${seq}` })) });
  expect(await replica.call(internalCommand(Verb.ACK_BATCH, w.copy()))).toMatchObject({ reason });
});
