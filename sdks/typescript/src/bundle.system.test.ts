import { execFile } from "node:child_process";
import { copyFile, mkdtemp, readdir, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { build } from "esbuild";
import { expect, onTestFinished, test } from "vitest";
import { serveInRealTime } from "../../../server/test/harness.js";

const contents = `
import { connect, Worker } from "./index.js";
const client = connect();
const worker = new Worker(client).handle("q", (n) => "job " + n);
void worker.run();
client.call("q", 1).then(console.log).finally(worker.stop);
`;

const run = promisify(execFile);
const dist = join(import.meta.dirname, "../dist");

const server = await serveInRealTime();

async function started() {
  const folder = await mkdtemp(join(tmpdir(), "corvo-bundle-"));
  onTestFinished(() => rm(folder, { recursive: true }));
  const options = { cwd: import.meta.dirname, env: { ...process.env, CORVO_SERVER: server.url }, timeout: 100_000 };
  return { folder, node: (...args: string[]) => run(process.execPath, args, options) };
}

test.each([
  ["cjs", "worker.cjs"],
  ["esm", "worker.mjs"],
] as const)("a worker that is bundled as %s does its jobs, and warns if it lacks its thread", async (format, name) => {
  const { folder, node } = await started();
  const outfile = join(folder, name);
  const stdin = { contents, resolveDir: import.meta.dirname };
  await build({ stdin, outfile, bundle: true, platform: "node", format, logLevel: "error" });
  expect(await node(outfile)).toEqual({
    stdout: "job 1\n",
    stderr: expect.stringContaining("CorvoWarning: @corvo/sdk was bundled without its heartbeat thread"),
  });
  await copyFile(join(dist, "heartbeat-thread.mjs"), join(folder, "heartbeat-thread.mjs"));
  expect(await node(outfile)).toEqual({ stdout: "job 1\n", stderr: "" });
});

test("nothing in the package looks to webpack like an import that it must resolve", async () => {
  const names = (await readdir(dist)).filter((name) => /^(index|shared-.*)\.mjs$/.test(name));
  const text = (await Promise.all(names.map((name) => readFile(join(dist, name), "utf8")))).join();
  expect(text.match(/new URL\([^)]*import\.meta\.url/g)).toBeNull();
  expect(text.match(/(?<!try \{\s+return await )\bimport\(.*/g)).toBeNull();
});

test("a loader whose require cannot load modules gets the entries with the same classes", async () => {
  const { node } = await started();
  const program = `const { connect, Worker, CorvoClient } = require("@corvo/sdk");
    console.log(require("@corvo/sdk/testing").recorder() instanceof CorvoClient);
    ${contents.replace(/import .*/, "")}`;
  expect(await node("--no-experimental-require-module", "-e", program)).toEqual({
    stdout: "true\njob 1\n",
    stderr: "",
  });
});
