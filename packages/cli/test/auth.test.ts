import { expect, test } from "vitest";
import { fakeCli } from "./support/fake-server.js";

const { server, corvo, calls } = fakeCli();

test("keys: the new one is printed alone, so that it can be kept by a script", async () => {
  const made = await corvo("key create mail-worker --role worker --queues 'emails.*' --request-id r1 --quiet");
  expect(made).toMatchObject({ code: 0, out: "corvo_secret\n", err: "" });
  const [sent] = server.seen.filter(({ method }) => method === "POST");
  expect(JSON.parse(sent.body)).toEqual({ name: "mail-worker", role: "worker", queue_scope: "emails.*" });
  expect(sent.headers["idempotency-key"]).toBe("r1");
  const { out } = await corvo("key list");
  expect(out.split("\n")[1]).toMatch(/^mail-worker +worker +default +emails\.\* +enabled +- +- +0{64}$/);
  await corvo(`key revoke ${"0".repeat(64)} -y`);
  expect(calls().at(-1)).toBe(`DELETE /api/v1/auth/keys {"key_hash":"${"0".repeat(64)}"}`);
});

test("keys: the first one closes the server, so the caller is told how to go on", async () => {
  const first = "key create root --role admin";
  expect((await corvo(first, { tty: true, env: { NO_COLOR: "1" } })).err).toContain(
    "\nAuthentication is now on, so every request needs a key: export CORVO_API_KEY=corvo_secret\nTo save the key for future sessions: corvo login --api-key corvo_secret\n",
  );
  const scripted = await corvo(first);
  expect(scripted).toMatchObject({ out: "corvo_secret\n", err: expect.stringContaining("export CORVO_API_KEY=KEY\n") });
  expect((await corvo(first, { env: { CORVO_API_KEY: "another" } })).err).toBe("");
});

test("roles: permissions are resource:action+action", async () => {
  expect((await corvo("role set pauser --allow queues:pause+resume --allow 'jobs*:read'")).out).toBe(
    "Role pauser set\n",
  );
  expect(JSON.parse(server.seen.at(-1)!.body)).toEqual({
    name: "pauser",
    permissions: [
      { resource: "queues", actions: ["pause", "resume"] },
      { resource: "jobs*", actions: ["read"] },
    ],
  });
  // The server there knows jobs:cancel and auth:write.
  expect((await corvo("role set a --allow 'jobs:write' --allow '*:cancel' --allow 'au*:write'")).err).toBe("");
  expect((await corvo("role set a --allow jobs:cancel+cancle --allow job:cancel")).err).toBe(
    "note: no API method uses the permission jobs:cancle; list the valid permissions with corvo whoami --capabilities\nnote: no API method uses the permission job:cancel; list the valid permissions with corvo whoami --capabilities\n",
  );
  server.on("GET /api/v1/auth/whoami", 404, {});
  expect(await corvo("role set a --allow job:cancel")).toMatchObject({ code: 0, err: "" });
  expect((await corvo("role set pauser --allow queues")).code).toBe(2);
  expect((await corvo("role set pauser")).code).toBe(2);
});

test("namespaces: limits are shown, set and cleared", async () => {
  expect((await corvo("namespace rate-limit acme")).out).toBe("write_rps=100\n");
  await corvo("namespace rate-limit acme --read-rps 5 --read-burst 10");
  await corvo("namespace rate-limit acme --clear");
  expect(calls().slice(1)).toEqual([
    'PUT /api/v1/namespaces/acme/rate-limit {"read_rps":5,"read_burst":10,"keep_others":true}',
    "PUT /api/v1/namespaces/acme/rate-limit",
  ]);
  expect((await corvo("namespace rate-limit acme --read-rps many")).code).toBe(2);
});

test("whoami, auth status, audit", async () => {
  expect((await corvo("whoami --capabilities")).out.split("\n").slice(0, 3)).toEqual([
    "ada (operator, pauser) in namespace acme, queues emails.*",
    "yes  jobs:cancel  POST /api/v1/jobs/{job_id}/cancel",
    "no   auth:write  POST /api/v1/auth/keys",
  ]);
  server.on("GET /api/v1/auth/status", 200, { admin_password_set: false, open: true });
  expect((await corvo("auth status")).out).toBe(
    "Authentication is off: corvo doctor says which clients have admin access\n",
  );
  server.on("GET /api/v1/auth/status", 401, { error: "missing API key", code: "UNAUTHORIZED" });
  expect(await corvo("auth status")).toMatchObject({
    code: 0,
    out: "Authentication is on: every request needs an API key (missing API key)\n",
  });
  expect((await corvo("auth status -o json")).code).toBe(4);
  expect((await corvo("audit --principal ada --limit 5")).out).toContain("POST /api/v1/queues/emails.send/pause");
  expect(calls().at(-1)).toBe("GET /api/v1/audit-logs?principal=ada&limit=5");
});

test("login keeps a key that the server knows, logout forgets it", async () => {
  const files: Record<string, string> = {};
  const env = { CORVO_CONFIG_DIR: "/config" };
  const signedIn = await corvo("login --api-key k1 --as prod", { env, files });
  expect(signedIn).toMatchObject({
    code: 0,
    out: `Signed in to ${server.url} as ada (operator); saved in context prod\n`,
  });
  expect(server.seen[0].headers["x-api-key"]).toBe("k1");
  server.on("GET /api/v1/auth/whoami", 401, { error: "invalid API key", code: "UNAUTHORIZED" });
  expect((await corvo("login --api-key wrong", { env, files })).code).toBe(4);
  expect((await corvo("login", { env, files })).code).toBe(2);
  expect((await corvo("logout", { env, files })).code).toBe(0);
});
