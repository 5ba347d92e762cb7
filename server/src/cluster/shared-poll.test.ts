import { expect, it } from "vitest";
import { SharedPoll } from "./shared-poll.js";

it("looks once for all callers", async () => {
  let looks = 0;
  const poll = new SharedPoll(() => ++looks >= 3);
  await Promise.all(Array.from({ length: 1000 }, () => poll.changed()));
  expect(looks).toBe(3);
});
