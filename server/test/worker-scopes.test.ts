import { expect, it } from "vitest";
import { AuthServer, admin, as } from "./auth-server.js";

const { call, newKey } = new AuthServer();

it.each(["default", "acme"])(
  "in %s, only a key for all queues of a worker ends its order by leaving",
  async (namespace) => {
    const keyFor = async (queue_scope: string) =>
      as(await newKey({ name: "k", role: "worker", namespace, queue_scope }));
    const [own, other] = [await keyFor("pay"), await keyFor("mine.*")];
    const say = async (key: Record<string, string>, facts: object) => {
      const request = { worker: { workerId: "pay-1", hostname: "host", ...facts } };
      const { status, json } = await call("POST", "/../../corvo.v1.WorkerService/Heartbeat", request, key);
      expect(status).toBe(200);
      return json.order;
    };
    const quiet = async () => {
      await say(own, { queues: ["pay"] });
      await call("POST", "/workers/pay-1/quiet", {}, { ...admin, "X-Corvo-Namespace": namespace });
    };
    await quiet();
    expect(await say(other, { leaving: true })).toBe("quiet");
    expect(await say(other, { leaving: true, hostname: "elsewhere" })).toBe("quiet");
    expect(await say(own, { queues: ["pay"], leaving: true })).toBeUndefined();
    // The other key first reports its own queues under the name of the worker.
    await quiet();
    await say(other, { queues: ["mine.a"] });
    expect(await say(other, { queues: ["mine.a"], leaving: true })).toBe("quiet");
  },
);
