// Tests that failing or slow webhook endpoints neither block the event loop nor delay the deliveries to other
// endpoints.

import { setImmediate } from "node:timers/promises";
import type { Engine, WebhookRecord } from "@corvo/engine";
import { ManualClock } from "@corvo/protocol";
import { SharedLimit } from "@corvo/transport";
import { expect, test, vi } from "vitest";
import { openLog } from "../../util/log.js";
import type { PostResult } from "./client.js";
import { type DelivererOptions, WebhookDeliverer } from "./deliverer.js";

const hook = { serial: 1, id: "wh_1", url: "http://10.0.0.1/", namespace: "acme", enabled: true, retryLimit: 3 };
const pending = Array.from({ length: 1000 }, (_, i) => ({ serial: i + 1, webhook: 1, jobSeq: i + 1 }));
const texts = { type: "enqueued", jobId: "", queue: "acme::mail", workerId: "", actor: "", reason: "" };
const event = { ...texts, dead: false, atMs: 0, seq: 1, index: 1, attempt: 0, attempts: 0, data: new Uint8Array() };

/** `urlOf`: where a callback goes. Without it, all deliveries are events of the webhook. */
function delivererOf(post: DelivererOptions["post"], urlOf?: (serial: number) => string): WebhookDeliverer {
  const engine = {
    webhooksVersion: 1,
    lastDeliverySerial: pending.length,
    webhooks: () => [{ ...hook, secret: "", ...(urlOf && { url: "" }) } as WebhookRecord],
    webhookPending: () => pending,
    isNamespaceStopped: () => false,
    webhookDelivery: (serial: number) => ({ ...event, serial, eventId: `evt_${serial}`, url: urlOf?.(serial) ?? "" }),
  };
  return new WebhookDeliverer({
    clock: new ManualClock(),
    engine: engine as unknown as Engine,
    serving: () => true,
    inFlightMax: 256,
    propose: () => {},
    ensureCallbackSecret: async () => "secret",
    post,
    nowMs: () => 0,
    random: () => 0,
    log: openLog("error", "text"),
  });
}

test("deliveries that fail at once leave turns of the event loop to others", async () => {
  let posted = 0;
  const deliverer = delivererOf(
    async () => ({ status: 0, error: `refused ${++posted}` }),
    (serial) => `http://host-${serial}.example/`,
  );
  deliverer.wake();
  let mostInOneTurn = 0;
  for (let before = 0; posted < pending.length; before = posted) {
    await setImmediate();
    mostInOneTurn = Math.max(mostInOneTurn, posted - before);
  }
  deliverer.stop();
  expect(mostInOneTurn).toBeLessThanOrEqual(16);
});

test("a server that does not answer delays only its own callbacks", async () => {
  const posted: string[] = [];
  let responded = (): void => {};
  const last = new Promise<void>((resolve) => {
    responded = resolve;
  });
  const post = (url: string): Promise<PostResult> => {
    posted.push(url);
    if (url !== "http://fast.example/") return new Promise(() => {});
    responded();
    return Promise.resolve({ status: 200, error: "" });
  };
  const urlOf = (serial: number): string =>
    serial === pending.length ? "http://fast.example/" : "http://slow.example/";
  const deliverer = delivererOf(post, urlOf);
  deliverer.wake();
  await last;
  deliverer.stop();
  expect(posted.sort()).toEqual(["http://fast.example/", ...Array(8).fill("http://slow.example/")]);
});

test("receivers that wait for room are not inspected after each entry", async () => {
  let posted = 0;
  const deliverer = delivererOf(
    () => new Promise(() => posted++),
    (serial) => `http://host-${serial}.example/`,
  );
  deliverer.wake();
  while (posted < 128) await setImmediate();
  await setImmediate();
  const asked = vi.spyOn(SharedLimit.prototype, "add");
  deliverer.wake();
  await setImmediate();
  deliverer.stop();
  const { length } = asked.mock.calls;
  asked.mockRestore();
  expect([posted, length]).toEqual([128, 1]);
});
