import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeSetWebhookRequest } from "@corvo/gen/corvo/v1/webhook_fast.js";
import { encodeEnqueueRequest } from "@corvo/gen/corvo/v1/worker_fast.js";
import { shardOfQueue, Verb } from "@corvo/protocol";
import { expect, test } from "vitest";
import { Bench } from "./kit.js";

test("settings of a former leader that arrive late replace no newer ones", () => {
  const [first, other] = [0, 1].map((shard) => new Bench({ shard, shards: 2 }));
  const [early, late] = ["https://a.example/", "https://b.example/"].map((url) => {
    const w = new Writer();
    encodeSetWebhookRequest(w, { url, enabled: true });
    first.nowMs += 10;
    expect(first.apply({ verb: Verb.SET_WEBHOOK, body: w.copy() }).refusal).toBeUndefined();
    return first.engine.sharedSettings();
  });
  const webhooksAfter = (copy: Uint8Array): number => {
    other.apply({ verb: Verb.SHARED_SETTINGS, body: copy });
    return other.engine.webhooks().length;
  };
  expect([early, late, late, early].map(webhooksAfter)).toEqual([1, 2, 2, 2]);
});

test("the webhook that a shard has made for its callbacks stays when settings are copied", () => {
  const shard = 1;
  const [first, other] = [0, shard].map((number) => new Bench({ shard: number, shards: 2 }));
  const queue = ["a", "b", "c", "d"].find((name) => shardOfQueue(Buffer.from(name), 2) === shard);
  const w = new Writer();
  encodeEnqueueRequest(w, { queue, callbackUrl: "https://a.example/", expireAfterMs: 1 });
  other.apply({ verb: Verb.ENQUEUE, body: w.copy() });
  other.nowMs += 10;
  other.apply({ verb: Verb.TICK });
  other.apply({ verb: Verb.SHARED_SETTINGS, body: first.engine.sharedSettings() });
  expect(other.engine.webhooks()).toMatchObject([{ id: "callbacks", pending: 1 }]);
});
