// A limit with patterns controls whole queues, so it needs the same permission as their settings.
import { expect, test } from "vitest";
import { AuthServer, admin, as } from "./auth-server.js";
import { withoutSearch } from "./small-files.js";

const { call, newKey } = new AuthServer(withoutSearch);

async function keyWith(name: string, ...more: object[]) {
  const permissions = [{ resource: "limits", actions: ["write"] }, ...more];
  await call("POST", "/auth/roles", { name, permissions }, admin);
  return as(await newKey({ name, role: name }));
}

test("every change of a limit with patterns needs queues:configure", async () => {
  const app = as(await newKey({ name: "shop", role: "app" }));
  const onlyLimits = await keyWith("only-limits");
  const both = await keyWith("both", { resource: "queues", actions: ["configure"] });
  const named = { queues: ["t.a"], concurrency: 9 };
  const matching = { patterns: ["t.*"], concurrency: 1 };
  expect((await call("PUT", "/limits/own", named, app)).status).toBe(200);
  expect((await call("POST", "/limits/own/pause", {}, onlyLimits)).status).toBe(200);
  for (const [method, path, body] of [
    ["PUT", "/limits/own", matching],
    ["PUT", "/limits/own", named],
    ["PUT", "/limits/cap", { ...matching, validate_only: true }],
    ["PUT", "/limits/cap", matching],
    ["POST", "/limits/cap/keys", { concurrency: 9 }],
    ["POST", "/limits/cap/pause", {}],
    ["POST", "/limits/cap/resume", {}],
    ["DELETE", "/limits/cap", undefined],
  ] as const) {
    expect((await call(method, path, body, app)).status, path).toBe(403);
    expect((await call(method, path, body, onlyLimits)).json.error, path).toContain("queues:configure");
    expect((await call(method, path, body, both)).status, path).toBe(200);
  }
});
