import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect, it, onTestFinished } from "vitest";
import { serveInRealTime } from "../../server/test/harness.js";
import { scaled } from "../../tools/scale.js";
import { Bed } from "../sdks/bed.js";
import { adminKey } from "../sdks/dev-servers.js";

// Compiling grpcurl and ghz takes minutes, so only a proof does it. They use grpc-go and server reflection, which the Go
// client and buf also cover.
const clients = ["go", "python", "python-v0.3", "buf", "curl", ...scaled([], ["grpcurl", "ghz"])];

async function expectSuccess(names: string[], url: string, env = process.env): Promise<void> {
  const args = [fileURLToPath(new URL("run.mjs", import.meta.url)), "--url", url, "--only", names.join(",")];
  const { stdout, stderr } = await promisify(execFile)(process.execPath, args, { env }).catch((failure) => failure);
  const succeeded = [...stdout.matchAll(/^ok: (\S+): /gm)].map(([, name]) => name);
  expect(succeeded, stdout + stderr).toEqual(names);
}

// The first run compiles the Go programs and installs Python packages, which takes minutes.
it(`${clients.join(", ")} add, fetch and complete jobs`, { timeout: 900_000 }, async () => {
  await expectSuccess(clients, (await serveInRealTime()).url);
});

it("Python's generated Connect clients work through a follower, with an API key", { timeout: 900_000 }, async () => {
  const bed = await Bed.start({ nodes: 3, shards: 1 });
  onTestFinished(() => bed.close());
  const { follower } = await bed.roles();
  await expectSuccess(["python-connect"], follower.net.url, { ...process.env, CORVO_API_KEY: adminKey });
});
