import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { serve, type TestServer } from "./harness.js";
import { Receiver } from "./receiver.js";
import { withoutSearch } from "./small-files.js";
import { layouts } from "./tenant-layouts.js";

/** What a webhook of one namespace receives, and who can read it. */
const flags = { ...withoutSearch, "admin-password": "root", "webhook-allow-private": "true" };
const root = { "x-api-key": "root" };
let server: TestServer;
const keys: Record<string, Record<string, string>> = { root };
const receivers: Record<string, Receiver> = {};
const hooks: Record<string, string> = {};
const who = ["acme", "umbrella", "plain", "root"];

// biome-ignore lint/suspicious/noExplicitAny: tests read whatever came
const list = async (name: string): Promise<any[]> => (await server.rest.get("webhooks", keys[name])).json;

it("webhooks of four namespaces that hang do not stop those of others", async () => {
  const own = await serve({ ...flags, "webhook-timeout": "60s" });
  const stuck = await new Receiver().start();
  const quick = await new Receiver().start();
  stuck.behave = () => "hang";
  const key = async (namespace: string) => ({
    "x-api-key": (await own.rest.post("auth/keys", { name: "k", role: "operator", namespace }, root)).json.api_key,
  });
  const umbrella = await key("umbrella");
  const hanging = await Promise.all(["a", "b", "c", "d"].map(key));
  const hook = (to: Receiver, who: Record<string, string>, queues: string[]) =>
    own.rest.post("webhooks", { url: `${to.url}/hook`, enabled: true, events: ["enqueued"], queues }, who);
  for (const who of hanging) for (let i = 0; i < 20; i++) await hook(stuck, who, ["stuck"]);
  for (const who of [umbrella, root]) await hook(quick, who, ["quick"]);
  const jobs = (queue: string, count: number) => ({ jobs: Array.from({ length: count }, () => ({ queue })) });
  // Each wants 160 of 256 places, and gets half of what is left.
  for (const [i, who] of hanging.entries()) {
    expect((await own.rest.post("enqueue/batch", jobs("stuck", 8), who)).status).toBe(201);
    await stuck.until((all) => all.length === 256 - (128 >> i));
  }
  for (const who of [umbrella, root])
    expect((await own.rest.post("enqueue/batch", jobs("quick", 20), who)).status).toBe(201);
  await quick.until((all) => all.length === 40);
  expect(stuck.received.length).toBe(240);
  await own.stop();
  for (const one of [stuck, quick]) await one.stop();
});

/** All deliveries have finished. */
async function delivered(): Promise<void> {
  await server.idle();
  for (const name of who) expect((await list(name)).filter((hook) => hook.pending > 0)).toEqual([]);
}

const told = (name: string): string[] =>
  receivers[name].received.map(({ json }) => json.event.queue ?? json.event.type).sort();

describe.each(layouts)("a webhook of a namespace, $name", (layout) => {
  beforeAll(async () => {
    server = await layout.serve(flags);
    for (const [name, more] of Object.entries({
      acme: { namespace: "acme" },
      umbrella: { namespace: "umbrella" },
      plain: {},
      narrow: { namespace: "acme", queue_scope: "work" },
    })) {
      const { json } = await server.rest.post("auth/keys", { name, role: "operator", ...more }, root);
      keys[name] = { "x-api-key": json.api_key };
    }
    for (const name of who) {
      receivers[name] = await new Receiver().start();
      const { json } = await server.rest.post(
        "webhooks",
        { url: `${receivers[name].url}/hook`, enabled: true, events: ["enqueued"], all_namespaces: name === "root" },
        keys[name],
      );
      hooks[name] = json.id;
    }
  });
  afterAll(async () => {
    await server.stop();
    for (const one of Object.values(receivers)) await one.stop();
  });

  it("gets the events of that namespace, under the names that are known there", async () => {
    for (const name of ["acme", "umbrella", "plain"])
      await server.rest.post("enqueue", { queue: `of-${name}` }, keys[name]);
    await delivered();
    expect(Object.fromEntries(who.map((name) => [name, told(name)]))).toEqual({
      acme: ["of-acme"],
      umbrella: ["of-umbrella"],
      plain: ["of-plain"],
      root: ["acme::of-acme", "of-plain", "umbrella::of-umbrella"],
    });
  });

  it("is listed there, and for admins of default, whose own are for default to see", async () => {
    const seen = async (name: string) =>
      (await list(name)).map(({ id, namespace }) => [Object.keys(hooks).find((one) => hooks[one] === id), namespace]);
    expect(await seen("acme")).toEqual([["acme", "acme"]]);
    expect(await seen("umbrella")).toEqual([["umbrella", "umbrella"]]);
    const ofDefault = [
      ["plain", "default"],
      ["root", undefined],
    ];
    expect(await seen("plain")).toEqual(ofDefault);
    const ofOthers = layout.hasShards
      ? []
      : [
          ["acme", "acme"],
          ["umbrella", "umbrella"],
        ];
    expect(await seen("root")).toEqual([...ofOthers, ...ofDefault]);
    keys.rootInAcme = { ...root, "x-corvo-namespace": "acme" };
    expect(await seen("rootInAcme")).toEqual([["acme", "acme"]]);
  });

  it("is not there for others, whatever they try", async () => {
    const id = hooks.acme;
    for (const name of ["umbrella", "plain"]) {
      const notFound = { error: `webhook "${id}" not found`, field: "id" };
      const url = "https://elsewhere.example/";
      expect((await server.rest.get(`webhooks/${id}/deliveries`, keys[name])).json).toMatchObject({
        ...notFound,
        code: "NOT_FOUND",
      });
      for (const [path, body, code] of [
        ["webhooks", { id, url, enabled: true }, "WEBHOOK_ERROR"],
        [`webhooks/${id}/test`, {}, "NOT_FOUND"],
        [`webhooks/${id}/redeliver`, {}, "NOT_FOUND"],
      ] as const)
        expect((await server.rest.post(path, body, keys[name])).json).toMatchObject({ ...notFound, code });
      expect((await server.rest.call("DELETE", `webhooks/${id}`, undefined, keys[name])).json).toEqual({
        status: "deleted",
        id,
      });
    }
    expect(await list("acme")).toMatchObject([{ id, url: `${receivers.acme.url}/hook` }]);
    // A request cannot choose the owner.
    const forged = await server.rest.post(
      "webhooks",
      { url: "https://x.example/", enabled: false, namespace: "acme" },
      keys.umbrella,
    );
    expect(forged).toMatchObject({ status: 400, json: { field: "namespace" } });
    // IDs are shared by all namespaces, so a namespace cannot choose one to find out whether it exists.
    const free = await server.rest.post(
      "webhooks",
      { id: "free", url: "https://x.example/", enabled: false },
      keys.umbrella,
    );
    expect([free.status, free.json.error]).toEqual([400, 'webhook "free" not found']);
    expect((await server.rest.post("webhooks", { id: "free", url: "https://x.example/" }, keys.plain)).json).toEqual({
      status: "ok",
      id: "free",
    });
    await server.rest.call("DELETE", "webhooks/free", undefined, keys.plain);
  });

  it("of all namespaces may be seen by default, and be pointed elsewhere by admins only", async () => {
    const moved = { id: hooks.root, url: "https://elsewhere.example/", enabled: true };
    expect(await server.rest.post("webhooks", moved, keys.plain)).toMatchObject({
      status: 403,
      json: { code: "FORBIDDEN" },
    });
    // Its deliveries do not reveal other namespaces to callers of default.
    receivers.root.behave = () => 500;
    await server.rest.post(
      "webhooks",
      { id: hooks.root, url: `${receivers.root.url}/hook`, enabled: true, retry_limit: 1 },
      root,
    );
    await server.rest.post("enqueue", { queue: "later" }, keys.acme);
    await server.rest.post("enqueue", { queue: "later" }, keys.plain);
    await delivered();
    const queues = async (name: string) =>
      (await server.rest.get(`webhooks/${hooks.root}/deliveries`, keys[name])).json.deliveries
        .filter(({ type }: { type: string }) => type === "enqueued")
        .map(({ queue }: { queue: string }) => queue)
        .sort();
    expect([await queues("root"), await queues("plain")]).toEqual([["acme::later", "later"], ["later"]]);
  });

  it("is tested, changed, shown and deleted in it; keys with a queue scope have none", async () => {
    const id = hooks.acme;
    receivers.acme.behave = () => 500;
    expect(
      (
        await server.rest.post(
          "webhooks",
          { id, url: `${receivers.acme.url}/two`, enabled: true, retry_limit: 1, events: ["*"], queues: ["work"] },
          keys.acme,
        )
      ).json,
    ).toEqual({
      status: "ok",
      id,
    });
    expect(await list("acme")).toMatchObject([{ namespace: "acme", queues: ["work"] }]);
    expect((await list("root")).find((hook) => hook.id === id)?.queues).toEqual(
      layout.hasShards ? undefined : ["acme::work"],
    );
    await server.rest.post("enqueue", { queue: "work" }, keys.acme);
    await server.rest.post("enqueue", { queue: "work" }, keys.umbrella);
    expect((await server.rest.post(`webhooks/${id}/test`, {}, keys.acme)).json).toMatchObject({ status: "ok" });
    await delivered();
    const { deliveries } = (await server.rest.get(`webhooks/${id}/deliveries`, keys.acme)).json;
    const rows = deliveries.map((one: { queue?: string; type: string; state: string }) => [
      one.type,
      one.queue,
      one.state,
    ]);
    expect(rows).toEqual([
      ["queue_created", "work", "dead"],
      ["enqueued", "work", "dead"],
      ["webhook_test", undefined, "dead"],
    ]);
    for (const path of ["webhooks", `webhooks/${id}/deliveries`])
      expect((await server.rest.get(path, keys.narrow)).status).toBe(403);
    expect(
      (await server.rest.post("webhooks", { url: "https://x.example/", queues: ["work"] }, keys.narrow)).status,
    ).toBe(403);
  });

  it("stays what it is when the server starts again", async () => {
    const listed = async () => (await Promise.all(who.map(list))).flat().map(({ id, namespace }) => [id, namespace]);
    const before = await listed();
    await server.stop();
    server = await serve({ ...flags, ...layout.flags }, server.dir);
    expect(await listed()).toEqual(before);
    receivers.umbrella.received.length = 0;
    for (const name of ["acme", "umbrella"]) await server.rest.post("enqueue", { queue: "again" }, keys[name]);
    await delivered();
    expect(told("umbrella")).toEqual(["again"]);
    expect((await server.rest.call("DELETE", `webhooks/${hooks.acme}`, undefined, keys.acme)).json).toEqual({
      status: "deleted",
      id: hooks.acme,
    });
    expect(await list("acme")).toEqual([]);
  });
});
