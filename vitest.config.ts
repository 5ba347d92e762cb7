import { fileURLToPath } from "node:url";
import { defineConfig } from "vitest/config";
import { BaseSequencer, type TestSpecification } from "vitest/node";

const root = fileURLToPath(new URL(".", import.meta.url));

/** Longest first, so that both workers end together. */
const longest = [
  "conformance/openapi/openapi.test.ts",
  "conformance/guides/benchmarks.test.ts",
  "conformance/guides/first-release-plan.test.ts",
  "conformance/guides/runbook.test.ts",
  "conformance/guides/usage.test.ts",
  "conformance/test/cluster/cluster.test.ts",
  "conformance/test/cluster/faults.test.ts",
  "conformance/test/kill/kill.test.ts",
  "conformance/test/kill/bulk.test.ts",
  "conformance/sdks/sdks.test.ts",
  "conformance/sdks/chaos.test.ts",
  "packages/simulator/src/cluster/run.test.ts",
  "packages/simulator/src/model-check.test.ts",
  "packages/simulator/src/power-cut.test.ts",
  "conformance/frames/frames.test.ts",
  "conformance/docs/docs.test.ts",
  "server/test/access-walk.test.ts",
  "packages/transport/test/same-as-node.test.ts",
  "conformance/test/kill/archive.test.ts",
  "conformance/test/kill/restore.test.ts",
  "server/test/disk-full-stores.test.ts",
  "conformance/test/kill/view.test.ts",
  "server/test/reads.test.ts",
  "conformance/clients/clients.test.ts",
];

/** What else takes long: `npm test -- quick` leaves out these and the longest. */
const slow = [
  "conformance/{connect,cli/run-life,deploy/{chart,cluster},guides/operating,{openapi,test,wire}/**/*}.test.ts",
  "conformance/{cli/run,cli/status,clients/starters,rest/status}.test.ts",
  "packages/cli/src/{dev,sso}.test.ts",
  "packages/dashboard/test/*.test.ts",
  "packages/engine/test/{fuzz,shards-fuzz}.test.ts",
  "packages/protocol/test/fast-codec.test.ts",
  "packages/raft/src/{core,crash,over-segments,peers/faults,peers/tls-links,torment}.test.ts",
  "packages/simulator/src/{clock,install,invariants,cluster/{duties,levels},cluster/members,cluster/votes,shards/run}.test.ts",
  "packages/storage/src/{archive-segments,segment-log.{faults,power-cut},verify,verify-repair}.test.ts",
  "packages/testing/src/server.test.ts",
  "packages/transport/test/{anonymous-streams,floods,native-session,slow,transfers,unread}.test.ts",
  "packages/view/src/view-digest.test.ts",
  "sdks/typescript/src/{examples,long-lists,package,restart,worker}.test.ts",
  "sdks/typescript/src/{finished,outcome,servers,without-server,worker-faults}.test.ts",
  "sdks/{go,python}/*.test.ts",
  "server/src/{calendar,cluster/discover,cluster/forward-call}.test.ts",
  "server/test/{backup,disk-error,events,floods,grants,hostile,names-in-json,one-server,process,restore,start,tracing}.test.ts",
  "server/test/{foreign-names,forward,forward-failures,rolling-upgrade,shard-threads,shards,shards-damaged,shards-on-nodes}.test.ts",
  "server/test/{budget-namespaces,canary,codeq-guarantees,codeq-streams,copied-snapshots,directory,disk-full}.test.ts",
  "server/test/{event-hub,export-import,fetch-permits,import-jobs,live,long-values-walk,memory-share,profiles}.test.ts",
  "server/test/{restore-again,search,single-sign-on,webhooks,workers}.test.ts",
  "server/test/{bulk-namespaces,caller-limits,codeq-keys,live-leaders,restore-warnings,revocations,schedules}.test.ts",
  "server/test/{access-changes,sessions,tls,webhook-namespaces,wrong-credentials}.test.ts",
  "tools/{bench-programs,demo,release,start,protogen/breaking,protogen/openapi/openapi}.test.ts",
];

const never = [
  "**/node_modules/**",
  "**/dist/**",
  ...(process.env.CORVO_TESTS === "quick" ? [...longest, ...slow] : []),
];

/** Those that count what their process holds, change it for themselves, or make it do heavy work: each has a process of its own. */
const alone = [
  ...longest.filter((path) => /^(conformance\/(docs|clients|guides|openapi|sdks)|server)\//.test(path)),
  "conformance/{connect,cli/run,cli/run-life}.test.ts",
  "server/test/{backup,disk-error,floods,hostile,names-in-json,one-server,process,profiles,start,tracing}.test.ts",
  "sdks/typescript/src/{examples,requests,restart,retry,web,worker,worker-faults}.test.ts",
  "sdks/{go,python}/*.test.ts",
];

/** They drive a browser. */
const dashboard = ["packages/dashboard/test/*.test.ts"];

/** Those that load a server or the SDK: that takes longer than most of them last, so each of the two workers loads them once. */
const together = [
  "packages/cli/src/**/*.test.ts",
  "server/src/**/*.test.ts",
  "server/test/**/*.test.ts",
  "sdks/typescript/{src,examples}/**/*.test.ts",
  "conformance/*.test.ts",
  "conformance/!(test)/**/*.test.ts",
  ...dashboard,
];

/** Tests of code without a server. Most take less time than a new process needs to load that code, so they share one, too. */
const units = [
  "packages/{engine,protocol,raft,replica,simulator,storage,view}/{src,test}/**/*.test.ts",
  "packages/transport/src/**/*.test.ts",
];

/** Of the units, those that take long anyway, or count or replace something of their process. */
const unitsAlone = [
  ...[...longest, ...slow].filter((path) => /^packages\/(engine|protocol|raft|simulator|storage|view)\//.test(path)),
  "packages/transport/src/{core/{conversions,json-cursor,long-json,shared-turns,turn},rest/decode}.test.ts",
  "packages/view/src/readers.test.ts",
];

const others = [
  "packages/!(cli)/src/**/*.test.ts",
  "packages/*/test/**/*.test.ts",
  "conformance/test/**/*.test.ts",
  "tools/**/*.test.ts",
];

class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId, project }: TestSpecification): number => {
      const at = longest.findIndex((path) => moduleId === root + path);
      // A worker keeps its modules only as long as files follow each other that share them.
      return at !== -1 ? at : longest.length + 1 + ["together", "units"].indexOf(project.name);
    };
    return (await super.sort(files)).sort((a, b) => rank(a) - rank(b));
  }
}

export default defineConfig({
  resolve: {
    alias: [
      { find: /^@corvo\/gen\/(.*)\.js$/, replacement: `${root}gen/ts/src/$1.ts` },
      { find: /^@corvo\/server$/, replacement: `${root}server/src/index.ts` },
      { find: /^@corvo\/conformance$/, replacement: `${root}conformance/src/index.ts` },
      { find: /^@corvo\/sdk\/testing$/, replacement: `${root}sdks/typescript/src/without-server.ts` },
      { find: /^@corvo\/sdk\/(.*)$/, replacement: `${root}sdks/typescript/src/$1.ts` },
      { find: /^@corvo\/sdk$/, replacement: `${root}sdks/typescript/src/index.ts` },
      { find: /^@corvo\/([a-z]+)$/, replacement: `${root}packages/$1/src/index.ts` },
    ],
  },
  test: {
    setupFiles: ["server/test/clean-up-after.ts"],
    // Only so that what hangs ends some time: busy machines are slow.
    testTimeout: 120_000,
    hookTimeout: 120_000,
    expect: { poll: { timeout: 60_000 } },
    pool: "forks",
    maxWorkers: 2,
    sequence: { sequencer: LongestFirst },
    projects: [
      {
        extends: true,
        test: { name: "alone", include: [...others, ...alone], exclude: [...never, ...dashboard, ...units] },
      },
      { extends: true, test: { name: "unit alone", include: unitsAlone, exclude: never } },
      { extends: true, test: { name: "units", isolate: false, include: units, exclude: [...never, ...unitsAlone] } },
      { extends: true, test: { name: "together", isolate: false, include: together, exclude: [...never, ...alone] } },
    ],
  },
});
