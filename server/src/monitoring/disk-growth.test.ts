// Tests the disk forecast against a simulated disk, with steady growth, retention, purges and sudden rises.

import { expect, test } from "vitest";
import { DiskGrowth, type DiskMeasurement, dayMs } from "./disk-growth.js";

const stepsPerDay = 720;

/** A disk with one queue, whose jobs expire once an hour. Sizes are in gigabytes. */
class Disk {
  growth = new DiskGrowth();
  keepDays = 7;
  maxBytes = 0;
  finishedBytesMax = 0;
  /** The size of the jobs that have finished in each hour. */
  hours: number[] = [];
  unfinishedBytes = 0;
  private otherBytes = 0;
  private step = 0;

  constructor(private readonly size: number) {}

  /** Lets the disk grow at these daily rates, and returns each forecast in days. With `swing`, days are busier than nights. */
  run(days: number, { finished = 0, unfinished = 0, other = 0, swing = 0 }): number[] {
    return Array.from({ length: Math.ceil(days * stepsPerDay) }, () => {
      if (this.step++ % (stepsPerDay / 24) === 0) this.hours = [0, ...this.hours.slice(0, 24 * this.keepDays)];
      this.hours[0] += (finished * (1 + swing * Math.sin((2 * Math.PI * this.step) / stepsPerDay))) / stepsPerDay;
      this.unfinishedBytes += unfinished / stepsPerDay;
      this.otherBytes += other / stepsPerDay;
      this.growth.observe(this.measure());
      return (this.growth.forecast()?.fullInMs ?? Infinity) / dayMs;
    });
  }

  private measure(): DiskMeasurement {
    const { maxBytes, finishedBytesMax, unfinishedBytes, otherBytes } = this;
    const bytes = this.hours.reduce((sum, hour) => sum + hour);
    const log = (this.step % 7) / 20;
    return {
      atMs: (this.step * dayMs) / stepsPerDay,
      freeBytes: this.size - bytes - unfinishedBytes - otherBytes - log,
      queues: new Map([["q", { bytes, keepMs: this.keepDays * dayMs, maxBytes }]]),
      ...{ finishedBytesMax, unfinishedBytes, otherBytes, overhead: 1 },
    };
  }
}

test.each(["finished", "unfinished", "other"])("steady growth gives the time and the cause (%s)", (cause) => {
  const disk = new Disk(30);
  expect(disk.run(2, { [cause]: 10 }).at(-1)).toBeCloseTo(1, 1);
  expect(disk.growth.forecast()).toMatchObject({ cause, bytesPerDay: expect.closeTo(10) });
});

test("a disk that has room for the retention period is never expected to fill", () => {
  expect(Math.min(...new Disk(75).run(10, { finished: 10 }))).toBe(Infinity);
  const daily = new Disk(90).run(10, { finished: 10, swing: 0.8 });
  expect(Math.min(...daily)).toBeGreaterThan(3);
  expect(Math.min(...daily.slice(stepsPerDay))).toBe(Infinity);
});

test("a rise after the steady state is reported most of a day before the disk is full", () => {
  const disk = new Disk(100);
  disk.run(8, { finished: 10 });
  expect(disk.run(0.25, { finished: 40 }).at(-1)).toBeLessThan(1);
});

test.each([{ keepDays: 2.5 }, { maxBytes: 25 }, { finishedBytesMax: 25 }])("%j ends the warning at once", (remedy) => {
  const disk = new Disk(30);
  disk.run(2, { finished: 10 });
  Object.assign(disk, remedy);
  expect(disk.run(0.001, { finished: 10 })).toEqual([Infinity]);
});

test("a purge only postpones the time", () => {
  const disk = new Disk(30);
  disk.run(2, { finished: 10 });
  disk.hours = [0];
  expect(disk.run(0.01, { finished: 10 }).at(-1)).toBeCloseTo(3, 1);
});

test("catching up with the leader is not growth", () => {
  const disk = new Disk(30);
  disk.run(0.1, {});
  disk.growth.observe(undefined);
  disk.unfinishedBytes = 20;
  expect(Math.min(...disk.run(0.1, {}))).toBe(Infinity);
});
