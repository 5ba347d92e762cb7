import { deserialize, serialize } from "node:v8";
import { expect, test } from "vitest";
import { copyable } from "./errors.js";

test("facts of a log line that cannot be copied to another thread become text", () => {
  const error = new Error("reset", { cause: { retry() {} } });
  const facts = { index: 7, plain: new Error("plain"), error, callback: function named() {} };
  expect(() => serialize(facts)).toThrow();
  expect(deserialize(serialize(copyable(facts)))).toEqual({
    index: 7,
    plain: new Error("plain"),
    error: error.stack,
    callback: "[Function: named]",
  });
});
