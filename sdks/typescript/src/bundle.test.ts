import { execFile } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { build } from "esbuild";
import { expect, onTestFinished, test } from "vitest";
import { TestServer } from "./testing/server.js";

const contents = `
import { connect, Worker } from "./index.js";
const client = connect();
const worker = new Worker(client).handle("q", (n) => "job " + n);
void worker.run();
client.call("q", 1).then(console.log).finally(worker.stop);
`;

test("a worker that is bundled as CommonJS does its jobs", async () => {
  const folder = await mkdtemp(join(tmpdir(), "corvo-bundle-"));
  onTestFinished(() => rm(folder, { recursive: true }));
  const server = await TestServer.start();
  onTestFinished(() => server.end());
  const outfile = join(folder, "worker.cjs");
  const stdin = { contents, resolveDir: import.meta.dirname };
  await build({ stdin, outfile, bundle: true, platform: "node", format: "cjs", logLevel: "error" });
  const options = { env: { ...process.env, CORVO_SERVER: server.url }, timeout: 100_000 };
  expect(await promisify(execFile)(process.execPath, [outfile], options)).toEqual({ stdout: "job 1\n", stderr: "" });
});
