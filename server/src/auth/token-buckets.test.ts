// Tests the token buckets that enforce rate limits.

import { expect, test } from "vitest";
import { RateLimiter } from "./token-buckets.js";

const limits = { readRps: 1, readBurst: 2, writeRps: 1, writeBurst: 1 };

test("clients above the limit cost no walk through all others", { timeout: 20_000 }, () => {
  const limiter = new RateLimiter(() => 1000);
  const rejected = (client: number): boolean => limiter.spend(`peer ${client}`, "write", 1, limits) !== undefined;
  expect(Array.from({ length: 150_000 }, (_, i) => rejected(i)).filter(Boolean)).toEqual([]);
  expect([rejected(149_999), rejected(0)]).toEqual([true, false]);
});
