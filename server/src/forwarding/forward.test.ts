// Tests how a follower identifies the callers of the requests that it forwards, and how long those requests wait.

import { EventEmitter } from "node:events";
import { connect } from "node:http2";
import { setImmediate } from "node:timers/promises";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { Budget, Listener, RpcError } from "@corvo/transport";
import { expect, test } from "vitest";
import { runningClock } from "../../test/running-clock.js";
import { Forwarding } from "./forward.js";

const clock = runningClock(10);

test("before the leader has answered, calls count as those of their own caller", async () => {
  const cluster = { clock, isRecent: true, whenLeader: () => new Promise(() => {}) };
  const rules = {
    isRpc: () => true,
    methodOf: () => WorkerService.method.fetch,
    retryable: () => ({ headers: {}, body: new Uint8Array() }),
  };
  const authenticate = (header: (name: string) => string | undefined) =>
    header("x-api-key") === "right" ? "somebody" : new RpcError("unauthenticated", "", "wrong key");
  const shared = { authenticate, budget: new Budget(2 ** 20), onError: () => {} };
  const { forward } = new Forwarding(cluster as never, rules as never, shared as never);
  const listener = new Listener({
    routes: [],
    limits: { anonymousStreamsMax: 10 },
    onError: shared.onError,
    http: forward,
  });
  const session = connect(`http://127.0.0.1:${(await listener.listen(0)).port}`);
  const open = { right: 0, wrong: 0 };
  for (const key of ["right", "wrong"] as const)
    for (; open[key] < 30; open[key]++) {
      const request = session.request({ ":method": "POST", "x-api-key": key }).on("error", () => {});
      request.on("close", () => open[key]--);
    }
  await expect.poll(() => open.wrong).toBeLessThanOrEqual(10);
  expect(open.right).toBe(30);
  session.destroy();
  await listener.close({ graceMs: 0 });
});

test.each([
  ["read", true],
  ["read", false],
  ["copy", true],
])("a %s whose caller has left waits no longer (on the leader: %s)", async (kind, leads) => {
  const ends: ((isConfirmed: boolean) => void)[] = [];
  const confirm = () => new Promise((resolve) => ends.push(resolve));
  const whenLeader = (_: number, isWanted = () => true) =>
    setImmediate().then(() => (isWanted() ? new Promise(() => {}) : undefined));
  const cluster = { clock, leads, confirm, whenLeader };
  const forwarding = new Forwarding(cluster as never, { kindOf: () => kind } as never, {} as never);
  let gone = false;
  const request = { isGone: () => gone, header: {}, addHeader() {} };
  // The second one waits for the next round.
  const decided = [forwarding.decide(request as never)];
  if (leads) decided.push(forwarding.decide(request as never));
  gone = true;
  await Promise.all(decided);
  for (const end of ends) end(false);
});

test("a long request does not wait for its unknown key after its caller has left", async () => {
  const asked = { leaves: 0, stays: 0 };
  const rules = { isRpc: () => false, methodOf: () => WorkerService.method.enqueue };
  const authenticate = (header: (name: string) => keyof typeof asked) => {
    asked[header("x-api-key")]++;
    return new RpcError("unauthenticated", "", "wrong key");
  };
  const shared = { authenticate, budget: new Budget(2 ** 20), onError: () => {} };
  const { forward } = new Forwarding({ clock, isRecent: true } as never, rules as never, shared as never);
  const [leaves] = Object.keys(asked).map((key) => {
    const res = new EventEmitter();
    const req = { headers: { "x-api-key": key, "content-length": "100000" } };
    forward(req as never, Object.assign(res, { destroy() {} }) as never);
    return res;
  });
  leaves.emit("close");
  await expect.poll(() => asked.stays).toBe(2);
  expect(asked.leaves).toBe(1);
});
