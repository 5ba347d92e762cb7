// Tests that idle connections cannot block the health port, and that a port in use gives a helpful error.

import { once } from "node:events";
import { connect } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { freePort } from "../../../packages/bench/src/free-port.js";
import { openHealthPort } from "./health-port.js";
import { startFailure } from "./start-failure.js";

async function open(port: number): Promise<void> {
  const health = await openHealthPort({ host: "127.0.0.1", port }, { socketsPerUseMax: 2 }, console);
  onTestFinished(() => void health.close());
}

test("silent connections are limited, and do not keep a probe out", async () => {
  const port = await freePort();
  await open(port);
  const silent = [1, 2, 3].map(() => connect(port, "127.0.0.1").resume());
  await Promise.any(silent.map((socket) => once(socket, "close")));
  expect(silent.map((socket) => socket.bytesRead)).toEqual([0, 0, 0]); // A timeout would have sent a response.
  expect((await fetch(`http://127.0.0.1:${port}/livez`)).status).toBe(200);
});

test("the error for a port that is in use names the flag", async () => {
  const port = await freePort();
  await open(port);
  const error = await open(port).catch((cause) => cause);
  expect(startFailure(error, { dataDir: "data", healthBind: { host: "", port } }).hint).toContain("--health-bind");
});
