// Runs the Go SDK's tests with the race detector, which needs a C compiler and its own build of every package.
import { join } from "node:path";
import { expect, test } from "vitest";
import { root, run } from "../../conformance/deploy/programs.js";
import { smallFilesEnv } from "../../server/test/small-files.js";

test.each(["sdks/go", "sdks/go/corvootel"])(
  "%s passes its tests without a data race",
  { timeout: 1_800_000 },
  async (module) => {
    const env = {
      ...process.env,
      ...smallFilesEnv,
      CGO_ENABLED: "1",
      CORVO_BIN: join(root, "bin/corvo"),
    };
    const args = ["test", "-race", "-vet=off", "-count=1", "-timeout=20m", "./..."];
    const { stdout } = await run("go", args, { cwd: join(root, module), env }).catch((error) =>
      expect.fail(error + error.stdout),
    );
    expect(stdout).toMatch(/^ok /m);
  },
);
