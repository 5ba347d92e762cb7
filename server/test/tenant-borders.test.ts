import { expect, it } from "vitest";
import { scaled } from "../../tools/scale.js";
import { AuthServer, admin, as } from "./auth-server.js";

const { call, newKey } = new AuthServer({ "raft-shards": scaled("1", "4"), "webhook-allow-private": "true" });

it("events without a queue are not shown to another namespace", async () => {
  const acme = as(await newKey({ name: "acme", role: "operator", namespace: "acme" }));
  const plain = as(await newKey({ name: "plain", role: "operator" }));
  for (const who of [acme, plain]) {
    await call("POST", `/batch/${(await call("POST", "/batch", {}, who)).json.batch_id}/seal`, {}, who);
    const { id } = (await call("POST", "/webhooks", { url: "http://127.0.0.1:1/", events: ["dead"] }, who)).json;
    await call("POST", `/webhooks/${id}/test`, {}, who);
  }
  const seen = async (who: Record<string, string>): Promise<string[]> => {
    const { events } = (await call("GET", "/cluster/events", undefined, who)).json;
    return events.map((event: Record<string, string>) => `${event.type} ${event.actor} ${event.queue ?? ""}`).sort();
  };
  const own = ["batch_completed plain ", "webhook_test plain "];
  expect(await seen(plain)).toEqual(own);
  expect(await seen(admin)).toEqual([...own, "batch_completed acme acme::", "webhook_test acme acme::"].sort());
});

it("a key with a queue scope joins a batch from no shard if the callback is outside the scope", async () => {
  const mail = as(await newKey({ name: "mail", role: "worker", queue_scope: "mail*" }));
  for (const [callback_queue, status] of [
    ["pay", 404],
    ["mail", 201],
  ] as const) {
    const { batch_id } = (await call("POST", "/batch", { callback_queue }, admin)).json;
    for (let i = 0; i < 8; i++)
      expect((await call("POST", "/enqueue", { queue: `mail${i}`, batch_id }, mail)).status).toBe(status);
  }
});
