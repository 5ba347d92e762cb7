import { QueueService } from "@corvo/gen/corvo/v1/queue_pb.js";
import { accessOf, restExtensions } from "@corvo/transport";
import { describe, expect, it } from "vitest";
import { scaled } from "../../tools/scale.js";
import { WrongCredentials } from "../src/auth/wrong-credentials.js";
import { readNetworks } from "../src/util/addresses.js";
import { callAny, targetOf, transports } from "./call-any.js";
import { serve } from "./harness.js";
import { withoutSearch } from "./small-files.js";

const password = "the password of an admin";
const minute = 60_000;

describe("a client that sends wrong credentials", () => {
  const open = () => {
    const state = { nowMs: 1, blocks: [] as [string, number][] };
    const wrong = new WrongCredentials(
      () => state.nowMs,
      (client, ms) => state.blocks.push([client, ms]),
    );
    return { state, wrong };
  };

  it("is blocked after 20 different ones, each time for longer, and others are not", () => {
    const { state, wrong } = open();
    for (const minutes of [1, 2, 4, 8, 15, 15]) {
      for (let i = 0; wrong.blockedMs("10.0.0.1") === 0; i++) {
        expect(i).toBeLessThan(21);
        wrong.add("10.0.0.1", `${minutes}-${i}`);
      }
      expect([wrong.blockedMs("10.0.0.1"), wrong.blockedMs("10.0.0.2")]).toEqual([minutes * minute, 0]);
      state.nowMs += minutes * minute;
      expect(wrong.blockedMs("10.0.0.1")).toBe(0);
    }
    expect(state.blocks.map(([client, ms]) => [client, ms / minute])).toEqual(
      [1, 2, 4, 8, 15, 15].map((minutes) => ["10.0.0.1", minutes]),
    );
  });

  it("may send the same one more often", () => {
    const { wrong } = open();
    for (let i = 0; i < 300; i++) wrong.add("10.0.0.1", "old key");
    expect(wrong.blockedMs("10.0.0.1")).toBe(0);
    wrong.add("10.0.0.1", "old key");
    expect(wrong.blockedMs("10.0.0.1")).toBe(minute);
  });

  it("cannot change its address within its network", () => {
    const { wrong } = open();
    for (let i = 0; i < 21; i++) wrong.add(`2001:db8::${i}`, `${i}`);
    expect([wrong.blockedMs("2001:DB8:0:0:ffff::1"), wrong.blockedMs("2001:db8:0:1::1")]).toEqual([minute, 0]);
  });

  it("is forgotten when too many others come", () => {
    const { wrong } = open();
    for (let i = 0; i < 21; i++) wrong.add("10.0.0.1", `${i}`);
    for (let i = 0; i < 20_000; i++) wrong.add(`11.${i >> 16}.${(i >> 8) & 255}.${i & 255}`, "x");
    expect(wrong.blockedMs("10.0.0.1")).toBe(0);
  });
});

const listQueues = accessOf(QueueService.method.listQueues, restExtensions);

it("after many guesses the right credential is refused, too, whatever the transport and the headers", async () => {
  const server = await serve({ ...withoutSearch, "admin-password": password });
  const ask = (key: string, more = {}) => server.rest.get("queues", { "x-api-key": key, ...more });
  const seen = new Set<number>();
  for (let i = 0; i < scaled(30, 1000); i++)
    seen.add((await ask(`guess ${i}`, { "x-forwarded-for": `10.1.${i >> 8}.${i & 255}` })).status);
  expect([...seen]).toEqual([401, 429]);
  const refused = await ask(password);
  expect([refused.status, refused.json.code]).toEqual([429, "RATE_LIMITED"]);
  expect(refused.json.error).toMatch(
    /^This address is blocked for \d+ seconds because it sent too many invalid credentials\.$/,
  );
  expect(Number(refused.headers["retry-after"])).toBeGreaterThan(30);
  for (const transport of transports)
    expect((await callAny(targetOf(server.url), transport, listQueues, password, () => undefined))?.code).toBe(
      transport === "rest" ? "other" : "resource_exhausted",
    );
  expect((await server.rest.get("/healthz")).status).toBe(200);
  expect(
    server.lines.filter((line) => line.includes("blocked an address that sent too many invalid credentials")),
  ).toHaveLength(1);
});

it("behind a trusted proxy the client is blocked and not the proxy", async () => {
  const server = await serve({ ...withoutSearch, "admin-password": password, "trusted-proxies": "127.0.0.1" });
  const status = async (key: string, client: string) =>
    (await server.rest.get("queues", { "x-api-key": key, "x-forwarded-for": client })).status;
  for (let i = 0; i < 21; i++) await status(`guess ${i}`, "10.0.0.1");
  expect([
    await status(password, "10.0.0.1"),
    await status(password, "10.0.0.2"),
    await status(password, "10.0.0.2, 10.0.0.1"),
  ]).toEqual([429, 200, 429]);
  expect(readNetworks("127.0.0.1").check("127.0.0.1")).toBe(true);
});

it("an expired or disabled key is not a guess", async () => {
  const server = await serve({ ...withoutSearch, "admin-password": password });
  const admin = { "x-api-key": password };
  for (const more of [{ expires_at: "2001-01-01T00:00:00Z" }, { enabled: false }]) {
    const key = (await server.rest.post("auth/keys", { name: "old", role: "worker", ...more }, admin)).json.api_key;
    for (let i = 0; i < 310; i++) await server.rest.get("queues", { "x-api-key": key });
  }
  expect((await server.rest.get("queues", admin)).status).toBe(200);
});

it("generated keys neither cause a block nor suffer from one", async () => {
  const { rest } = await serve({ ...withoutSearch, "admin-password": password });
  const status = async (key: string) => (await rest.get("queues", { "x-api-key": key })).status;
  const { api_key } = (await rest.post("auth/keys", { name: "app", role: "app" }, { "x-api-key": password })).json;
  for (let i = 0; i < 22; i++) await status(`corvo_${String(i).padStart(43, "x")}`);
  expect(await status(password)).toBe(200);
  for (let i = 0; i < 22; i++) await status(`guess ${i}`);
  expect([await status(password), await status(api_key)]).toEqual([429, 200]);
});
