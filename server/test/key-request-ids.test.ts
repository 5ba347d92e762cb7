import { expect, it } from "vitest";
import { AuthServer, admin, as, password } from "./auth-server.js";
import { serve } from "./harness.js";
import { withoutSearch } from "./small-files.js";

const minuteMs = 60_000;

it("a request ID gives the same key for an hour, and never again a revoked one", async () => {
  const { rest, advance, clock } = await serve({ ...withoutSearch, "admin-password": password });
  const create = async (): Promise<string> =>
    (await rest.post("auth/keys", { name: "ci", role: "worker", request_id: "fixed" }, admin)).json.api_key;
  await advance(110 * minuteMs - (clock.nowMs() % (60 * minuteMs))); // ten minutes before a full hour
  const first = await create();
  await advance(55 * minuteMs);
  expect(await create()).toBe(first);
  expect((await rest.call("DELETE", "auth/keys", { key_hash: first }, admin)).status).toBe(200);
  await advance(7 * minuteMs);
  const statusOf = async (key: string) =>
    (await rest.call("GET", "auth/whoami", undefined, { "x-api-key": key })).status;
  expect([await statusOf(await create()), await statusOf(first)]).toEqual([200, 401]);
});

const auth = new AuthServer(withoutSearch);

it("a request ID does not bring a revoked key back from another namespace, and is not in backups", async () => {
  const request = { name: "ci", namespace: "acme", request_id: "an-id-that-gives-a-key" };
  const key = await auth.newKey(request);
  const backup = await fetch(`${auth.server.url}/api/v1/admin/backup?format=archive`, { headers: admin });
  const text = await backup.text();
  expect([text.includes("acme"), text.includes(request.request_id)]).toEqual([true, false]);
  await auth.call("DELETE", "/auth/keys", { key_hash: key }, admin);
  await auth.newKey(request, undefined, { ...admin, "x-corvo-namespace": "acme" });
  expect((await auth.call("GET", "/auth/whoami", undefined, as(key))).status).toBe(401);
});
