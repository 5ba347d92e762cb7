import { expect, test } from "vitest";

/** The module as another process with the same ID has it. */
async function another(copy: number) {
  const module: typeof import("./free-port.js") = await import(`./free-port.ts?copy=${copy}`);
  return module.freePort;
}

test("two processes never get the same port, although neither listens on it yet", async () => {
  const both = [await another(1), await another(2)];
  const given = await Promise.all(both.flatMap((freePort) => Array.from({ length: 60 }, () => freePort(2))));
  expect(new Set(given.flatMap((port) => [port, port + 1])).size).toBe(240);
});
