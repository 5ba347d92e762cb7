import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect, it } from "vitest";
import { serveInRealTime } from "../../server/test/harness.js";
import { scaled } from "../../tools/scale.js";

// Compiling grpcurl and ghz takes minutes, so only a proof does it. They use grpc-go and server reflection, which the Go
// client and buf also cover.
const clients = ["go", "python", "python-v0.3", "buf", "curl", ...scaled([], ["grpcurl", "ghz"])];

// The first run compiles the Go programs and installs Python packages, which takes minutes.
it(`${clients.join(", ")} add, fetch and complete jobs`, { timeout: 900_000 }, async () => {
  const { url } = await serveInRealTime();
  const args = [fileURLToPath(new URL("run.mjs", import.meta.url)), "--url", url, "--only", clients.join(",")];
  const { stdout, stderr } = await promisify(execFile)(process.execPath, args).catch((failure) => failure);
  const succeeded = [...stdout.matchAll(/^ok: (\S+): /gm)].map(([, name]) => name);
  expect(succeeded, stdout + stderr).toEqual(clients);
});
