// Circuit breakers in long outages and with bad jobs, on a virtual clock. The transcripts `limit-breaker*.txt` show the
// single rules.

import { LimitKeyState, LimitService } from "@corvo/gen/corvo/v1/limit_pb.js";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { expect, test } from "vitest";
import { Flow, type Job } from "./flow-bench.js";

const limits = LimitService.method;
const minuteMs = 60_000;
const callMs = 200;

interface Call {
  atMs: number;
  jobId: string;
  customer: string;
  n: number;
}

/** A pool of workers whose jobs call a provider. A call takes `callMs`, and its outcome is decided when it ends. */
class Pool extends Flow {
  readonly calls: Call[] = [];
  readonly completed: Call[] = [];
  readonly dead: Call[] = [];
  running: Call[] = [];
  fails = (_call: Call): boolean => false;

  constructor(
    private readonly slots: number,
    breaker = true,
  ) {
    super();
    this.call(limits.putLimit, { name: "crm", queues: ["q"], breaker });
  }

  /** Ends the running calls, and starts new ones. An idle pool sleeps until the next timer, but not beyond `endMs`. */
  step(endMs = Infinity): void {
    const nextMs = this.nowMs + callMs;
    this.nowMs = this.running.length > 0 ? nextMs : Math.max(nextMs, Math.min(this.engine.nextTimerMs(), endMs));
    for (const call of this.running) {
      const { jobId } = call;
      if (!this.fails(call)) {
        this.ack([call]);
        this.completed.push(call);
      } else if (this.call(WorkerService.method.fail, { jobId, error: "refused" }).status === "dead")
        this.dead.push(call);
    }
    this.start();
  }

  start(): void {
    this.settle();
    this.running = this.fetch(this.slots).map(({ jobId, payloadJson }) => ({
      atMs: this.nowMs,
      jobId,
      ...JSON.parse(payloadJson),
    }));
    this.calls.push(...this.running);
  }

  runFor(ms: number): void {
    for (const endMs = this.nowMs + ms; this.nowMs < endMs;) this.step(endMs);
  }

  stateOf(key: string): LimitKeyState {
    return this.read(limits.listLimitKeys, { name: "crm", key }).keys[0].state;
  }
}

const jobOf = (customer: string, n: number, priority = ""): Job => ({
  queue: "q",
  priority,
  payloadJson: JSON.stringify({ customer, n }),
  flow: { limits: [{ name: "crm", key: customer }] },
});
const isOfAcme = ({ customer }: Call): boolean => customer === "acme";

/** Lets acme be down for ten minutes with this many jobs, while each of 99 other customers gets a job every ten seconds. */
async function tenMinutes(pool: Pool, jobs: number) {
  pool.fails = isOfAcme;
  pool.add(jobs, (n) => jobOf("acme", n));
  pool.start();
  const wereRunning = pool.running.length;
  const waitsMs: number[] = [];
  for (let round = 0; round < 60; round++) {
    pool.step(0);
    const addedMs = pool.nowMs;
    const ids = new Set(pool.add(99, (i) => jobOf(`customer ${i}`, round)));
    pool.step(0);
    pool.runFor(10_000 - 2 * callMs);
    waitsMs.push(...pool.calls.filter(({ jobId }) => ids.has(jobId)).map(({ atMs }) => atMs - addedMs));
    if (round === 30) pool.engine = await pool.restored();
  }
  return { wereRunning, waitsMs };
}

test("without a breaker, an outage of ten minutes kills every job of its customer", async () => {
  const pool = new Pool(100, false);
  await tenMinutes(pool, 100);
  expect(pool.dead).toHaveLength(100);
});

test("with a breaker, it kills none, delays no other customer, and the provider gets only probes", async () => {
  const pool = new Pool(100);
  const startMs = pool.nowMs;
  const { wereRunning, waitsMs } = await tenMinutes(pool, 10_000);
  expect(pool.dead).toEqual([]);
  expect([waitsMs.length, Math.max(...waitsMs)]).toEqual([60 * 99, callMs]);
  const probes = pool.calls.filter(isOfAcme).slice(wereRunning);
  const seconds = probes.map(({ atMs }) => Math.floor((atMs - startMs) / 1000));
  expect(seconds).toEqual([5, 15, 35, 75, 135, 195, 255, 315, 375, 435, 495, 555]);
  expect(pool.stateOf("acme")).toBe(LimitKeyState.TRIPPED);

  pool.fails = () => false;
  const backMs = pool.nowMs;
  pool.runFor(2 * minuteMs);
  const after = pool.completed.filter(isOfAcme);
  expect(after).toHaveLength(10_000);
  expect(after[0].atMs - backMs).toBeLessThanOrEqual(minuteMs);
  const atOnce = [...Map.groupBy(after, ({ atMs }) => atMs).values()].map((calls) => calls.length);
  expect(atOnce.slice(0, 9)).toEqual([1, 2, 4, 8, 16, 32, 64, 100, 100]);
  expect(pool.stateOf("acme")).toBe(LimitKeyState.OPEN);
  pool.engine.checkInvariants();
});

test("one worker makes five calls before the key trips", () => {
  const pool = new Pool(1);
  pool.fails = () => true;
  pool.add(100, (n) => jobOf("acme", n));
  pool.start();
  pool.runFor(5_000);
  expect([pool.calls.length, pool.stateOf("acme")]).toEqual([5, LimitKeyState.TRIPPED]);
});

/** Returns a pool whose provider has been down for three minutes. */
function inOutage(jobs: number, slots: number): Pool {
  const pool = new Pool(slots);
  pool.fails = () => true;
  pool.add(jobs, (n) => jobOf("acme", n));
  pool.start();
  pool.runFor(3 * minuteMs);
  return pool;
}

test.each([
  { jobs: 20, slots: 20, outagesAfter: [1] },
  { jobs: 20, slots: 20, outagesAfter: [2, 4, 6] },
  { jobs: 20, slots: 20, outagesAfter: [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15] },
  { jobs: 300, slots: 100, outagesAfter: [225] },
])("none of $jobs jobs dies if the provider is down again after $outagesAfter of them", async (flaps) => {
  const pool = inOutage(flaps.jobs, flaps.slots);
  for (const completed of flaps.outagesAfter) {
    pool.fails = () => pool.completed.length >= completed;
    pool.runFor(3 * minuteMs);
    pool.engine = await pool.restored();
  }
  pool.fails = () => false;
  pool.runFor(120 * minuteMs);
  expect([pool.dead.length, pool.completed.length]).toEqual([0, flaps.jobs]);
  expect(pool.read(limits.listLimitKeys, { name: "crm" }).keys).toEqual([]);
  pool.engine.checkInvariants();
});

function expectAllToComplete(pool: Pool, jobs: number): void {
  pool.runFor(3 * minuteMs);
  expect(pool.stateOf("acme")).toBe(LimitKeyState.TRIPPED);
  pool.fails = () => false;
  pool.runFor(2 * minuteMs);
  expect([pool.dead.length, pool.completed.length]).toEqual([0, jobs]);
}

test("a breaker that is added in an outage saves the jobs that are on their last attempt", () => {
  const pool = new Pool(20, false);
  pool.fails = () => true;
  pool.add(20, (n) => jobOf("acme", n));
  pool.start();
  while (pool.calls.length < 60) pool.step();
  pool.call(limits.putLimit, { name: "crm", queues: ["q"], breaker: true });
  expectAllToComplete(pool, 20);
});

test("it also saves the first of them, whose next try comes after the failures of the others", () => {
  const pool = new Pool(20, false);
  pool.fails = () => true;
  for (let n = 0; n < 8; n++) {
    pool.add(1, () => jobOf("acme", n));
    pool.start();
    pool.runFor(1000);
  }
  pool.runFor(6500);
  pool.call(limits.putLimit, { name: "crm", queues: ["q"], breaker: true });
  expectAllToComplete(pool, 8);
});

test("a key that is reset too early trips again, however often that happens", () => {
  const pool = inOutage(20, 20);
  for (let resets = 0; resets < 10; resets++) {
    pool.call(limits.resetLimitKey, { name: "crm", key: "acme" });
    pool.start();
    pool.runFor(minuteMs);
  }
  expectAllToComplete(pool, 20);
});

test("two bad jobs that remain after an outage die, and do not trip the key again", () => {
  const pool = inOutage(20, 20);
  pool.fails = ({ n }) => n >= 18;
  pool.runFor(5 * minuteMs);
  expect([pool.dead.length, pool.completed.length]).toEqual([2, 18]);
});

test("one new job that gets through does not make the waiting ones look bad", () => {
  const pool = inOutage(20, 20);
  pool.add(1, () => jobOf("acme", -1));
  pool.fails = ({ n }) => n >= 0;
  pool.runFor(3 * minuteMs);
  expectAllToComplete(pool, 21);
});

test("a bad job each minute does not keep the waiting ones from probing", () => {
  const pool = inOutage(20, 20);
  pool.fails = ({ n }) => n < 0;
  for (let minutes = 0; minutes < 4; minutes++) {
    pool.add(1, () => jobOf("acme", -1));
    pool.runFor(minuteMs);
  }
  expect(pool.completed).toHaveLength(20);
});

test("a customer's outage does not trip a breaker that all customers share", () => {
  const pool = new Pool(20);
  pool.call(limits.putLimit, { name: "all", queues: ["q"], breaker: true });
  const withBoth = (key: string, n: number): Job => ({
    ...jobOf(key, n),
    flow: { limits: [{ name: "all" }, { name: "crm", key }] },
  });
  pool.fails = isOfAcme;
  pool.add(100, (n) => withBoth("acme", n));
  pool.start();
  pool.runFor(1000);
  pool.add(20, (n) => withBoth("other", n));
  pool.start();
  pool.runFor(1000);
  expect(pool.completed).toHaveLength(20);
});

test("bad jobs die after a day, although other jobs keep ending outages", () => {
  const pool = new Pool(10);
  const tried = new Set<string>();
  pool.fails = ({ n, jobId }) => n < 0 || tried.size < tried.add(jobId).size;
  pool.add(5, () => jobOf("acme", -1));
  for (let hours = 0; hours < 25; hours++) {
    pool.add(1, () => jobOf("acme", hours));
    pool.start();
    pool.runFor(60 * minuteMs);
  }
  expect(pool.dead.map(({ n }) => n)).toEqual([-1, -1, -1, -1, -1]);
});

test("a key stays tripped while the provider asks its jobs to wait for hours", () => {
  const pool = new Pool(20);
  pool.add(20, (n) => jobOf("acme", n));
  for (const { jobId } of pool.fetch(20))
    pool.call(WorkerService.method.fail, { jobId, error: "refused", retryAfterMs: 7_200_000n });
  pool.runFor(90 * minuteMs);
  expect(pool.stateOf("acme")).toBe(LimitKeyState.TRIPPED);
});

test("a key stays tripped while its jobs wait for hours without a worker", () => {
  const pool = inOutage(20, 20);
  pool.nowMs += 120 * minuteMs;
  pool.start();
  pool.runFor(5 * minuteMs);
  expect(pool.dead).toHaveLength(0);
  expect(pool.stateOf("acme")).toBe(LimitKeyState.TRIPPED);
});

const badJobs: [string, (n: number) => boolean, priority: string][] = [
  ["one job in five", (n) => n % 5 === 0, ""],
  ["the first ten jobs", (n) => n < 10, ""],
  ["the first ten jobs, which have a higher priority,", (n) => n < 10, "critical"],
];

for (const slots of [1, 7, 100])
  test.each(badJobs)(`%s of a healthy key can fail for good with ${slots} at a time`, (_, isBad, priority) => {
    const pool = new Pool(slots);
    pool.fails = ({ n }) => isBad(n);
    const numbers = Array.from({ length: 500 }, (_, n) => n);
    pool.add(numbers.length, (n) => jobOf("acme", n, isBad(n) ? priority : ""));
    pool.start();
    pool.runFor(10 * minuteMs);
    const numbersOf = (calls: Call[]) => calls.map(({ n }) => n).sort((a, b) => a - b);
    expect(numbersOf(pool.completed)).toEqual(numbers.filter((n) => !isBad(n)));
    expect(numbersOf(pool.dead)).toEqual(numbers.filter(isBad));
  });

test("a key that has only bad jobs gives up after a day", () => {
  const pool = new Pool(3);
  pool.fails = () => true;
  pool.add(10, (n) => jobOf("acme", n));
  pool.start();
  pool.runFor(24 * 60 * minuteMs);
  expect(pool.dead).toEqual([]);
  pool.runFor(31 * minuteMs);
  expect(pool.dead).toHaveLength(10);
});
