// Tests the back pressure and the errors of streams that are forwarded to the leader.

import { EventEmitter, once } from "node:events";
import { createServer } from "node:http";
import { constants } from "node:http2";
import type { AddressInfo } from "node:net";
import { PassThrough, Writable } from "node:stream";
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { forwardStream } from "./forward-stream.js";

test("while the leader does not read, tiny parts wait in the request, where they are counted", async () => {
  const toLeader = new Writable({ write() {} });
  const cluster = { leader: { peerAddress: "" }, http: { request: () => toLeader } };
  const req = Object.assign(new PassThrough(), { headers: {} });
  const res = Object.assign(new EventEmitter(), { destroyed: true, getHeader() {} });
  const done = forwardStream(cluster as never, req as never, res as never, true, () => {});
  for (let i = 0; i < 100; i++) await nextTurn(req.write("x"));
  expect([toLeader.writableLength, req.readableLength]).toEqual([1, 99]);
  toLeader.destroy();
  await done;
});

test.each([
  ["never reached the leader", { pending: true }, "LEADER_UNAVAILABLE"],
  ["was refused by the leader", { rstCode: constants.NGHTTP2_REFUSED_STREAM }, "LEADER_UNAVAILABLE"],
  ["broke before the leader responded", {}, "UNAVAILABLE"],
])("a stream that %s (%j) fails with %s", async (_, state, code) => {
  const toLeader: Writable = Object.assign(new Writable({ write: () => void toLeader.destroy() }), state);
  const cluster = { leader: { peerAddress: "" }, http: { request: () => toLeader } };
  const server = createServer((req, res) => forwardStream(cluster as never, req, res, false, () => {}));
  onTestFinished(() => void server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  const response = await fetch(`http://127.0.0.1:${port}`, { method: "POST", body: "jobs" });
  expect(await response.json()).toMatchObject({ code });
});
