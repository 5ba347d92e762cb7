// Installs and builds the programs that `npm run bench` runs: a client for each SDK, and the clients and servers of
// the other job queues. Those are installed into node_modules/.cache on first use, and are not dependencies of Corvo.
import "./typescript-loader.mjs";
import { cpSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { pathToFileURL } from "node:url";
import { bytecodeCache } from "../sdks/python/environment.mjs";
import { root, step } from "./lib.mjs";
import { requireGo, requirePython } from "./toolchain.mjs";

const { install, redisServer, run, seaweedFs } = await import("../conformance/deploy/programs.ts");

const clients = join(root, "packages/bench/clients");
const binaries = join(root, "node_modules/.cache/corvo-bench");
const outputOf = (checkout, name) => join(binaries, checkout === root ? name : `baseline-${name}`);
const natsServer = "github.com/nats-io/nats-server/v2@v2.15.1";

const programs = {
  "corvo-typescript"(checkout) {
    const folder = outputOf(checkout, "typescript");
    rmSync(folder, { recursive: true, force: true });
    mkdirSync(join(folder, "node_modules/@corvo"), { recursive: true });
    symlinkSync(join(checkout, "sdks/typescript"), join(folder, "node_modules/@corvo/sdk"));
    return nodeClientIn(folder, "corvo");
  },
  "bullmq-typescript": () => nodeClient("bullmq", "bullmq@6.9.0", "ioredis@6.1.0"),
  "nats-typescript": () => nodeClient("nats", "@nats-io/jetstream@3.4.0", "@nats-io/transport-node@3.5.0"),
  "graphile-typescript": () => nodeClient("graphile", "graphile-worker@0.18.0"),
  "dbos-typescript": () => nodeClient("dbos", "@dbos-inc/dbos-sdk@5.3.0"),
  async "restate-typescript"() {
    const packages = ["@restatedev/restate-sdk@1.17.2", "@restatedev/restate-sdk-clients@1.17.2"];
    // By default, the SDK logs the start and the end of every invocation.
    return { ...(await nodeClient("restate", ...packages)), env: { RESTATE_LOGGING: "ERROR" } };
  },

  "corvo-go": (checkout) => goClient("corvo", join(checkout, "sdks/go"), checkout),
  "asynq-go": () => goPeer("asynq", "github.com/hibiken/asynq@v0.26.0"),
  "nats-go": () => goPeer("nats", "github.com/nats-io/nats.go@v1.56.0"),

  "corvo-python": (checkout) => pythonClient("corvo", join(checkout, "sdks/python/src"), checkout),
  "dramatiq-python": () => pythonPeer("dramatiq", "dramatiq[redis]==2.2.1"),
  "rq-python": () => pythonPeer("rq", "rq==3.1.0"),
  "celery-python": () => pythonPeer("celery", "celery[redis]==5.7.0"),
  async "celery-on-corvo"(checkout) {
    const celery = await programs["celery-python"]();
    const PYTHONPATH = [celery.env.PYTHONPATH, join(checkout, "sdks/python/src")].join(delimiter);
    return { ...celery, env: { ...celery.env, PYTHONPATH, BENCH_BROKER: "corvo" } };
  },

  async "corvo-executable"() {
    const { packAll } = await import("./pack/packages.mjs");
    const { ownPlatform } = await import("./pack/platforms.mjs");
    const folder = join(binaries, "executable");
    await packAll(folder, { only: ["executable"], platform: ownPlatform });
    return { command: join(folder, "corvo") };
  },

  async "slow-sync"() {
    const command = join(binaries, "slow-sync");
    mkdirSync(binaries, { recursive: true });
    await run("gcc", ["-O2", "-pthread", "-o", command, join(root, "packages/bench/slow-sync.c")]);
    return { command };
  },

  async redis() {
    const command = await redisServer({ skip });
    return { command, version: `Redis ${/v=(\S+)/.exec((await run(command, ["--version"])).stdout)[1]}` };
  },

  async nats() {
    const folder = await installed(natsServer, (into) => go(into, ["install", natsServer], { GOBIN: into }));
    return { command: join(folder, "nats-server"), version: natsServer };
  },

  /** The package's own command is a wrapper in Node.js, which would leave the server running when it is killed. */
  async restate() {
    const version = "@restatedev/restate-server@1.8.1";
    const binary = `node_modules/@restatedev/restate-server-${process.platform}-${process.arch}/bin/restate-server`;
    return { command: join(await npmFolder([version]), binary), version };
  },
};

/** Installs and builds a program, and returns how to start it. Rejects if something that it needs is missing. */
export async function prepareProgram(name, checkout = root) {
  return programs[name](checkout);
}

/** Starts a PostgreSQL with its default settings, which sync every commit. */
export async function startPostgres(home) {
  const { startPostgresIn } = await import("../conformance/deploy/postgres.ts");
  const postgres = await startPostgresIn(home);
  return { ...postgres, pids: [Number.parseInt(readFileSync(join(home, "data/postmaster.pid"), "utf8"), 10)] };
}

/** Starts SeaweedFS with the bucket `acme`, and puts its credentials into the environment of later processes. */
export async function startS3(home) {
  const { awsEnv, startSeaweedFs } = await import("../conformance/deploy/seaweedfs.ts");
  mkdirSync(home);
  const { port, ready, stop } = await startSeaweedFs(await seaweedFs({ skip }), home);
  await ready;
  Object.assign(process.env, awsEnv);
  return { url: `http://127.0.0.1:${port}`, stop };
}

/** Where a test would be skipped because a program is missing, the benchmark fails. */
function skip(reason) {
  throw new Error(reason);
}

async function nodeClient(name, ...packages) {
  return { ...nodeClientIn(await npmFolder(packages), name), version: packages.join(", ") };
}

/** No peer needs its install scripts, and one of Restate's would report the installation to a third party. */
function npmFolder(packages) {
  return installed(packages.join(", "), (cwd) => {
    writeFileSync(join(cwd, "package.json"), "{}");
    return run("npm", ["install", "--no-fund", "--no-audit", "--ignore-scripts", ...packages], { cwd });
  });
}

/** Copies the clients into `folder`, because Node looks for packages next to the file that imports them. */
function nodeClientIn(folder, name) {
  cpSync(join(clients, "typescript"), folder, { recursive: true });
  return { command: process.execPath, args: [join(folder, `${name}.mjs`)] };
}

async function goPeer(name, version) {
  const folder = await installed(version, async (cwd) => {
    await go(cwd, ["mod", "init", "bench"]);
    await go(cwd, ["get", version]);
  });
  return { ...(await goClient(name, folder)), version };
}

/** Builds the loads together with one product's file. The module in `folder` supplies the product's library. */
async function goClient(name, folder, checkout = root) {
  const command = outputOf(checkout, name);
  await go(folder, ["build", "-o", command, join(clients, "go/loads.go"), join(clients, `go/${name}.go`)]);
  return { command };
}

function go(cwd, args, variables = {}) {
  requireGo();
  // The flags of the tests turn off inlining, so they apply only if a test has put them into the environment.
  const defaults = { CGO_ENABLED: "0", GOFLAGS: "-buildvcs=false -trimpath" };
  return run("go", args, { cwd, env: { ...defaults, ...process.env, GOWORK: "off", ...variables } });
}

async function pythonPeer(name, version) {
  const pip = ["-m", "pip", "install", "--quiet", "--disable-pip-version-check", "--target"];
  const folder = await installed(version, async (into) => run(await python(), [...pip, into, version]));
  return { ...(await pythonClient(name, folder)), version };
}

async function pythonClient(name, library, checkout) {
  const args = [join(clients, `python/${name}_client.py`)];
  return { command: await python(checkout), args, env: { PYTHONPATH: library, ...bytecodeCache } };
}

async function python(checkout = root) {
  requirePython("the benchmark");
  return (await import(pathToFileURL(join(checkout, "sdks/python/environment.mjs")))).prepareRuntime();
}

function installed(what, fill) {
  return install(`bench-${what.replace(/[^\w.]+/g, "-")}`, (into) => {
    mkdirSync(into, { recursive: true });
    return step(`install ${what} (only once)`, () => fill(into));
  });
}
