import { once } from "node:events";
import { type ClientHttp2Stream, connect } from "node:http2";
import { Session } from "node:inspector";
import { text } from "node:stream/consumers";
import { afterEach, beforeAll, expect, it, onTestFinished, vi } from "vitest";
import { OneAtATime } from "../src/admin/one-at-a-time.js";
import { IncomingBackup } from "../src/admin/restore.js";
import { Guard } from "../src/interceptors/authorize.js";
import { AuthServer, admin, as } from "./auth-server.js";

const auth = new AuthServer({ "rate-limit-enabled": "false" });
const { call } = auth;
let archive: Buffer;
beforeAll(async () => {
  const backup = await fetch(`${auth.server.url}/api/v1/admin/backup?format=archive`, { headers: admin });
  archive = Buffer.from(await backup.arrayBuffer());
  for (let i = 0; i < 8; i++) await call("POST", "/enqueue", { queue: "q", payload: "x".repeat(200_000) }, admin);
});
afterEach(() => vi.restoreAllMocks());

/** A request of a new admin, which neither sends nor reads by itself. */
async function open(path: string, type?: string): Promise<{ stream: ClientHttp2Stream; revoke(): Promise<void> }> {
  const { json } = await call("POST", "/auth/keys", { name: "leaver", role: "admin" }, admin);
  const session = connect(auth.server.url);
  onTestFinished(() => session.destroy());
  const post = type === undefined ? {} : { ":method": "POST", "content-type": type };
  const stream = session.request({ ":path": path, ...as(json.api_key), ...post }).on("error", () => {});
  const revoke = async (): Promise<void> =>
    expect((await call("DELETE", "/auth/keys", { key_hash: json.key_hash }, admin)).status).toBe(200);
  return { stream, revoke };
}

/** Returns a function that counts the backups, restores and profiles that run. */
function countRunning(): () => number {
  const { enter } = OneAtATime.prototype;
  let running = 0;
  vi.spyOn(OneAtATime.prototype, "enter").mockImplementation(function (this: OneAtATime) {
    const leave = enter.call(this);
    running++;
    return () => {
      running--;
      leave();
    };
  });
  return () => running;
}

/** After a minute these calls would end anyway. */
const beforeStall = { timeout: 20_000 };
const statusOf = async (stream: ClientHttp2Stream): Promise<number> => (await once(stream, "response"))[0][":status"];
const framed = (...message: number[]): Buffer => Buffer.from([0, 0, 0, 0, message.length, ...message]);

it.each([
  ["/api/v1/admin/restore", "application/octet-stream", () => archive.subarray(0, 100)],
  ["/corvo.v1.AdminService/Restore", "application/grpc", () => framed()],
])("a silent upload to %s ends with its key, and the next restore can begin", async (path, type, first) => {
  const running = countRunning();
  const write = vi.spyOn(IncomingBackup.prototype, "write");
  const { stream, revoke } = await open(path, type);
  stream.write(first());
  await expect.poll(() => write.mock.settledResults[0]?.type).toBe("fulfilled");
  await revoke();
  await expect.poll(running, beforeStall).toBe(0);
  expect((await auth.server.rest.post("admin/restore?validate_only=true", archive, admin)).status).toBe(200);
});

it("a silent import is refused when its key is deleted, and adds nothing", async () => {
  const checks = vi.spyOn(Guard.prototype, "refused");
  const { stream, revoke } = await open("/api/v1/admin/restore", "application/json");
  const status = statusOf(stream);
  stream.write('{"jobs":[{"queue":"imported"}]}');
  await expect.poll(() => checks.mock.calls.some(([who]) => who.name === "leaver")).toBe(true);
  await revoke();
  expect(await status).toBe(401);
  expect(JSON.stringify((await call("GET", "/queues", undefined, admin)).json)).not.toContain("imported");
});

it.each([
  ["/api/v1/admin/backup?format=archive", undefined],
  ["/api/v1/admin/backup", undefined],
  ["/corvo.v1.AdminService/Backup", "application/grpc"],
])("a download from %s that is not read ends with its key", async (path, type) => {
  const running = countRunning();
  const { stream, revoke } = await open(path, type);
  if (type !== undefined) stream.end(framed());
  // Flow control of HTTP/2 lets no more than this arrive.
  await expect.poll(() => stream.readableLength).toBeGreaterThanOrEqual(65_535);
  expect(running()).toBe(1);
  await revoke();
  await expect.poll(running, beforeStall).toBe(0);
});

it.each([
  ["/api/v1/debug/profile?kind=heap&seconds=60", undefined],
  ["/debug/pprof/heap?seconds=60", undefined],
  ["/corvo.v1.AdminService/CaptureProfile", "application/json"],
])("a profile from %s ends with its key, and is not sent", async (path, type) => {
  const running = countRunning();
  const post = vi.spyOn(Session.prototype, "post");
  const { stream, revoke } = await open(path, type);
  const status = statusOf(stream);
  if (type !== undefined) stream.end(JSON.stringify({ kind: "heap", seconds: 60 }));
  await expect.poll(() => post.mock.calls.length).toBe(1);
  await revoke();
  await expect.poll(running, beforeStall).toBe(0);
  expect(await status).toBe(401);
  expect(await text(stream)).not.toContain("callFrame");
});

it("a request that a session has begun does not run after its key was disabled and enabled again", async () => {
  const key = { name: "paused", role: "admin", key: "disabled-for-a-moment" };
  await auth.newKey(key);
  const cookie = (await call("POST", "/auth/session", { key: key.key })).headers.get("set-cookie")!.split(";")[0];
  const admitted = vi.spyOn(Guard.prototype, "admit");
  const session = connect(auth.server.url);
  onTestFinished(() => session.destroy());
  const headers = { "content-type": "application/json", "connect-protocol-version": "1", cookie };
  const stream = session.request({ ":path": "/api/v1/auth/keys", ":method": "POST", ...headers });
  stream.write('{"name":"way back","role":"admin"');
  await expect.poll(() => admitted.mock.results[0]?.value.session).toBeDefined();
  await auth.newKey({ ...key, enabled: false });
  await auth.newKey(key);
  expect(await statusOf(stream.end("}"))).toBe(401);
});
