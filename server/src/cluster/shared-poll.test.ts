// Tests that all callers who wait for a value share one poll.

import { expect, it } from "vitest";
import { runningClock } from "../../test/running-clock.js";
import { SharedPoll } from "./shared-poll.js";

it("looks once for all callers", async () => {
  let looks = 0;
  const poll = new SharedPoll(runningClock(), () => ++looks >= 3);
  await Promise.all(Array.from({ length: 1000 }, () => poll.changed()));
  expect(looks).toBe(3);
});
