// What the decorators accept. The tests in conformance/install run them in NestJS.
import { expect, test } from "vitest";
import { JobHandler, OnWorkerEvent } from "./decorators.js";

test.each([
  ["completed", undefined, 'use "acked"'],
  ["progress", undefined, "use started, acked"],
  ["blocked", "mail", "has no job"],
  ["failed", "mail.*", "one queue's name"],
  ["failed", { pattern: "mail.*" }, "one queue's name"],
])("a listener for %s with the job %j is rejected", (type, job, message) => {
  expect(() => OnWorkerEvent(type as "failed", job as string)).toThrow(message);
});

test("@JobHandler without parentheses is rejected", () => {
  expect(() => JobHandler({} as never, "send" as never)).toThrow("@JobHandler(job)");
});
