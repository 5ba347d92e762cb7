// Tests what a node reports about itself, and what it derives from the reports of the others.

import { tmpdir } from "node:os";
import { create } from "@bufbuild/protobuf";
import { PeerReportSchema } from "@corvo/gen/corvo/internal/v1/peer_pb.js";
import { ManualClock } from "@corvo/protocol";
import { expect, it } from "vitest";
import { NodeReports } from "./node-reports.js";

const clock = new ManualClock();

it("knows what a member has reported, how fast it applies entries, and how wrong its clock is", () => {
  const reports = new NodeReports(tmpdir(), clock);
  expect(reports.of(2)).toEqual({});
  for (let second = 0; second <= 60; second++) {
    const nowMs = 1_000_000 + second * 1000;
    const report = {
      appliedIndex: BigInt(second * 50),
      diskFreeBytes: 5n,
      diskForecast: { cause: "other" },
      diskBytes: 9n,
      copiedBytes: 2n,
      copyTotalBytes: 7n,
      wallTimeMs: BigInt(nowMs - 70),
    };
    reports.observe(2, create(PeerReportSchema, report), nowMs);
  }
  expect(reports.of(2).diskForecast?.cause).toBe("other");
  expect(reports.of(2)).toMatchObject({ appliedIndex: 3000n, diskFreeBytes: 5n, diskBytes: 9n, clockOffsetMs: -70n });
  expect(reports.of(2)).toMatchObject({ copiedBytes: 2n, copyTotalBytes: 7n });
  expect(reports.of(2).entriesPerSecond).toBeCloseTo(50, 0);
});

it("knows the round trip to a member from its answers, without the time that it held them", () => {
  const [one, two] = [new NodeReports(tmpdir(), clock, 1), new NodeReports(tmpdir(), clock, 2)];
  const say = (from: NodeReports) => create(PeerReportSchema, from.own(1, clock.nowMs()));
  for (let turn = 0; turn < 3; turn++) {
    const question = say(one);
    clock.advance(1);
    two.observe(1, question, clock.nowMs());
    clock.advance(20);
    const response = say(two);
    clock.advance(2);
    one.observe(2, response, clock.nowMs());
  }
  expect(one.of(2).roundTripUs).toBe(3000n);
  two.backupMs = 5000;
  one.observe(2, say(two), clock.nowMs());
  expect(one.backupMs).toBe(5000);
  two.backupMs = clock.nowMs() + 60_000; // This node's clock is wrong.
  clock.advance(1);
  one.observe(2, say(two), clock.nowMs());
  expect(one.backupMs).toBe(5000);
});

it("tells the others within which time 99 of 100 syncs of its log ended", () => {
  const [one, two] = [new NodeReports(tmpdir(), clock, 1), new NodeReports(tmpdir(), clock, 2)];
  expect(two.ofSelf(1, clock.nowMs()).syncP99Us).toBe(0n);
  for (const ms of [...Array(98).fill(1), 20, 900]) two.syncTimes.add(ms, clock.monotonicMs());
  one.observe(2, create(PeerReportSchema, two.own(1, clock.nowMs())), clock.nowMs());
  // The histogram's buckets are 10 % wide.
  expect(one.of(2).syncP99Us).toBeGreaterThanOrEqual(20_000n);
  expect(one.of(2).syncP99Us).toBeLessThanOrEqual(22_000n);
});

it("measures its own disk", async () => {
  const reports = new NodeReports(tmpdir(), clock);
  reports.ofSelf(1, clock.nowMs());
  await expect.poll(() => reports.ofSelf(1, clock.nowMs()).diskBytes).toBeGreaterThan(0n);
});

it("knows the lags that a leader has reported", () => {
  const reports = new NodeReports(tmpdir(), clock);
  reports.observe(2, create(PeerReportSchema, { lags: { "node-3": 40n } }), clock.nowMs());
  expect([reports.lagsFrom(2), reports.lagsFrom(0)]).toEqual([new Map([["node-3", 40]]), new Map()]);
});
