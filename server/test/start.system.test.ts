import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { describe, expect, it, test } from "vitest";
import { startFailure } from "../src/app/start-failure.js";
import { failedStart } from "./failed-start.js";
import { serve, temporaryDirectory } from "./harness.js";
import { spawnServer, startProcess } from "./process.js";
import { withoutSearch } from "./small-files.js";

test.each([
  ["127.0.0.1:0", /bind=127\.0\.0\.1:(\d+) url=http:\/\/127\.0\.0\.1:\1$/],
  ["0.0.0.0:0", /bind=0\.0\.0\.0:(\d+) url=http:\/\/localhost:\1$/],
  [":0", /bind=(?:\[::\]|0\.0\.0\.0):(\d+) url=http:\/\/localhost:\1$/],
])("a first start at %s says where it listens, and nothing that alarms", async (bind, ready) => {
  const server = await serve({ bind, ...withoutSearch });
  expect(server.lines.find((line) => line.includes("corvo server ready"))).toMatch(ready);
  expect((await server.rest.get("/healthz")).status).toBe(200);
  const lines = server.lines.join("\n");
  expect(lines).not.toContain("clean_stop");
  expect(lines).toContain("starting with an empty data directory");
  await server.stop();
});

test("settings come from the environment and from a file", async () => {
  const dir = temporaryDirectory();
  writeFileSync(join(dir, "corvo.yaml"), "docs-enabled: false\nnode-id: from-file\n");
  const env = { CORVO_CONFIG: join(dir, "corvo.yaml"), CORVO_NODE_ID: "from-env" };
  const server = await startProcess(join(dir, "data"), {}, env);
  expect(await (await fetch(`${server.url}/api/v1/cluster/status`)).json()).toMatchObject({ node_id: "from-env" });
  expect((await fetch(`${server.url}/docs`)).status).toBe(404);
  await server.signal("SIGKILL");
});

test("other users cannot read the data, even where an older version let them", async () => {
  const data = join(temporaryDirectory(), "data");
  mkdirSync(data, { mode: 0o750 });
  mkdirSync(join(data, "view"), { mode: 0o755 });
  const server = await serve({}, data);
  await server.idle();
  for (const name of readdirSync(data, { withFileTypes: true })) {
    if (name.isDirectory()) expect([name.name, statSync(join(data, name.name)).mode & 0o007]).toEqual([name.name, 0]);
  }
  await server.stop();
});

describe("a start that fails says why and ends", () => {
  it("a wrong flag", async () => {
    const server = spawnServer(temporaryDirectory(), { retention: "1w", "log-level": "loud" });
    expect(await server.exit).toBe(2);
    expect(server.lines).toEqual([
      'error: --retention: "1w" is not a duration like 500ms, 30s or 1h30m',
      expect.stringMatching(/^error: --log-level: /),
      "hint:  run corvo server --help to see all flags",
    ]);
  });

  it("a port that is taken", async () => {
    const other = createServer();
    await new Promise<void>((resolve) => other.listen(0, "127.0.0.1", resolve));
    const { port } = other.address() as { port: number };
    const data = join(temporaryDirectory(), "data");
    const server = spawnServer(data, { bind: `127.0.0.1:${port}` });
    expect(await server.exit).toBe(1);
    expect(existsSync(data)).toBe(false);
    expect(server.lines.join("\n")).toMatch(
      new RegExp(`error: 127.0.0.1:${port} is in use \\(EADDRINUSE\\)\nhint:  .*--bind`),
    );
    other.close();
  });

  it("a data directory that is a file, or damaged", async () => {
    const dir = temporaryDirectory();
    writeFileSync(join(dir, "file"), "x");
    expect(await failedStart({}, join(dir, "file"))).toEqual({
      message: expect.stringContaining("cannot be created because a file with that name exists"),
      hint: "use another directory with --data-dir",
    });
    const data = join(dir, "data");
    await (await serve(withoutSearch, data)).stop();
    writeFileSync(join(data, "identity"), "not an identity");
    expect(await failedStart({}, data)).toEqual({
      message: expect.stringContaining("identity"),
      hint: expect.stringMatching(/^make a copy of .*corvo verify/),
    });
  });

  it("a log that ends before its snapshot", async () => {
    const first = await serve(withoutSearch);
    for (let i = 0; i < 100; i++) await first.rest.add("long");
    await first.rest.get("admin/backup?format=archive"); // A backup writes a snapshot.
    // A copy of a running server's files is what a crash would leave.
    const dir = temporaryDirectory();
    for (const name of ["identity", "hard-state", "snapshots", join("log", "0000000001.seg")])
      cpSync(join(first.dir, name), join(dir, name), { recursive: true, filter: (path) => !path.includes("reserve") });
    await first.stop();
    const segment = join(dir, "log", "0000000001.seg");
    writeFileSync(segment, readFileSync(segment).fill(0, 8192));
    expect(await failedStart({}, dir)).toEqual({
      message: expect.stringMatching(
        /^log at offset 0: the log ends at index \d+, but a snapshot contains entries up to \d+, so /,
      ),
      hint: expect.stringMatching(/^make a copy of .+, then restore a backup\. To continue without/),
    });
    const lossy = await serve({ durable: "false" }, dir);
    expect(lossy.lines.join("\n")).toContain("the end of the log is missing; continuing from the snapshot");
    expect((await lossy.rest.get("queues")).json).toMatchObject([{ name: "long" }]);
    await lossy.stop();
  });
});

const system = (code: string, more: object) => Object.assign(new Error(code), { code, ...more });
const named = (name: string, message: string) => Object.assign(new Error(message), { name });

test.each([
  [
    system("EADDRNOTAVAIL", { syscall: "listen", address: "8.8.8.8", port: 80 }),
    "this machine has no address 8.8.8.8 (EADDRNOTAVAIL)",
    /--bind :8080/,
  ],
  [
    system("EADDRINUSE", { syscall: "listen", address: "::1", port: 80 }),
    "[::1]:80 is in use (EADDRINUSE)",
    /stop the process/,
  ],
  [
    system("EACCES", { syscall: "listen", address: "::", port: 80 }),
    "this user has no permission to listen on [::]:80 (EACCES)",
    /below 1024/,
  ],
  [
    system("ENOTFOUND", { syscall: "getaddrinfo", hostname: "nohost" }),
    '--bind: host "nohost" does not exist (ENOTFOUND)',
    /--bind :8080/,
  ],
  [
    system("EACCES", { syscall: "mkdir", path: "/srv/data" }),
    "this user has no write permission for the data directory /srv/data (EACCES)",
    /--data-dir/,
  ],
  [
    system("EROFS", { syscall: "open", path: "/srv/data/lock" }),
    "this user has no write permission for /srv/data/lock (EROFS)",
    /--data-dir/,
  ],
  [
    system("ENOTDIR", { syscall: "mkdir", path: "/srv/data" }),
    "the data directory /srv/data cannot be created because a file with that name exists (ENOTDIR)",
    /--data-dir/,
  ],
  [
    system("ENOENT", { syscall: "mkdir", path: "/srv/data" }),
    "the data directory /srv/data cannot be created (ENOENT)",
    /--data-dir/,
  ],
  [
    system("ENOSPC", { syscall: "fallocate", path: undefined }),
    "no disk space for the data directory /srv/data (ENOSPC)",
    /free some space/,
  ],
  [system("EMFILE", { syscall: "open", path: "/srv/data/x" }), "too many files are open (EMFILE)", /ulimit -n/],
  [
    system("EIO", { syscall: "read" }),
    "the disk that holds the data directory /srv/data reported an I/O error (EIO)",
    /replace the disk/,
  ],
  [
    named("LogDamaged", "log/1.seg at offset 0: x"),
    "log/1.seg at offset 0: x",
    /corvo verify \/srv\/data to see what is damaged$/,
  ],
  [system("ERR_DLOPEN_FAILED", {}), /^cannot load a native library: /, /noexec/],
  [new Error("something else"), "something else", /--log-level debug/],
])("%s is said as a sentence, with what to do next", (cause, message, hint) => {
  const failure = startFailure(cause, { dataDir: "/srv/data" });
  if (typeof message === "string") expect(failure.message).toBe(message);
  else expect(failure.message).toMatch(message);
  expect(failure.hint).toMatch(hint);
});

test("a port of a shard that is in use is one of --raft-bind", () => {
  const cluster = { peerBind: { host: "", port: 9000 } } as never;
  const hintFor = (port: number) =>
    startFailure(system("EADDRINUSE", { syscall: "listen", address: "::", port }), { dataDir: "d", cluster, shards: 4 })
      .hint;
  expect([9000, 9003, 9004].map((port) => /--.+$/.exec(hintFor(port))?.[0])).toEqual([
    "--raft-bind; 4 shards need 4 consecutive ports",
    "--raft-bind; 4 shards need 4 consecutive ports",
    "--bind",
  ]);
});
