// Tests the limit on the lifecycle frames that are processed at the same time.

import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { Slots } from "./slots.js";

test("a namespace whose frames keep all slots does not stop the frames of another one", async () => {
  const counters = { frames: 0, framesInFlight: 0 };
  const slots = new Slots(64, counters);
  const started = { slow: 0, other: 0 };
  const send = async (namespace: "slow" | "other", count: number) => {
    for (let i = 0; i < count; i++) void Promise.resolve(slots.take(namespace)).then(() => started[namespace]++);
    await setImmediate();
  };
  await send("slow", 100);
  await send("other", 3);
  expect(started).toEqual({ slow: 64, other: 2 });
  slots.release("other");
  await setImmediate();
  expect(started).toEqual({ slow: 64, other: 3 });
  for (const namespace of ["other", "other", "slow"]) slots.release(namespace);
  await setImmediate();
  expect([started.slow, counters.framesInFlight]).toEqual([65, 64]);
});
