import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test } from "vitest";
import { Turns } from "./turns.js";

test("callers go on in their order, a few in each turn, also after a pause", async () => {
  const turns = new Turns(2);
  for (let round = 0; round < 2; round++) {
    const gone: number[] = [];
    for (const n of [1, 2, 3, 4, 5]) void turns.wait().then(() => gone.push(n));
    for (const expected of ["12", "1234", "12345"]) {
      await nextTurn();
      expect(gone.join("")).toBe(expected);
    }
  }
});
