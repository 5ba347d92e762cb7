import { IncomingMessage } from "node:http";
import { expect, it, onTestFinished } from "vitest";
import { assertNodeInternals } from "./check.js";

it("accepts the Node that Corvo is installed with", () => {
  expect(assertNodeInternals).not.toThrow();
});

it("names the property that another Node lacks", () => {
  const prototype = IncomingMessage.prototype as { _addHeaderLines?: unknown };
  const { _addHeaderLines } = prototype;
  onTestFinished(() => void Object.assign(prototype, { _addHeaderLines }));
  prototype._addHeaderLines = undefined;
  expect(assertNodeInternals).toThrow("its connections: _addHeaderLines of IncomingMessage. Use the Node 26");
});
