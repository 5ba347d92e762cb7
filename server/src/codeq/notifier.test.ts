import { expect, test } from "vitest";
import { ReadyNotifier } from "./notifier.js";
import { subscriptionPrefix } from "./subscriptions.js";

test("other work runs while thousands of subscribers learn of thousands of queues", async () => {
  const text = JSON.stringify({ callbackUrl: "http://x", commands: [], deliveryMode: "fanout", minIntervalSeconds: 5 });
  const subscriptions = Array.from({ length: 2000 }, (_, i) => ({
    name: `${subscriptionPrefix}${i}`,
    text,
    namespace: 0,
  }));
  const engine = { documentsVersion: 1, allDocuments: () => subscriptions, pendingByPriority: () => [] };
  let looks = 0;
  const group = { replica: { engine, serving: true }, nowMs: () => ++looks };
  const notifier = new ReadyNotifier(group as never, { post: async () => ({ status: 200, error: "" }) });
  notifier.refilled(Array.from({ length: 2000 }, (_, i) => `queue-${i}`));
  await new Promise((resolve) => setImmediate(resolve));
  expect(looks).toBeLessThan(4_000_000);
  notifier.stop();
});
