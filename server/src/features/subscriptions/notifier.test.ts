// Tests that subscribers learn of every queue that gets jobs, and that many of them do not block the event loop.

import { ManualClock } from "@corvo/protocol";
import { expect, test } from "vitest";
import { ReadyNotifier } from "./notifier.js";
import { subscriptionPrefix } from "./store.js";

test("other work runs while thousands of subscribers learn of thousands of queues", async () => {
  const text = JSON.stringify({ url: "http://x", queues: [], mode: "fanout", minIntervalSeconds: 5 });
  const subscriptions = Array.from({ length: 2000 }, (_, i) => ({
    name: `${subscriptionPrefix}${i}`,
    text,
    namespace: 0,
  }));
  const engine = { documentsVersion: 1, allDocuments: () => subscriptions, pendingByPriority: () => [] };
  let looks = 0;
  const group = {
    options: { socketsPerUseMax: 256 },
    replica: { engine, serving: true },
    clock: new ManualClock(),
    nowMs: () => ++looks,
  };
  const notifier = new ReadyNotifier(group as never, { post: async () => ({ status: 200, error: "" }) });
  notifier.refilled(Array.from({ length: 2000 }, (_, i) => `queue-${i}`));
  await new Promise((resolve) => setImmediate(resolve));
  expect(looks).toBeLessThan(4_000_000);
  notifier.stop();
});

/** A notifier whose queues all have one task, and the event types that it has posted. */
function notifierOf(subscriptions: object[]) {
  const engine = { documentsVersion: 1, allDocuments: () => subscriptions, pendingByPriority: () => [1] };
  Object.assign(engine, { namespaceName: (number: number) => ["default", "acme", "gone"][number] });
  const clock = new ManualClock();
  const group = {
    replica: { engine, serving: true },
    clock,
    nowMs: () => clock.nowMs(),
    options: { socketsPerUseMax: 256, codeq: { webhookHmacSecret: "secret" } },
    codeq: { buckets: { webhook: { waitMs: () => 0 } } },
    codeqMetrics: { countNotification: () => {} },
    guard: { directory: { wasDeleted: (name: string) => name === "gone" } },
  };
  const posted: string[] = [];
  const post = async (_url: string, _headers: object, body: Uint8Array) => {
    posted.push(JSON.parse(Buffer.from(body).toString()).eventType);
    return { status: 200, error: "" };
  };
  return { notifier: new ReadyNotifier(group as never, { post }), engine, clock, posted };
}

function subscriptionTo(commands: string[]): object {
  const subscription = { url: "http://x", queues: commands, commands, mode: "fanout", minIntervalSeconds: 0.01 };
  return { name: subscriptionPrefix + commands.join(), text: JSON.stringify(subscription), namespace: 0 };
}

test("a subscriber that came right after the subscriptions were read learns of the next task", async () => {
  const subscriptions = Array.from({ length: 200 }, (_, i) => subscriptionTo([`old-${i}`]));
  const { notifier, engine, clock, posted } = notifierOf(subscriptions);
  // The first read takes 1 ms, so the second one has to wait for 20 ms.
  engine.allDocuments = () => {
    clock.jump(1);
    return subscriptions;
  };
  notifier.refilled(["old-1"]);
  await notifier.whenIdle();
  subscriptions.push(subscriptionTo(["new"]));
  engine.documentsVersion++;
  notifier.refilled(["new"]);
  await clock.whenTimerIsSet(20);
  clock.advance(20);
  await notifier.whenIdle();
  expect(posted).toEqual(["old-1", "new"]);
  notifier.stop();
});

test("a subscriber learns of all queues that got tasks within its interval, one in each interval", async () => {
  const { notifier, clock, posted } = notifierOf([subscriptionTo(["a", "b", "c"])]);
  notifier.refilled(["a", "b", "c"]);
  for (const count of [1, 2, 3]) {
    await notifier.whenIdle();
    expect(posted).toHaveLength(count);
    clock.advance(10);
  }
  expect(posted.sort()).toEqual(["a", "b", "c"]);
  notifier.stop();
});

test("a subscription that ends within its interval is not told what has waited for it", async () => {
  const subscriptions = [subscriptionTo(["a", "b"]), subscriptionTo(["c", "d"])];
  const { notifier, engine, clock, posted } = notifierOf(subscriptions);
  notifier.refilled(["a", "b", "c", "d"]);
  await notifier.whenIdle();
  expect(posted).toEqual(["a", "c"]);
  subscriptions.shift();
  engine.documentsVersion++;
  clock.advance(10);
  await notifier.whenIdle();
  expect(posted).toEqual(["a", "c", "d"]);
  notifier.stop();
});

test("the subscribers of a deleted namespace are not notified", async () => {
  const { notifier, posted } = notifierOf([
    { ...subscriptionTo(["a"]), namespace: 1 },
    { ...subscriptionTo(["b"]), namespace: 2 },
  ]);
  notifier.refilled(["acme::a", "gone::b"]);
  await notifier.whenIdle();
  expect(posted).toEqual(["a"]);
  notifier.stop();
});
