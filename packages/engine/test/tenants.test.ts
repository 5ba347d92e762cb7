import { fromBinary } from "@bufbuild/protobuf";
import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeSetApprovalPolicyRequest } from "@corvo/gen/corvo/v1/agent_fast.js";
import { encodeCreateBatchRequest } from "@corvo/gen/corvo/v1/batch_fast.js";
import { CreateBatchResponseSchema } from "@corvo/gen/corvo/v1/batch_pb.js";
import { encodeSetBudgetRequest } from "@corvo/gen/corvo/v1/budget_fast.js";
import { encodeCancelJobRequest } from "@corvo/gen/corvo/v1/job_fast.js";
import { encodePauseQueueRequest } from "@corvo/gen/corvo/v1/queue_fast.js";
import { encodePutScheduleRequest } from "@corvo/gen/corvo/v1/schedule_fast.js";
import { encodeSetWebhookRequest } from "@corvo/gen/corvo/v1/webhook_fast.js";
import {
  type EnqueueRequestInit,
  encodeAckRequest,
  encodeEnqueueBatchRequest,
  encodeEnqueueRequest,
  encodeFetchRequest,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { EnqueueResponseSchema, FetchResponseSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { commandFlags, parseJobId, Verb } from "@corvo/protocol";
import { expect, onTestFinished, test } from "vitest";
import { JobState } from "../src/core/tables/job-table.js";
import { type Answer, Bench } from "./kit.js";

const body = (write: (w: Writer) => void): Uint8Array => {
  const w = new Writer();
  write(w);
  return w.copy();
};

/** A caller of a namespace; without one: a server administrator. */
class Caller {
  constructor(
    readonly bench: Bench,
    readonly namespace?: string,
    readonly queueScope?: string,
  ) {}
  apply(verb: Verb, write: (w: Writer) => void): Answer {
    return this.bench.apply({ verb, namespace: this.namespace, queueScope: this.queueScope, body: body(write) });
  }
  enqueue(job: EnqueueRequestInit): string {
    const { bytes, refusal } = this.apply(Verb.ENQUEUE, (w) => encodeEnqueueRequest(w, job));
    return bytes ? fromBinary(EnqueueResponseSchema, bytes).jobId : refusal!.reason;
  }
  fetch(...queues: string[]): string {
    const { bytes } = this.apply(Verb.FETCH, (w) => encodeFetchRequest(w, { queues, leaseDuration: 60 }));
    return fromBinary(FetchResponseSchema, bytes!).jobId;
  }
  ack(jobId: string): string {
    return this.apply(Verb.ACK, (w) => encodeAckRequest(w, { jobId })).refusal?.reason ?? "done";
  }
  cancel(jobId: string): string {
    return this.apply(Verb.CANCEL, (w) => encodeCancelJobRequest(w, { jobId })).refusal?.reason ?? "done";
  }
}

function callers() {
  const bench = new Bench();
  bench.keepLog = true;
  onTestFinished(async () => expect(await bench.differsAfterRestart()).toBeUndefined());
  const [acme, beta, plain] = ["acme", "beta", "default"].map((name) => new Caller(bench, name));
  return { bench, acme, beta, plain, admin: new Caller(bench) };
}

test("each namespace has queues of its own, and an administrator reaches all under their full names", () => {
  const { bench, acme, beta, plain, admin } = callers();
  const [a, b, c] = [acme, beta, plain].map((one) => one.enqueue({ queue: "mail" }));
  expect(bench.engine.queues().map(({ name }) => name)).toEqual(["acme::mail", "beta::mail", "mail"]);
  expect(acme.apply(Verb.PAUSE_QUEUE, (w) => encodePauseQueueRequest(w, { name: "mail" })).refusal).toBeUndefined();
  expect(bench.engine.queues().map(({ paused }) => paused)).toEqual([true, false, false]);
  expect([acme, beta, plain].map((one) => one.fetch("mail"))).toEqual(["", b, c]);
  expect(admin.fetch("mail", "beta::mail", "acme::mail")).toBe("");
  expect([beta.cancel(a), plain.cancel(a)]).toEqual(Array(2).fill("NOT_FOUND"));
  // Whether it is live, has ended or never was: an ack tells nothing about another tenant's job.
  const never = "job_00000000000000000000000009";
  expect([beta.ack(c), plain.ack(b), beta.ack(never)]).toEqual(Array(3).fill("WRONG_STATE"));
  expect([admin.cancel(a), beta.ack(b), admin.ack(c)]).toEqual(["done", "done", "done"]);
  bench.engine.checkInvariants();
});

test("a tenant reads only its own things, under the names that it uses", () => {
  const { bench, acme, beta, admin } = callers();
  const steps = [{ queue: "mail" }, { queue: "acme::next" }];
  const id = acme.enqueue({ queue: "mail", chain: { steps }, chainId: "c" });
  beta.enqueue({ queue: "mail" });
  const read = ({ namespace = "" }: Caller, flags = 0, queueScope = "") => {
    const reads = bench.engine.reads({ flags, namespace, queueScope });
    const job = reads.findLive(parseJobId(id)!);
    return {
      queues: reads.queues().map(({ name }) => name),
      chains: reads.allChains().map((chain) => [chain.id, ...chain.steps.map(({ queue }) => queue)]),
      job: job && [job.queue, job.chainId],
    };
  };
  const own = { queues: ["mail"], chains: [["c", "mail", "next"]], job: ["mail", "c"] };
  expect(read(acme)).toEqual(own);
  expect(read(acme, 0, "news")).toEqual({ queues: [], chains: [], job: undefined });
  expect(read(beta)).toEqual({ queues: ["mail"], chains: [], job: undefined });
  expect(read(admin, commandFlags.allNamespaces)).toEqual({
    queues: ["acme::mail", "beta::mail"],
    chains: [["acme::c", "acme::mail", "acme::next"]],
    job: ["acme::mail", "acme::c"],
  });
  expect(
    fromBinary(FetchResponseSchema, acme.apply(Verb.FETCH, (w) => encodeFetchRequest(w, { queues: ["mail"] })).bytes!)
      .queue,
  ).toBe("mail");
});

test("a name before which a tenant writes its own namespace is the same, one with another namespace is not", () => {
  const { bench, acme, plain, admin } = callers();
  acme.enqueue({ queue: "acme::mail" });
  acme.enqueue({ queue: "mail" });
  acme.enqueue({ queue: "beta::mail" });
  admin.enqueue({ queue: "gamma::mail" });
  expect(plain.enqueue({ queue: "acme::mail" })).toBe("FORBIDDEN");
  expect(plain.enqueue({ queue: "mail", chain: { steps: [{ queue: "a" }, { queue: "acme::mail" }] } })).toBe(
    "FORBIDDEN",
  );
  expect(bench.engine.queues().map(({ name, pending }) => `${name} ${pending}`)).toEqual([
    "acme::beta::mail 1",
    "acme::mail 2",
    "gamma::mail 1",
  ]);
});

test("no queue has a name that its namespace uses for another one", () => {
  const { bench, acme, admin } = callers();
  const some = new Caller(bench, "acme", "a*");
  acme.enqueue({ queue: "secret" });
  const queue = "acme::acme::secret";
  for (const one of [some, acme, admin]) {
    expect(one.enqueue({ queue })).toBe("INVALID_VALUE");
    expect(one.enqueue({ queue: "acme::a", chain: { steps: [{ queue: "a" }, { queue }] } })).toBe("INVALID_VALUE");
  }
  expect(admin.enqueue({ queue: "new::new::mail" })).toBe("INVALID_VALUE");
  for (const name of ["acme::secret", "acme::acme2::secret"]) acme.enqueue({ queue: name });
  expect(bench.engine.queues().map(({ name, pending }) => `${name} ${pending}`)).toEqual([
    "acme::acme2::secret 1",
    "acme::secret 2",
  ]);
});

test("no budget, policy or webhook names a queue with its namespace twice", () => {
  const { acme, admin } = callers();
  const reasons = (one: Caller, queue: string) =>
    [
      one.apply(Verb.SET_BUDGET, (w) => encodeSetBudgetRequest(w, { scope: "queue", target: queue, dailyUsd: 1 })),
      one.apply(Verb.SET_POLICY, (w) => encodeSetApprovalPolicyRequest(w, { name: "p", queue })),
      one.apply(Verb.SET_WEBHOOK, (w) =>
        encodeSetWebhookRequest(w, {
          url: "https://a.example",
          enabled: false,
          queues: ["a", queue],
          allNamespaces: one === admin,
        }),
      ),
    ].map(({ refusal }) => refusal?.reason ?? "done");
  for (const one of [acme, admin]) {
    expect(reasons(one, "acme::acme::q")).toEqual(["INVALID_VALUE", "INVALID_VALUE", "INVALID_VALUE"]);
    for (const queue of ["q", "acme::q", "acme::acme2::q"])
      expect(reasons(one, queue)).toEqual(["done", "done", "done"]);
  }
});

test("a tick keeps a tenant's job held while its queue's average cost is above a per-job budget", () => {
  const { bench, acme, admin } = callers();
  const [jobId, next] = [1, 2].map(() => acme.enqueue({ queue: "q" }));
  acme.fetch("q");
  acme.apply(Verb.ACK, (w) => encodeAckRequest(w, { jobId, usage: { costUsd: 1 } }));
  admin.apply(Verb.SET_BUDGET, (w) =>
    encodeSetBudgetRequest(w, { scope: "global", allNamespaces: true, perJobUsd: 0.25 }),
  );
  expect(acme.fetch("q")).toBe("");
  bench.apply({ verb: Verb.TICK });
  expect(bench.job(next)!.state).toBe(JobState.held);
});

test("a key with a queue scope joins no chain and no batch that has other queues", () => {
  const { bench, acme } = callers();
  const some = new Caller(bench, "acme", "mail.*");
  const chainOf = (...queues: string[]) => ({ steps: queues.map((queue) => ({ queue })) });
  acme.enqueue({ queue: "pay", chainId: "order", chain: chainOf("pay", "ship") });
  const own = { queue: "mail.a", chain: chainOf("mail.a", "mail.b") };
  expect(some.enqueue({ ...own, chainId: "order", chainStep: 1 })).toBe("FORBIDDEN");
  for (const _ of [1, 2]) expect(some.enqueue({ ...own, chainId: "mail.letter" })).toMatch(/^job_/);
  expect(acme.ack(acme.fetch("pay"))).toBe("done");
  expect(acme.fetch("ship")).toMatch(/^job_/);
  const batchOf = (callbackQueue: string): string => {
    const { bytes } = acme.apply(Verb.CREATE_BATCH, (w) => encodeCreateBatchRequest(w, { callbackQueue }));
    return fromBinary(CreateBatchResponseSchema, bytes!).batchId;
  };
  expect(some.enqueue({ queue: "mail.a", batchId: batchOf("pay") })).toBe("NOT_FOUND");
  expect(some.enqueue({ queue: "mail.a", batchId: batchOf("mail.done") })).toMatch(/^job_/);
});

test("a key with a queue scope reaches only these queues and their jobs", () => {
  const { bench, acme } = callers();
  const some = new Caller(bench, "acme", "mail.*,news");
  const [mail, other] = ["mail.eu", "orders"].map((queue) => acme.enqueue({ queue }));
  expect(some.enqueue({ queue: "news" })).toMatch(/^job_/);
  expect([some.enqueue({ queue: "orders" }), some.enqueue({ queue: "acme::new" })]).toEqual(Array(2).fill("FORBIDDEN"));
  expect(some.enqueue({ queue: "news", chain: { steps: [{ queue: "news" }, { queue: "orders" }] } })).toBe("FORBIDDEN");
  expect([some.cancel(other), some.fetch("orders"), some.fetch("orders", "mail.eu")]).toEqual(["NOT_FOUND", "", mail]);
  expect(some.enqueue({ queue: "news", dependsOn: [other] })).toBe("NOT_FOUND");
  expect(some.enqueue({ queue: "news", dependsOn: [mail] })).toMatch(/^job_/);
  expect(acme.cancel(other)).toBe("done");
  expect(some.cancel(other)).toBe("NOT_FOUND");
  expect(some.enqueue({ queue: "news", dependsOn: [other] })).toBe("NOT_FOUND");
  bench.engine.checkInvariants();
});

test("a job waits for jobs of its own namespace alone", () => {
  const { acme, beta, admin } = callers();
  const other = acme.enqueue({ queue: "mail" });
  const [own, late] = [beta, admin].map((one) => one.enqueue({ queue: "beta::late", dependsOn: [other] }));
  expect([own, late]).toEqual(["NOT_FOUND", "NOT_FOUND"]);
  const first = beta.enqueue({ queue: "mail" });
  const second = beta.enqueue({ queue: "late", dependsOn: [first] });
  beta.ack(beta.fetch("mail"));
  expect(beta.fetch("late")).toBe(second);
});

test("the steps of a chain run in the namespace of its job, whoever added it", () => {
  const { bench, acme, admin } = callers();
  admin.enqueue({ queue: "acme::first", chain: { steps: [{ queue: "first" }, { queue: "second" }] }, chainId: "c" });
  acme.enqueue({ queue: "first", chain: { steps: [{ queue: "first" }, { queue: "second" }] }, chainId: "c" });
  acme.ack(acme.fetch("first"));
  expect(bench.engine.queues().map(({ name }) => name)).toEqual(["acme::first", "acme::second"]);
  expect(bench.engine.allChains().map(({ id }) => id)).toEqual(["acme::c"]);
});

test("a list of batches does not look at all those of others in one go", () => {
  const { bench, acme, beta } = callers();
  for (const caller of [beta, beta, ...Array<Caller>(10).fill(acme)])
    caller.apply(Verb.CREATE_BATCH, (w) => encodeCreateBatchRequest(w, { callbackQueue: "done" }));
  const reads = bench.engine.reads({ flags: 0, namespace: "beta" });
  const sizes: number[] = [];
  for (let after = ""; sizes.length === 0 || after !== "";) {
    const { found, next } = reads.batches({ after, max: 1, lookMax: 4 }, "");
    sizes.push(found.length);
    after = next;
  }
  expect(sizes).toEqual([0, 0, 1, 1]);
});

test("no namespace takes the schedules of others", () => {
  const bench = new Bench({ schedulesMax: 20 });
  const put = (name: string, namespace?: string): string =>
    new Caller(bench, namespace).apply(Verb.PUT_SCHEDULE, (w) =>
      encodePutScheduleRequest(w, { name, cron: "@every 1h", job: { queue: "mail" } }),
    ).refusal?.reason ?? "done";
  expect(["a", "b", "c", "a"].map((name) => put(name, "acme"))).toEqual(["done", "done", "QUOTA_EXCEEDED", "done"]);
  expect([put("acme::c"), put("beta::c"), put("c")]).toEqual(["QUOTA_EXCEEDED", "done", "done"]);
});

test("no namespace takes the queues or the remembered request IDs of others", () => {
  const bench = new Bench({ queuesMax: 20, requestIdsMax: 10 });
  const caller = (namespace: string): Caller => new Caller(bench, namespace);
  const fill = (one: Caller): string[] =>
    Array.from({ length: 30 }, (_, i) => one.enqueue({ queue: `q${i}` })).filter((id) => !id.startsWith("job_"));
  expect(fill(caller("acme"))).toEqual(Array(28).fill("QUOTA_EXCEEDED"));
  const batch = caller("beta").apply(Verb.ENQUEUE_BATCH, (w) =>
    encodeEnqueueBatchRequest(w, { jobs: ["a", "b", "c"].map((queue) => ({ queue })) }),
  );
  expect(batch.refusal).toMatchObject({ code: "resource_exhausted", reason: "QUOTA_EXCEEDED", field: "jobs[2].queue" });
  expect(fill(caller("default")).length).toBe(10);
  expect(caller("beta").enqueue({ queue: "new" })).toMatch(/^job_/);

  const once = (namespace: string, id: string): string => {
    const request = body((w) => encodeEnqueueRequest(w, { queue: "q0", requestId: id }));
    const { bytes } = bench.apply({ verb: Verb.ENQUEUE, namespace, body: request, hash: new Uint8Array(16) });
    return fromBinary(EnqueueResponseSchema, bytes!).jobId;
  };
  const first = once("default", "order");
  for (let i = 0; i < 100; i++) once("acme", `${i}`);
  expect(once("default", "order")).toBe(first);
  bench.engine.checkInvariants();
});

test("one step through a tenant's live jobs passes a limited number of other jobs", () => {
  const { bench, acme, beta } = callers();
  const jobs = Array.from({ length: 1000 }, () => ({ queue: "mail" }));
  for (let i = 0; i < 11; i++) beta.apply(Verb.ENQUEUE_BATCH, (w) => encodeEnqueueBatchRequest(w, { jobs }));
  const id = acme.enqueue({ queue: "mail" });
  const reads = bench.engine.reads({ flags: 0, namespace: "acme" });
  expect(reads.liveFrom(0, 500)).toEqual({ jobs: [], next: 10_000 });
  expect(reads.liveFrom(10_000, 500)).toMatchObject({ jobs: [{ id }], next: undefined });
});

test("the webhook of a namespace gets its events, and no others, after a start from a snapshot", async () => {
  const { bench, acme } = callers();
  const hook = { url: "https://hooks.example/", events: ["enqueued"], enabled: true };
  acme.apply(Verb.SET_WEBHOOK, (w) => encodeSetWebhookRequest(w, hook));
  bench.engine = await bench.restored();
  for (const caller of [new Caller(bench, "undefined"), acme]) caller.enqueue({ queue: "mail" });
  const [{ serial }] = bench.engine.webhooks();
  expect(bench.engine.webhookDeliveries(serial, undefined, 9).map(({ queue }) => queue)).toEqual(["acme::mail"]);
});

test("a key with a queue scope cannot name a job outside its scope by ignoring missing dependencies", () => {
  const { bench, acme } = callers();
  const scoped = new Caller(bench, "acme", "mail*");
  const after = (id: string) => scoped.enqueue({ queue: "mail", dependsOn: [id], ignoreMissingDependencies: true });
  const [hidden, never] = [acme.enqueue({ queue: "pay" }), "job_00000000000000000000000009"];
  expect([after(hidden), after(never)]).toEqual(["NOT_FOUND", "NOT_FOUND"]);
  expect(after(acme.enqueue({ queue: "mail" }))).toMatch(/^job_/);
});
