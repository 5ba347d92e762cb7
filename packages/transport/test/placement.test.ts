import { once } from "node:events";
import { connect, constants, createServer, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo } from "node:net";
import { afterEach, expect, it, vi } from "vitest";
import type { Placement } from "../src/index.js";
import { type Served, serve } from "./harness.js";
import { slowWork } from "./slow-work.js";

let served: Served;
afterEach(() => served.listener.close({ graceMs: 0 }));

/** Sends a request that waits until `decide` says which node serves it. */
async function waiting(decide: Placement["decide"]) {
  const failed = vi.fn();
  const placement: Placement = { active: true, isHere: ({ path }) => path === "/here", decide, forward() {} };
  served = await serve({ placement, observe: { failed } });
  const session = connect(served.url).on("error", () => {});
  return { failed, session, stream: session.request({ ":path": "/waits" }).on("error", () => {}) };
}

it("a stream that is reset with an error while it waits leaves its connection open", async () => {
  const decide = vi.fn<Placement["decide"]>(() => new Promise(() => {}));
  const { failed, session, stream } = await waiting(decide);
  await expect.poll(() => decide.mock.calls.length).toBe(1);
  stream.close(constants.NGHTTP2_INTERNAL_ERROR);
  await expect.poll(() => decide.mock.calls[0][0].isGone()).toBe(true);
  expect(failed).not.toHaveBeenCalled();
  const [header] = await once(session.request({ ":path": "/here" }), "response");
  expect(header[":status"]).toBe(404);
});

it("an exception during the decision ends the connection and is reported", async () => {
  const { failed, session } = await waiting(() => Promise.reject(new Error("broken")));
  await new Promise((resolve) => session.once("close", resolve));
  expect(failed).toHaveBeenCalledOnce();
});

const requests = 50;

it.each([
  ["served", true],
  ["forwarded", false],
])("requests that have waited for an election are %s a few at a time", async (_, isHere) => {
  const { work, longestMs } = slowWork(requests);
  const election = Promise.withResolvers<boolean>();
  let arrived = 0;
  const decide = (): Promise<boolean> => {
    if (++arrived === requests) election.resolve(isHere);
    return election.promise;
  };
  served = await serve({ http: work, placement: { active: true, isHere: () => false, decide, forward: work } });
  const session = connect(served.url).on("error", () => {});
  for (let i = 0; i < requests; i++) session.request({ ":path": "/waits" }).on("error", () => {});
  expect(await longestMs).toBeLessThanOrEqual(30);
});

it("requests that another node forwards together are served a few at a time", async ({ onTestFinished }) => {
  const { work, longestMs } = slowWork(requests);
  served = await serve({ http: work });
  const peerPort = createServer().on("stream", (stream: ServerHttp2Stream, header) =>
    served.listener.forwarded({ stream, header, rawHeaders: [], client: "10.0.0.1", more: () => ({}) }),
  );
  await once(peerPort.listen(0, "127.0.0.1"), "listening");
  const session = connect(`http://127.0.0.1:${(peerPort.address() as AddressInfo).port}`);
  onTestFinished(() => {
    session.destroy();
    peerPort.close();
  });
  for (let i = 0; i < requests; i++) session.request({ ":path": "/forwarded" }).on("error", () => {});
  expect(await longestMs).toBeLessThanOrEqual(30);
});
