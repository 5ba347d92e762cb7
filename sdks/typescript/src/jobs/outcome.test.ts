import { expect, test } from "vitest";
import { agent, outcome } from "./outcome.js";

test.each([
  [() => outcome.discard("declined" as never), "outcome.discard takes an object of options, such as { cause: error }."],
  [() => outcome.discard(new Error("declined")), "outcome.discard takes an object of options"],
  [() => outcome.retry(5000 as never), "outcome.retry takes an object of options, such as { afterMs: 5000 }."],
  [() => outcome.snooze(5000 as never), "outcome.snooze takes an object of options, such as { delayMs: 5000 }."],
  [() => outcome.cancel("obsolete" as never), "outcome.cancel takes an object of options"],
  [() => agent.continue(7 as never), "agent.continue takes an object of options"],
])("an outcome rejects a value in place of its options: %s", (choose, message) => {
  expect(choose).toThrow(message);
});
