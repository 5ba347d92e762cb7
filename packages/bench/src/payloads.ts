// Provides the payloads with which Corvo is compared to other products. They differ from job to job, because some
// products compress what they store.
import { randomBytes, randomInt, randomUUID } from "node:crypto";
import { createRequire } from "node:module";

/**
 * A number stands for random payloads of that many bytes. The webhooks are 329 real deliveries from GitHub, which have
 * 1 to 27 KB, and 9.9 KB on average.
 */
export type PayloadKind = number | "webhooks" | "ten webhooks";

/** Returns JSON objects, which a client sends one after another. */
export function payloadsOf(kind: PayloadKind): string[] {
  if (typeof kind === "number") return Array.from({ length: 5000 }, () => randomPayload(kind));
  const events: { examples: object[] }[] = createRequire(import.meta.url)("@octokit/webhooks-examples");
  const sorted = events.flatMap(({ examples }) => examples.map((example) => JSON.stringify(example)));
  // Stepping by a prime mixes the events, so that even a short turn gets all sizes.
  const mixed = sorted.map((_, i) => sorted[(i * 101) % sorted.length]);
  if (kind === "webhooks") return mixed;
  return Array.from({ length: mixed.length / 10 }, (_, i) => `{"events":[${mixed.slice(10 * i, 10 * i + 10)}]}`);
}

/** Returns a JSON object of exactly this size. From a few kilobytes on, it is mostly a list of records, like an order. */
export function randomPayload(bytes: number): string {
  const items: object[] = [];
  for (let used = 0; used < bytes - 1000; used += JSON.stringify(items.at(-1)).length + 1) items.push(randomItem());
  const fields = items.length > 0 ? { items } : {};
  const missing = bytes - JSON.stringify({ ...fields, data: "" }).length;
  return JSON.stringify({ ...fields, data: randomText(missing) });
}

function randomItem(): object {
  return {
    id: randomUUID(),
    quantity: randomInt(1, 20),
    price: randomInt(100, 100_000) / 100,
    in_stock: randomInt(2) === 1,
    description: Array.from({ length: randomInt(10, 50) }, () => randomText(randomInt(2, 12))).join(" "),
  };
}

function randomText(length: number): string {
  return randomBytes(length).toString("base64").slice(0, length);
}
