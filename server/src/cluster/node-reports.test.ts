import { tmpdir } from "node:os";
import { create } from "@bufbuild/protobuf";
import { PeerReportSchema } from "@corvo/gen/corvo/internal/v1/peer_pb.js";
import { expect, it } from "vitest";
import { NodeReports } from "./node-reports.js";

it("knows what a member has reported, how fast it applies entries, and how wrong its clock is", () => {
  const reports = new NodeReports(tmpdir());
  expect(reports.of(2)).toEqual({});
  for (let second = 0; second <= 60; second++) {
    const nowMs = 1_000_000 + second * 1000;
    const report = {
      appliedIndex: BigInt(second * 50),
      diskFreeBytes: 5n,
      diskBytes: 9n,
      wallTimeMs: BigInt(nowMs - 70),
    };
    reports.heard(2, create(PeerReportSchema, report), nowMs);
  }
  expect(reports.of(2)).toMatchObject({ appliedIndex: 3000n, diskFreeBytes: 5n, diskBytes: 9n, clockOffsetMs: -70n });
  expect(reports.of(2).entriesPerSecond).toBeCloseTo(50, 0);
});

it("knows the round trip to a member from its answers, without the time that it held them", async () => {
  const [one, two] = [new NodeReports(tmpdir(), 1), new NodeReports(tmpdir(), 2)];
  const say = (from: NodeReports) => create(PeerReportSchema, from.own(1, Date.now()));
  for (let turn = 0; turn < 3; turn++) {
    two.heard(1, say(one), Date.now());
    await new Promise((resolve) => setTimeout(resolve, 20));
    one.heard(2, say(two), Date.now());
  }
  const { roundTripUs } = one.of(2);
  expect(roundTripUs).toBeGreaterThan(0n);
  expect(roundTripUs).toBeLessThan(15_000n);
  two.backupMs = 5000;
  one.heard(2, say(two), Date.now());
  expect(one.lastBackupMs).toBe(5000);
});

it("tells the others within which time 99 of 100 syncs of its log ended", () => {
  const [one, two] = [new NodeReports(tmpdir(), 1), new NodeReports(tmpdir(), 2)];
  expect(two.ofSelf(1, Date.now()).syncP99Us).toBe(0n);
  for (const ms of [...Array(98).fill(1), 20, 900]) two.syncTimes.add(ms, performance.now());
  one.heard(2, create(PeerReportSchema, two.own(1, Date.now())), Date.now());
  // Buckets are a tenth wide.
  expect(one.of(2).syncP99Us).toBeGreaterThanOrEqual(20_000n);
  expect(one.of(2).syncP99Us).toBeLessThanOrEqual(22_000n);
});

it("measures its own disk", async () => {
  const reports = new NodeReports(tmpdir());
  reports.ofSelf(1, Date.now());
  await expect.poll(() => reports.ofSelf(1, Date.now()).diskBytes).toBeGreaterThan(0n);
});
