import { EventEmitter } from "node:events";
import { setTimeout as delay } from "node:timers/promises";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { Budget, isOnKnownConnection, Listener, RpcError } from "@corvo/transport";
import { expect, test } from "vitest";
import { Forwarding } from "./forward.js";

test("a connection with a credential is known before the leader has answered", async () => {
  const cluster = { isRecent: true, whenLeader: () => new Promise(() => {}) };
  const rules = {
    isRpc: () => true,
    methodOf: () => WorkerService.method.fetch,
    repeatable: () => ({ headers: {}, body: new Uint8Array() }),
  };
  const authenticate = (header: (name: string) => string | undefined) =>
    header("x-api-key") === "right" ? "somebody" : new RpcError("unauthenticated", "", "wrong key");
  const shared = { authenticate, budget: new Budget(2 ** 20), onError: () => {} };
  const { forward } = new Forwarding(cluster as never, rules as never, shared as never);
  const listener = new Listener({
    routes: [],
    onError: shared.onError,
    http(request, response) {
      forward(request, response);
      response.end(String(isOnKnownConnection(request)));
    },
  });
  const { port } = await listener.listen(0);
  const isKnown = async (key: string): Promise<string> =>
    (await fetch(`http://127.0.0.1:${port}/`, { headers: { "x-api-key": key } })).text();
  const answers = [await isKnown("wrong"), await isKnown("right")];
  await listener.close({ graceMs: 0 });
  expect(answers).toEqual(["false", "true"]);
});

test.each([
  ["read", true],
  ["read", false],
  ["copy", true],
])("a %s whose caller has left waits no longer (on the leader: %s)", async (kind, leads) => {
  const ends: ((isConfirmed: boolean) => void)[] = [];
  const confirm = () => new Promise((resolve) => ends.push(resolve));
  const whenLeader = (_: number, isWanted = () => true) =>
    delay(0).then(() => (isWanted() ? new Promise(() => {}) : undefined));
  const cluster = { leads, confirm, whenLeader };
  const forwarding = new Forwarding(cluster as never, { kindOf: () => kind } as never, {} as never);
  const request = { gone: false, header: {}, addHeader() {} };
  // The second one waits for the next round.
  const decided = [forwarding.decide(request as never)];
  if (leads) decided.push(forwarding.decide(request as never));
  request.gone = true;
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
  const { forward } = new Forwarding({ isRecent: true } as never, rules as never, shared as never);
  const [leaves] = Object.keys(asked).map((key) => {
    const res = new EventEmitter();
    const req = { headers: { "x-api-key": key, "content-length": "100000" } };
    forward(req as never, Object.assign(res, { destroy() {} }) as never);
    return res;
  });
  leaves.emit("close");
  // Each is also asked once to know who is on the connection.
  await expect.poll(() => asked.stays, { timeout: 10_000 }).toBe(3);
  expect(asked.leaves).toBe(2);
});
