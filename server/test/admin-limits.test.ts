import { createClient } from "@connectrpc/connect";
import { createConnectTransport, Http2SessionManager } from "@connectrpc/connect-node";
import { AdminService } from "@corvo/gen/corvo/v1/admin_pb.js";
import { Budget, Turn } from "@corvo/transport";
import { afterAll, afterEach, beforeAll, expect, it, vi } from "vitest";
import type { BackupDeps } from "../src/backup/deps.js";
import { exportJobs } from "../src/backup/export-jobs.js";
import { importJobs } from "../src/backup/import-jobs.js";
import { FileJob } from "../src/backup/import-plan.js";
import { IncomingBackup } from "../src/backup/restore.js";
import type { Caller } from "../src/rpc/admin-caller.js";
import { serve, type TestServer } from "./harness.js";

let server: TestServer;
let session: Http2SessionManager;
/** As REST has it. */
let deps: BackupDeps;
let archive: Buffer;
let whole: string;
let kept: string;
beforeAll(async () => {
  server = await serve();
  session = new Http2SessionManager(server.url);
  archive = Buffer.from(await (await fetch(`${server.url}/api/v1/admin/backup?format=archive`)).arrayBuffer());
  whole = (await server.rest.get("admin/backup")).text;
  kept = await server.rest.add("kept");
  const begun = vi.spyOn(IncomingBackup, "begin");
  await server.rest.post("admin/restore?validate_only=true", archive);
  [deps] = begun.mock.calls[0];
});
afterEach(async () => {
  vi.restoreAllMocks();
  expect((await server.rest.job(kept)).state).toBe("pending");
});
afterAll(async () => {
  session.abort();
  await server.stop();
});

const rpc = () =>
  createClient(
    AdminService,
    createConnectTransport({ baseUrl: server.url, httpVersion: "2", sessionManager: session }),
  );
const callerAt = (peer: string) => ({ principal: undefined, peer, header: () => undefined, aborted: false });
const file = (job: string, count: number): Buffer => Buffer.from(`{"jobs":[${Array(count).fill(job).join(",")}]}`);
const dryRun = (bytes: Buffer, caller: Caller, on = deps) =>
  importJobs(
    on,
    bytes,
    { namespace: "", validateOnly: true, state: ["pending"], skipWorkflows: false },
    caller,
    () => {},
  );
async function* messages<T>(...all: T[]): AsyncGenerator<T> {
  yield* all;
}

it("an import ends at its next pause when its caller has left", async () => {
  const { end } = Turn.prototype;
  vi.spyOn(Turn.prototype, "end").mockImplementation(function (this: Turn) {
    return end.call(Object.assign(this, { sinceMs: Number.NEGATIVE_INFINITY }));
  });
  const caller = callerAt("10.0.0.1");
  const read = vi.spyOn(FileJob.prototype, "sequence").mockImplementation(async () => {
    caller.aborted = true;
    return undefined;
  });
  await expect(dryRun(file('{"queue":"q"}', 100), caller)).rejects.toThrow("cancelled");
  expect(read).toHaveBeenCalledTimes(1);
});

it("an export ends, and a restore replaces nothing, when the caller has left", async () => {
  const caller = { ...callerAt("10.0.0.1"), aborted: true };
  await expect(exportJobs(deps, "", caller).next()).rejects.toThrow("cancelled");
  const incoming = await IncomingBackup.begin(deps, caller);
  await incoming.write(archive);
  await expect(incoming.finish({ validateOnly: false })).rejects.toThrow("cancelled");
});

it("one caller gets only a share of the imports, and gets it back", async () => {
  for (let round = 0; round < 2; round++) {
    const peers = [...Array(5).fill("10.0.0.1"), "10.0.0.2"];
    const ends = await Promise.allSettled(peers.map((peer) => dryRun(file('{"queue":"a"}', 1), callerAt(peer))));
    expect(ends.map((one) => (one.status === "rejected" ? one.reason.message : ""))).toEqual([
      ...["", "", "", ""],
      ...[expect.stringContaining("too many imports"), ""],
    ]);
  }
});

it.each(['"flow":{"sequence":{"key":"k"}}', '"state":"completed"'])("the memory for %s is counted", async (member) => {
  const plans = new Budget(100_000);
  const small = { ...deps, admin: { ...deps.admin, plans } };
  const some = (count: number) => dryRun(file(`{"queue":"a",${member}}`, count), callerAt("10.0.0.1"), small);
  await expect(some(2000)).rejects.toMatchObject({ code: "resource_exhausted" });
  const { restoredJobs, skippedJobs } = await some(10);
  expect(restoredJobs + skippedJobs).toBe(10);
  expect(plans.used).toBe(0);
});

it("REST and RPC share one restore and one backup", async () => {
  const incoming = await IncomingBackup.begin(deps, callerAt("10.0.0.1"));
  await expect(rpc().restore(messages({ data: archive, validateOnly: true }))).rejects.toThrow("already running");
  await incoming.end();
  const leave = deps.admin.backup.enter();
  await expect(rpc().backup({})[Symbol.asyncIterator]().next()).rejects.toThrow("already running");
  leave();
});

it.each([
  ["validate_only=1", "validate_only"],
  ["validate_only=True", "validate_only"],
  ["validate_only=false&validate_only=true", "validate_only"],
  ["validateOnly=true", "validateOnly"],
  ["namespace=acme", "namespace"],
  ["cluster_id=", "cluster_id"],
  ["state=dead", "state"],
  ["skip_workflows=true", "skip_workflows"],
  ["format=json", "format"],
  ["format=tar", "format"],
])("an archive with %s is refused", async (query, field) => {
  expect(await server.rest.post(`admin/restore?${query}`, archive)).toMatchObject({ status: 400, json: { field } });
});

it("nothing else that a caller says about a restore or a backup is ignored", async () => {
  const { rest } = server;
  const jobs = { jobs: [{ queue: "a" }] };
  const acme = { "x-corvo-namespace": "acme" };
  expect((await rest.post("admin/restore?state=dead", whole)).json.field).toBe("state");
  expect((await rest.post("admin/restore?skip_workflows=1", jobs)).json.field).toBe("skip_workflows");
  expect((await rest.post("admin/restore?cluster_id=1", jobs)).json.field).toBe("cluster_id");
  expect((await rest.post("admin/restore?format=archive", jobs)).json.field).toBe("format");
  expect((await rest.post("admin/restore?validate_only", archive)).status).toBe(200);
  expect((await rest.post("admin/restore", archive, acme)).json.error).toContain("replaces all namespaces");
  expect((await rest.post("admin/restore?validate_only=true", jobs, acme)).json.namespace).toBe("acme");
  expect((await rest.call("GET", "admin/backup?format=json", undefined, acme)).json.namespace).toBe("acme");
  expect((await rest.get("admin/backup?format=archive&namespace=acme")).json.field).toBe("namespace");
});

it.each([{ validateOnly: true }, { clusterId: "1" }])("%o after the first message is refused", async (late) => {
  const ended = vi.spyOn(IncomingBackup.prototype, "end");
  await expect(rpc().restore(messages<object>({ data: archive }, late))).rejects.toThrow("in the first message");
  await ended.mock.results[0].value;
});

it("exports of others do not prevent the backups of an admin", async () => {
  vi.spyOn(deps.open.exports, "enter").mockImplementation(() => {
    throw new Error("all are taken");
  });
  for (const query of ["", "?format=json"])
    expect(JSON.parse((await server.rest.get(`admin/backup${query}`)).text).jobs).toHaveLength(1);
  await expect(exportJobs(deps, "", callerAt("10.0.0.1")).next()).rejects.toThrow("all are taken");
});
