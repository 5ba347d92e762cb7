// Runs Celery's own integration tests with Corvo as the broker, and a real Redis for the results. A test that fails must
// not pass with Redis as the broker either, or must be one of the differences that the guide describes.
import { readFileSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { expect, test } from "vitest";
import { install, redisServer, run } from "../../conformance/deploy/programs.js";
import { serveRedis } from "../../conformance/deploy/redis.js";
import { serveInRealTime } from "../../server/test/harness.js";
import { environment, here, prepare } from "./environment.mjs";

const [, version] = /^celery==(.+)$/m.exec(readFileSync(join(here, "requirements.txt"), "utf8"))!;
const files = ["tasks", "canvas", "inspect"].map((name) => `t/integration/test_${name}.py`);
const plugins = ["pytest-rerunfailures==16.7", "pytest-timeout==2.4.0", "pytest-order==1.5.0"];

/** The tests that fail because of a difference in docs/frameworks/celery.md. */
const differences: Record<string, string> = {
  "t/integration/test_inspect.py::test_Inspect::test_scheduled": "Delayed tasks wait on the server.",
};

test("each of Celery's integration tests that passes with Redis passes with Corvo", async (context) => {
  const python = await prepare();
  const pip = (...args: string[]) => run(python, ["-m", "pip", ...args, "--quiet", "--no-deps"]);
  const suite = await install(`celery-suite-${version}`, async (into) => {
    await pip("download", "--no-binary", "celery", "--dest", into, `celery==${version}`);
    await run(
      "tar",
      ["-xzf", `celery-${version}.tar.gz`, "--strip-components=1", "--wildcards", "*/t/*", "*/pyproject.toml"],
      { cwd: into },
    );
    await pip("install", "--target", join(into, "plugins"), ...plugins);
  });
  // The suite's default timeout is too short for a busy machine.
  const settings = { worker_proc_alive_timeout: 60, broker_transport_options: { priority_order: "redis" } };
  writeFileSync(join(suite, "integration-tests-config.json"), JSON.stringify(settings));
  const redisProgram = await redisServer(context);

  async function runSuite(broker: "corvo" | "redis", share: string) {
    const redisPort = await serveRedis(redisProgram);
    const redis = `redis://127.0.0.1:${redisPort}`;
    const server = broker === "corvo" && (await serveInRealTime({ "max-payload-size": "4MiB" }));
    const env: NodeJS.ProcessEnv = {
      ...environment(),
      TEST_BROKER: server ? server.url.replace("http", "corvo") : redis,
      TEST_BACKEND: redis,
      REDIS_HOST: "127.0.0.1",
      REDIS_PORT: String(redisPort),
      SHARE: share,
    };
    env.PYTHONPATH = [env.PYTHONPATH, join(here, "tests/with_celery"), join(suite, "plugins")].join(delimiter);
    const load = ["no:cacheprovider", "celery.contrib.pytest", "upstream_plugin"].flatMap((name) => ["-p", name]);
    const args = ["-m", "pytest", "-q", "-rpfE", "--color=no", "--tb=short", "--show-capture=no", ...load, ...files];
    const { stdout } = await run(python, args, { cwd: suite, env, maxBuffer: 2 ** 28 }).catch((error) => error);
    const summary = /^.*\d+ (?:passed|failed).* in [\d.]+s.*$/m.exec(stdout)?.[0] ?? expect.fail(stdout);
    const tests = (result: string): string[] =>
      [...stdout.matchAll(new RegExp(`^(?:${result}) (t/\\S+?::.+?)(?: - .*)?$`, "gm"))].map(([, id]) => id);
    console.log(`With ${broker}: ${[summary, ...(stdout.match(/^(FAILED|ERROR|E ) .*/gm) ?? [])].join("\n")}`);
    return { passed: tests("PASSED"), failed: tests("FAILED|ERROR") };
  }

  // Some tests depend on those before them, so Redis gets the same share as Corvo.
  const results = await Promise.all(
    ["0/4", "1/4", "2/4", "3/4"].map(async (share) => {
      const { passed, failed } = await runSuite("corvo", share);
      const isExplained = failed.every((id) => id in differences);
      const passedWithRedis = isExplained ? failed : (await runSuite("redis", share)).passed;
      return { passed: passed.length, failed: failed.filter((id) => passedWithRedis.includes(id)) };
    }),
  );
  expect([...new Set(results.flatMap(({ failed }) => failed))].sort()).toEqual(Object.keys(differences).sort());
  expect(results.reduce((sum, { passed }) => sum + passed, 0)).toBeGreaterThan(290);
}, 3_600_000);
