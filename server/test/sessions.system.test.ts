import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, describe, expect, it } from "vitest";
import { restoreDirectory } from "../src/index.js";
import { serve, type TestServer, temporaryDirectory } from "./harness.js";
import { withoutSearch } from "./small-files.js";

/** What a browser sends with each call of a page. */
const own = { "connect-protocol-version": "1", "content-type": "application/json" };

let dir: string;
let server: TestServer;
beforeAll(async () => {
  dir = temporaryDirectory();
  server = await serve({ ...withoutSearch, "admin-password": "secret" }, dir);
});

const call = (method: string, body: object, headers: Record<string, string> = {}): Promise<Response> =>
  fetch(`${server.url}/corvo.v1.${method}`, {
    method: "POST",
    headers: { ...own, ...headers },
    body: JSON.stringify(body),
  });

async function signIn(key: string, headers: Record<string, string> = {}): Promise<{ cookie: string; set: string }> {
  const response = await call("AuthService/SignIn", { key }, headers);
  expect(response.status).toBe(200);
  const set = response.headers.get("set-cookie")!;
  return { cookie: set.split(";")[0], set };
}

async function makeKey(name: string): Promise<{ key: string; hash: string }> {
  const response = await call("AuthService/SetApiKey", { name, role: "operator" }, { "x-api-key": "secret" });
  const { apiKey, keyHash } = (await response.json()) as { apiKey: string; keyHash: string };
  return { key: apiKey, hash: keyHash };
}

/** Number of sign-outs in the audit log. */
async function signOuts(): Promise<number> {
  const response = await fetch(`${server.url}/api/v1/audit-logs?limit=500`, { headers: { "x-api-key": "secret" } });
  const { audit_logs } = (await response.json()) as { audit_logs: { path: string }[] };
  return audit_logs.filter(({ path }) => path.endsWith("/SignOut")).length;
}

async function whoIs(headers: Record<string, string>): Promise<string> {
  const response = await call("AuthService/WhoAmI", {}, headers);
  const answer = (await response.json()) as { principal?: string; message?: string };
  return answer.principal ?? answer.message ?? "";
}

describe("a session", () => {
  it("stands for its key in a cookie that scripts cannot read", async () => {
    const { key } = await makeKey("ada");
    const { cookie, set } = await signIn(key);
    expect(set).toMatch(/^corvo_session=[^;]+; Path=\/; Max-Age=43(200|199); HttpOnly; SameSite=Strict$/);
    expect(set).not.toContain(key);
    expect(await whoIs({ cookie })).toBe("ada");
    const secure = await signIn(key, { origin: `https://127.0.0.1:${server.port}` });
    expect(secure.set).toContain("; Secure");
  });

  it("is not accepted from other sites", async () => {
    const { cookie } = await signIn("secret");
    const send = (headers: Record<string, string>): Promise<Response> =>
      fetch(`${server.url}/api/v1/queues`, { headers: { cookie, ...headers } });
    expect((await send(own)).status).toBe(200);
    expect((await send({})).status).toBe(401);
    expect((await send({ ...own, origin: "https://evil.example" })).status).toBe(401);
    const forged = await call("AuthService/SignIn", { key: "secret" }, { origin: "https://evil.example" });
    expect(forged.status).toBe(403);
  });

  it("ends with SignOut, also for who has copied it", async () => {
    const { cookie } = await signIn("secret");
    const other = await signIn("secret");
    const response = await call("AuthService/SignOut", {}, { cookie });
    expect(response.headers.get("set-cookie")).toContain("corvo_session=; Path=/; Max-Age=0");
    expect(await whoIs({ cookie })).toBe("Your session has expired or was signed out. Sign in again.");
    expect(await whoIs(other)).toBe("admin");
  });

  it("ends with a sign-out that has only the cookie", async () => {
    const { cookie } = await signIn("secret");
    await fetch(`${server.url}/api/v1/auth/session`, { method: "DELETE", headers: { cookie } });
    expect(await whoIs({ cookie })).toBe("Your session has expired or was signed out. Sign in again.");
  });

  it("stays ended after any number of sign-outs, and those of one key end no session of another", async () => {
    const { key } = await makeKey("restless");
    const other = await signIn("secret");
    const oldest = await signIn(key);
    const ended: string[] = [];
    for (let i = 0; i < 40; i++) {
      const { cookie } = await signIn(key);
      await call("AuthService/SignOut", {}, { cookie });
      ended.push(cookie);
    }
    for (const cookie of [oldest.cookie, ...ended])
      expect(await whoIs({ cookie })).toBe("Your session has expired or was signed out. Sign in again.");
    await server.advance(1); // So many sign-outs end all sessions of the key up to this millisecond.
    expect([await whoIs(other), await whoIs(await signIn(key))]).toEqual(["admin", "restless"]);
  });

  it("is needed for a record of a sign-out in the audit log", async () => {
    const before = await signOuts();
    for (let i = 0; i < 3; i++) expect((await call("AuthService/SignOut", {})).status).toBe(200);
    expect(await signOuts()).toBe(before);
    const { cookie } = await signIn("secret");
    const repeated = await Promise.all(Array.from({ length: 30 }, () => call("AuthService/SignOut", {}, { cookie })));
    expect(new Set(repeated.map(({ status }) => status))).toEqual(new Set([200]));
    expect(await signOuts()).toBe(before + 1);
  });

  it("begins only as often as its key may write", async () => {
    const slow = await serve({
      ...withoutSearch,
      "admin-password": "secret",
      "rate-limit-write-rps": "1",
      "rate-limit-write-burst": "1",
    });
    const once = async (): Promise<number> => {
      const body = JSON.stringify({ key: "secret" });
      return (await fetch(`${slow.url}/api/v1/auth/session`, { method: "POST", headers: own, body })).status;
    };
    const statuses = await Promise.all(Array.from({ length: 10 }, once));
    expect(new Set(statuses)).toEqual(new Set([200, 429]));
    await slow.stop();
  });

  it("ends with its key", async () => {
    const { key, hash } = await makeKey("eve");
    const { cookie } = await signIn(key);
    expect(await whoIs({ cookie })).toBe("eve");
    await call("AuthService/DeleteApiKey", { keyHash: hash }, { "x-api-key": "secret" });
    expect(await whoIs({ cookie })).toContain("session has expired or was signed out");
  });

  it("stays ended when its key is created again, and lasts when its key is changed", async () => {
    const admin = { "x-api-key": "secret" };
    const { key, hash } = await makeKey("bob");
    const { cookie } = await signIn(key);
    await call("AuthService/SetApiKey", { name: "robert", key }, admin);
    expect(await whoIs({ cookie })).toBe("robert");
    await call("AuthService/DeleteApiKey", { keyHash: hash }, admin);
    await call("AuthService/SetApiKey", { name: "again", key }, admin);
    expect(await whoIs({ cookie })).toContain("session has expired or was signed out");
    expect(await whoIs(await signIn(key))).toBe("again");
  });

  it("stays ended when its key is enabled again", async () => {
    const { key } = await makeKey("paused");
    for (let i = 0; i < 2; i++) {
      const { cookie } = await signIn(key);
      expect(await whoIs({ cookie })).toBe("paused");
      for (const enabled of [false, true])
        await call("AuthService/SetApiKey", { name: "paused", key, enabled }, { "x-api-key": "secret" });
      expect(await whoIs({ cookie })).toContain("session has expired or was signed out");
    }
  });

  it("cannot be made up", async () => {
    const { cookie } = await signIn("secret");
    const [id, until, subject, signature] = cookie.slice("corvo_session=".length).split(".");
    for (const text of [
      `${id}.${Number(until) + 1}.${subject}.${signature}`,
      `${id}.${until}.${subject}.${"0".repeat(64)}`,
      "nonsense",
    ])
      expect(await whoIs({ cookie: `corvo_session=${text}` })).toContain("session has expired or was signed out");
  });

  it("cannot be signed by the reader of a backup, who cannot derive a key from its request ID either", async () => {
    const { key } = await makeKey("saved");
    const admin = { "x-api-key": "secret" };
    const backup = join(temporaryDirectory(), "backup");
    const saved = await fetch(`${server.url}/api/v1/admin/backup`, { headers: admin });
    writeFileSync(backup, Buffer.from(await saved.arrayBuffer()));
    const copy = temporaryDirectory();
    await restoreDirectory(backup, copy);
    const original = server;
    const derived = async (): Promise<unknown> =>
      (await server.rest.post("auth/keys", { name: "ci", request_id: "deploy-1" }, admin)).json.api_key;
    const ofOriginal = await derived();
    expect(await derived()).toBe(ofOriginal);
    server = await serve({ ...withoutSearch, "admin-password": "secret" }, copy);
    expect(await derived()).not.toBe(ofOriginal);
    const ofCopy = await signIn(key);
    expect(await whoIs(ofCopy)).toBe("saved");
    await server.stop();
    server = original;
    expect(await whoIs(ofCopy)).toContain("session has expired or was signed out");
  });

  it("is signed with the old cluster key while that is changed, and ends for good with it", async () => {
    const [old, fresh] = ["a", "b"].map((digit) => digit.repeat(64));
    const startWith = async (keys: string): Promise<void> => {
      await server.stop();
      server = await serve({ ...withoutSearch, "admin-password": "secret", ...(keys && { "cluster-key": keys }) }, dir);
    };
    const ofFile = await signIn("secret");
    await startWith(`${fresh},${old}`);
    const ofOld = await signIn("secret");
    await startWith(old);
    expect(await whoIs(ofOld)).toBe("admin");
    for (const keys of [fresh, ""]) {
      await startWith(keys);
      for (const ended of [ofFile, ofOld])
        expect(await whoIs(ended)).toContain("session has expired or was signed out");
    }
  });

  it("does not begin with a wrong key", async () => {
    const response = await call("AuthService/SignIn", { key: "wrong" });
    expect([response.status, response.headers.get("set-cookie")]).toEqual([401, null]);
  });

  it("survives a restart, but not another password, even if that is changed back", async () => {
    const { cookie } = await signIn("secret");
    const admin = server.rest.with({ "x-api-key": "secret" });
    const id = await admin.add("tokens");
    const { token } = (await admin.post(`jobs/${id}/tokens`, { signals: ["go"] })).json;
    const useToken = async () =>
      (await server.rest.with({ "x-api-key": token }).post("signals", { job_id: id, name: "go" })).status;
    await server.advance(1000);
    await server.stop();
    server = await serve({ ...withoutSearch, "admin-password": "secret" }, dir);
    expect([await whoIs({ cookie }), await useToken()]).toEqual(["admin", 200]);
    for (const password of ["another", "secret"]) {
      await server.stop();
      server = await serve({ ...withoutSearch, "admin-password": password }, dir);
      expect(await whoIs({ cookie })).toContain("session has expired or was signed out");
      expect(await useToken()).toBe(401);
    }
    expect(await whoIs({ cookie: (await signIn("secret")).cookie })).toBe("admin");
  });
});
