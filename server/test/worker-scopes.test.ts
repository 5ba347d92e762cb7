import { describe, expect, it } from "vitest";
import { AuthServer, admin, as } from "./auth-server.js";
import { withoutSearch } from "./small-files.js";

const { call, newKey } = new AuthServer(withoutSearch);

describe.each(["default", "acme"])("in %s", (namespace) => {
  const operator = { ...admin, "X-Corvo-Namespace": namespace };
  const keyFor = async (queue_scope?: string) =>
    as(await newKey({ name: "k", role: "worker", namespace, queue_scope }));
  /** Sends a heartbeat, and returns the order in its response. */
  const say = async (key: Record<string, string>, worker_id: string, facts: object) => {
    const { status, json } = await call(
      "POST",
      "/heartbeat",
      { worker: { worker_id, hostname: "host", ...facts } },
      key,
    );
    expect(status).toBe(200);
    return json.order;
  };
  const order = async (id: string, what: string) =>
    expect((await call("POST", `/workers/${id}/${what}`, {}, operator)).status).toBe(200);
  const listed = async (key: Record<string, string>, id: string) =>
    (await call("GET", "/workers", undefined, key)).json.filter((row: { id: string }) => row.id === id);

  it("a key with a queue scope ends no order, also if the node knows no other queue of the worker", async () => {
    const [all, other] = [await keyFor(), await keyFor("mine.*")];
    // The node knows as little of its queues as after a restart.
    await say(all, "pay-1", {});
    await order("pay-1", "quiet");
    for (const facts of [{}, { hostname: "elsewhere" }, { queues: ["mine.a"] }])
      expect(await say(other, "pay-1", { ...facts, leaving: true })).toBe("quiet");
    expect(await say(all, "pay-1", { queues: ["pay"] })).toBe("quiet");
    expect(await say(all, "pay-1", { queues: ["pay"], leaving: true })).toBeUndefined();
  });

  it("a worker with such a key stays listed with its order when it leaves, until an operator resumes it", async () => {
    const [own, reader] = [await keyFor("pay"), as(await newKey({ name: "k", role: "readonly", namespace }))];
    const queues = ["pay"];
    await say(own, "pay-2", { queues });
    await order("pay-2", "stop");
    await say(own, "pay-2", { queues, leaving: true });
    expect(await listed(reader, "pay-2")).toMatchObject([{ order: "stop" }]);
    expect(await say(own, "pay-2", { queues })).toBe("stop");
    const scoped = as(await newKey({ name: "k", role: "operator", namespace, queue_scope: "pay" }));
    expect((await call("POST", "/workers/pay-2/resume", {}, scoped)).status).toBe(403);
    await order("pay-2", "resume");
    expect(await say(own, "pay-2", { queues })).toBeUndefined();
    await say(own, "pay-2", { queues, leaving: true });
    expect(await listed(reader, "pay-2")).toEqual([]);
  });
});
