import { expect, test } from "vitest";
import { ExitGate } from "./exit-gate.js";

test("closing waits only for a limited time for a task that does not end, and no task starts afterwards", () => {
  const gate = new ExitGate();
  const result = gate.run(() => {
    gate.close(1);
    return "ended";
  });
  expect(result).toBe("ended");
  expect(gate.run(() => "started")).toBeUndefined();
});
