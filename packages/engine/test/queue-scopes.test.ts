import { fromBinary } from "@bufbuild/protobuf";
import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeCreateBatchRequest, encodeSealBatchRequest } from "@corvo/gen/corvo/v1/batch_fast.js";
import { CreateBatchResponseSchema } from "@corvo/gen/corvo/v1/batch_pb.js";
import { encodePauseScheduleRequest, encodePutScheduleRequest } from "@corvo/gen/corvo/v1/schedule_fast.js";
import { type EnqueueRequestInit, encodeEnqueueRequest } from "@corvo/gen/corvo/v1/worker_fast.js";
import { EnqueueResponseSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { Verb } from "@corvo/protocol";
import { expect, test } from "vitest";
import { type Answer, Bench } from "./kit.js";

/** A key of the namespace `acme`. */
class Key {
  constructor(
    readonly bench: Bench,
    readonly queueScope = "",
  ) {}
  apply<R>(verb: Verb, encode: (w: Writer, request: R) => void, request: R): Answer {
    const w = new Writer();
    encode(w, request);
    return this.bench.apply({ verb, namespace: "acme", queueScope: this.queueScope, body: w.copy() });
  }
  /** The status, or the reason of the refusal. */
  enqueue(job: EnqueueRequestInit): string {
    const { bytes, refusal } = this.apply(Verb.ENQUEUE, encodeEnqueueRequest, job);
    return refusal?.reason ?? fromBinary(EnqueueResponseSchema, bytes!).status;
  }
  put(name: string, job: EnqueueRequestInit): string {
    const { refusal } = this.apply(Verb.PUT_SCHEDULE, encodePutScheduleRequest, { name, cron: "@every 1h", job });
    return refusal === undefined ? "done" : `${refusal.reason} ${refusal.field}`;
  }
  batch(callbackQueue: string): string {
    const { bytes } = this.apply(Verb.CREATE_BATCH, encodeCreateBatchRequest, { callbackQueue });
    return fromBinary(CreateBatchResponseSchema, bytes!).batchId;
  }
  schedules(afterSerial = 0): string[] {
    const reads = this.bench.engine.reads({ flags: 0, namespace: "acme", queueScope: this.queueScope });
    return reads.schedules(afterSerial, 100).found.map(({ name }) => name);
  }
}

function keys() {
  const bench = new Bench();
  return { bench, all: new Key(bench), mail: new Key(bench, "mail*") };
}

const chainOf = (...queues: string[]) => ({ steps: queues.map((queue) => ({ queue })) });

test("a page of large schedules ends early, also if it hides them, and the next ones have the rest", () => {
  const { bench, all } = keys();
  const chain = chainOf(...Array(1000).fill("a"));
  for (let i = 0; i < 30; i++) all.put(`s${i}`, { queue: "a", chain });
  for (const [queueScope, lengths] of [
    ["", [21, 9]],
    ["mail*", [0, 0]],
  ] as const) {
    const reads = bench.engine.reads({ flags: 0, namespace: "acme", queueScope });
    const schedules = [reads.schedules(0, 1000)];
    schedules.push(reads.schedules(schedules[0].next, 1000));
    expect(schedules.map(({ found }) => found.length)).toEqual(lengths);
    expect(schedules.map(({ next }) => Boolean(next))).toEqual([true, false]);
  }
});

test("a page of schedules has only schedules, whatever its token is the serial of", () => {
  const { all } = keys();
  for (const queue of ["a", "b", "c"]) {
    all.batch(queue);
    all.enqueue({ queue, chain: chainOf(queue, queue) });
  }
  all.put("last", { queue: "a" });
  for (let serial = 0; serial <= 7; serial++) expect(all.schedules(serial)).toEqual(["last"]);
});

test("a schedule whose job reaches beyond a queue scope is neither put nor reached by such a key", () => {
  const { all, mail } = keys();
  const own = chainOf("mail", "mail2");
  const jobs: [field: string, EnqueueRequestInit][] = [
    ["chain.steps[1].queue", { chain: chainOf("mail", "pay") }],
    ["chain.on_exit.queue", { chain: { ...own, onExit: { queue: "pay" } } }],
    ["chain.on_failure.queue", { chain: { ...own, onFailure: { queue: "acme::pay" } } }],
    ["chain_id", { chain: own, chainId: "mail-order", chainStep: 1 }],
    ["idempotency_key", { idempotencyKey: "invoice" }],
    ["batch_id", { batchId: all.batch("pay") }],
  ];
  for (const [field, job] of jobs) {
    expect(mail.put("mail", { queue: "mail", ...job })).toBe(`FORBIDDEN job.${field}`);
    expect(all.put("mail", { queue: "mail", ...job })).toBe("done");
    expect(mail.schedules()).toEqual([]);
    expect(mail.put("mail", { queue: "mail" })).toBe("FORBIDDEN name");
    for (const verb of [Verb.RUN_SCHEDULE, Verb.PAUSE_SCHEDULE, Verb.RESUME_SCHEDULE, Verb.DELETE_SCHEDULE])
      expect(mail.apply(verb, encodePauseScheduleRequest, { name: "mail" }).refusal?.reason).toBe("NOT_FOUND");
  }
  expect(mail.put("mail-own", { queue: "mail", chain: chainOf("mail", "acme::mail2") })).toBe("done");
  expect(mail.schedules()).toEqual(["mail-own"]);
});

test("a key with a queue scope seals no batch whose callback is outside it", () => {
  const { all, mail } = keys();
  const seal = (batchId: string) => mail.apply(Verb.SEAL_BATCH, encodeSealBatchRequest, { batchId }).refusal?.reason;
  expect(["pay", "mail", ""].map((queue) => seal(all.batch(queue)))).toEqual(["NOT_FOUND", undefined, undefined]);
});

test("a key with a queue scope starts no chain under an ID that is outside it", () => {
  const { bench, all, mail } = keys();
  const job = { queue: "mail", chain: chainOf("mail", "mail"), chainStep: 1 };
  expect(mail.enqueue({ ...job, chainId: "order" })).toBe("FORBIDDEN");
  expect(new Key(bench, "mail,c*").enqueue({ ...job, chainId: `chn_${"0".repeat(26)}` })).toBe("FORBIDDEN");
  for (const chainId of ["", "mail-1", "acme::mail-2"]) expect(mail.enqueue({ ...job, chainId })).toBe("pending");
  expect([all, mail].map((key) => key.enqueue({ ...job, chainId: "order" }))).toEqual(["pending", "pending"]);
});

test("the idempotency key of a key with a queue scope keeps no job out of another queue", () => {
  const { bench, all, mail } = keys();
  const add = (key: Key, queue: string, idempotencyKey: string) => key.enqueue({ queue, idempotencyKey });
  const pay = new Key(bench, "pay");
  expect([add(mail, "mail", "a"), add(pay, "pay", "a"), add(all, "ship", "a")]).toEqual(Array(3).fill("pending"));
  expect([add(mail, "mail", "b"), add(mail, "acme::mail", "b"), add(all, "mail", "b")]).toEqual([
    "pending",
    "duplicate",
    "duplicate",
  ]);
  expect([add(all, "mail", "c"), add(mail, "mail", "c")]).toEqual(["pending", "duplicate"]);
  // A duplicate would reveal the job in the other queue.
  add(all, "pay", "d");
  expect([add(mail, "mail", "d"), add(mail, "mail", "d")]).toEqual(["pending", "duplicate"]);
  bench.engine.checkInvariants();
});

test("a scope that matches the name of its namespace gives no second name to the chains of other scopes", () => {
  const key = new Key(new Bench(), "a*");
  const named = (chainId: string) => key.enqueue({ queue: "a", chainId, chain: { ...chainOf("a", "a"), raw: true } });
  expect(["acme::acme::pay", "acme::pay", "acme::a1"].map(named)).toEqual(["FORBIDDEN", "FORBIDDEN", "pending"]);
});
