// Tests how many events wait for a webhook, and what happens to them when the memory is full.
import { create, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { WebhookDeliveredCommandSchema } from "@corvo/gen/corvo/internal/v1/webhook_pb.js";
import { DeleteWebhookRequestSchema, SetWebhookRequestSchema } from "@corvo/gen/corvo/v1/webhook_pb.js";
import { EnqueueBatchRequestSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { Verb } from "@corvo/protocol";
import { expect, test } from "vitest";
import { textOf } from "../src/core/tables/bytes.js";
import { Bench } from "./kit.js";

const schemas = {
  [Verb.SET_WEBHOOK]: SetWebhookRequestSchema,
  [Verb.DELETE_WEBHOOK]: DeleteWebhookRequestSchema,
  [Verb.ENQUEUE_BATCH]: EnqueueBatchRequestSchema,
  [Verb.WEBHOOK_DELIVERED]: WebhookDeliveredCommandSchema,
} as const;
const url = "https://hooks.example/";

class WebhookBench extends Bench {
  constructor(level?: number) {
    super();
    this.level = level ?? this.level;
    this.send(Verb.SET_WEBHOOK, { id: "busy", url, events: ["enqueued", "dead"] });
  }

  send<V extends keyof typeof schemas>(verb: V, request: MessageInitShape<(typeof schemas)[V]>): void {
    const body = toBinary(schemas[verb], create(schemas[verb], request));
    expect(this.apply({ verb, body }).refusal).toBeUndefined();
  }

  hook(id = "busy") {
    return this.engine.webhooks().find((one) => one.id === id)!;
  }

  waiting(id = "busy") {
    return this.engine.webhookDeliveries(this.hook(id).serial, false, Infinity);
  }

  /** The jobs expire at the next call of `expire`. */
  enqueue(count: number, callbackUrl = ""): void {
    for (let left = count; left > 0; left -= 1000) {
      const jobs = Array(Math.min(left, 1000)).fill({ queue: "mail", expireAfterMs: 1, callbackUrl });
      this.send(Verb.ENQUEUE_BATCH, { jobs });
    }
  }

  expire(): void {
    this.nowMs += 10;
    this.apply({ verb: Verb.TICK });
  }

  fillMemory(): void {
    this.freeMemoryBytes = -this.engine.memoryOf("");
  }

  deliver(count: number, error = ""): void {
    const outcomes = this.waiting()
      .slice(0, count)
      .map(({ serial }) => ({ delivery: BigInt(serial), attempts: 1, error, dead: error !== "" }));
    this.send(Verb.WEBHOOK_DELIVERED, { outcomes });
  }
}

test.each([
  { level: 1, pending: 2500, dropped: 9500 },
  { level: 2, pending: 12_000, dropped: 0 },
])("at level $level, $pending events of a burst wait beside 19 idle webhooks", ({ level, pending, dropped }) => {
  const bench = new WebhookBench(level);
  for (let i = 0; i < 19; i++) bench.send(Verb.SET_WEBHOOK, { url, queues: ["idle"] });
  bench.enqueue(12_000);
  expect(bench.hook()).toMatchObject({ pending, dropped });
});

test.each([
  { when: "there is room again", hasRoom: true, delivered: 1, types: ["enqueued", "enqueued", "gap"] },
  { when: "nothing else waits", hasRoom: false, delivered: 3, types: ["gap"] },
])("the events that a full memory has dropped are reported when $when", ({ hasRoom, delivered, types }) => {
  const bench = new WebhookBench();
  bench.enqueue(3);
  bench.fillMemory();
  bench.expire();
  expect(bench.hook()).toMatchObject({ pending: 3, dropped: 3 });
  if (hasRoom) bench.freeMemoryBytes = undefined;
  bench.deliver(delivered);
  expect(bench.waiting().map(({ type }) => type)).toEqual(types);
  expect(bench.hook()).toMatchObject({ droppedMs: bench.nowMs });
});

test.each([
  { receiver: "healthy", pace: {}, failingMs: 0, dropped: 0 },
  { receiver: "failing for a minute", pace: { backoffUntilMs: 1n }, failingMs: 60_000, dropped: 0 },
  { receiver: "failing for an hour", pace: { backoffUntilMs: 1n }, failingMs: 3_600_000, dropped: 3 },
  { receiver: "gone", pace: { gone: true }, failingMs: 0, dropped: 3 },
])("in the reserve, $dropped events are dropped if the receiver is $receiver", ({ pace, failingMs, dropped }) => {
  const bench = new WebhookBench();
  bench.send(Verb.WEBHOOK_DELIVERED, { paces: [{ webhook: BigInt(bench.hook().serial), ...pace }] });
  bench.nowMs += failingMs;
  bench.enqueue(100);
  bench.expire();
  bench.enqueue(3);
  bench.freeMemoryBytes = 0;
  bench.expire();
  expect(bench.hook()).toMatchObject({ pending: 206 - dropped, dropped });
});

test("MEMORY_FULL names the waiting events while they take most of the memory", async () => {
  const bench = new WebhookBench();
  const refusals = () => [bench.engine.memoryRefusal("", 0)?.message, bench.engine.largeQueueRefusal("", 1)?.message];
  const ofEvents = expect.stringMatching(/events that wait for webhooks.*corvo webhook delete/);
  bench.enqueue(100);
  bench.expire();
  bench.enqueue(1);
  expect(refusals()).toEqual([ofEvents, ofEvents]);
  const { engine } = bench;
  bench.engine = await bench.restored();
  expect(refusals()).toEqual([ofEvents, ofEvents]);
  bench.engine = engine;
  bench.send(Verb.DELETE_WEBHOOK, { id: "busy" });
  expect(refusals()).toEqual(Array(2).fill(expect.stringContaining("jobs finish")));
});

test("a callback takes the place of its job, even if the memory is full", () => {
  const bench = new WebhookBench();
  bench.enqueue(3, url);
  bench.fillMemory();
  bench.expire();
  expect(bench.hook("corvo-callbacks")).toMatchObject({ pending: 3, dropped: 0, retryLimit: 20 });
});

test("the events and callbacks of level 1 still wait after the level has risen", () => {
  const bench = new WebhookBench(1);
  bench.enqueue(2, url);
  bench.expire();
  const before = bench.waiting();
  expect(bench.hook("corvo-callbacks")).toMatchObject({ pending: 2, retryLimit: 5 });
  bench.level = 2;
  bench.expire();
  expect(bench.waiting()).toEqual(before);
  expect(bench.hook("corvo-callbacks")).toMatchObject({ pending: 2, retryLimit: 20 });
  bench.deliver(4);
  expect(bench.hook()).toMatchObject({ pending: 0, delivered: 4 });
});

test("a dead letter that makes room for a newer one counts as dropped", () => {
  const bench = new WebhookBench();
  bench.enqueue(1002);
  const serials = bench.waiting().map(({ serial }) => serial);
  bench.deliver(1002, "http 400");
  expect(bench.hook()).toMatchObject({ dead: 1000, dropped: 2, droppedMs: bench.nowMs });
  const dead = bench.engine.webhookDeliveries(bench.hook().serial, true, Infinity);
  expect(dead.map(({ serial }) => serial)).toEqual(serials.slice(2));
});

test("a receiver that has recovered hears of the dead letters that were removed", () => {
  const bench = new WebhookBench();
  bench.enqueue(1003);
  const [first, second] = bench.waiting();
  bench.deliver(1002, "http 503");
  expect(bench.hook()).toMatchObject({ pending: 1 });
  bench.deliver(1);
  const gaps = bench.waiting().map(({ type, data }) => [type, JSON.parse(textOf(data))]);
  expect(gaps).toEqual([["gap", { from: first.seq, to: second.seq }]]);
});

test("deleting a webhook removes a large backlog in several entries", () => {
  const bench = new WebhookBench();
  bench.send(Verb.SET_WEBHOOK, { id: "other", url, events: ["enqueued"] });
  bench.enqueue(11_000);
  bench.send(Verb.DELETE_WEBHOOK, { id: "busy" });
  expect(bench.engine.webhookPending(0)).toHaveLength(12_000);
  bench.engine.checkInvariants();
  bench.nowMs++;
  bench.apply({ verb: Verb.TICK });
  expect(bench.engine.webhookPending(0)).toHaveLength(11_000);
  bench.engine.checkInvariants();
});

test("a 410 from an earlier URL does not disable the webhook", () => {
  const bench = new WebhookBench();
  const { serial, revision } = bench.hook();
  const gone = { paces: [{ webhook: BigInt(serial), revision, gone: true }] };
  bench.send(Verb.WEBHOOK_DELIVERED, gone);
  bench.send(Verb.SET_WEBHOOK, { id: "busy", url, retryLimit: 3 });
  expect(bench.hook()).toMatchObject({ enabled: false, gone: true });
  bench.send(Verb.SET_WEBHOOK, { id: "busy", url: `${url}new` });
  bench.send(Verb.WEBHOOK_DELIVERED, gone);
  expect(bench.hook()).toMatchObject({ enabled: true, gone: false });
});
