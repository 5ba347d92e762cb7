import { encodeMoveJobRequest } from "@corvo/gen/corvo/v1/job_fast.js";
import { encodeAckRequest, encodeHeartbeatRequest } from "@corvo/gen/corvo/v1/worker_fast.js";
import { Verb } from "@corvo/protocol";
import { expect, test } from "vitest";
import { JobState } from "../src/index.js";
import { body, here, Pair, there } from "./shard-pair.js";

/** Active jobs that move to another shard. */

function leasedAndSent(more = {}) {
  const pair = new Pair();
  pair.enqueue({ queue: here, retryBaseDelayMs: 1, ...more });
  const { jobId, fence } = pair.fetch(here)!;
  pair.shards[0].nowMs += 2000;
  expect(pair.run(here, Verb.MOVE, body(encodeMoveJobRequest, { jobId, queue: there })).refusal).toBeUndefined();
  const ack = (queue: string, claim: object) =>
    pair.run(queue, Verb.ACK, body(encodeAckRequest, { jobId, ...claim })).refusal?.reason;
  const stateAfter = (ms: number) => {
    pair.shards[1].nowMs += ms;
    pair.run(there, Verb.TICK, new Uint8Array(0));
    return pair.shards[1].job(jobId)?.state;
  };
  return { pair, jobId, fence, ack, stateAfter };
}

test("only the new shard takes the ack, and only that of the job's worker", () => {
  const { pair, jobId, fence, ack } = leasedAndSent();
  expect(pair.shards[0].engine.hadForeignJobs).toBe(true);
  expect([ack(here, { fence }), ack(there, { fence })]).toEqual(["WRONG_STATE", "WRONG_STATE"]);
  pair.deliver();
  expect(pair.shards[1].job(jobId)).toMatchObject({ state: JobState.active, fence, workerId: "w", hostname: "h" });
  expect([pair.fetch(there), ack(here, { fence })]).toEqual([undefined, "WRONG_STATE"]);
  expect([ack(there, { fence: fence + 1 }), ack(there, { workerId: "v" })]).toEqual(["STALE_FENCE", "STALE_FENCE"]);
  expect(ack(there, { workerId: "w", attempt: 1 })).toBeUndefined();
});

test.each([
  ["lease", {}, 58_000, "lease expired"],
  ["iteration", { agent: { maxIterations: 3, iterationTimeout: "5s" } }, 3000, "iteration_timeout"],
])("the %s lasts as long as was left, whatever the clock of the new shard says", (_, more, leftMs, error) => {
  const { pair, jobId, fence, ack, stateAfter } = leasedAndSent(more);
  pair.shards[1].nowMs += 100_000;
  pair.deliver();
  expect(stateAfter(leftMs - 10)).toBe(JobState.active);
  expect(stateAfter(20)).not.toBe(JobState.active);
  expect(JSON.stringify(pair.shards[1].job(jobId)!.failures)).toContain(error);
  expect(stateAfter(60_000)).toBe(JobState.pending);
  expect(pair.fetch(there)!.fence).toBeGreaterThan(fence);
  expect(ack(there, { fence })).toBe("STALE_FENCE");
});

test("leases with the same fence and end expire in the same order after a restart", async () => {
  const pair = new Pair();
  const target = pair.shards[1];
  target.keepLog = true;
  for (const queue of [there, here]) pair.enqueue({ queue, maxRetries: 1 });
  const [own, moved] = [pair.fetch(there)!, pair.fetch(here)!];
  expect(moved.fence).toBe(own.fence);
  pair.run(here, Verb.MOVE, body(encodeMoveJobRequest, { jobId: moved.jobId, queue: there }));
  pair.deliver();
  target.nowMs += 1000;
  pair.run(there, Verb.HEARTBEAT, body(encodeHeartbeatRequest, { jobs: { [moved.jobId]: {}, [own.jobId]: {} } }));
  target.nowMs += 100_000;
  pair.run(there, Verb.TICK, new Uint8Array(0));
  expect([own, moved].map(({ jobId }) => target.job(jobId)?.state)).toEqual([JobState.dead, JobState.dead]);
  expect(await target.differsAfterRestart()).toBeUndefined();
});
