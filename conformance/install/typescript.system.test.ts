// Installs the packed npm packages into the project in project/, and uses them with the compilers, test runners, runtimes
// and versions of NestJS and the AI SDK that applications have.
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect, Worker } from "@corvo/sdk";
import { build } from "esbuild";
import { beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { serveInRealTime, temporaryDirectory } from "../../server/test/harness.js";
import { scaled } from "../../tools/scale.js";
import { installCorvo } from "../corvo-command.js";
import { root, run } from "../deploy/programs.js";
import { npmInstall, npmTool } from "./npm-tools.js";

const packages = temporaryDirectory();
const server = await serveInRealTime({ "read-view": "false" });
const env = { ...process.env, CORVO_SERVER: server.url, CORVO_BIN: join(packages, "corvo"), NO_COLOR: "1" };
const readJson = (path: string) => JSON.parse(readFileSync(path, "utf8"));
const { version } = readJson(`${root}package.json`);
const node = process.execPath;
const isLinuxX64 = process.platform === "linux" && process.arch === "x64";

beforeAll(async () => {
  const { packSdk, packTesting } = await import(`${root}tools/pack/npm.mjs`);
  await Promise.all([packSdk(packages, 0), packTesting(packages, 0), installCorvo(env.CORVO_BIN)]);
  // The real @corvo/cli takes long to pack, so this folder stands in for that peer of @corvo/testing.
  writeFileSync(join(packages, "package.json"), JSON.stringify({ name: "@corvo/cli", version }));
});

/** Creates a CommonJS project with these dependencies, for the tests of the current suite. */
function project(dependencies: string[]) {
  const folder = temporaryDirectory();
  beforeAll(async () => {
    cpSync(`${root}sdks/typescript/type-tests`, folder, { recursive: true });
    cpSync(join(import.meta.dirname, "project"), folder, { recursive: true });
    const archives = ["sdk", "testing"].map((name) => join(packages, `corvo-${name}-${version}.tgz`));
    await npmInstall(folder, [...dependencies, packages, ...archives]);
  });
  const execute = (program: string, ...args: string[]) =>
    run(program, args, { cwd: folder, env, timeout: 240_000, killSignal: "SIGKILL" }).then(
      (output) => ({ exit: 0, ...output }),
      ({ code, signal, stdout, stderr }) => ({ exit: code ?? signal, stdout, stderr }),
    );
  async function succeed(program: string, ...args: string[]): Promise<string> {
    const { exit, stdout, stderr } = await execute(program, ...args);
    expect(exit, stdout + stderr).toBe(0);
    return stdout + stderr;
  }
  async function compile(typescript: string, files: string[], options: object): Promise<void> {
    const compilerOptions = { ...strictest, ...options };
    writeFileSync(join(folder, "tsconfig.json"), JSON.stringify({ compilerOptions, files }));
    const ours = `${root}node_modules/typescript/bin/tsc`;
    await succeed(node, typescript === "7" ? ours : await npmTool("typescript", typescript, "bin/tsc"));
  }
  return { folder, execute, succeed, compile };
}

const strictest = {
  target: "es2022",
  types: ["node"],
  strict: true,
  exactOptionalPropertyTypes: true,
  noUncheckedIndexedAccess: true,
  noImplicitOverride: true,
  noPropertyAccessFromIndexSignature: true,
  isolatedModules: true,
  skipDefaultLibCheck: true,
};

const nodeTypes = "@types/node@26.6.13";
const oldestOpenTelemetry = "1.9.0";
const oldestNest = ["10.0.0", "11.0.0", "12.0.1"];

describe("beside the oldest peers, and the previous major versions of our dependencies", () => {
  const { folder, succeed, compile } = project([
    nodeTypes,
    `@opentelemetry/api@${oldestOpenTelemetry}`,
    "@bufbuild/protobuf@1.10.0",
    "@connectrpc/connect@1.6.1",
  ]);

  test("the package allows no older version than these tests install", () => {
    const { dependencies, peerDependencies } = readJson(join(folder, "node_modules/@corvo/sdk/package.json"));
    for (const range of Object.values(dependencies)) expect(range).toMatch(/^\d+\.\d+\.\d+$/);
    const nest = oldestNest.map((one) => `^${one}`).join(" || ");
    expect(peerDependencies).toEqual({
      "@opentelemetry/api": `^${oldestOpenTelemetry}`,
      "@nestjs/common": nest,
      "@nestjs/core": nest,
      ai: "*", // A narrower range would keep npm from installing the SDK in any project with another version.
    });
  });

  test.each([
    ["5.4.2", { module: "commonjs", skipLibCheck: true }],
    ["5.7.2", { module: "nodenext" }],
    ["5.9.3", { module: "commonjs" }],
    ["5.9.3", { module: "node16" }],
    ["7", { module: "nodenext" }],
    ["7", { module: "preserve" }],
  ])("TypeScript %s compiles the declarations with %j, and rejects wrong payloads", (typescript, options) =>
    compile(typescript, ["entries.ts", "mixed.mts", "types.ts", "payloads.ts"], {
      ...options,
      noEmit: true,
      paths: { zod: ["./zod.ts"] },
    }),
  );

  const expectJobsToRun = async (program: string, ...args: string[]) =>
    expect(await succeed(program, ...args, "jobs.mjs")).toBe("finished after SIGTERM\n");

  test("two copies of the SDK recognize each other's errors and outcomes", () =>
    expectJobsToRun(node, "--no-experimental-require-module"));

  test.runIf(isLinuxX64)("Bun runs the client and the worker", async () =>
    expectJobsToRun(await npmTool("@oven/bun-linux-x64", "1.5.0", "bin/bun")),
  );

  test.runIf(isLinuxX64)("Deno runs the client and the worker", async () =>
    expectJobsToRun(await npmTool("@deno/linux-x64-glibc", "2.9.10", "deno"), "run", "--allow-all"),
  );

  test.runIf(isLinuxX64)("workerd runs the client", async () => {
    const workerd = await npmTool("@cloudflare/workerd-linux-64", "1.20270101.1", "bin/workerd");
    const files = { absWorkingDir: folder, entryPoints: ["edge.mjs"], outfile: "edge.bundle.mjs" };
    await build({ ...files, bundle: true, tsconfigRaw: {}, format: "esm", conditions: ["workerd", "worker"] });
    const client = connect({ url: server.url });
    const worker = new Worker(client, { shutdownSignals: false }).handle("edge", (value: unknown) => 2 * Number(value));
    const running = worker.run().finally(() => client.close());
    onTestFinished(() => {
      worker.stop();
      return running;
    });
    const output = await succeed(workerd, "test", "edge.capnp", `--external-addr=corvo=${new URL(server.url).host}`);
    expect(output).toContain("42 42 NOT_FOUND cancelled cancelled");
  });
});

const newestNest: string = readJson(`${root}examples/nestjs/package.json`).dependencies["@nestjs/core"];

describe.each([...scaled(oldestNest.slice(0, 1), oldestNest), newestNest])("NestJS %s", (nest) => {
  const { execute, succeed, compile } = project([
    ...["common", "core", "testing"].map((name) => `@nestjs/${name}@${nest}`),
    "reflect-metadata@0.1.14",
    "rxjs@7.8.1",
    "@types/jest@27.5.2",
    nodeTypes,
  ]);

  beforeAll(() =>
    compile(nest === oldestNest[0] ? "5.9.3" : "7", ["nestjs.spec.ts", "nestjs-main.ts", "nestjs-types.ts"], {
      module: nest === oldestNest[0] ? "commonjs" : "nodenext",
      types: ["node", "jest"],
      experimentalDecorators: true,
      emitDecoratorMetadata: true,
      skipLibCheck: nest !== newestNest, // Older versions of Nest fail this check themselves.
      outDir: "dist",
    }),
  );

  test("passes the module's tests under Jest", async () => {
    // Nest 12 consists of ES modules, so its own template runs Jest with this flag.
    const flags = Number.parseInt(nest, 10) >= 12 ? ["--experimental-vm-modules"] : [];
    const jest = await npmTool("jest", "30.5.2", "bin/jest.js");
    const config = { roots: ["dist"], transform: {}, testTimeout: 120_000, cacheDirectory: "cache" };
    await succeed(node, ...flags, jest, "--config", JSON.stringify(config));
  });

  test.each([
    [
      "finishes its job after SIGTERM, before the hooks",
      "hooks",
      { exit: "SIGTERM", stdout: "completed\ndestroyed\n" },
    ],
    ["finishes its job after SIGTERM without hooks", "plain", { exit: "SIGTERM", stdout: "completed\n" }],
    ["exits if the server rejects its worker", "rejected", { exit: 1, stderr: expect.stringContaining("cron") }],
    ["exits even if an error tracker catches the rejection", "tracked", { exit: 1, stdout: "tracked\n" }],
    ["does not wait for ever for a listener that awaits the shutdown", "listener", { exit: 0, stdout: "completed\n" }],
  ])("%s", async (_, mode, expected) => {
    expect(await execute(node, "dist/nestjs-main.js", mode)).toMatchObject(expected);
  });
});

describe.each(scaled(["7.0.0"], ["6.0.0", "7.0.0"]))("the AI SDK %s", (ai) => {
  const { succeed, compile } = project([`ai@${ai}`, "zod@4.7.4", nodeTypes]);

  test("runs a durable agent, whose results keep their types", async () => {
    await compile("7", ["ai-agent.ts"], {
      module: "nodenext",
      skipLibCheck: true,
      exactOptionalPropertyTypes: false,
      outDir: "dist",
    });
    expect(await succeed(node, "dist/ai-agent.js")).toContain("completed 10 10 10, with 6 model calls and 6 payments");
  });
});
