import { resolveServerOptions } from "@corvo/server";
import { beforeEach, expect, test } from "vitest";
import { freeSpace } from "../src/doctor/finding.js";
import { fakeCli } from "./support/fake-server.js";
import { runCli, type Surroundings, shellWords, wellMachine } from "./support/run-cli.js";

const { server } = fakeCli();
beforeEach(() => {
  server.on("GET /api/v1/metrics", 200, "corvo_log_sync_seconds_sum 0.5\ncorvo_log_sync_seconds_count 100\n");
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
ok    cluster   healthy, node-1 leads, 1,251 live jobs
ok    queues    no queue needs attention
ok    disk      syncing the server's log to disk takes 5.0 ms on average
ok    program   Node 22.1.0
ok    settings  the environment is valid for corvo server
ok    data      no server is using /data, and its files are intact
ok    room      50.0 GiB of 100.0 GiB are free at /data
`,
  );
  expect({ code, err }).toEqual({ code: 0, err: "" });
});

test("doctor says whether the namespaces use several shards, and which shard has no leader", async () => {
  const finding = async (leader: string, first: string[], second: string[]) => {
    const groups = [
      { shard: 0, leader_id: "a", namespaces: first },
      { shard: 1, leader_id: leader, namespaces: second },
    ];
    server.on("GET /api/v1/cluster/status", 200, { status: "healthy", leader_id: "a", groups });
    return /^\w+ +shards .*\n.*/m.exec((await corvo("doctor")).out)?.[0];
  };
  expect(await finding("b", ["default"], [])).toMatch(/^warn .*only one namespace.*\n.*corvo namespace create/);
  expect(await finding("b", ["acme", "default"], [])).toMatch(/^warn .*all namespaces are in the same one/);
  expect(await finding("b", ["default"], ["acme"])).toMatch(/^ok .*2 namespaces use 2 of the 2 shards/);
  expect(await finding("", ["default"], ["acme"])).toMatch(/^fail .*no leader for shard 1/);
});

/** Returns the doctor's output for a healthy cluster whose status also has these fields. */
async function doctorWith(status: object): Promise<string> {
  server.on("GET /api/v1/cluster/status", 200, { status: "healthy", leader_id: "a", ...status });
  return (await corvo("doctor")).out;
}

test("doctor names each flag that differs between nodes, and the value that applies", async () => {
  const out = await doctorWith({
    setting_differences: [
      { flag: "retention-dead", values: { a: "30d", b: "not set" }, effective: "30d" },
      { flag: "durable", values: { a: "true", b: "false" } },
    ],
  });
  expect(out).toMatch(/warn +settings +--retention-dead is 30d on a, not set on b; the cluster uses 30d/);
  expect(out).toContain("--durable is true on a, false on b; each node uses its own value");
});

test("doctor says that a node has found another cluster", async () => {
  server.on("GET /healthz", 200, { status: "ok", other_cluster_id: "c0ffee" });
  expect(await doctorWith({ nodes: [{ id: "a", self: true }] })).toMatch(/fail +cluster .*another cluster, c0ffee/);
});

test("doctor measures the time until a disk is full with the server's clock", async () => {
  const nodes = [{ id: "a", disk_forecast: { full_at: new Date(Date.now() + 20.5 * 3_600_000) } }];
  server.on("GET /api/v1/cluster/status", 200, { status: "healthy", leader_id: "a", nodes });
  const { out } = await corvo("doctor", { nowMs: () => Date.now() + 5 * 86_400_000 });
  expect(out).toContain("will be full in about 20h");
});

test("doctor does not repeat the findings about disks for the queues", async () => {
  const items = ["disk", "archive"].map((kind) => ({ kind, message: "something is wrong" }));
  server.on("POST /api/v1/live", 200, { attention: items });
  expect((await corvo("doctor")).out).toContain("no queue needs attention");
});

test.each([
  [30, /ok +tls +the certificates of a are valid until/],
  [1, /warn +tls +a certificate of a expires in/],
  [-1, /fail +tls +a certificate of a expired at/],
])("doctor judges a certificate that has %i days left", async (days, expected) => {
  const nodes = [{ id: "a", certificate_expires_at: new Date(Date.now() + days * 86_400_000) }];
  expect(await doctorWith({ nodes })).toMatch(expected);
});

test("doctor names a node that has a slow disk, and one that is drained", async () => {
  const out = await doctorWith({
    nodes: [
      { id: "a", sync_p50_us: 2000, drained: true },
      { id: "b", sync_p50_us: 600_000 },
    ],
  });
  expect(out.match(/\w+ has needed about .* ms/g)).toEqual(["b has needed about 600 ms"]);
  expect(out).toContain("corvo cluster undrain a");
});

test("doctor and status go on with the next server, and name the node that is gone", async () => {
  const env = { CORVO_SERVER: `http://127.0.0.1:1,${server.url}` };
  expect(await corvo("status", { env })).toMatchObject({ code: 0, err: "" });
  const nodes = [
    { id: "node-1", reachable: false },
    { id: "node-2", reachable: true },
  ];
  server.on("GET /api/v1/cluster/status", 200, { status: "degraded", leader_id: "node-2", nodes });
  const { code, out } = await corvo("doctor", { env, files: { "/data/shards.json": "" } });
  expect(out).toContain("node-1 does not answer\n");
  expect(out).toContain("no server is using /data, and its files are intact");
  expect(code).toBe(1);
});

test("without a majority, it names the missing nodes, and sends no request that waits for a leader", async () => {
  const nodes = [
    { id: "a", voter: true, reachable: true },
    { id: "b", voter: true, reachable: false, client_url: "http://127.0.0.1:1" },
    { id: "c", voter: true, reachable: false },
  ];
  server.on("GET /api/v1/cluster/status", 200, { status: "no_leader", node_id: "a", leader_id: "", nodes });
  const { code, out } = await corvo("doctor");
  expect(out).toMatch(
    /fail +cluster .*a reaches 1 of 3 voters\n.*bring back b or c.*\n +see docs\/operations\/troubleshooting.md#no-leader\n/,
  );
  expect(out).toMatch(/fail +node +b does not answer/);
  expect(server.seen.map(({ path }) => path)).toEqual(["/api/v1/cluster/status", "/healthz"]);
  expect(code).toBe(1);
});

test.each([
  [
    "starting",
    "this node's data is damaged, and it is waiting to copy the data from the leader",
    /node +b has damaged data/,
  ],
  [
    "starting",
    "this node has stopped, because it holds committed entries that the leader lacks",
    /node +b has diverged/,
  ],
  ["read_only", "the data disk is full; new jobs are rejected", /disk +b: the data disk is full.*\n.*corvo job purge/],
  ["read_only", "the memory limit for live jobs is reached", /memory +b: the memory limit.*\n.*--max-memory/],
])("it asks another node, without the key, and explains %s: %s", async (status, reason, explanation) => {
  const nodes = [{ id: "b", voter: true, reachable: status !== "starting", client_url: server.url }];
  server.on("GET /api/v1/cluster/status", 200, { node_id: "a", leader_id: "a", nodes });
  server.on("GET /healthz", 200, { status, reason });
  const { code, out } = await corvo("doctor --api-key secret");
  expect({ code, out }).toEqual({ code: 1, out: expect.stringMatching(explanation) });
  expect(server.seen.find(({ path }) => path === "/healthz")?.headers).not.toHaveProperty("x-api-key");
});

test("it explains why the node that it asks does not serve", async () => {
  const error = "this node has stopped, because it holds committed entries that the leader lacks; try again";
  server.on("GET /api/v1/cluster/status", 503, { error, code: "UNAVAILABLE" });
  expect(await corvo("doctor")).toMatchObject({
    code: 1,
    out: expect.stringMatching(/has diverged.*\n +do not delete/),
  });
});

test("if no server serves, it explains each of them", async () => {
  const starting = { error: "the node is starting", code: "UNAVAILABLE" };
  server.on("GET /api/v1/cluster/status", 503, starting).on("GET /readyz", 503, starting);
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
  expect(out).toMatch(/fail +node +the node in \/data\/node-2 has diverged/);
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
  server.on("GET /api/v1/auth/whoami", 200, {
    principal: "anonymous",
    role: "admin",
    namespace: "default",
    open: true,
  });
  server.on("GET /api/v1/cluster/status", 200, {
    status: "read_only",
    node_id: "node-1",
    leader_id: "node-1",
    raft_nosync: true,
  });
  server.on("GET /api/v1/metrics", 200, "corvo_log_sync_seconds_sum 9\ncorvo_log_sync_seconds_count 100\n");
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
    "warn  version     the server is 0.3.0, CLI 0.0.0",
    expect.stringMatching(/^warn {2}clock {7}the server's clock is (59m|60m) behind this machine's$/),
    "warn  access      authentication is off, so every client that can connect has admin access",
    "fail  cluster     new jobs are rejected, because the disk or the memory of node-1 is full; node-1 leads, 0 live jobs",
    "warn  durability  writes are acknowledged before they reach the disk, so a power failure can lose the most recent ones",
    "warn  disk        syncing the server's log to disk takes 90 ms on average",
    "fail  data        /data cannot be written to by this user",
    "warn  data        /data is on an in-memory file system, so a reboot erases it",
    "fail  room        100 MiB of 100.0 GiB are free at /data",
  ]);
  expect(sick.out).toContain(
    "\n                  turn it on by creating an API key: corvo key create admin --role admin\n",
  );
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
  server.on("POST /api/v1/live", 200, { attention: [{ kind: "dying", message }] });
  expect((await corvo("doctor")).out).toContain("1 job died in queue a [2J\\u009b2J ok    forged\n");
});

test.each([
  [100 * 1024, 2100, "ok"],
  [100 * 1024, 2000, "warn"],
  [100 * 1024, 200, "fail"],
  [500, 200, "ok"],
  [500, 90, "fail"],
])("a disk of %i MiB with %i MiB free is reported as %s", (total, free, status) => {
  const space = { totalBytes: total * 1024 ** 2, freeBytes: free * 1024 ** 2 };
  expect(freeSpace("disk", "here", space).status).toBe(status);
});
