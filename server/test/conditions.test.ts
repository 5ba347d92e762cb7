import { expect, it } from "vitest";
import { serve } from "./harness.js";

it("a fresh start and a full apply queue are logged in the runbook's words", async () => {
  const server = await serve({ "read-view": "false", "raft-max-pending": "16" });
  const logged = (text: string): boolean => server.lines.some((line) => line.includes(text));
  expect(logged("recovery prep: no snapshot found; cleared local pebble state")).toBe(true);
  const enqueue = (): Promise<string> =>
    server.rpc.worker.enqueue({ queue: "a" }).then(
      () => "added",
      (cause: Error) => cause.message,
    );
  const answers = await Promise.all(Array.from({ length: 300 }, enqueue));
  expect(answers).toContainEqual(expect.stringContaining("overloaded"));
  await server.advance(1000);
  expect(logged("raft apply overloaded")).toBe(true);
  await server.stop();
});
