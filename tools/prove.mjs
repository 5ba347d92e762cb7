// npm run prove: parts of `npm test` that run for longer.
import { availableParallelism } from "node:os";
import { ensureBuilt, main, run, step, whole } from "./lib.mjs";

const help = `Runs the proofs of \`npm test\` for longer: seeded random programs against a model, power cuts at every write of a simulated disk,
clusters whose machines, disks, links and clocks fail, consensus under faults, requests made from the OpenAPI document, frames that
no client sends, names of other namespaces in every field, a real server killed with -9, three real nodes whose processes, data and
power fail, also with effects between four shards, members with damaged files, the SDKs on such nodes, Connect's own conformance suite.

Usage: npm run prove -- [sdks|faults|shards] [flags]

Examples:
  npm run prove -- --seconds 30 --kills 50     a short round
  npm run prove -- --seed 4711                 the programs of another run again
  npm run prove -- sdks --seconds 3600         an hour of the SDKs alone
  npm run prove -- faults --faults 2000        2,000 faults and 300 power cuts of three real nodes, 1,000 damaged files of simulated ones
  npm run prove -- shards --seconds 3600       an hour of effects between shards: 9 minutes simulated, then three real nodes under faults

  --seconds N    how long each of the random proofs goes on (CORVO_PROVE_SECONDS; default: 600)
  --kills N      how often the server is killed at a random moment (CORVO_KILLS; default: 2000)
  --faults N     how many faults of one node three real nodes suffer under load, beside 15 % as many power cuts of all, and half as many
                 damaged files in the simulator (CORVO_FAULTS; default: 120). Faults of networks and disks need Linux, root and
                 loop devices; without them they are left out, and a power cut is a kill -9 of all nodes
  --seed N       the first seed (CORVO_FROM_SEED; default: another one each time, printed at the start)
  -h, --help     this text

With the defaults plan two hours: half an hour and more for the random proofs, as long for the kills, then the suites around them. A failure
prints the line that shows it again (CORVO_SEED=N is that one program alone), ends the run, and is exit code 1. Needs Go for the last proof.
`;

/** Names, groups in conformance/test/cluster/faults.ts, and how many there are for each fault of one node. */
const faultKinds = [
  ["faults of one node", "minority,files", 1],
  ["power cuts of all", "power", 0.15],
];
/** As in conformance/test/cluster/faults.test.ts, which takes the next seed for each cluster. */
const faultsPerCluster = 50;
/** A cluster mostly waits for its fault to end, so there is room for more clusters than processors. */
const clustersAtOnce = Math.ceil(1.5 * availableParallelism());
/** Of the time for shards. The simulator needs far less for an effect than real nodes. */
const simulatedShare = 0.15;

/** Calls `work` for each item, for `most` of them at once. After a failure no further one begins. */
async function each(items, most, work) {
  const left = [...items];
  const lane = async () => {
    try {
      while (left.length > 0) await work(left.shift());
    } finally {
      left.length = 0;
    }
  };
  const failed = (await Promise.allSettled(Array.from({ length: most }, lane))).find(({ reason }) => reason);
  if (failed) throw failed.reason;
}

/** The clusters of a proof with so many faults of one node. */
function clustersOf(faults, seed) {
  const clusters = faultKinds.flatMap(([name, kinds, share]) => {
    const all = Math.ceil(share * faults);
    const countOf = (_, i) => ({ name, kinds, count: Math.min(faultsPerCluster, all - i * faultsPerCluster) });
    return Array.from({ length: Math.ceil(all / faultsPerCluster) }, countOf);
  });
  return clusters.map((cluster, i) => ({ ...cluster, seed: seed + i }));
}

const options = {
  seconds: { type: "string", default: process.env.CORVO_PROVE_SECONDS ?? "600" },
  kills: { type: "string", default: process.env.CORVO_KILLS ?? "2000" },
  faults: { type: "string", default: process.env.CORVO_FAULTS ?? "120" },
  seed: { type: "string", default: process.env.CORVO_FROM_SEED ?? String(1 + (Date.now() % 1_000_000)) },
};

main(
  async (values, parts) => {
    const unknown = parts.find((part) => !["sdks", "faults", "shards"].includes(part));
    if (unknown !== undefined) throw new Error(`there is no proof "${unknown}"; there are sdks, faults and shards`);
    const seconds = String(whole("seconds", values.seconds));
    const kills = String(whole("kills", values.kills));
    const faults = String(whole("faults", values.faults));
    const seed = String(whole("seed", values.seed));
    await ensureBuilt();
    // Runs and rounds that take about as long as the other tests.
    const rounds = { CORVO_RUNS: String(100 + 40 * seconds), CORVO_ROUNDS: String(40_000 + 2_000 * seconds) };
    const env = {
      CORVO_PROVE_SECONDS: seconds,
      CORVO_SECONDS: seconds,
      CORVO_KILLS: kills,
      CORVO_DAMAGES: String(Math.ceil(faults / 2)),
      ...rounds,
    };
    process.stderr.write(`seed ${seed}; again: npm run prove -- --seed ${seed}\n`);
    // Seeds continue from this one. CORVO_SEED would run only this one.
    const many = { ...env, CORVO_FROM_SEED: seed };
    const one = { ...env, CORVO_SEED: process.env.CORVO_SEED ?? seed };
    const proof = (name, places, env) =>
      step(name, () => run("vitest", ["run", ...places.split(" "), "--testTimeout", "100000000"], { env }));
    const sdks = () =>
      proof("SDKs: all cases, then failing nodes and networks", "conformance/sdks", { CORVO_SDK_SECONDS: seconds });
    const nodes = async () => {
      await each(clustersOf(Number(faults), Number(seed)), clustersAtOnce, ({ name, kinds, count, seed }) =>
        proof(`three nodes: ${count} ${name}, seed ${seed}`, "conformance/test/cluster/faults -t minority", {
          CORVO_FAULT_KINDS: kinds,
          CORVO_FAULTS: String(count),
          CORVO_SEED: String(seed),
        }),
      );
      await proof("damaged files of a simulated member", "conformance/test/cluster/damaged-files", one);
    };
    const shardsOnNodes = (seconds) =>
      proof("effects between shards on three nodes", "conformance/test/cluster/shard-faults", {
        ...many,
        CORVO_PROVE_SECONDS: String(Math.max(1, Math.round(seconds))),
      });
    const shards = async () => {
      const startMs = performance.now();
      const simulated = { ...many, CORVO_PROVE_SECONDS: String(Math.ceil(simulatedShare * seconds)) };
      await proof("effects between simulated shards", "packages/simulator/src/shards", simulated);
      await shardsOnNodes(seconds - (performance.now() - startMs) / 1000);
    };
    if (parts.includes("faults")) await nodes();
    if (parts.includes("shards")) await shards();
    if (parts.includes("sdks")) await sdks();
    if (parts.length > 0) return;
    await proof("model check, power cuts, clusters", "packages/simulator", many);
    await proof("random programs over the wire", "conformance/wire", many);
    await proof("random frames of HTTP/1.1 and HTTP/2", "conformance/frames", many);
    await proof(
      "random messages",
      "packages/protocol/test/fast-codec.test.ts packages/transport/src/rest/roundtrip.test.ts",
      one,
    );
    await proof("raft under faults", "packages/raft", one);
    await proof("requests of the OpenAPI document", "conformance/openapi", one);
    await proof("names of other namespaces", "server/test/foreign-names", one);
    await proof("kill -9", "conformance/test/kill", one);
    await nodes();
    await shardsOnNodes(Number(seconds));
    await step("packages in an empty folder", () => run(process.execPath, ["tools/pack.mjs", "--try"]));
    await sdks();
    await step("connect conformance, all cases, both lanes", () =>
      run(process.execPath, ["tools/conformance-connect.mjs"]),
    );
  },
  { help, options, allowPositionals: true },
);
