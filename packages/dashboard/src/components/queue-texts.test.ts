import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import { ConditionKind, ConditionSchema } from "@corvo/gen/corvo/v1/condition_pb.js";
import { ExplainReasonCode as Code } from "@corvo/gen/corvo/v1/explain_pb.js";
import { QueueSchema } from "@corvo/gen/corvo/v1/queue_pb.js";
import { expect, it } from "vitest";
import { limitEffect, paceText, queueStatus } from "./queue-texts.js";

const nowMs = Date.parse("2026-01-02T12:00:00Z");
const status = (queue: MessageInitShape<typeof QueueSchema>) => queueStatus(create(QueueSchema, queue), nowMs).text;
const since = (seconds: number) => timestampFromMs(nowMs - seconds * 1000);

it("says in words how a queue does", () => {
  const limit = { code: Code.CONCURRENCY_LIMIT, limit: 50n, current: 50n };
  expect(status({})).toBe("idle");
  expect(status({ waiting: 2n })).toBe("workflows in progress");
  expect(status({ inPerSecond: 2, outPerSecond: 2 })).toBe("healthy");
  expect(status({ active: 3n, pending: 2n, oldestPendingAt: since(1), inPerSecond: 9 })).toBe("healthy");
  expect(status({ pending: 2n, oldestPendingAt: since(90), why: { code: Code.NO_WORKER } })).toBe("no workers");
  // Only the server says that a backlog is growing.
  expect(status({ pending: 900n, oldestPendingAt: since(70), inPerSecond: 121, outPerSecond: 98 })).toMatch(
    /^jobs waiting/,
  );
  expect(status({ pending: 9n, oldestPendingAt: since(40), inPerSecond: 2, outPerSecond: 2, why: limit })).toBe(
    "at concurrency limit (50)",
  );
  expect(status({ paused: true, pending: 1n, why: { code: Code.QUEUE_PAUSED, actor: "ada" } })).toBe("paused by ada");
  expect(status({ held: 37n })).toBe("37 jobs held");
  expect(status({ pending: 6n, oldestPendingAt: since(40) })).toBe("jobs waiting for 40 s");
});

it("never calls a queue healthy that has an alert, or whose jobs are blocked or retrying", () => {
  const queue = create(QueueSchema, { name: "mail", dead: 300n, inPerSecond: 2, outPerSecond: 2 });
  const dying = create(ConditionSchema, { kind: ConditionKind.DYING, area: "queues", subject: "mail", jobs: 300n });
  const found = queueStatus(queue, nowMs, [dying]);
  expect(found).toMatchObject({ text: "300 jobs still dead", needsAttention: true });
  expect(queueStatus({ ...queue, paused: true }, nowMs, [dying]).text).toBe(`paused; ${found.text}`);
  expect(found.rank).toBeGreaterThan(queueStatus({ ...queue, paused: true, pending: 9n }, nowMs).rank);
  expect(queueStatus(queue, nowMs, [{ ...dying, subject: "other" }]).text).toBe("healthy");
  expect(status({ pending: 1n })).toBe("1 job blocked");
  expect(status({ retrying: 4n })).toBe("4 jobs retrying");
});

it("ranks a queue without workers above other problems only if the server reports it", () => {
  const condition = (kind: ConditionKind) => [create(ConditionSchema, { kind, area: "queues", subject: "mail" })];
  const waiting = { name: "mail", pending: 20n, oldestPendingAt: since(90) };
  const unread = create(QueueSchema, { ...waiting, why: { code: Code.NO_WORKER } });
  const { rank } = queueStatus(create(QueueSchema, waiting), nowMs, condition(ConditionKind.DYING));
  expect(queueStatus(unread, nowMs).rank).toBeLessThan(rank);
  expect(queueStatus(unread, nowMs, condition(ConditionKind.NO_WORKER)).rank).toBeGreaterThan(rank);
});

it("tells what another limit on running jobs changes", () => {
  const busy = { active: 50n, maxConcurrency: 50, outPerSecond: 100, inPerSecond: 120, pending: 8000n };
  const effect = (max: number, queue: MessageInitShape<typeof QueueSchema> = busy) =>
    limitEffect(create(QueueSchema, queue), max);
  expect(effect(80)).toBe("About 160 jobs per second instead of 100. The backlog would clear in about 3m 20s.");
  expect(effect(55)).toBe("About 110 jobs per second instead of 100. The backlog would still grow.");
  expect([effect(50), effect(0), effect(80, { ...busy, active: 49n })]).toEqual([undefined, undefined, undefined]);
});

it.each([
  [7.7, 3.8, "catching up by 3.9/s"],
  [3.8, 7.7, "falling behind by 3.9/s"],
  [3.8, 3.9, "keeping up"],
  [0, 0.4, "falling behind by 0.4/s"],
  [0, 0, "keeping up"],
])("compares %d completed with %d enqueued", (completed, enqueued, text) => {
  expect(paceText(completed, enqueued, 1n)).toBe(text);
  expect(paceText(completed, enqueued, 0n)).toBe("no backlog");
});
