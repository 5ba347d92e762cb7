// What the decorators accept. The tests in conformance/install run them in NestJS.
import { expect, test } from "vitest";
import { OnWorkerEvent } from "./decorators.js";

test.each([
  ["completed", undefined, 'use "acked"'],
  ["progress", undefined, "use started, acked"],
  ["blocked", "mail", "has no job"],
  ["failed", "mail.*", "one queue's name"],
  ["failed", { pattern: "mail.*" }, "one queue's name"],
])("a listener for %s with the job %j is rejected", (type, job, message) => {
  expect(() => OnWorkerEvent(type as "failed", job as string)).toThrow(message);
});
