// Packs the SDK, installs it with npm, and runs programs with it.
import { execFile } from "node:child_process";
import { readdir, readFile, writeFile } from "node:fs/promises";
import { delimiter, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { beforeAll, expect, test } from "vitest";
import { createAppKey, withAuthentication } from "../../../conformance/docs/keys.js";
import { freePort } from "../../../packages/bench/src/free-port.js";
import { serveInRealTime, temporaryDirectory } from "../../../server/test/harness.js";

const root = fileURLToPath(new URL("../../..", import.meta.url));
const folder = temporaryDirectory();
let env: NodeJS.ProcessEnv;

/** Runs a program in the user's folder. */
const run = (program: string, ...args: string[]) => promisify(execFile)(program, args, { cwd: folder, env });

/** Runs some code in its own process, which neither the test runner nor another call keeps alive. */
const evaluate = (code: string) =>
  run("node", "--input-type=module", "-e", `import { connect, Worker } from "@corvo/sdk"; ${code}`);

let installation: { stderr: string };
beforeAll(async () => {
  const PATH = dirname(process.execPath) + delimiter + process.env.PATH;
  const inherited = Object.entries(process.env).filter(([name]) => name !== "npm_config_local_prefix");
  env = { ...Object.fromEntries(inherited), PATH, CORVO_SERVER: (await serveInRealTime()).url };
  const { packSdk } = await import(`${root}tools/pack/npm.mjs`);
  await packSdk(folder);
  const [archive] = await readdir(folder);
  await writeFile(join(folder, "package.json"), '{"type":"module"}');
  const flags = ["--engine-strict", "--prefer-offline", "--no-audit", "--no-fund", "--no-update-notifier"];
  installation = await run("npm", "install", ...flags, `./${archive}`);
});

test("npm installs the package without a warning", async () => {
  expect(installation.stderr).not.toMatch(/engine/i);
  const installed = join(folder, "node_modules/@corvo/sdk");
  const manifest = JSON.parse(await readFile(join(installed, "package.json"), "utf8"));
  expect([manifest.license, manifest.private]).toEqual(["Apache-2.0", undefined]);
  expect(await readdir(installed)).toEqual(expect.arrayContaining(["LICENSE", "sbom.cdx.json"]));
});

test("the program of the README compiles and runs", async () => {
  const readme = await readFile(join(root, "sdks/typescript/README.md"), "utf8");
  const first = /```ts\n(.*?)```/s.exec(readme)![1];
  await writeFile(join(folder, "first.ts"), first);
  // Without --skipLibCheck, the compiler notices a declaration file that imports a package which is not installed.
  const types = ["--types", "node", "--typeRoots", join(root, "node_modules/@types"), "--skipDefaultLibCheck"];
  const flags = ["--module", "nodenext", "--strict", "--target", "es2022", ...types];
  await run(process.execPath, join(root, "node_modules/typescript/bin/tsc"), ...flags, "first.ts");
  const { url } = await serveInRealTime(withAuthentication);
  const settings = [`CORVO_SERVER=${url}`, `CORVO_API_KEY=${await createAppKey(url)}`];
  expect(await run("env", ...settings, "node", "first.js")).toEqual({ stdout: "64-cat.png\n", stderr: "" });
});

test("a library can export the result of an administrative call without importing its type", async () => {
  const library = 'import { connect } from "@corvo/sdk";\nexport const mail = await connect().queue("mail");\n';
  await writeFile(join(folder, "library.ts"), library);
  const flags = ["--module", "nodenext", "--target", "es2022", "--declaration", "--skipLibCheck"];
  await run(process.execPath, join(root, "node_modules/typescript/bin/tsc"), ...flags, "library.ts");
  expect(await readFile(join(folder, "library.d.ts"), "utf8")).toContain('import("@corvo/sdk/admin").QueueInfo');
});

test("a worker finishes its job after SIGTERM, a stream reports it, and the process exits", async () => {
  const output = await evaluate(`const client = connect();
    const { id } = await client.enqueue("graceful", 1);
    const running = new Worker(client, { health: ${await freePort()} })
      .handle("graceful", () => new Promise((resolve) => {
        process.once("SIGTERM", () => setImmediate(resolve, "finished"));
        process.kill(process.pid, "SIGTERM");
      }))
      .run();
    for await (const { type } of client.subscribe({ jobIds: [id] })) {
      console.log(type);
      if (type === "completed") break;
    }
    await running;
    console.log((await client.job(id)).result);`);
  expect(output).toEqual({ stdout: "enqueued\nstarted\ncompleted\nfinished\n", stderr: "" });
});
