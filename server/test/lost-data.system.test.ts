// What an operator sees and can do when a log has lost its end, and when a node holds entries that its cluster has lost.
import { cpSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { sleep } from "@corvo/protocol";
import { LogEndLost, markDelayMs, verifyDataDirectory } from "@corvo/storage";
import { beforeEach, expect, test } from "vitest";
import { freePort } from "../../packages/bench/src/free-port.js";
import { recoverCluster } from "../src/backup/continuous/commands.js";
import type { ClusterFile } from "../src/cluster/cluster-file.js";
import { resolveServerOptions, startServer } from "../src/index.js";
import { openStoresOfShard } from "../src/shards/stores.js";
import { logTo } from "../src/util/log.js";
import { cleanUpFromHere, cleanUps } from "./clean-up.js";
import { failedStart } from "./failed-start.js";
import { serve, type TestServer, temporaryDirectory } from "./harness.js";
import { Rest } from "./rest.js";
import { runningClock } from "./running-clock.js";
import { smallFiles, withoutSearch } from "./small-files.js";

beforeEach(cleanUpFromHere);

const ignore = (): void => {};

/** Overwrites the log with zeros from the job with this payload on. */
function zeroLogFrom(dir: string, payload: string): void {
  const segment = join(dir, "log", "0000000001.seg");
  const bytes = readFileSync(segment);
  expect(bytes.indexOf(payload)).toBeGreaterThan(0);
  writeFileSync(segment, bytes.fill(0, bytes.indexOf(payload)));
}

test("a running server records how far its log is synced", async () => {
  const server = await serve(withoutSearch);
  await server.rest.add("mail", { payload: "the last job" });
  await server.advance(markDelayMs);
  // A copy of a running server's files is what a crash would leave. The mark is written in the background.
  for (let problems: string[] = []; !problems.join().includes("are missing");) {
    const crashed = temporaryDirectory();
    for (const name of ["identity", "hard-state", join("log", "0000000001.seg")])
      cpSync(join(server.dir, name), join(crashed, name));
    zeroLogFrom(crashed, "the last job");
    problems = (await verifyDataDirectory(crashed)).problems.map(({ what }) => what);
    rmSync(crashed, { recursive: true });
  }
});

test("a single node whose log has lost jobs and an election refuses to start, and its hint works", async () => {
  const first = await serve(withoutSearch);
  const { dir } = first;
  const kept = await first.rest.add("mail");
  const lost = await first.rest.add("mail", { payload: "the first lost job" });
  await first.stop();
  await (await serve(withoutSearch, dir)).stop();
  zeroLogFrom(dir, "the first lost job");

  const missing = /the log was synced up to entry \d+ but ends at entry \d+, so entries \d+ to \d+ are missing/;
  const wayOut = /restore a backup\. To .* once with --durable=false, stop .*, and start it as usual/;
  expect(await failedStart({}, dir)).toEqual({
    message: expect.stringMatching(missing),
    hint: expect.stringMatching(wayOut),
  });
  expect((await verifyDataDirectory(dir, { repair: true })).problems).toMatchObject([
    { what: expect.stringMatching(missing), next: expect.stringMatching(wayOut) },
  ]);

  // The same flag must not let a node with peers vote without those entries.
  const options = resolveServerOptions({ "data-dir": dir, durable: "false" }, {});
  const member = { others: ["127.0.0.1:9001"] } as unknown as ClusterFile;
  await expect(openStoresOfShard(options, { shard: 0 }, logTo(ignore), ignore, member)).rejects.toThrow(LogEndLost);

  const accepting = await serve({ ...withoutSearch, durable: "false" }, dir);
  expect(accepting.lines).toContainEqual(expect.stringMatching(/^warn .* are lost and may have been acknowledged/));
  await accepting.stop();
  expect((await verifyDataDirectory(dir)).problems).toEqual([]);
  const { rest } = await serve(withoutSearch, dir);
  expect([(await rest.get(`jobs/${kept}`)).status, (await rest.get(`jobs/${lost}`)).status]).toEqual([200, 404]);
  await rest.add("mail");
});

test("a node with jobs that its cluster has lost stops, raises an alert, and the jobs can be brought back", async () => {
  const clock = runningClock(4);
  const common = { ...withoutSearch, ...smallFiles, "raft-shards": "2" };
  const flags: Record<string, string>[] = [];
  const nodes: TestServer[] = [];
  const start = async (node: number): Promise<void> => {
    nodes[node] = await serve(flags[node], flags[node]["data-dir"], { clock });
  };
  const until = async (holds: () => Promise<boolean> | boolean): Promise<void> => {
    while (!(await holds())) await sleep(clock, 100);
  };
  const add = async (node: number): Promise<string> => {
    for (; ; await sleep(clock, 100)) {
      const { status, json } = await nodes[node].rest.post("enqueue", { queue: "mail" });
      if (status === 201) return json.job_id;
    }
  };
  const [intact, rolledBack, lagging] = [0, 1, 2];
  for (const node of [intact, rolledBack, lagging]) {
    flags.push({
      ...common,
      "node-id": `node-${node}`,
      "data-dir": temporaryDirectory(),
      bind: `127.0.0.1:${await freePort()}`,
      "raft-bind": `127.0.0.1:${await freePort(2)}`,
      ...(node > 0 && { join: nodes[0].url }),
    });
    await start(node);
  }
  await until(async () => {
    const { nodes: all = [] } = (await nodes[intact].rest.get("cluster/status")).json;
    return all.filter(({ voter }: { voter: boolean }) => voter).length === 3;
  });
  expect((await nodes[intact].rest.get("metrics")).text).not.toContain("node_diverged");

  await nodes[lagging].stop();
  await nodes[rolledBack].stop();
  const oldCopy = temporaryDirectory();
  cpSync(nodes[rolledBack].dir, oldCopy, { recursive: true });
  await start(rolledBack);
  const id = await add(intact);
  await until(async () => (await nodes[intact].rest.get(`jobs/${id}`)).status === 200);
  await Promise.all([nodes[intact].stop(), nodes[rolledBack].stop()]);
  flags[rolledBack]["data-dir"] = oldCopy;
  await Promise.all([start(rolledBack), start(lagging)]);
  await add(lagging);

  // The second start shows that the node remembers it, because no leader is there to compare with.
  for (const hasLeader of [true, false]) {
    if (!hasLeader) await Promise.all([nodes[rolledBack].stop(), nodes[lagging].stop()]);
    const errors: string[] = [];
    const log = logTo((level, message) => void (level === "error" && errors.push(message)));
    const stop = new AbortController();
    cleanUps.push(() => stop.abort());
    const starting = startServer({ ...resolveServerOptions(flags[intact], {}), clock }, log, undefined, stop.signal);
    await Promise.race([until(() => errors.length > 0), starting.then(() => expect.unreachable("the node serves"))]);
    const reason = `node ${flags[intact]["node-id"]} has stopped, because it holds committed entries that the leader lacks`;
    expect(errors).toEqual([reason]);
    const rest = new Rest(nodes[intact].port);
    for (const path of ["/metrics", "metrics"])
      expect((await rest.get(path)).text).toContain('\ncorvo_condition{kind="node_diverged",');
    expect(await rest.get("/readyz")).toMatchObject({ status: 503, json: { error: reason } });
    expect((await rest.get("/livez")).status).toBe(200);
    expect(await rest.post("enqueue", { queue: "mail" })).toMatchObject({
      status: 503,
      text: expect.stringContaining(reason),
    });
    rest.close();
    stop.abort();
    await expect(starting).rejects.toThrow("aborted");
  }

  await recoverCluster(nodes[intact].dir);
  const recovered = await serve(common, nodes[intact].dir);
  expect(await recovered.rest.job(id)).toMatchObject({ state: "pending" });
});
