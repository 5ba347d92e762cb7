// Runs the tests of corvo.celery, which start real Celery workers.
import { expect, test } from "vitest";
import { run } from "../../conformance/deploy/programs.js";
import { smallFilesEnv } from "../../server/test/small-files.js";
import { scaled } from "../../tools/scale.js";
import { environment, here, prepare } from "./environment.mjs";

test(
  "Celery's workers run on Corvo",
  async () => {
    const options = { cwd: here, env: { ...environment(), ...smallFilesEnv }, maxBuffer: 2 ** 28 };
    const args = ["-m", "pytest", "-q", "-p", "no:cacheprovider", "tests/with_celery/test_celery.py"];
    const { stdout } = await run(await prepare(), args, options).catch((error) => expect.fail(error + error.stdout));
    expect(stdout).not.toMatch(/skipped|xfailed/);
  },
  scaled(900_000, 1_800_000),
);
