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
