// Tests what `npm run pack` builds, the way users install it: the executable, the container image's files, and the
// packages for npm, PyPI and Go with their tutorials. These tests share a file so that the packages are built only once.
// A proof prepares a whole release and tests its downloads. CORVO_TEST_RELEASE names a release to test instead,
// which is how `npm run release -- --publish` tests what it will upload.
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { basename, dirname, join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { freePort } from "../../packages/bench/src/free-port.js";
import { commands } from "../../packages/cli/src/commands/index.js";
import { bytecodeCache, prepare as preparePython, wheels } from "../../sdks/python/environment.mjs";
import { smallFilesEnv } from "../../server/test/small-files.js";
import { proving, scaled } from "../../tools/scale.js";
import { available } from "../../tools/testing/available.js";
import { unpackDebian } from "../deploy/programs.js";
import { adminPassword, createAppKey } from "../docs/keys.js";
import { readPage, root } from "../docs/pages.js";
import { Terminal } from "../docs/terminal.js";
import { healthCheck, imageCommand } from "./image.js";
import { npmInstall, npmTool } from "./npm-tools.js";

const top = fs.mkdtempSync(join(tmpdir(), "corvo-install-"));
const release = resolve(root, process.env.CORVO_TEST_RELEASE ?? join(top, "release"));
const hasRelease = proving || process.env.CORVO_TEST_RELEASE !== undefined;
const packages = join(top, "corvo-packages");
const corvo = join(packages, "corvo");
const { version } = JSON.parse(fs.readFileSync(`${root}package.json`, "utf8"));
const newFolder = (): string => fs.mkdtempSync(join(top, "folder-"));
const [, testingExample] = /```ts\n(.*?)```/s.exec(fs.readFileSync(`${root}packages/testing/README.md`, "utf8"))!;
const sharedCache = { CORVO_CACHE_DIR: join(top, "cache") };
afterAll(() => {
  for (const folder of [top, bytecodeCache.PYTHONPYCACHEPREFIX + top])
    fs.rmSync(folder, { recursive: true, force: true });
});

/** Starts a program with only the given environment. `result` resolves when it has exited. */
function start([program, ...args]: string[], env: NodeJS.ProcessEnv = sharedCache, cwd = top) {
  const child = spawn(program, args, { cwd, env, stdio: ["ignore", "pipe", "pipe"], detached: true });
  const output = { stdout: "", stderr: "" };
  for (const name of ["stdout", "stderr"] as const) child[name].on("data", (chunk) => (output[name] += chunk));
  const result = once(child, "close").then(([code, signal]) => ({ code: code ?? signal, ...output }));
  onTestFinished(() => void (child.stdout.closed || process.kill(-child.pid!, "SIGKILL")));
  return { child, output, result };
}

const run = (...args: Parameters<typeof start>) => start(...args).result;

/** Runs a program that must succeed, and returns its standard output. */
async function succeed(...args: Parameters<typeof start>): Promise<string> {
  const { code, stdout, stderr } = await run(...args);
  expect(code, `${args[0].join(" ")}\n${stdout}\n${stderr}`).toBe(0);
  return stdout;
}

async function startDev(command: string[], env: NodeJS.ProcessEnv) {
  const server = start([...command, "--bind", "127.0.0.1:0", "-o", "json"], { ...smallFilesEnv, ...env });
  const exited = server.result.then(({ stderr }) => [JSON.stringify({ stderr })]);
  const [line] = await Promise.race([once(createInterface({ input: server.child.stdout }), "line"), exited]);
  expect(JSON.parse(line)).toEqual({ url: expect.any(String) });
  return { ...server, url: JSON.parse(line).url as string };
}

const statusOf = (url: string) =>
  fetch(url).then(
    (response) => response.arrayBuffer().then(() => response.status),
    () => "unreachable",
  );

/**
 * Enqueues two jobs and runs one, kills the server, and runs the other job after a restart. `command` starts the corvo
 * under test. The client is the checkout's, so that it is not emulated.
 */
async function expectJobsToSurviveKill(command: string[], env: NodeJS.ProcessEnv, store: string): Promise<void> {
  const [data, address] = [newFolder(), `127.0.0.1:${await freePort()}`];
  const cli = (...args: string[]) =>
    succeed([process.execPath, `${root}packages/cli/bin/corvo.mjs`, ...args], { CORVO_SERVER: `http://${address}` });
  const runOneJob = () => cli("run", "-q", "emails", "--limit", "1", "--", "/bin/cat");
  const startServer = async () => {
    const flags = ["--data-dir", data, "--bind", address, "--raft-store", store];
    const server = start([...command, "server", ...flags], { ...smallFilesEnv, ...env });
    const state = () => Promise.race([statusOf(`http://${address}/readyz`), server.result]);
    await expect.poll(state, { timeout: 240_000 }).toSatisfy((found) => found === 200 || typeof found === "object");
    expect(await state()).toBe(200);
    return server;
  };
  const first = await startServer();
  for (const name of ["ada", "grace"]) await cli("enqueue", "emails", `{"to":"${name}"}`);
  await runOneJob();
  first.child.kill("SIGKILL");
  await first.result;

  const second = await startServer();
  const found = (state: string) => () => cli("search", "--state", state, "--payload-contains", "to");
  await expect.poll(found("pending")).toContain("grace");
  await runOneJob();
  await expect.poll(found("completed")).toMatch(/ada.*grace|grace.*ada/s);
  second.child.kill();
  expect(await second.result).toMatchObject({ code: 0, stderr: expect.not.stringContaining("level=ERROR") });
  expect(fs.existsSync(join(data, "log-level"))).toBe(store === "level");
  await succeed([...command, "verify", data], env);
}

/** Installs the npm packages without an executable, as on a platform that has none. Returns the project's folder. */
async function installPortable(): Promise<string> {
  const folder = newFolder();
  const archives = ["cli", "sdk", "testing"].map((name) => join(packages, `corvo-${name}-${version}.tgz`));
  await npmInstall(folder, hasRelease ? fs.globSync(`${packages}/portable/*.tgz`) : ["--omit=optional", ...archives]);
  expect(fs.readdirSync(join(folder, "node_modules/@corvo"))).toEqual(["cli", "sdk", "testing"]);
  return folder;
}

const isLinuxX64 = process.platform === "linux" && process.arch === "x64";

// This is the only test of the packages that runs on macOS and on a real ARM machine.
test.runIf(!isLinuxX64 || proving)("@corvo/cli for this machine keeps jobs through a kill", async () => {
  const [folder, project] = [newFolder(), newFolder()];
  const { packAll } = await import(`${root}tools/pack/packages.mjs`);
  const { ownPlatform } = await import(`${root}tools/pack/platforms.mjs`);
  await packAll(folder, { only: ["cli"], fast: true, platform: ownPlatform });
  await npmInstall(project, fs.globSync(join(folder, "*.tgz")));
  const env = { CORVO_CACHE_DIR: newFolder(), PATH: dirname(process.execPath) };
  for (const store of process.platform === "darwin" ? ["segments"] : ["segments", "level"])
    await expectJobsToSurviveKill([join(project, "node_modules/.bin/corvo")], env, store);
});

describe.runIf(isLinuxX64)("the packages", () => {
  beforeAll(async () => {
    // The commands in `tools` would first rebuild a checkout that has changed, while other tests are using the bundles.
    const { packAll } = await import(`${root}tools/pack/packages.mjs`);
    const { prepareRelease } = await import(`${root}tools/pack/release.mjs`);
    if (!hasRelease) return packAll(packages, { fast: true, platform: "linux-x64" });
    if (!process.env.CORVO_TEST_RELEASE) await prepareRelease(release, "untagged");
    for (const platform of ["linux-x64", "linux-arm64", "portable"]) {
      const folder = platform === "linux-x64" ? packages : join(packages, platform);
      fs.mkdirSync(folder);
      const archive = join(release, `corvo-${version}-${platform}.tar.gz`);
      execFileSync("tar", ["-xzf", archive, "-C", folder, "--strip-components=1"]);
    }
  }, 1_200_000);

  describe.runIf(hasRelease)("of a release", () => {
    const unpack = (archive: string, path: string) => succeed(["tar", "-xzOf", archive, path], process.env, release);

    test("have checksums, and include every file that the notes name or that goes to a registry", async () => {
      const { registryFilesOf } = await import(`${root}tools/release-steps.mjs`);
      const uploads = Object.values<string[]>(registryFilesOf(version)).flat();
      const notes = fs.readFileSync(join(release, "RELEASE-NOTES.md"), "utf8");
      const named = [...notes.split("## Downloads")[1].matchAll(/^\| `(\S+)`/gm)].map(([, name]) => name);
      const files = [...named, ...uploads.map((file) => basename(file)), "RELEASE-NOTES.md", "release.json"];
      expect(fs.readdirSync(release).sort()).toEqual(files.sort());
      const checked = await succeed(["sha256sum", "--check", "--strict", "SHA256SUMS"], process.env, release);
      expect(checked.trim().split("\n")).toHaveLength(files.length - 1);
    });

    test("include a launcher for the registry, which depends on every executable", async () => {
      const manifest = JSON.parse(await unpack(`corvo-cli-${version}.tgz`, "package/package.json"));
      expect(manifest.optionalDependencies).toEqual({
        "@corvo/cli-linux-x64": version,
        "@corvo/cli-linux-arm64": version,
      });
    });

    test("include the documentation site", async () => {
      const page = await unpack(`corvo-docs-${version}.tar.gz`, "corvo-docs/get-started/install.html");
      expect(page).toContain("<title>Install Corvo");
    });
  });

  test("name Node in their licences and SBOM", async () => {
    expect(fs.readFileSync(`${corvo}-LICENSES.txt`, "utf8")).toContain("Node.js is licensed for use as follows");
    const { components } = JSON.parse(fs.readFileSync(`${corvo}-sbom.cdx.json`, "utf8"));
    expect(components.map(({ name }: { name: string }) => name)).toEqual(
      expect.arrayContaining(["node", "better-sqlite3", "classic-level", "pg", "yaml", "@opentelemetry/api", "react"]),
    );
  });

  test.each(["sdk", "testing", "cli", "cli-linux-x64"])(
    "pass publint and Are The Types Wrong: @corvo/%s",
    async (name) => {
      const archive = join(packages, `corvo-${name}-${version}.tgz`);
      await succeed([process.execPath, await npmTool("publint", "0.3.25", "src/cli.js"), "--strict", archive]);
      const attw = await npmTool("@arethetypeswrong/cli", "0.18.6", "dist/index.js");
      const report = await succeed([process.execPath, attw, "--no-definitely-typed", archive]);
      expect(report).toContain(name.startsWith("cli") ? "does not contain types" : "No problems found");
    },
  );

  test.each([["x86_64", "."], ...(proving ? [["aarch64", "linux-arm64"]] : [])])(
    "need no newer glibc than the wheel's tag promises: %s",
    (machine, subfolder) => {
      const folder = join(packages, subfolder);
      // The executable contains the native addons uncompressed, so this also finds the versions that they need.
      const newest = (prefix: string): number => {
        const options = { encoding: "utf8", env: { LC_ALL: "C" } } as const;
        const found = execFileSync("grep", ["-aoE", `${prefix}\\.[0-9]+`, join(folder, "corvo")], options);
        return Math.max(...found.match(/\d+$/gm)!.map(Number));
      };
      const wheel = `corvo_server-${version}-py3-none-manylinux_2_${newest("GLIBC_2")}_${machine}.whl`;
      expect(fs.readdirSync(folder)).toContain(wheel);
      expect(newest("GLIBCXX_3.4")).toBeLessThanOrEqual(29); // Systems with glibc 2.34 have the library of GCC 11.
    },
  );

  describe("for Linux on ARM64, under qemu-user", { tags: ["proof"] }, () => {
    const folder = join(packages, "linux-arm64");
    const executable = join(folder, "corvo");

    async function emulate(program: string, store: string): Promise<void> {
      const debian = await unpackDebian(
        "qemu-user",
        "libc6-arm64-cross",
        "libstdc++6-arm64-cross",
        "libatomic1-arm64-cross",
      );
      const qemu = [join(debian.folder, "usr/bin/qemu-aarch64"), "-L", join(debian.folder, "usr/aarch64-linux-gnu")];
      const env = { CORVO_CACHE_DIR: newFolder(), LD_LIBRARY_PATH: debian.env.LD_LIBRARY_PATH };
      await expectJobsToSurviveKill([...qemu, program], env, store);
    }

    test("the executable keeps jobs through a kill", () => emulate(executable, "segments"));

    test("the wheel has the same executable, which keeps jobs through a kill with LevelDB too", async () => {
      const target = newFolder();
      const flags = ["--no-index", "--only-binary=:all:", "--platform=manylinux_2_34_aarch64", "--target", target];
      await succeed([await preparePython(), "-m", "pip", "install", ...flags, "-f", folder, "corvo-server"]);
      await succeed(["cmp", executable, join(target, "bin/corvo")]);
      await emulate(join(target, "bin/corvo"), "level");
    });

    test("the npm package has the same executable, and installs only on ARM64", async () => {
      const [project, archive] = [newFolder(), join(folder, `corvo-cli-linux-arm64-${version}.tgz`)];
      await expect(npmInstall(project, [archive])).rejects.toThrow(/EBADPLATFORM.*"cpu":"arm64"/s);
      await npmInstall(project, ["--force", archive]);
      await succeed(["cmp", executable, join(project, "node_modules/@corvo/cli-linux-arm64/corvo")]);
    });
  });

  describe("the portable build", () => {
    let project: string;
    let launcher: string;
    const env = { CORVO_CACHE_DIR: join(top, "portable-cache"), PATH: dirname(process.execPath) };
    const onMacOs = { ...env, NODE_OPTIONS: `--require ${import.meta.dirname}/as-macos.cjs` };
    beforeAll(async () => {
      project = await installPortable();
      launcher = join(project, "node_modules/.bin/corvo");
    });

    test.each(scaled(["level"], ["level", "segments"]))("keeps jobs through a kill with the store %s", (store) =>
      expectJobsToSurviveKill([launcher], env, store),
    );

    test("keeps jobs through a kill with the fallbacks for macOS", () =>
      expectJobsToSurviveKill([launcher], onMacOs, "segments"));

    test("serves the test helpers, and has the command codeq and the addons for Alpine", async () => {
      fs.writeFileSync(join(project, "example.mjs"), testingExample);
      expect(await succeed(["node", "example.mjs"], onMacOs, project)).toBe("scheduled\npending\n");
      expect(await succeed([join(project, "node_modules/.bin/codeq"), "--help"], env)).toContain("codeq");
      const index = fs.readFileSync(join(project, "node_modules/@corvo/cli/portable/index"), "utf8");
      for (const addon of ["darwin-arm64", "linuxmusl-x64", "linuxmusl-arm64", "classic-level.musl"])
        expect(index).toContain(`/${addon}.node`);
    });

    test.each([
      ["darwin", /needs Node.js 26 or newer, but this is Node.js 24.*\nhint: +Upgrade Node.js \(/],
      ["win32", /do not run on Windows itself.\nhint: .*WSL 2/],
      ["freebsd", /does not run on freebsd-x64. It supports Linux and macOS/],
    ])("says what to do with Node 24 on %s", async (platform, message) => {
      const facts = `{platform:{value:"${platform}"},versions:{value:{...process.versions,node:"24.0.0"}}}`;
      const pretend = `data:text/javascript,Object.defineProperties(process,${facts})`;
      const result = await run([process.execPath, "--import", pretend, launcher, "version"], env);
      expect(result).toEqual({ code: 1, stdout: "", stderr: expect.stringMatching(message) });
    });
  });

  describe("the executable's cache folder", () => {
    const unpackedIn = (cache: string): string => {
      expect(fs.readdirSync(cache)).toEqual([expect.stringMatching(/^corvo-[0-9a-f]{16}$/)]);
      return join(cache, fs.readdirSync(cache)[0]);
    };
    const setAge = (path: string, hours: number): void => {
      const time = Date.now() / 1000 - hours * 3600;
      fs.utimesSync(path, time, time);
    };

    test("is created once, and privately, when many first starts race", async () => {
      const HOME = newFolder();
      const outputs = await Promise.all(
        Array.from({ length: scaled(4, 20) }, () => succeed([corvo, "version"], { HOME })),
      );
      for (const output of outputs) expect(output).toContain(version);
      expect(fs.statSync(unpackedIn(join(HOME, ".cache/corvo"))).mode & 0o777).toBe(0o700);
    });

    test("survives a kill during unpacking, is repaired after damage, and loses what nobody uses", async () => {
      const cache = newFolder();
      const env = { CORVO_CACHE_DIR: cache };
      const killed = start([corvo, "version"], env);
      // An event of `fs.watch` could arrive too late in a busy test process.
      while (fs.readdirSync(cache).length === 0) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1);
      killed.child.kill("SIGKILL");
      await killed.result;
      const [leftover] = fs.readdirSync(cache);
      expect(leftover).toContain(".unpacking-");
      await succeed([corvo, "version"], env);

      const current = leftover.split(".")[0];
      const others = { "corvo-000000000000000a": 31 * 24, "corvo-000000000000000b": 29 * 24, photos: 1000 * 24 };
      for (const [name, hours] of Object.entries({ ...others, [leftover]: 2 })) {
        fs.mkdirSync(join(cache, name), { recursive: true });
        setAge(join(cache, name), hours);
      }
      fs.truncateSync(join(cache, current, "start.cjs"));
      fs.rmSync(join(cache, current, "packages"), { recursive: true });
      expect(await succeed([corvo, "version"], env)).toContain(version);
      expect(fs.readdirSync(cache).sort()).toEqual(["corvo-000000000000000b", current, "photos"].sort());

      fs.rmSync(join(cache, current, "server"), { recursive: true });
      expect(await succeed([corvo, "server", "--help"], env)).toContain("--data-dir");
    });

    test("is rejected with a remedy if it cannot be written or is not private", async () => {
      const expectError = async (env: NodeJS.ProcessEnv, reason: string) => {
        const { code, stderr } = await run([corvo, "version"], env);
        expect([code, stderr]).toEqual([
          1,
          expect.stringMatching(`^error: .*${reason}.*\nhint: .*CORVO_CACHE_DIR.*\n$`),
        ]);
      };
      await expectError({ HOME: "" }, "HOME is not set");
      await expectError({ HOME: "/proc/nobody" }, "cannot unpack its files into the cache folder /proc/nobody/.cache");
      const cache = newFolder();
      fs.chmodSync(cache, 0o777);
      await expectError({ CORVO_CACHE_DIR: cache }, "other users can write to it");
      if (process.geteuid!() !== 0) return;
      // Another user has planted a folder with the expected name in a place such as /tmp.
      await succeed([corvo, "version"]);
      const planted = join(cache, fs.readdirSync(sharedCache.CORVO_CACHE_DIR)[0]);
      fs.chmodSync(cache, 0o1777);
      fs.mkdirSync(planted, 0o755);
      fs.chownSync(planted, 12345, 12345);
      await expectError({ CORVO_CACHE_DIR: cache }, "belongs to another user");
    });
  });

  describe("the executable", () => {
    test("has every part that is loaded on demand, and ignores NODE_OPTIONS", async () => {
      const data = newFolder();
      const received: string[] = [];
      const receiver = createServer((request, response) => {
        received.push(request.url!);
        request.resume().on("end", () => response.end());
      }).listen(0, "127.0.0.1");
      onTestFinished(() => void receiver.close());
      await once(receiver, "listening");
      const receiverUrl = `http://127.0.0.1:${(receiver.address() as { port: number }).port}`;
      const config = join(newFolder(), "corvo.yaml");
      fs.writeFileSync(config, "shutdown-timeout: 5s\n");

      const base = { ...sharedCache, NODE_OPTIONS: "--require /missing.js" };
      const heap = "--node-options=--max-old-space-size=777";
      const flags = ["--data-dir", data, "--config", config, "--webhook-allow-private", "--otel-endpoint", receiverUrl];
      const server = await startDev([corvo, heap, "dev", ...flags], base);
      const cli = (...args: string[]) => succeed([corvo, ...args], { ...base, CORVO_SERVER: server.url });
      for (const path of ["/ui/", "/openapi.json"]) expect(await statusOf(server.url + path), path).toBe(200);
      await cli("webhook", "set", `${receiverUrl}/hook`, "--event", "completed");
      await cli("enqueue", "emails", '{"to":"ada"}');
      await cli("run", "-q", "emails", "--limit", "1", "--", "/bin/cat");
      await expect.poll(() => cli("search", "--state", "completed")).toContain("ada");
      await expect.poll(() => received).toContain("/hook");
      // A long body is converted in a thread.
      const body = JSON.stringify({ queue: "long", payload: "x".repeat(200_000) });
      const headers = { "content-type": "application/json" };
      expect((await fetch(`${server.url}/api/v1/enqueue`, { method: "POST", headers, body })).status).toBe(201);
      await cli("bench", "--queue", "bench", "--jobs", "20", "--concurrency", "2");
      const postgres = await run([corvo, "outbox", "status", "postgres://127.0.0.1:1/app"]);
      expect(postgres.stderr).toContain("ECONNREFUSED");
      const keys = { CORVO_BACKUP_KEY: "ab".repeat(32), AWS_ACCESS_KEY_ID: "id", AWS_SECRET_ACCESS_KEY: "secret" };
      const bucket = await run([corvo, "backup", "list", "s3://acme", "--backup-endpoint", receiverUrl], {
        ...base,
        ...keys,
      });
      expect(bucket.stderr).toContain("does not come from an S3 service");
      server.child.kill();
      expect(await server.result).toMatchObject({ code: 0, stderr: "" });
      expect(received).toContain("/v1/traces");
      await cli("verify", data);

      const level = await startDev([corvo, "dev", "--raft-store", "level"], base);
      level.child.kill();
      expect(await level.result).toMatchObject({ code: 0, stderr: "" });
    });

    test("starts every command", async () => {
      for (const { name } of commands) expect(await succeed([corvo, name, "--help"])).toContain(name);
    });

    test.runIf(isLinuxX64 && available("root", process.geteuid?.() === 0))(
      "serves in the image's files, read-only and without root",
      async () => {
        const port = await freePort();
        const image = imageCommand(packages, newFolder());
        const server = start(image, { ...smallFilesEnv, CORVO_BIND: `127.0.0.1:${port}` });
        const isReady = () => Promise.race([statusOf(`http://127.0.0.1:${port}/readyz`), server.result]);
        await expect.poll(isReady).not.toBe("unreachable");
        expect(await isReady()).toBe(200);
        expect(fs.readFileSync(`/proc/${server.child.pid}/status`, "utf8")).toMatch(/^Uid:\t10001\t/m);
        const env = { PATH: process.env.PATH, CORVO_BIND: `127.0.0.1:${port}` };
        await succeed(healthCheck, env);
        server.child.kill();
        expect((await server.result).code).toBe(0);
        expect((await run(healthCheck, env)).code).toBe(1);
      },
    );
  });

  describe("the tutorial", () => {
    const which = (name: string): string => execFileSync("which", [name], { encoding: "utf8" }).trim();
    const python3 = (): string =>
      execFileSync("python3", ["-c", "import sys; print(sys.executable)"], { encoding: "utf8" }).trim();

    /** A reader's machine: it has a shell and the given programs, and so neither a compiler nor another Node. */
    async function newMachine(programs: Record<string, string>) {
      const [bin, folder, port] = [newFolder(), newFolder(), await freePort()];
      for (const name of ["bash", "sh", "env", "install", "tee", "uname"]) fs.symlinkSync(which(name), join(bin, name));
      for (const [name, path] of Object.entries(programs)) fs.symlinkSync(path, join(bin, name));
      await preparePython();
      const inherited = Object.entries(process.env).filter(([name]) => !/^(CORVO_|npm_config_local_prefix)/.test(name));
      const env: NodeJS.ProcessEnv = {
        ...Object.fromEntries(inherited),
        ...smallFilesEnv,
        ...sharedCache,
        ...bytecodeCache,
        PATH: bin,
        CORVO_BIND: `127.0.0.1:${port}`,
        CORVO_SERVER: `http://127.0.0.1:${port}`,
        npm_config_ignore_scripts: "true",
        npm_config_audit: "false",
        npm_config_cache: join(top, "npm-cache"), // npm would keep a copy of each executable in the user's cache.
        PIP_NO_INDEX: "1",
        PIP_FIND_LINKS: wheels,
        PIP_COMPILE: "0",
        PYTHONUNBUFFERED: "1",
      };
      return { bin, folder, env };
    }
    type Machine = Awaited<ReturnType<typeof newMachine>>;

    async function follow(name: string, { bin, folder, env }: Machine, before = "true", home = top) {
      const page = readPage(`docs/get-started/${name}.md`);
      const terminal = new Terminal(page.path, folder, env);
      await terminal.run({ language: "sh", line: 0, mode: "run", code: before });
      let apiKey = "";
      for (const block of page.blocks) {
        if (block.mode === "file") {
          fs.mkdirSync(dirname(join(folder, block.file!)), { recursive: true });
          fs.writeFileSync(join(folder, block.file!), block.code);
          continue;
        }
        const code = block.code
          .replaceAll(/(~|\$HOME)(?=\/corvo-packages|$)/gm, home)
          .replace(/^sudo (.*) \/usr\/local\/bin\//, `$1 ${bin}`);
        const isWorker = block.mode === "background" && block.output !== undefined;
        const isServer = block.mode === "background" && !isWorker;
        const setUp = isServer ? `CORVO_ADMIN_PASSWORD=${adminPassword}` : apiKey && `CORVO_API_KEY=${apiKey}`;
        await terminal.run(block, `${setUp}\n${isWorker ? "exec > >(tee worker.log)" : ""}\n${code}`);
        if (block.mode === "background") await expect.poll(() => statusOf(`${env.CORVO_SERVER}/ui/`)).toBe(200);
        if (isServer) apiKey = await createAppKey(env.CORVO_SERVER!);
      }
      return page;
    }

    /** Follows a tutorial, and then checks what it says about the worker's terminal and the two jobs. */
    async function followTutorial(name: string, machine: Machine): Promise<void> {
      const { text } = await follow(name, machine);
      const [, retry] = /^```text\n(.*?)^```$/ms.exec(text)!;
      await expect.poll(() => fs.readFileSync(join(machine.folder, "worker.log"), "utf8")).toContain(retry);
      const headers = { "X-API-Key": adminPassword };
      const queues = async () => (await fetch(`${machine.env.CORVO_SERVER}/api/v1/queues`, { headers })).json();
      await expect.poll(queues).toMatchObject([{ name: "welcome-email", completed: 2 }]);
    }

    const npm = () => ({ node: process.execPath, npm: which("npm"), npx: which("npx") });

    test("for TypeScript works without install scripts, and so do the launcher and test helpers", async () => {
      const machine = await newMachine(npm());
      const { folder, env } = machine;
      await followTutorial("typescript", machine);
      fs.writeFileSync(join(folder, "example.js"), testingExample);
      expect(await succeed(["node", "example.js"], env, folder)).toBe("scheduled\npending\n");

      await succeed([process.execPath, which("npm"), "ci", "--dry-run"], env, folder);

      const launcher = join(folder, "node_modules/.bin/corvo");
      expect(await succeed([join(folder, "node_modules/.bin/codeq"), "--help"], env)).toContain("codeq");
      expect(await run(["node", launcher, "no-such-command"], env)).toMatchObject({ code: 2, stdout: "" });

      // Under npx, one Ctrl-C arrives twice. The running job must still finish.
      const signedIn = { ...env, CORVO_API_KEY: adminPassword };
      await succeed([corvo, "enqueue", "slow", "{}"], signedIn);
      const job = "echo started >&2; while [ ! -e finish ]; do /bin/sleep 0.05; done; echo 1";
      const worker = start([launcher, "run", "-q", "slow", "--", "sh", "-c", job], signedIn, folder);
      await expect.poll(() => worker.output.stderr).toContain("started");
      process.kill(-worker.child.pid!, "SIGINT");
      worker.child.kill("SIGTERM"); // The kernel can merge two equal signals, but not two different ones.
      fs.writeFileSync(join(folder, "finish"), "");
      expect((await worker.result).code).toBe(0);
    }, 600_000);

    test("for Python works without Node or a registry, and the test helper finds the server", async () => {
      const machine = await newMachine({ python3: python3() });
      if (!proving) {
        // Installing pip into the new environment would take longer than the rest, so an existing pip stands in for it.
        const script = (name: string, command: string) =>
          fs.writeFileSync(join(machine.bin, name), `#!/bin/sh\nexec ${command}\n`, { mode: 0o755 });
        fs.rmSync(join(machine.bin, "python3"));
        script("python3", `${python3()} "$@" --without-pip`);
        script("pip", `${await preparePython()} -m pip --python .venv/bin/python "$@"`);
      }
      await followTutorial("python", machine);
      // The environment is not activated here, so its `corvo` is not on the PATH.
      const program = "from corvo.testing import DevServer\nwith DevServer() as server: print(server.url)";
      expect(await succeed([".venv/bin/python", "-c", program], machine.env, machine.folder)).toContain("http://");
    }, 600_000);

    test("for Go works without Node", async () => {
      const machine = await newMachine({ go: which("go") });
      const { folder, env } = machine;
      await followTutorial("go", machine);
      if (!proving) return;
      const program = `package jobs
        import ("testing"; "corvo.dev/corvo/corvotest"; _ "corvo.dev/corvo/corvootel")
        func TestStart(t *testing.T) { corvotest.Start(t) }`;
      fs.writeFileSync(join(folder, "jobs/jobs_test.go"), program);
      const proxy = `GOPROXY=file://${packages}/go,$(go env GOPROXY) GONOSUMDB=corvo.dev`;
      const steps = `${proxy} go get corvo.dev/corvo/corvootel && go mod tidy && go mod vendor && go test ./jobs`;
      await succeed(["sh", "-c", steps], env, folder);
    }, 900_000);

    // Without a release, the tutorials above still run this page's commands for each language.
    test.runIf(hasRelease)(
      "on installing works with nothing but the downloads of a release",
      async () => {
        const tools = Object.fromEntries(["go", "grep", "gzip", "sha256sum", "tar"].map((name) => [name, which(name)]));
        const machine = await newMachine({ ...npm(), ...tools, python3: python3() });
        for (const file of ["SHA256SUMS", `corvo-${version}-linux-x64.tar.gz`])
          fs.symlinkSync(join(release, file), join(machine.folder, file));
        const before = "npm init -y; go mod init app; python3 -m venv .venv; . .venv/bin/activate";
        await follow("install", machine, before, newFolder());
      },
      900_000,
    );
  });
});
