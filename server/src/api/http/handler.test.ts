// Tests the handler of the HTTP requests that are not RPCs.

import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { ManualClock } from "@corvo/protocol";
import { expect, onTestFinished, test } from "vitest";
import { type HttpContext, httpHandler } from "./handler.js";

const fault = new Error("planted");
const throwing = () => {
  throw fault;
};

test.each([
  ["while a credential is checked", "/api/v1/events", { http: () => Promise.reject(fault) }],
  ["after a credential was checked", "/api/v1/events", { http: async () => ({}), watch: throwing }],
  ["after the wait for a turn", "/metrics", { http: () => ({}), lost: throwing }],
])("an exception %s ends only its request, and is reported", async (_when, path, guard) => {
  const reported: unknown[] = [];
  const context = {
    clock: new ManualClock(),
    options: { codeq: {} },
    metrics: { inProgress() {}, requestEnded() {} },
    open: { eventStreams: { enter: () => () => {} } },
    readTurns: { first: async () => {} },
    namespaces: { withShard: (who: unknown) => who },
    guard,
    failed: (cause: unknown) => reported.push(cause),
  };
  const server = createServer(httpHandler(context as unknown as HttpContext)).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close().closeAllConnections());
  await once(server, "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;

  await expect(fetch(url + path)).rejects.toThrow("fetch failed");
  expect(reported).toEqual([fault]);
  expect((await fetch(`${url}/livez`)).status).toBe(200);
});
