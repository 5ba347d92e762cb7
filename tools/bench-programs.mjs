// What `npm run bench:sdks` runs: a program for each SDK, and other job queues, which are installed in `.cache` only.
import { spawnSync } from "node:child_process";
import { copyFileSync, existsSync, mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { environment, prepare as preparePython } from "../sdks/python/environment.mjs";
import { root, run, step } from "./lib.mjs";
import { findGo, requirePython } from "./toolchain.mjs";

const versions = { bullmq: "6.7.12", ioredis: "6.1.0", asynq: "v0.26.0", dramatiq: "2.2.1", redis: "8" };
const cache = join(root, ".cache", "bench-sdks");
const peers = join(root, "packages/bench/peers");
const go = { ...process.env, GOFLAGS: process.env.GOFLAGS ?? "-buildvcs=false", GOWORK: "off" };

const programs = {
  typescript: () => ({ command: process.execPath, args: [join(root, "sdks/typescript/bench/measure.mjs")] }),

  async go() {
    requireGo();
    const program = join(cache, "go-sdk");
    await run("go", ["build", "-o", program, "./internal/bench"], { cwd: join(root, "sdks/go"), env: go });
    return { command: program };
  },

  async python() {
    requirePython("the benchmark of the Python SDK");
    const { PYTHONPATH, PYTHONPYCACHEPREFIX } = environment();
    const args = [join(root, "sdks/python/bench/measure.py")];
    return { command: await preparePython(), args, env: { PYTHONPATH, PYTHONPYCACHEPREFIX } };
  },

  async bullmq() {
    const folder = await installed(`bullmq-${versions.bullmq}-ioredis-${versions.ioredis}`, async (cwd) => {
      writeFileSync(join(cwd, "package.json"), '{"type":"module"}');
      const packages = [`bullmq@${versions.bullmq}`, `ioredis@${versions.ioredis}`];
      await run("npm", ["install", "--no-fund", "--no-audit", "--silent", ...packages], { cwd });
    });
    copyFileSync(join(peers, "bullmq.mjs"), join(folder, "bullmq.mjs"));
    return { command: process.execPath, args: [join(folder, "bullmq.mjs")] };
  },

  async asynq() {
    requireGo();
    const folder = await installed(`asynq-${versions.asynq}`, async (cwd) => {
      copyFileSync(join(peers, "asynq.go"), join(cwd, "main.go"));
      await run("go", ["mod", "init", "bench"], { cwd, env: go, stdio: "ignore" });
      await run("go", ["get", `github.com/hibiken/asynq@${versions.asynq}`], { cwd, env: go, stdio: "ignore" });
    });
    copyFileSync(join(peers, "asynq.go"), join(folder, "main.go"));
    await run("go", ["build", "-o", "asynq", "."], { cwd: folder, env: go });
    return { command: join(folder, "asynq") };
  },

  async dramatiq() {
    requirePython("Dramatiq");
    const folder = await installed(`dramatiq-${versions.dramatiq}`, (cwd) => {
      const pip = ["-m", "pip", "install", "--quiet", "--disable-pip-version-check", "--target", cwd];
      return run("python3", [...pip, `dramatiq[redis]==${versions.dramatiq}`]);
    });
    return { command: "python3", args: [join(peers, "dramatiq_jobs.py")], env: { PYTHONPATH: folder } };
  },

  async redis() {
    const own = join(cache, `redis-${versions.redis}`, "bin/redis-server");
    if (isThere("redis-server")) return { command: "redis-server" };
    if (!existsSync(own)) {
      if (!isThere("micromamba"))
        throw new Error(
          'BullMQ, Asynq and Dramatiq need redis-server, which is missing: install Redis, or measure without them by --only "raw|idle"',
        );
      await installed(`redis-${versions.redis}`, (cwd) =>
        run("micromamba", ["create", "-y", "-q", "-p", cwd, "-c", "conda-forge", `redis-server=${versions.redis}`]),
      );
    }
    return { command: own };
  },
};

/** How a program is started, after it was installed and built. Rejects with one sentence if something is missing. */
export async function prepareProgram(name) {
  mkdirSync(cache, { recursive: true });
  return programs[name]();
}

/** The folder of something that is installed once. */
async function installed(name, install) {
  const folder = join(cache, name);
  if (existsSync(folder)) return folder;
  const fresh = `${folder}.${process.pid}`;
  mkdirSync(fresh, { recursive: true });
  try {
    await step(`install ${name} in .cache (once)`, () => install(fresh));
    renameSync(fresh, folder);
  } finally {
    rmSync(fresh, { recursive: true, force: true });
  }
  return folder;
}

function requireGo() {
  if (findGo() === undefined)
    throw new Error("the Go SDK and Asynq need Go 1.26 or newer: install it from https://go.dev/dl/");
}

function isThere(program) {
  return spawnSync(program, ["--version"], { stdio: "ignore" }).status === 0;
}
