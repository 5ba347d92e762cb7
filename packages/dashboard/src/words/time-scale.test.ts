import { expect, it } from "vitest";
import { timeScale } from "./time-scale.js";

const dayMs = 86_400_000;
const work = { fromMs: 0, toMs: 1000, isWork: true };

it("shortens a long wait, so that the work before it stays visible", () => {
  const { position, breaks } = timeScale([work, { fromMs: 1000, isWork: false }], dayMs);
  expect(breaks).toEqual([{ fromMs: 1000, toMs: dayMs }]);
  expect([500, 1000, dayMs].map(position)).toEqual([0.375, 0.75, 1].map((share) => expect.closeTo(share)));
});

it("draws a long function to scale", () => {
  const { position, breaks } = timeScale([work, { fromMs: 1000, isWork: true }], dayMs);
  expect([breaks, position(dayMs / 2)]).toEqual([[], 0.5]);
});
