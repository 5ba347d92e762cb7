import { once } from "node:events";
import { connect } from "node:net";
import { describe, expect, it, onTestFinished } from "vitest";
import { AuthServer, admin, as, password } from "./auth-server.js";
import { serve } from "./harness.js";
import { withoutSearch } from "./small-files.js";

const auth = new AuthServer(withoutSearch);
const { call, newKey } = auth;

it("the server's log has attempts on other namespaces and attempts to get rights", async () => {
  const key = as(await newKey({ name: "intruder", role: "admin", namespace: "acme" }));
  await call("POST", "/enqueue", { queue: "q" }, { ...key, "x-corvo-namespace": "other" });
  await call("POST", "/auth/keys", { name: "mine", role: "admin", namespace: "default" }, key);
  expect(auth.server.lines.filter((line) => line.includes("permission denied principal=intruder"))).toEqual([
    expect.stringContaining(
      "WorkerService/Enqueue why=This API key only works in the namespace acme. Select that namespace, or use another key.",
    ),
    expect.stringContaining("AuthService/SetApiKey why=You only have access to the namespace acme."),
  ]);
});

describe("the audit log", () => {
  it("has every change with its principal, over REST and RPC, and its filters", async () => {
    const key = await newKey({ name: "auditor", role: "operator" });
    await call("POST", "/queues/audited/pause?validate_only=false", {}, as(key));
    await call("POST", "/queues/audited/clear", {}, as(await newKey({ name: "reader2" })));
    await auth.server.rpc.queue.resumeQueue({ name: "audited" }, { headers: as(key) });
    await call("POST", "/enqueue", { queue: "audited" }, as(key));
    const { json } = await call("GET", "/audit-logs?principal=auditor", undefined, admin);
    expect(json).toMatchObject({ total: 2, limit: 100, offset: 0 });
    expect(Date.parse(json.audit_logs[0].created_at)).toBe(auth.server.clock.nowMs());
    expect(json.audit_logs).toMatchObject([
      {
        method: "POST",
        path: "/corvo.v1.QueueService/ResumeQueue",
        status_code: 200,
        principal: "auditor",
        role: "operator",
        namespace: "default",
      },
      {
        method: "POST",
        path: "/api/v1/queues/audited/pause",
        status_code: 200,
        metadata: { query: "validate_only=false" },
      },
    ]);
    // Calls without permission change nothing, not even the audit log. The server's log reports them.
    expect(
      (await call("GET", "/audit-logs?path_prefix=/api/v1/queues/audited/clear", undefined, admin)).json.total,
    ).toBe(0);
    expect(auth.server.lines.some((line) => line.includes("permission denied") && line.includes("reader2"))).toBe(true);
    expect(
      (await call("GET", "/audit-logs?principal=auditor&limit=1&offset=1", undefined, admin)).json.audit_logs,
    ).toMatchObject([{ path: "/api/v1/queues/audited/pause" }]);
    expect((await call("GET", "/audit-logs?method=DELETE&since=2999-01-01", undefined, admin)).json).toMatchObject({
      audit_logs: [],
      total: 0,
    });
    expect(
      (
        await call(
          "GET",
          "/audit-logs?principal=auditor&method=post&since=2001-01-01&until=2999-01-01",
          undefined,
          admin,
        )
      ).json.total,
    ).toBe(2);
    expect((await call("GET", "/audit-logs?principal=auditor&until=2001-01-01", undefined, admin)).json.total).toBe(0);
    for (const field of ["since", "until"])
      expect((await call("GET", `/audit-logs?${field}=yesterday`, undefined, admin)).json.error).toMatch(
        new RegExp(`^Invalid value "yesterday" for "${field}": use a date such as `),
      );
  });

  it("shows what the server's admins did in other namespaces only to them", async () => {
    const inNamespace = (name: string) => ({ ...admin, "X-Corvo-Namespace": name });
    const reader = as(await newKey({ name: "reader3" }));
    const neighbour = as(await newKey({ name: "neighbour", namespace: "umbrella" }));
    await call("POST", "/queues/own/pause", {}, as(await newKey({ name: "colleague", role: "operator" })));
    await call("POST", "/queues/own/pause", {}, inNamespace("umbrella"));
    const { job_id } = (await call("POST", "/enqueue", { queue: "pay" }, inNamespace("initech"))).json;
    await call("POST", "/queues/initech::pay/pause", { note: "unpaid" }, admin);
    await call("POST", `/jobs/${job_id}/cancel`, {}, admin);
    await newKey({ name: "initech-key", namespace: "initech" });
    await call("POST", "/namespaces", { name: "hooli" }, inNamespace("umbrella"));

    const read = async (who: Record<string, string>) => (await call("GET", "/audit-logs", undefined, who)).json;
    const [all, ofDefault, ofUmbrella] = [await read(admin), await read(reader), await read(neighbour)];
    for (const secret of ["initech::pay", "unpaid", job_id, "initech-key", "hooli"]) {
      expect(JSON.stringify(all)).toContain(secret);
      expect(JSON.stringify([ofDefault, ofUmbrella])).not.toContain(secret);
    }
    expect(ofDefault.audit_logs[0]).toMatchObject({ principal: "colleague" });
    expect(ofDefault.total).toBe(ofDefault.audit_logs.length);
    expect(ofUmbrella.audit_logs).toMatchObject([{ role: "admin", subject: "own" }, { subject_name: "neighbour" }]);
  });

  it("has the role with which a call was made, also if the call changes it", async () => {
    const key = await newKey({ name: "abdicator", role: "admin" });
    await newKey({ name: "abdicator", key, role: "operator" }, undefined, as(key));
    const { json } = await call("GET", "/audit-logs?principal=abdicator", undefined, admin);
    expect(json.audit_logs).toMatchObject([{ role: "admin" }]);
  });

  it("has imports of jobs, but no refused ones and no dry runs", async () => {
    const key = await newKey({ name: "importer", role: "operator" });
    const backup = { jobs: [{ queue: "imported", payload: 1 }] };
    const statuses = [];
    for (const [path, body] of [
      ["/admin/restore?format=json", backup],
      ["/admin/restore?format=json&validate_only=true", backup],
      ["/admin/restore?format=json", { jobs: [{ payload: 1 }] }],
    ] as const)
      statuses.push((await call("POST", path, body, as(key))).status);
    expect(statuses).toEqual([200, 200, 400]);
    const { json } = await call("GET", "/audit-logs?principal=importer", undefined, admin);
    expect(json.audit_logs).toMatchObject([{ path: "/api/v1/admin/restore", status_code: 200 }]);
  });

  it("has no import whose upload was broken off", async () => {
    const key = await newKey({ name: "leaver", role: "operator" });
    const { hostname, port } = new URL(auth.server.url);
    const socket = connect(Number(port), hostname).on("error", () => {});
    const head = ["POST /api/v1/admin/restore?state=pending HTTP/1.1", `Host: ${hostname}`, `X-API-Key: ${key}`];
    socket.write([...head, "Content-Length: 100", "Expect: 100-continue", "", ""].join("\r\n"));
    await once(socket, "data");
    await new Promise((closed) => socket.end('{"jobs":[').on("close", closed).resume());
    await call("POST", "/admin/restore?format=json", { jobs: [{ queue: "imported" }] }, as(key));
    await auth.server.idle();
    const { json } = await call("GET", "/audit-logs?principal=leaver", undefined, admin);
    expect(json.audit_logs).toMatchObject([{ metadata: { query: "format=json" } }]);
  });

  it("leaves backups, exports and restores to the server's log, with their caller", async () => {
    const server = await serve({ ...withoutSearch, "admin-password": password });
    onTestFinished(() => server.stop());
    const saver = as(await newKey({ name: "saver", role: "admin" }, server.url));
    const backup = await fetch(`${server.url}/api/v1/admin/backup?format=archive`, { headers: saver });
    const archive = Buffer.from(await backup.arrayBuffer());
    await call("GET", "/admin/backup?format=json&namespace=acme", undefined, saver, server.url);
    expect((await server.rest.post("admin/restore", archive, saver)).status).toBe(200);
    for (const line of [/backup started.*saver/, /export started.*saver.*acme/, /backup restored.*saver/])
      expect(server.lines).toContainEqual(expect.stringMatching(line));
  });

  it("names a deleted key by its hash, and never by its text", async () => {
    const revoker = as(await newKey({ name: "revoker", role: "admin", namespace: "acme" }));
    const foreign = await newKey({ name: "foreign" });
    const { key_hash: hash } = (await call("POST", "/auth/keys", { name: "gone", role: "worker" }, revoker)).json;
    // A wrong guess looks like a right one.
    for (const key_hash of [foreign, "0".repeat(64), hash]) await call("DELETE", "/auth/keys", { key_hash }, revoker);
    const { json } = await call("GET", "/audit-logs?principal=revoker", undefined, admin);
    expect(json.audit_logs).toMatchObject([{ subject: hash }, { method: "DELETE" }, { method: "DELETE" }, {}]);
    expect(json.audit_logs[1].subject).toBe(json.audit_logs[2].subject);
    expect(JSON.stringify(json)).not.toContain(foreign);
  });
});
