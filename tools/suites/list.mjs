// The suites into which all tests are divided, for `npm run test:system`, `npm run prove` and `.ci/run`. A test file
// belongs to the first suite whose `files` match its path. The pattern also matches
// the suite's own sources, because CI's last stage begins with the suites that have changed. A suite can have these fields:
//
//   stage          the stage of .ci/run that runs its system tests; a suite that has only proofs needs none
//   browser        its tests need Chromium
//   longOnly       it has no short proof, because that would be too expensive
//   alone          its short proof times out when it gets little CPU time, so nothing runs beside it
//   longScript     a check outside Vitest, which a long proof runs after the suite's files
//   secondsMin     a lower bound for --seconds
//   workers        how many files a long proof runs at once, if that must be fewer than usual
export const suites = {
  faults: {
    about: "three real nodes with one shard and with four, whose processes, networks, disks, clocks and power fail",
    files: /^conformance\/test\/cluster\/faults\./,
    stage: 3,
    alone: true,
  },
  soak: {
    about: "at least 30 minutes of steady load on three real nodes, whose memory and disk use must reach a plateau",
    files: /\/soak\./,
    secondsMin: 1800,
    longOnly: true,
  },
  space: {
    about: "a real server fills its disk with different loads, restarts and recovers (needs root on Linux)",
    files: /\/disk-filling\./,
  },
  backlog: {
    about: "a backlog of ten times --max-memory through kill -9, a catch-up, a repair and a restore; 16 MB payloads",
    files: /^conformance\/(test\/.*\/backlog|sdks\/large-payloads)\./,
    stage: 3,
    workers: 1, // A large payload must not cause an election, but a machine that is busy with another file does.
  },
  payloads: {
    about: "several tenants compare their payloads byte for byte, with slow readers and a follower that falls behind",
    files: /^conformance\/test\/cluster\/payloads\./,
  },
  steps: {
    about: "workflows, and the order and agent examples, while their workers and leaders are killed",
    files: /^conformance\/(test\/cluster\/steps|docs\/workflow-examples)\./,
    stage: 3,
    browser: true,
  },
  programs: {
    about: "2,000 random workflows in each SDK through crashes, cancellations and faulty deploys, and planted bugs",
    files: /^conformance\/sdks\/random\//,
    stage: 4,
    longOnly: true,
  },
  orders: {
    about: "10,000 orders on three nodes through kills, cancellations, a broken deploy and an outage",
    files: /^conformance\/test\/cluster\/orders\./,
  },
  backup: {
    about: "loaded nodes lose all disks and are restored from SeaweedFS, and the bucket is down for ten minutes",
    files: /^conformance\/test\/cluster\/(continuous-backup|bucket-outage)\.proof\./,
    longOnly: true, // It measures the loss in real time.
    secondsMin: 1500, // Its 50 rounds need about this long.
    workers: 1,
  },
  operator: {
    about:
      "200 random sequences of an operator's mistakes with directories, flags, restores and buckets, and planted bugs",
    files: /^conformance\/test\/operator\//,
    secondsMin: 1200, // Its sequences can need 55 minutes on two cores, which is past the default time limit.
  },
  upgrade: {
    about:
      "three loaded nodes are upgraded from the last release, rolled back and upgraded again (needs Git's history)",
    files: /^conformance\/upgrade\//,
    stage: 3,
    longOnly: true,
    secondsMin: 1200, // It makes three builds, and waits ten minutes for the engine level to rise.
  },
  kills: {
    about: "a real server killed with -9 at random moments and at every failpoint",
    files: /^conformance\/test\/kill\//,
    stage: 3,
  },
  alerts: {
    about: "a real Prometheus scrapes three real nodes, and each alert fires for its fault only (needs root on Linux)",
    files: /^conformance\/deploy\/alerts\.|^deploy\/prometheus\//,
    stage: 4,
    alone: true,
  },
  image: {
    about: "buildah builds the container image, which runs the chart's three nodes with TLS (needs root on Debian)",
    files: /^conformance\/deploy\/image\./,
    longOnly: true,
  },
  deploy: {
    about: "the Helm chart, the compose files, systemd and SeaweedFS",
    files: /^(conformance\/)?deploy\//,
    stage: 4,
  },
  combined: {
    about: "two or three faults at once on three real nodes",
    files: /^conformance\/test\/cluster\/combined\./,
  },
  "combined-sim": {
    about: "two or three faults at once on simulated clusters",
    files: /^conformance\/test\/cluster\/combined-simulated\./,
    stage: 3,
  },
  "celery-suite": {
    about: "Celery's own integration tests with Corvo as the broker",
    files: /\/celery-suite\./,
    longOnly: true,
  },
  celery: {
    about: "10,000 Celery tasks with acks_late and 10,000 without it, while workers and leaders are killed",
    files: /^conformance\/test\/cluster\/celery\./,
  },
  adapters: {
    about: "the adapters for Celery, NestJS and the AI SDK",
    files: /^sdks\/python\/.*celery|^sdks\/typescript\/src\/(ai|nestjs)\b/,
    stage: 4,
  },
  shards: {
    about: "the server with several shards",
    files: /^(server|conformance|packages\/(engine|simulator))\/.*shard/,
    stage: 3,
  },
  simulation: {
    about: "the engine against its model, and simulated clusters",
    files: /^packages\/(engine|simulator)\/|damaged-files/,
    stage: 3,
    longOnly: true,
  },
  raft: {
    about: "consensus, scenarios on real clusters, and the test suite of etcd's Raft",
    files: /^(packages\/(raft|replica)|server\/src\/cluster|conformance\/test\/cluster)\//,
    stage: 3,
    longScript: "packages/raft/core/run-upstream.mjs",
  },
  storage: {
    about: "the log, the archive, the search index, backups, and full and failing disks",
    files: /^(packages\/(storage|view)\/|server\/test\/(backup|disk|restore))/,
    stage: 3,
    longOnly: true,
  },
  transport: {
    about: "HTTP under attack, random frames and messages, and Connect's conformance suite",
    files: /^(packages\/(protocol|transport)|conformance\/frames)\//,
    stage: 3,
    longScript: "tools/conformance-connect.mjs",
  },
  "sdk-faults": {
    about: "the SDKs on three nodes and behind real proxies, while nodes, networks and worker processes fail",
    files: /^conformance\/sdks\/(chaos|damaged-jobs|sdks\.smoke)\./,
    stage: 4,
    secondsMin: 60,
    longOnly: true,
  },
  sdks: {
    about: "the cases that all SDKs share, and the listings of their APIs",
    files: /^conformance\/sdks\//,
    stage: 2,
  },
  typescript: {
    about: "the TypeScript SDK's own tests, and its test helpers",
    files: /^(sdks\/typescript|packages\/testing)\//,
    stage: 2,
  },
  go: {
    about: "the Go SDK's own tests, with the race detector",
    files: /^sdks\/go\//,
    stage: 2,
  },
  python: {
    about: "the Python SDK's own tests, with mypy and PostgreSQL",
    files: /^sdks\/python\//,
    stage: 2,
  },
  outbox: {
    about: "the outbox with every driver and ORM, and transactions while relays and the server are killed",
    files: /^conformance\/outbox\//,
    stage: 4,
  },
  install: {
    about: "the executables and the packages; in a proof, a whole release with ARM64 under qemu, and the tutorials",
    files: /^(conformance\/install|tools\/pack)\//,
    stage: 4,
    longOnly: true,
  },
  openapi: {
    about: "valid and invalid requests that are generated from the OpenAPI document",
    files: /^conformance\/openapi\//,
    stage: 3,
    longOnly: true,
  },
  migration: {
    about: "the comparisons with BullMQ, Celery and Asynq in the migration guides",
    files: /^(conformance\/)?docs\/migration\//,
    stage: 4,
  },
  docs: {
    about: "the documentation's examples, links and site, and the example applications",
    files: /^(conformance\/docs|docs|examples)\//,
    stage: 4,
    browser: true,
  },
  guides: {
    about: "the commands and requests in the guides of Corvo 0.3 and codeQ, and clients such as grpcurl",
    files: /^conformance\/(clients|guides)\//,
    stage: 4,
    longScript: "tools/build.mjs",
  },
  cli: {
    about: "the command line; in a proof, HTTP handlers through a long outage and the loss of a leader",
    files: /^(packages|conformance)\/cli\//,
    stage: 3,
  },
  api: {
    about: "the server's REST, RPC and codeQ APIs, and the data of earlier releases",
    files: /^(conformance|server|packages\/identity)\//,
    stage: 3,
  },
  dashboard: {
    about: "the dashboard in Chromium; in a proof, in both themes and at every width",
    files: /^packages\/dashboard\//,
    stage: 4,
    browser: true,
    longOnly: true,
  },
  tools: {
    about: "the npm scripts, the demo, the workflow files and the benchmark",
    files: /^(tools|packages\/bench|\.github)\//,
    stage: 4,
  },
};

export const suiteNames = Object.keys(suites);

/** Returns the name of a test file's suite. */
export function suiteOf(file) {
  const name = suiteNames.find((suite) => suites[suite].files.test(file));
  if (name === undefined) throw new Error(`${file} belongs to no suite. Add it to one in tools/suites/list.mjs.`);
  return name;
}

/** How long a suite spends on random checks in a long proof. A run with less is recorded as shortened. */
export const fullSeconds = 600;

/** Lists suites for a help text. */
export const describeSuites = (names) => names.map((name) => `  ${name.padEnd(12)} ${suites[name].about}`).join("\n");
