import { resolveServerOptions } from "@corvo/server";
import { beforeEach, expect, test } from "vitest";
import { fakeCli } from "./support/fake-server.js";
import { runCli, type Surroundings, shellWords, wellMachine } from "./support/run-cli.js";

const { server } = fakeCli();
beforeEach(() => {
  server.on("GET /api/v1/info", 200, { server_version: "0.0.3" });
  server.on("POST /api/v1/live", 200, {});
});
/** A machine on which `corvo verify` finds these problems. */
const verifying = (...problems: object[]): Surroundings => ({
  load: { ...wellMachine.load, storage: async () => ({ verifyDataDirectory: async () => ({ problems }) as never }) },
});
const corvo = (line: string, around: Surroundings = {}) =>
  runCli(shellWords(line), {
    nowMs: Date.now,
    ...wellMachine,
    ...verifying(),
    ...around,
    env: { CORVO_SERVER: server.url, ...around.env },
  });
const room = { freeBytes: 50 * 1024 ** 3, totalBytes: 100 * 1024 ** 3, writable: true, kind: "disk" as const };

test("a well server on a well machine", async () => {
  const { code, out, err } = await corvo("doctor", { files: { "/data/identity": "" } });
  expect(out.replace(/(answers in) \d+ms/, "$1 3ms").replace(server.url, "URL")).toBe(
    `ok    server    URL answers in 3ms
ok    version   server 0.0.3, CLI 0.0.0
ok    clock     this machine's clock matches the server's
ok    access    signed in as ada (operator) in namespace acme
ok    cluster   node-1 leads, 1,251 live jobs
ok    queues    no queue needs attention
ok    program   Node 22.1.0
ok    settings  the environment is valid for corvo server
ok    data      no server is using /data, and its files are intact
ok    room      50.0 GiB of 100.0 GiB are free at /data
`,
  );
  expect({ code, err }).toEqual({ code: 0, err: "" });
});

const unreachable = { kind: "node_unreachable", severity: "error", area: "node", message: "node b is unreachable" };

test("doctor reports the backup's lag only if every node that responds uploads without a problem", async () => {
  const lagWith = async (continuous_backup?: object) => {
    const nodes = [
      { id: "a", self: true, reachable: true, continuous_backup: { lag_ms: 1200 } },
      { id: "b", reachable: true, heard_at: new Date(), continuous_backup },
    ];
    server.on("GET /api/v1/cluster/status", 200, { leader_id: "a", nodes });
    return /^\w+ +backup .*/m.exec((await corvo("doctor")).out)?.[0];
  };
  expect(await lagWith({ lag_ms: 2100 })).toMatch(/^ok .* is at most 3s behind$/);
  expect([await lagWith({ problem: "no bucket" }), await lagWith()]).toEqual([undefined, undefined]);
});

test("doctor and status go on with the next server, and name the node that is gone", async () => {
  const env = { CORVO_SERVER: `http://127.0.0.1:1,${server.url}` };
  expect(await corvo("status", { env })).toMatchObject({ code: 0, err: "" });
  server.on("GET /api/v1/cluster/status", 200, { leader_id: "a", conditions: [unreachable] });
  const { code, out } = await corvo("doctor", { env, files: { "/data/shards.json": "" } });
  expect(out).toContain("node b is unreachable\n");
  expect(out).toContain("no server is using /data, and its files are intact");
  expect(code).toBe(1);
});

const diverged = { status: "starting", reason: "node b has diverged", remedy: "do not delete it", runbook: "page" };

test("without a leader, it asks the silent nodes without the key, and sends no request that waits", async () => {
  const nodes = [
    { id: "b", reachable: false, client_url: server.url },
    { id: "c", reachable: false, client_url: "http://127.0.0.1:1" },
  ];
  server.on("GET /api/v1/cluster/status", 200, { leader_id: "", nodes, conditions: [unreachable] });
  server.on("GET /healthz", 200, diverged);
  const { code, out } = await corvo("doctor --api-key secret");
  expect(out).toMatch(/fail +node +node b is unreachable\nfail +node .*has diverged\n +do not delete it\n +see page\n/);
  expect(server.seen.map(({ path }) => path)).toEqual(["/api/v1/cluster/status", "/healthz"]);
  expect(server.seen[1].headers).not.toHaveProperty("x-api-key");
  expect(code).toBe(1);
});

test("it explains why the node that it asks does not serve", async () => {
  server.on("GET /api/v1/cluster/status", 503, { error: "try again", code: "UNAVAILABLE" });
  server.on("GET /healthz", 200, diverged);
  expect(await corvo("doctor")).toMatchObject({
    code: 1,
    out: expect.stringMatching(/has diverged\n +do not delete/),
  });
});

test("if no server serves, it explains each of them", async () => {
  const starting = { error: "the node is starting", code: "UNAVAILABLE" };
  server
    .on("GET /api/v1/cluster/status", 503, starting)
    .on("GET /readyz", 503, starting)
    .on("GET /healthz", 503, starting);
  const { code, out } = await corvo("doctor", { env: { CORVO_SERVER: `${server.url},http://127.0.0.1:1` } });
  expect(out).toMatch(/fail +server .*: the node is starting\n.*\nfail +server +cannot reach http:..127.0.0.1:1 /);
  expect(code).toBe(1);
});

test("it checks the directory of each node in data/node-N, and says why a node does not start", async () => {
  const files = { "/data/node-1/identity": "", "/data/node-2/shards.json": "" };
  const torn = { path: "log/1", what: "a torn last record", harmless: true };
  const well = await corvo("doctor", { files, ...verifying(torn) });
  expect(well.out).not.toMatch(/^(warn|fail)/m);
  expect(well.out).toContain("no server is using /data/node-2, and its files are intact");

  const { code, out } = await corvo("doctor", {
    files: { ...files, "/data/node-2/shard-01/cluster.json": '{ "diverged": "entry 7" }' },
    ...verifying({ path: "log/1", what: "the checksum is wrong", lost: "entries 5 to 9" }),
  });
  expect(out).toMatch(/fail +data .*\/data\/node-1, and its files are damaged: log\/1: the checksum is wrong/);
  expect(out).toMatch(/fail +data +the node in \/data\/node-2 has stopped/);
  expect(code).toBe(1);
});

test("a data directory that a server has locked", async () => {
  const { out } = await corvo("doctor", {
    machine: { room: async () => room, userOf: async () => "process 12" },
    files: { "/data/identity": "" },
  });
  expect(out).toContain("\nok    data      /data is in use by process 12\n");
});

test("what is wrong is told with what to do; the exit code says whether something fails", async () => {
  server.on("GET /api/v1/info", 200, { server_version: "0.3.0" });
  const sick = await corvo("doctor --data-dir /data -q", {
    nowMs: () => Date.now() + 3_600_000,
    machine: {
      room: async () => ({ ...room, freeBytes: 100 * 1024 ** 2, writable: false, kind: "memory" }),
    },
    files: { "/data/identity": "" },
  });
  expect(sick.code).toBe(1);
  const found = sick.out.split("\n").filter((line) => /^(warn|fail)/.test(line));
  expect(found).toEqual([
    "warn  version   the server is 0.3.0, CLI 0.0.0",
    expect.stringMatching(/^warn {2}clock {5}the server's clock is (59m|60m) behind this machine's$/),
    "fail  data      /data cannot be written to by this user",
    "warn  data      /data is on an in-memory file system, so a reboot erases it",
    "fail  room      100 MiB of 100.0 GiB are free at /data",
  ]);
});

test("a server that cannot be reached: 6, and this machine is looked at all the same", async () => {
  const { code, out } = await corvo("doctor --server http://127.0.0.1:1 -o json");
  expect(code).toBe(6);
  const { findings } = JSON.parse(out) as { findings: { check: string; status: string; message: string }[] };
  expect(findings[0]).toMatchObject({
    check: "server",
    status: "fail",
    message: "cannot reach http://127.0.0.1:1 (connection refused)",
  });
  expect(findings.map(({ check }) => check)).toEqual(
    ["server", "program", "settings", "data", "room"].filter((check) => check !== "version"),
  );
});

test("what answers may be something else, or refuse the key", async () => {
  server.on("GET /api/v1/info", 200, "<html>");
  expect(await corvo("doctor")).toMatchObject({ code: 6, out: expect.stringContaining("is not Corvo") });
  server.on("GET /api/v1/info", 200, { server_version: "0.0.3" });
  server.on("GET /api/v1/auth/whoami", 401, { error: "invalid API key", code: "UNAUTHORIZED" });
  server.on("GET /api/v1/cluster/status", 403, { error: "insufficient role permissions", code: "FORBIDDEN" });
  const refused = await corvo("doctor");
  expect(refused).toMatchObject({
    code: 1,
    out: expect.stringMatching(
      /fail {2}access +invalid API key\n +pass --api-key, set CORVO_API_KEY, or run corvo login\nwarn {2}cluster/,
    ),
  });
});

test("settings: every one that is wrong, by its flag; a directory that was named must be there", async () => {
  const load = {
    server: async () => ({
      ...(await wellMachine.load?.server?.())!,
      resolveServerOptions: (): never => {
        throw Object.assign(new Error('--bind: "x" has no port\n--retention: "7 days" is not a duration'), {
          name: "OptionError",
        });
      },
    }),
  };
  const { code, out } = await corvo("doctor --config corvo.yaml --data-dir /nowhere", {
    load,
    machine: { room: async () => undefined },
  });
  expect(code).toBe(1);
  expect(out).toMatch(
    /fail {2}settings +--bind: "x" has no port\n[^\n]*\nfail {2}settings +--retention: [\s\S]*fail {2}data +there is no directory \/nowhere\n/,
  );
});

test("settings: a backup endpoint may be meant for corvo undelete, unless the backup's URL is set too", async () => {
  const load = {
    ...verifying().load,
    server: async () => ({ ...(await wellMachine.load!.server!()), resolveServerOptions }),
  };
  const settingsWith = async (env: Record<string, string>) =>
    (await corvo("doctor", { load, env })).out.match(/^\w+ +settings.*/m)![0];
  expect(await settingsWith({ CORVO_BACKUP_ENDPOINT: "https://s3.example.com" })).toMatch(/^ok/);
  expect(await settingsWith({ CORVO_BACKUP_ENDPOINT: "s3.example.com", CORVO_BACKUP_URL: "s3://acme/corvo" })).toMatch(
    /^fail.*--backup-endpoint/,
  );
});

test("text that a tenant has written cannot steer the terminal or add a line", async () => {
  const message = "1 job died in queue a\u001b[2J\u009b2J\nok    forged";
  server.on("POST /api/v1/live", 200, { conditions: [{ area: "queues", severity: "warning", message }] });
  expect((await corvo("doctor")).out).toContain("1 job died in queue a [2J\\u009b2J ok    forged\n");
});
