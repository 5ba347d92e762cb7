// The parts of `npm run prove`. Each test file that scales belongs to the first part whose `files` match its path, so the
// last part gets all the others. A part can also have these fields:
//
//   longOnly       the part has no short form, because that would be too expensive or would repeat the system tests
//   longScript     a check outside Vitest, which a long proof runs after the part's files
//   secondsMin     a lower bound for --seconds
//   workers        how many files run at once, if that must be fewer than usual
export const parts = {
  faults: {
    about:
      "three real nodes with one shard and then with four, whose processes, networks, disks, clocks and power fail",
    files: /^conformance\/test\/cluster\/faults\./,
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
    about:
      "a backlog of ten times --max-memory through kill -9, a new node's catch-up, a repair and a restore; 16 MB payloads",
    files: /^conformance\/(test\/.*\/backlog|sdks\/large-payloads)\./,
    workers: 1, // A large payload must not cause an election, but a machine that is busy with another file does.
  },
  payloads: {
    about: "several tenants compare their payloads byte for byte, with slow readers and a follower that falls behind",
    files: /^conformance\/test\/cluster\/payloads\./,
  },
  steps: {
    about: "workflows, and the order and agent examples, while their workers and leaders are killed",
    files: /^conformance\/(test\/cluster\/steps|docs\/workflow-examples)\./,
  },
  programs: {
    about: "2,000 generated workflows in each SDK and its test helper, which are interrupted and compared with a model",
    files: /^conformance\/sdks\/differential\//,
    longOnly: true,
  },
  orders: {
    about: "10,000 orders on three nodes through kills, deploys, timeouts, cancellations and bulk retries",
    files: /^conformance\/test\/cluster\/orders\./,
  },
  backup: {
    about:
      "real nodes under load lose all disks and are restored from SeaweedFS, and the bucket is down for ten minutes",
    files: /^conformance\/test\/cluster\/(continuous-backup|bucket-outage)\.proof\./,
    longOnly: true, // It measures the loss in real time.
    secondsMin: 1500, // Its 50 rounds need about this long.
    workers: 1,
  },
  upgrade: {
    about:
      "three loaded nodes are upgraded from the last release, rolled back and upgraded again (needs the whole Git history)",
    files: /^conformance\/upgrade\//,
    longOnly: true,
    secondsMin: 1200, // It makes three builds, and waits ten minutes for the engine level to rise.
  },
  kills: {
    about: "a real server killed with -9 at random moments and at every failpoint",
    files: /^conformance\/test\/kill\//,
  },
  alerts: {
    about: "a real Prometheus scrapes three real nodes, and each alert fires for its fault only (needs root on Linux)",
    files: /^conformance\/deploy\/alerts\./,
  },
  image: {
    about:
      "buildah builds the container image, which runs the chart's three nodes with mutual TLS (needs root on Debian)",
    files: /^conformance\/deploy\/image\./,
    longOnly: true,
  },
  combined: {
    about: "two or three faults at once on three real nodes",
    files: /^conformance\/test\/cluster\/combined\./,
  },
  "combined-sim": {
    about: "two or three faults at once on simulated clusters",
    files: /^conformance\/test\/cluster\/combined-simulated\./,
  },
  "celery-suite": {
    about: "Celery's own integration tests with Corvo as the broker",
    files: /\/celery-suite\./,
    longOnly: true,
  },
  celery: {
    about:
      "10,000 Celery tasks with acks_late and 10,000 without it on three nodes while workers and leaders are killed",
    files: /^conformance\/test\/cluster\/celery\./,
  },
  shards: {
    about: "the server with several shards",
    files: /shard/,
  },
  simulation: {
    about: "the engine against its model, and simulated clusters",
    files: /^packages\/(engine|simulator)\/|damaged-files/,
    longOnly: true,
  },
  raft: {
    about: "consensus, scenarios on real clusters, and the test suite of etcd's Raft",
    files: /^(packages\/(raft|replica)|server\/src\/cluster|conformance\/(test\/cluster|deploy))\//,
    longScript: "packages/raft/core/run-upstream.mjs",
  },
  storage: {
    about: "the log, the archive, the search index, backups, and full and failing disks",
    files: /^(packages\/(storage|view)\/|server\/test\/(backup|disk|restore))/,
    longOnly: true,
  },
  transport: {
    about: "HTTP under attack, random frames and messages, and Connect's whole conformance suite",
    files: /^(packages\/(protocol|transport)|conformance\/frames)\//,
    longScript: "tools/conformance-connect.mjs",
  },
  "sdk-faults": {
    about: "the SDKs on three nodes and behind real proxies, while nodes, networks and worker processes fail",
    files: /^conformance\/sdks\/(chaos|cluster|deployments|sdks\.smoke)\./,
    secondsMin: 60,
    longOnly: true,
  },
  sdks: {
    about: "every case with every SDK on one shard and on four, the SDKs' own tests, and Go's race detector",
    files: /^(conformance\/)?sdks\//,
  },
  outbox: {
    about: "transactions while relays and the server are killed, and the outbox with every driver and ORM",
    files: /^conformance\/outbox\//,
  },
  install: {
    about: "a prepared release: its executables (ARM64 under qemu), packages, chart and site, and the tutorials",
    files: /^conformance\/install\//,
    longOnly: true,
  },
  openapi: {
    about: "valid and invalid requests that are generated from the OpenAPI document",
    files: /^conformance\/openapi\//,
    longOnly: true,
  },
  guides: {
    about: "the examples and commands in the guides, and clients such as grpcurl",
    files: /^conformance\/(clients|docs|guides)\//,
    longScript: "tools/build.mjs",
  },
  api: {
    about: "REST, RPC and codeQ's API",
    files: /^(conformance|server)\//,
  },
  dashboard: {
    about: "the dashboard in a browser, in both themes and at every width",
    files: /^packages\/dashboard\//,
    longOnly: true,
  },
  other: {
    about: "the demo and the CLI",
    files: /./,
  },
};

export const partNames = Object.keys(parts);
