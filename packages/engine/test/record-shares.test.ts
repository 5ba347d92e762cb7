// One namespace that makes many records does not take those of another one.
import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeSetBudgetRequest } from "@corvo/gen/corvo/v1/budget_fast.js";
import { encodeMoveJobRequest } from "@corvo/gen/corvo/v1/job_fast.js";
import { FailureKind } from "@corvo/gen/corvo/v1/job_pb.js";
import * as worker from "@corvo/gen/corvo/v1/worker_fast.js";
import { errorCause, Verb } from "@corvo/protocol";
import { expect, test } from "vitest";
import { Bench } from "./kit.js";

class Tenant {
  constructor(
    private readonly bench: Bench,
    private readonly namespace: string,
  ) {}

  apply<R>(verb: Verb, encode: (w: Writer, request: R) => void, request: R): Uint8Array {
    const w = new Writer();
    encode(w, request);
    const { bytes, refusal } = this.bench.apply({ verb, namespace: this.namespace, body: w.copy() });
    if (bytes === undefined) throw new Error(refusal?.message);
    return bytes;
  }

  /** Adds a job and leases it. */
  leased(): string {
    this.apply(Verb.ENQUEUE, worker.encodeEnqueueRequest, { queue: "q", maxRetries: 1 });
    const r = new worker.FetchResponseReader().read(
      this.apply(Verb.FETCH, worker.encodeFetchRequest, { queues: ["q"] }),
    );
    return Buffer.from(r.buf.subarray(r.jobIdStart, r.jobIdEnd)).toString();
  }

  fail(error: string): void {
    this.apply(Verb.FAIL, worker.encodeFailRequest, { jobId: this.leased(), error });
  }

  report(jobId: string, model: string, costUsd: number): void {
    this.apply(Verb.HEARTBEAT, worker.encodeHeartbeatRequest, { jobs: { [jobId]: { usage: { model, costUsd } } } });
  }
}

function tenants() {
  const bench = new Bench({ usageRowsMax: 2000, errorGroupsMax: 1000 });
  const [acme, evil, plain] = ["acme", "evil", ""].map((name) => new Tenant(bench, name));
  return { bench, acme, evil, plain };
}

/** Without digits, which do not count in the text of an error. */
const word = (n: number): string => n.toString(10).replace(/\d/g, (digit) => "ghijklmnop"[Number(digit)]);

test("a namespace loses only its own groups of errors", () => {
  const { bench, acme, evil } = tenants();
  acme.fail("card declined");
  for (let i = 0; i < 1000; i++) evil.fail(word(i));
  acme.fail("no funds");
  const idsOf = (queue: string) => bench.engine.errorGroups(20_000, (name) => name === queue).map(({ id }) => id);
  const idOf = (queue: string, error: string) =>
    errorCause(queue, { kind: FailureKind.HANDLER, error, step: "", errorType: "" });
  expect(idsOf("acme::q")).toEqual([idOf("acme::q", "no funds"), idOf("acme::q", "card declined")]);
  expect(idsOf("evil::q")).toHaveLength(500);
  expect(idsOf("evil::q")).toContain(idOf("evil::q", word(999)));
});

test("the usage of a namespace stays its own when its part of the ledger is full", () => {
  const { bench, acme, evil } = tenants();
  const jobId = evil.leased();
  for (let i = 0; i < 1000; i++) evil.report(jobId, `m${i}`, 0.001);
  evil.report(jobId, "late", 900);
  acme.report(acme.leased(), "own", 50);
  const large = bench.engine.usageSince(0).filter(({ costNanos }) => costNanos >= 1e9);
  expect(large.map(({ queue, model }) => [queue, model])).toEqual([
    ["evil::corvo.overflow.usage", ""],
    ["acme::q", "own"],
  ]);
});

test("the queue `acme::` of default does not charge the budgets of acme", () => {
  const { acme, plain } = tenants();
  acme.apply(Verb.SET_BUDGET, encodeSetBudgetRequest, { scope: "global", dailyUsd: 10, onExceed: "reject" });
  const jobId = plain.leased();
  plain.apply(Verb.MOVE, encodeMoveJobRequest, { jobId, queue: "acme::" });
  plain.report(jobId, "m", 100);
  expect(acme.leased()).toMatch(/^job_/);
});

test("a namespace that comes when the others have all groups of errors still keeps its own", () => {
  const { bench, acme } = tenants();
  for (let n = 0; n < 101; n++) for (let i = 0; i < 10; i++) new Tenant(bench, `t${n}`).fail(word(i));
  for (const error of ["one", "other", "one"]) acme.fail(error);
  expect(
    bench.engine
      .errorGroups(9, (name) => name === "acme::q")
      .map(({ failures }) => failures)
      .sort(),
  ).toEqual([1, 2]);
});
