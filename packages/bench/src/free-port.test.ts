import { expect, test, vi } from "vitest";

/** The module as another process with the same ID has it. */
async function another() {
  vi.resetModules();
  return (await import("./free-port.js")).freePort;
}

test("two processes never get the same port, although neither listens on it yet", async () => {
  const both = [await another(), await another()];
  const given = await Promise.all(both.flatMap((freePort) => Array.from({ length: 60 }, () => freePort(2))));
  expect(new Set(given.flatMap((port) => [port, port + 1])).size).toBe(240);
});
