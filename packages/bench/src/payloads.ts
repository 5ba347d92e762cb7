// Creates the payloads with which Corvo is compared to other products. They are random, because some products compress
// what they store.
import { randomBytes, randomInt, randomUUID } from "node:crypto";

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
