// npm run prove: runs the test files of `npm test` at scale, together with those that run only in a proof. The files
// learn about the scale from tools/scale.ts.
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join, relative } from "node:path";
import { ensureBuilt, main, root, run, step, whole } from "./lib.mjs";

/**
 * Each test file belongs to the first part whose pattern matches its path, so the last part gets all the others.
 * `script` is a check outside vitest that runs after the part's files. `secondsMin` is a lower bound for `--seconds`.
 */
const parts = {
  faults: {
    about:
      "three real nodes with one shard and then with four, whose processes, networks, disks, clocks and power fail",
    files: /^conformance\/test\/cluster\/faults\./,
  },
  soak: {
    about: "at least 30 minutes of steady load on three real nodes, whose memory and disk use must reach a plateau",
    files: /\/soak\./,
    secondsMin: 1800,
  },
  space: {
    about: "a real server fills its disk 24 times with different loads, restarts and recovers (needs root on Linux)",
    files: /\/disk-filling\./,
  },
  backlog: {
    about: "a backlog of ten times --max-memory through kill -9, a new node's catch-up, a repair and a restore",
    files: /^conformance\/test\/.*\/backlog\./,
  },
  steps: {
    about: "10,000 workflows, and the order and agent examples, while their workers and leaders are killed",
    files: /^conformance\/(test\/cluster\/steps|docs\/workflow-examples)\./,
  },
  kills: {
    about: "a real server killed with -9 at random moments and at every failpoint",
    files: /^conformance\/test\/kill\//,
  },
  alerts: {
    about: "a real Prometheus scrapes three real nodes, and each alert fires for its fault only (needs root on Linux)",
    files: /^conformance\/deploy\/alerts\./,
  },
  combined: {
    about: "two or three faults at once on three real nodes",
    files: /^conformance\/test\/cluster\/combined\./,
  },
  "combined-sim": {
    about: "two or three faults at once on simulated clusters",
    files: /^conformance\/test\/cluster\/combined-simulated\./,
  },
  shards: {
    about: "the server with several shards",
    files: /shard/,
  },
  simulation: {
    about: "the engine against its model, and simulated clusters",
    files: /^packages\/(engine|simulator)\/|damaged-files/,
  },
  raft: {
    about: "consensus, scenarios on real clusters, and the test suite of etcd's Raft",
    files: /^(packages\/(raft|replica)|server\/src\/cluster|conformance\/(test\/cluster|deploy))\//,
    script: ["packages/raft/core/run-upstream.mjs"],
  },
  storage: {
    about: "the log, the archive, the search index, backups, and full and failing disks",
    files: /^(packages\/(storage|view)\/|server\/test\/(backup|disk|restore))/,
  },
  transport: {
    about: "HTTP under attack, random frames and messages, and Connect's whole conformance suite",
    files: /^(packages\/(protocol|transport)|conformance\/frames)\//,
    script: ["tools/conformance-connect.mjs"],
  },
  sdks: {
    about: "every case with every SDK on one shard and on four, and the SDKs on failing nodes and networks",
    files: /^(conformance\/)?sdks\//,
  },
  outbox: {
    about: "10,000 transactions while relays and the server are killed, and the outbox with every driver and ORM",
    files: /^conformance\/outbox\//,
  },
  install: {
    about: "the executable, the packages for npm, PyPI and Go, the container image, and the tutorials",
    files: /^conformance\/install\//,
  },
  api: {
    about: "REST, RPC and codeQ's API, requests generated from the OpenAPI document, and the guides",
    files: /^(conformance|server)\//,
  },
  other: {
    about: "the CLI, the dashboard and the tools",
    files: /./,
  },
};

const help = `Runs the checks of npm test at scale: with new seeds, for longer, and together with the tests that are too slow for npm test.

Usage: npm run prove -- [parts] [flags]

Parts (all of them by default):
${Object.entries(parts)
  .map(([name, { about }]) => `  ${name.padEnd(12)} ${about}`)
  .join("\n")}

Flags:
  --seconds N  roughly how many seconds each part spends on random checks, in addition to its other tests (default: 600)
  --seed N     first seed for the random checks (default: a different one each time, printed at the start)
  -h, --help   show this help

Examples:
  npm run prove -- faults --seconds 1200    inject faults for twenty minutes
  npm run prove -- raft storage             run two parts
  npm run prove -- --seed 4711              repeat an earlier run with the same seeds

Network and disk faults need root on Linux and loop devices. Otherwise they are skipped, and a power cut is simulated by killing all nodes.
The run stops with exit code 1 as soon as a part fails.
`;

/** The number of test files that run at the same time. */
const workers = 2;

/** Asks vitest for all test files of a proof. */
function listTestFiles() {
  const listed = execFileSync(join(root, "node_modules/.bin/vitest"), ["list", "--filesOnly", "--json"], {
    cwd: root,
    encoding: "utf8",
    env: { ...process.env, CORVO_PROVE_SECONDS: "1" },
  });
  return JSON.parse(listed).map(({ file }) => relative(root, file));
}

const findPart = (file) => Object.keys(parts).find((name) => parts[name].files.test(file));

/** Divides a part's time among those of its files that repeat a check until their time is up. */
function secondsPerFile(files, seconds) {
  const repeats = /\b(seeds\(|forEachSeed\(.*, 1, |proofSeconds\b)/;
  const timed = files.filter((file) => repeats.test(readFileSync(join(root, file), "utf8")));
  return Math.ceil(seconds / Math.max(1, Math.ceil(timed.length / workers)));
}

const options = {
  seconds: { type: "string", default: "600" },
  seed: { type: "string", default: String(1 + (Date.now() % 1_000_000)) },
};

main(
  async (values, chosen) => {
    const names = Object.keys(parts);
    const unknown = chosen.find((name) => !names.includes(name));
    if (unknown !== undefined) throw new Error(`there is no part "${unknown}"; choose from ${names.join(", ")}`);
    const seconds = whole("seconds", values.seconds);
    const seed = whole("seed", values.seed);
    await ensureBuilt();
    const again = ["npm run prove --", ...chosen, `--seconds ${seconds} --seed ${seed}`].join(" ");
    process.stderr.write(`To repeat this run: ${again}\n`);
    const testFiles = listTestFiles();
    for (const name of chosen.length > 0 ? chosen : names) {
      const { about, script, secondsMin = 0 } = parts[name];
      const files = testFiles.filter((file) => findPart(file) === name);
      if (files.length === 0) throw new Error(`no test file belongs to the part "${name}"`);
      const perFile = Math.max(secondsMin, secondsPerFile(files, seconds));
      const env = { CORVO_PROVE_SECONDS: String(perFile), CORVO_FROM_SEED: String(seed) };
      await step(`${name}: ${about}`, async () => {
        const paths = files.map((file) => join(root, file));
        await run("vitest", ["run", `--maxWorkers=${workers}`, "--disableConsoleIntercept", ...paths], { env }).catch(
          (cause) => Promise.reject(new Error(`the part "${name}" failed. To repeat it: ${again}`, { cause })),
        );
        if (script !== undefined) await run(process.execPath, script);
      });
    }
  },
  { help, options, allowPositionals: true },
);
