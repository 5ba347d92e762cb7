import { once } from "node:events";
import { connect, constants } from "node:http2";
import { afterEach, expect, it, vi } from "vitest";
import type { Placement } from "../src/index.js";
import { type Served, serve } from "./harness.js";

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
