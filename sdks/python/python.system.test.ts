import { type SpawnOptions, spawn, spawnSync } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { startPostgres } from "../../conformance/outbox/postgres.js";
import { serveInRealTime } from "../../server/test/harness.js";
import { smallFilesEnv } from "../../server/test/small-files.js";
import { npmTool } from "../../tools/npm-tool.mjs";
import { scaled } from "../../tools/scale.js";
import { bytecodeCache, environment, folder, here, oldestDependencies, prepare, wheels } from "./environment.mjs";

const DATABASE_URL = await startPostgres();
let python: string;
const temporary = mkdtempSync(join(tmpdir(), "corvo-python-"));
// The first run installs packages, which can take minutes.
beforeAll(async () => {
  python = await prepare();
}, 900_000);
afterAll(() => rmSync(temporary, { recursive: true }));

/** Runs a program to its end, and gives what it printed. Fails with that if it fails. */
async function run(program: string, args: string[], options: SpawnOptions = {}): Promise<string> {
  const env = { ...environment(), ...smallFilesEnv };
  const child = spawn(program, args, { cwd: here, env, stdio: ["ignore", "pipe", "pipe"], ...options });
  let output = "";
  for (const stream of [child.stdout, child.stderr]) stream?.on("data", (chunk: Buffer) => (output += chunk));
  const code = await new Promise((resolve) => child.on("close", resolve));
  expect(code, output).toBe(0);
  return output;
}

test.each(["mypy", "pyright"])(
  "%s reports every wrong payload, and nothing else",
  (checker) => {
    const file = "tests/typing/payloads.py";
    const [program, ...args] =
      checker === "mypy"
        ? [python, "-m", "mypy", "--strict", "--cache-dir", join(folder, "mypy")]
        : [npmTool("pyright", "1.1.414"), "--pythonpath", python];
    const { stdout, stderr } = spawnSync(program, [...args, file], { cwd: here, env: environment(), encoding: "utf8" });
    const reported = [...stdout.matchAll(/payloads\.py:(\d+):(?:\d+ -)? error/g)].map(([, line]) => Number(line));
    const lines = readFileSync(join(here, file), "utf8").split("\n");
    const wrong = lines.flatMap((line, i) => (line.endsWith("# wrong") ? [i + 1] : []));
    expect([...new Set(reported)], stdout + stderr).toEqual(wrong);
  },
  600_000,
);

test("its own tests pass against real servers", async () => {
  const env = { ...environment(), ...smallFilesEnv, DATABASE_URL };
  // With this `norecursedirs`, pytest also finds the tests of Django, which need that database.
  const output = await run(
    python,
    ["-m", "pytest", "-q", "-p", "no:cacheprovider", "-o", "norecursedirs=with_celery"],
    { env },
  );
  expect(output).not.toMatch(/skipped|xfailed/);
}, 600_000);

test("the built package runs the README's first program in an empty environment", async () => {
  await run(python, ["-m", "build", "--no-isolation", "--outdir", temporary, "."]);
  const archives = readdirSync(temporary).sort();
  const [wheel, sdist] = archives;
  expect(archives).toEqual([
    expect.stringMatching(/^corvo_sdk-.*-py3-none-any\.whl$/),
    expect.stringMatching(/^corvo_sdk-.*\.tar\.gz$/),
  ]);
  expect(await run(python, ["-m", "zipfile", "--list", join(temporary, wheel)])).toContain(
    "corvo/django/management/commands/corvo_worker.py",
  );
  await run("tar", ["-xzf", sdist, "--strip-components=1"], { cwd: temporary });
  const [, first] = /```python\n(.*?)```/s.exec(readFileSync(join(temporary, "README.md"), "utf8"))!;
  writeFileSync(join(temporary, "first.py"), first);
  writeFileSync(join(temporary, "tasks.py"), first.replace("asyncio.run(main())", ""));
  const server = await serveInRealTime();
  try {
    const options = { cwd: temporary, env: { PATH: process.env.PATH, CORVO_SERVER: server.url } };
    // The wheel was built from the sdist, so only a proof also installs the sdist itself.
    for (const archive of scaled([wheel], [wheel, sdist])) {
      const empty = join(temporary, `${archive}-venv`);
      await run("python3", ["-m", "venv", "--without-pip", empty]);
      // Without a registry, the sdist is built with the tools of the environment for tests.
      const from = ["--no-index", "--find-links", wheels, "--no-build-isolation", "--no-cache-dir"];
      const into = ["--prefix", empty, "--ignore-installed", "--no-compile"];
      await run(python, ["-m", "pip", "install", "--quiet", ...from, ...into, archive], {
        ...options,
        env: { ...options.env, ...bytecodeCache },
      });
      expect(await run(join(empty, "bin", "python"), ["first.py"], options)).toBe("64-cat.png\n");
      // pip wrote its own Python into the script's first line. The empty environment has no watchfiles.
      const worker = [join(empty, "bin", "corvo-worker"), "tasks", "--reload"];
      expect(spawnSync(join(empty, "bin", "python"), worker, { ...options, encoding: "utf8" })).toMatchObject({
        status: 1,
        stderr: "corvo-worker: error: --reload needs the package watchfiles: pip install 'corvo-sdk[reload]'\n",
      });
    }
  } finally {
    await server.stop();
  }
}, 600_000);

// The other tests use the versions in requirements.txt, which has protobuf 7.
const olderPackages: [string, string[]][] = [
  ["its oldest dependencies", oldestDependencies().map((one) => one.join("=="))],
  [
    "protobuf 5 and OpenTelemetry",
    ["protobuf==5.29.6", "googleapis-common-protos==1.75.0", "opentelemetry-proto==1.32.1"],
  ],
  ["protobuf 6", ["protobuf==6.33.6"]],
];

test.each(scaled(olderPackages.slice(0, 1), olderPackages))(
  "the wheel runs jobs beside %s",
  async (_, packages) => {
    const place = mkdtempSync(join(tmpdir(), "corvo-wheel-"));
    onTestFinished(() => rmSync(place, { recursive: true }));
    await run(python, ["-m", "hatchling", "build", "--target", "wheel", "--directory", place]);
    const wheel = join(place, readdirSync(place)[0]);
    await run("python3", ["-m", "venv", "--without-pip", place]);
    const own = join(place, "bin", "python");
    const names = [...oldestDependencies().map(([name]) => name), "pytest", "pytest-asyncio"];
    const pinned = readFileSync(join(here, "requirements.txt"), "utf8").split("\n");
    // Every version is pinned, so that a new release of a dependency cannot fail this test.
    const versions = names.map((name) => [...packages, ...pinned].find((one) => one.startsWith(`${name}==`))!);
    const env = { ...environment(), ...smallFilesEnv, PYTHONPATH: "" };
    await run(
      python,
      ["-m", "pip", "--python", own, "install", "--quiet", "--no-compile", wheel, ...versions, ...packages],
      { env },
    );
    const files = ["payload", "client", "transport"].map((name) => `tests/test_${name}.py`);
    // conftest.py loads the pytest plugin, so the wheel must not register it again.
    await run(own, ["-B", "-m", "pytest", "-q", "-p", "no:cacheprovider", "-p", "no:corvo", ...files], { env });
  },
  600_000,
);
