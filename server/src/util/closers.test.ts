// Tests that resources are closed once and in reverse order.

import { expect, it } from "vitest";
import { Closers } from "./closers.js";

it("closes in reverse order, once, and goes on after a failure", async () => {
  const closed: string[] = [];
  const closers = new Closers();
  closers.add({ close: () => void closed.push("first") });
  closers.add({
    close() {
      closed.push("second");
      throw new Error("cannot close");
    },
  });
  closers.add({
    async close() {
      await new Promise((resolve) => setImmediate(resolve));
      closed.push("third");
    },
  });
  const [first, second] = [closers.close(), closers.close()];
  await expect(second).rejects.toThrow("cannot close");
  await expect(first).rejects.toThrow("cannot close");
  expect(closed).toEqual(["third", "second", "first"]);
});
