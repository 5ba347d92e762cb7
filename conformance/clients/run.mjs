#!/usr/bin/env node
// Checks that generated code and common tools work with the server: each enqueues, fetches and completes one job.
//
//   npx node conformance/clients/run.mjs [--url URL] [--only go,python,curl,...] [--prepare]
//
// Without --url, it starts a server, which needs a build. --prepare only builds the programs, once, into
// node_modules/.cache/corvo-clients. A missing tool is reported and skipped; with CI=true it is an error.
import { execFile, spawn } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { parseArgs, promisify } from "node:util";
import { bytecodeCache, prepare as preparePython } from "../../sdks/python/environment.mjs";
import { goTestEnvironment } from "../../tools/toolchain.mjs";
import * as tools from "./tools.mjs";

const here = fileURLToPath(new URL(".", import.meta.url));
const root = fileURLToPath(new URL("../..", import.meta.url));
const cache = join(root, "node_modules", ".cache", "corvo-clients");
const packagesOf = (client) => join(cache, `${client}-packages`);
const exec = promisify(execFile);
Object.assign(process.env, goTestEnvironment);
/** Tools that are compiled from their modules, once. */
const goTools = {
  grpcurl: "github.com/fullstorydev/grpcurl/cmd/grpcurl@v1.9.4",
  ghz: "github.com/bojand/ghz/cmd/ghz@v0.121.0",
};

async function goTool(name) {
  const program = join(cache, name);
  if (!existsSync(program))
    await exec("go", ["install", goTools[name]], { env: { ...process.env, GOBIN: cache }, maxBuffer: 2 ** 26 });
  return program;
}

/** Installs a client's packages into a folder of its own, so that their versions can differ from the SDK's. */
async function installPackages(client) {
  const packages = packagesOf(client);
  const python = await preparePython();
  const stamp = join(packages, "requirements.txt");
  const requirements = join(here, client, "requirements.txt");
  if (!fresh(stamp, [requirements])) {
    rmSync(packages, { recursive: true, force: true });
    const flags = ["--quiet", "--disable-pip-version-check", "--no-compile", "--target", packages];
    await exec(python, ["-m", "pip", "install", ...flags, "-r", requirements]);
    writeFileSync(stamp, readFileSync(requirements));
  }
  return python;
}

/** What a client needs, how it is built, and how it processes jobs. `run` resolves with a list of [tool, job ID]. */
const clients = {
  go: {
    needs: "go",
    async prepare() {
      const program = join(cache, "go-client");
      if (!fresh(program, [join(here, "go"), join(root, "gen", "go"), join(root, "gen", "go.mod")]))
        await exec("go", ["build", "-o", program, "."], { cwd: join(here, "go") });
      return program;
    },
    run: (program, url, prefix) => printed(program, [url, `${prefix}-go`]),
  },
  python: {
    needs: "python3",
    prepare: preparePython,
    run: (python, url, prefix) =>
      printed(python, [join(here, "python", "client.py"), url, `${prefix}-py`], {
        PYTHONPATH: [join(root, "gen", "python"), process.env.PYTHONPATH].filter(Boolean).join(delimiter),
        ...bytecodeCache,
      }),
  },
  "python-connect": {
    needs: "python3",
    prepare: () => installPackages("python-connect"),
    run: (python, url, prefix) =>
      printed(python, ["-S", join(here, "python-connect", "client.py"), url, `${prefix}-connect`], {
        PYTHONPATH: [join(root, "gen", "python"), packagesOf("python-connect")].join(delimiter),
        ...bytecodeCache,
      }),
  },
  "python-v0.3": {
    needs: "python3",
    prepare: () => installPackages("python-v0.3"),
    run: (python, url, prefix) =>
      // -S hides the packages of the SDK's environment.
      printed(python, ["-S", join(here, "python-v0.3", "client.py"), url, `${prefix}-old`], {
        PYTHONPATH: packagesOf("python-v0.3"),
        ...bytecodeCache,
      }),
  },
  grpcurl: {
    needs: "go",
    prepare: () => goTool("grpcurl"),
    run: tools.grpcurl,
  },
  ghz: {
    needs: "go",
    prepare: () => goTool("ghz"),
    run: tools.ghz,
  },
  buf: {
    needs: join(root, "node_modules", ".bin", "buf"),
    prepare: async () => join(root, "node_modules", ".bin", "buf"),
    run: tools.buf,
  },
  curl: { needs: "curl", prepare: async () => "curl", run: tools.curl },
};

/** Whether the result is newer than all its sources. */
function fresh(file, sources) {
  return existsSync(file) && statSync(file).mtimeMs > Math.max(...sources.map(newest));
}
function newest(path) {
  const facts = statSync(path);
  return facts.isDirectory()
    ? Math.max(facts.mtimeMs, ...readdirSync(path).map((name) => newest(join(path, name))))
    : facts.mtimeMs;
}

async function printed(program, args, env = {}) {
  const { stdout } = await exec(program, args, { env: { ...process.env, ...env }, timeout: 60_000 });
  return stdout
    .trim()
    .split("\n")
    .map((line) => line.split(" "));
}

async function isThere(program) {
  try {
    await exec(program, [program === "go" ? "version" : "--version"]);
    return true;
  } catch (cause) {
    return cause.code !== "ENOENT";
  }
}

/** Starts a server on a free port. */
async function startServer() {
  const dir = mkdtempSync(join(tmpdir(), "corvo-clients-"));
  const args = [
    join(root, "packages", "cli", "bin", "corvo.mjs"),
    "server",
    "--bind",
    "127.0.0.1:0",
    "--data-dir",
    dir,
    "--log-segment-size",
    "1MiB",
  ];
  const child = spawn(process.execPath, args, { stdio: ["ignore", "ignore", "pipe"] });
  const ended = new Promise((resolve) => child.once("exit", resolve));
  const lines = [];
  const url = await new Promise((resolve, reject) => {
    createInterface({ input: child.stderr }).on("line", (line) => {
      lines.push(line);
      const ready = /corvo server ready.* bind=(\S+)/.exec(line);
      if (ready) resolve(`http://${ready[1]}`);
    });
    child.once("exit", (code) => reject(new Error(`the server ended with ${code}:\n${lines.join("\n")}`)));
  });
  const stop = async () => {
    child.kill("SIGTERM");
    await ended;
    rmSync(dir, { recursive: true, force: true });
  };
  return { url, stop };
}

/** Checks that the job was completed as the client reports. */
async function examine(url, way, id) {
  const key = process.env.CORVO_API_KEY;
  const answer = await fetch(`${url}/api/v1/jobs/${id}`, { headers: key ? { "x-api-key": key } : {} });
  const job = await answer.json();
  if (job.state !== "completed" || job.result !== "done")
    throw new Error(`${way}: job ${id} is ${JSON.stringify(job)}`);
}

const { values } = parseArgs({
  options: { url: { type: "string" }, only: { type: "string" }, prepare: { type: "boolean", default: false } },
});
const wanted = values.only?.split(",") ?? Object.keys(clients);
mkdirSync(cache, { recursive: true });
let failed = false;
const ready = await Promise.all(
  wanted.map(async (name) => {
    const client = clients[name];
    if (!client) throw new Error(`there is no client ${name}; there are ${Object.keys(clients).join(", ")}`);
    if (await isThere(client.needs)) return [name, await client.prepare()];
    console.log(`skipped: ${name} needs ${client.needs} on the PATH`);
    if (process.env.CI === "true") failed = true;
    return undefined;
  }),
);
if (!values.prepare) {
  const server = values.url === undefined ? await startServer() : { url: values.url, stop: async () => {} };
  try {
    for (const [name, program] of ready.filter((each) => each !== undefined)) {
      const prefix = `clients-${process.pid}-${Date.now()}`;
      try {
        const done = await clients[name].run(program, server.url, prefix);
        for (const [way, id] of done) await examine(server.url, way, id);
        console.log(`ok: ${name}: ${[...new Set(done.map(([way]) => way))].join(", ")}`);
      } catch (cause) {
        failed = true;
        console.log(`FAILED: ${name}: ${cause.message}\n${cause.stderr ?? ""}`);
      }
    }
  } finally {
    await server.stop();
  }
}
process.exitCode = failed ? 1 : 0;
