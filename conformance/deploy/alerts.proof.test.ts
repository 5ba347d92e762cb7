// A real Prometheus, configured as in docs/operations/monitoring.md, scrapes three real nodes with two shards and three single nodes,
// under light load. No alert may fire while they are healthy, and each alert must fire for its fault and resolve after
// the repair. The times in the rules are shortened from minutes to seconds.

import { cpSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { getPriority, setPriority } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, onTestFailed, type TestContext, test } from "vitest";
import { parse } from "yaml";
import { directoryOfShard } from "../../server/src/config/shard-directories.js";
import { Authority } from "../../server/test/certificates.js";
import { cleanUps } from "../../server/test/clean-up.js";
import { damageArchive, findInArchive } from "../../server/test/damage-archive.js";
import { fillDisk } from "../../server/test/filling-disk.js";
import { serve, temporaryDirectory } from "../../server/test/harness.js";
import { startProcess } from "../../server/test/process.js";
import { Rest } from "../../server/test/rest.js";
import { withoutSearch } from "../../server/test/small-files.js";
import { canMakeDisks, Disk } from "../test/cluster/disk.js";
import { dataDirOf } from "../test/cluster/faults.js";
import {
  type ClusterNode,
  documentedWithoutSearch,
  leaderOf,
  nodesOf,
  settled,
  until,
  voting,
} from "../test/cluster/nodes.js";
import { alertRules, dashboardQueries, readText, rulesPath } from "./monitoring.js";
import { run } from "./programs.js";
import { runPrometheus } from "./prometheus.js";

const adminKey = "the-key-of-the-admin";
const scrapeKey = "the-key-of-prometheus";
const windowSecondsMax = 25;
/** Only ends a wait for alerts that would never succeed. */
const patienceMs = 90_000;

/** A minute becomes a second, within limits that suit a scrape every two seconds. An hour must outlast a node's restart. */
function shortened(rules: string): string {
  const seconds = (minutes: number): number => Math.min(Math.max(minutes, 5), windowSecondsMax);
  return rules
    .replace('corvo.*", kind="disk_full_soon"', 'corvo-filling", kind="disk_full_soon"') // The load would fill any of the small disks.
    .replace(/(?<=for: |\[)(\d+)([mh])/g, (_, n, unit) => `${unit === "h" ? 45 * n : seconds(Number(n))}s`)
    .replace(/(\d+) \* (60|3600)\b/g, (_, n, unit) => `${seconds((n * unit) / 60)}`);
}

class Prometheus {
  /** The names of all alerts that were expected and did fire. */
  readonly proven = new Set<string>();
  /** Why scrapes failed, when alerts were last expected. */
  scrapeErrors: string[] = [];
  private sinceMs = Date.now();

  /** `names` has the name of each node by its address. */
  constructor(
    private readonly rest: Rest,
    private readonly names: Map<string, string>,
  ) {}

  async query(expr: string): Promise<{ metric: Record<string, string>; value: [number, string] }[]> {
    const { json, text } = await this.rest.get(`query?query=${encodeURIComponent(expr)}`);
    if (json?.status !== "success") throw new Error(`${expr}: ${text}`);
    return json.data.result;
  }

  /** Describes each alert by its name and its subject, such as "CorvoNodeDown node-2". */
  private async alerts(expr = 'ALERTS{alertstate="firing"}'): Promise<string[]> {
    const subjectOf = ({ queue, node, subject, instance, job }: Record<string, string>) =>
      queue ?? node ?? subject ?? this.names.get(instance) ?? job ?? "without targets";
    return (await this.query(expr)).map(({ metric }) => `${metric.alertname} ${subjectOf(metric)}`).sort();
  }

  /** Waits until each of these alerts fires, once for its subject. */
  async expectFiring(...expected: string[]): Promise<void> {
    const firing = async () => {
      const targets: Record<string, string>[] = (await this.rest.get("targets")).json.data.activeTargets;
      this.scrapeErrors = targets.flatMap(({ scrapeUrl, lastError }) =>
        lastError ? `${scrapeUrl}: ${lastError}` : [],
      );
      return (await this.alerts()).filter((alert) => expected.includes(alert));
    };
    await expect.poll(firing, { interval: 500, timeout: patienceMs }).toEqual(expected.toSorted());
    for (const alert of expected) this.proven.add(alert.split(" ")[0]);
  }

  /** Waits until no alert fires, apart from `lingering` ones. Since the previous call, only alerts that match `allowed` may have fired. */
  async expectQuiet(allowed?: RegExp, lingering?: RegExp): Promise<void> {
    const firing = async () => (await this.alerts()).filter((alert) => !lingering?.test(alert));
    await expect.poll(firing, { interval: 500, timeout: patienceMs }).toEqual([]);
    const nowMs = Date.now();
    const fired = await this.alerts(`max_over_time(ALERTS{alertstate="firing"}[${nowMs - this.sinceMs}ms])`);
    console.log(`after ${Math.round((nowMs - this.sinceMs) / 1000)} s, these have fired: ${fired.join(", ")}`);
    expect(fired.filter((alert) => !allowed?.test(alert))).toEqual([]);
    this.sinceMs = nowMs;
  }
}

const nameOf = ({ command }: ClusterNode): string => /--node-id (\S+)/.exec(command)![1];
const addressOf = ({ port }: { port: number }): string => `127.0.0.1:${port}`;

async function startPrometheus(
  context: TestContext,
  nodes: ClusterNode[],
  single: Rest,
  secure: { port: number; ca: string },
  filling: { port: number },
): Promise<Prometheus> {
  const folder = temporaryDirectory();
  const config = parse(/```yaml\n(.*?)```/s.exec(readText("docs/operations/monitoring.md"))![1]);
  const [cluster] = config.scrape_configs;
  cluster.static_configs = [{ targets: nodes.map(addressOf) }];
  config.scrape_configs.push({ job_name: "corvo-single", static_configs: [{ targets: [addressOf(single)] }] });
  config.scrape_configs.push({
    job_name: "corvo-tls",
    scheme: "https",
    tls_config: { ca_file: secure.ca },
    static_configs: [{ targets: [addressOf(secure)] }],
  });
  config.scrape_configs.push({ job_name: "corvo-filling", static_configs: [{ targets: [addressOf(filling)] }] });
  config.global = { scrape_interval: "2s", evaluation_interval: "1s" };
  writeFileSync(join(folder, "prometheus.yml"), JSON.stringify(config));
  writeFileSync(join(folder, config.rule_files[0]), shortened(readText(rulesPath)));
  writeFileSync(join(folder, cluster.authorization.credentials_file), `${scrapeKey}\n`);
  const rest = await runPrometheus(context, folder);
  const names = new Map(nodes.map((node) => [addressOf(node), nameOf(node)]));
  const prometheus = new Prometheus(rest, names);
  onTestFailed(() => console.log(prometheus.scrapeErrors));
  const scraped = () => prometheus.query("up == 1").catch(() => []);
  await expect.poll(scraped, { interval: 500 }).toHaveLength(nodes.length + 3);
  // Prometheus needs five seconds to find its targets, and the shortened rule rightly reports that it has none.
  await prometheus.expectQuiet(/^CorvoScrapeFailing without targets$/);
  return prometheus;
}

/** Starts three nodes, each on a small disk, with authentication and a key that may only read metrics. */
async function startCluster(): Promise<{ nodes: ClusterNode[]; disks: Disk[] }> {
  const commands = documentedWithoutSearch.map((line, i) => `${line.replace("data/", `disk-${i}/`)} --raft-shards 2`);
  const nodes = await nodesOf(commands);
  const disks = nodes.map(({ folder }, i) => new Disk(join(folder, `disk-${i}`), 256 * 1024 * 1024));
  await nodes[0].start();
  await Promise.all(nodes.slice(1).map((node) => node.start()));
  await voting(nodes);
  const create = async (path: string, body: object): Promise<void> => {
    const { status, text } = await nodes[0].rest.post(path, body);
    expect(status, text).toBeLessThan(300);
  };
  await create("auth/keys", { name: "root", role: "admin", key: adminKey });
  for (const node of nodes) node.rest = node.rest.with({ "x-api-key": adminKey });
  await create("auth/roles", { name: "metrics", permissions: [{ resource: "metrics", actions: ["read"] }] });
  await create("auth/keys", { name: "prometheus", role: "metrics", key: scrapeKey });
  return { nodes, disks };
}

/** Repeats `step` until the test ends or calls the result. A step that fails while nodes are down is tried again. */
function repeat(pauseMs: number, step: (turn: number) => Promise<unknown>): () => void {
  let hasEnded = false;
  const stop = () => (hasEnded = true);
  cleanUps.push(stop);
  void (async () => {
    for (let turn = 0; !hasEnded; turn++)
      await step(turn).then(
        () => sleep(pauseMs),
        () => sleep(200),
      );
  })();
  return stop;
}

/** Starts a single node with TLS and regular backups. `renew` gives it a certificate that lasts this many days. */
async function startWithTls() {
  const authority = new Authority();
  const { ca } = authority;
  const files = authority.sign("server", 30);
  const disk = new Disk(join(temporaryDirectory(), "disk"), 256 * 1024 * 1024);
  const backupFolder = temporaryDirectory();
  const { port } = await startProcess(join(disk.path, "data"), {
    ...withoutSearch,
    "tls-cert": files.cert,
    "tls-key": files.key,
    "backup-url": `file://${backupFolder}`,
    "backup-key": "ab".repeat(32),
  });
  const backup = `https://127.0.0.1:${port}/api/v1/admin/backup?format=archive`;
  repeat(5000, () => run("curl", ["--noproxy", "*", "--cacert", ca, "--output", "/dev/null", backup]));
  const renew = (days: number): void => {
    const renewed = authority.sign("server", days);
    for (const file of ["cert", "key"] as const) cpSync(renewed[file], files[file]);
  };
  const loseBackupFolder = (): void => {
    renameSync(backupFolder, join(temporaryDirectory(), "lost"));
    writeFileSync(backupFolder, ""); // An upload that has already begun would create the folder again.
  };
  return { port, ca, renew, loseBackupFolder };
}

/** A producer and a worker, which use all nodes in turn. */
function startLoad(nodes: ClusterNode[], namespace: string): void {
  const restOf = (turn: number) => nodes[turn % nodes.length].rest.with({ "x-corvo-namespace": namespace });
  const worker = { worker_id: "load", hostname: "here", queues: ["mail"] };
  repeat(500, (turn) => restOf(turn).add("mail"));
  repeat(5000, (turn) => restOf(turn).post("heartbeat", { worker: { ...worker, slots: 10 } }));
  repeat(0, async (turn) => {
    const { jobs } = (await restOf(turn).post("fetch/batch", { ...worker, count: 10, timeout: 600 })).json;
    for (const { job_id, fence } of jobs) await restOf(turn).post(`ack/${job_id}`, { fence });
  });
}

test.runIf(await canMakeDisks())(
  "alerts are quiet while all is well, and each fires for its fault",
  { timeout: 900_000 },
  async (context) => {
    // The shortened rules give a node two seconds for each scrape, so other tests must not take its CPU time.
    // The programs that this test starts inherit the priority.
    const priority = getPriority();
    setPriority(-10);
    cleanUps.push(() => setPriority(priority));
    const { nodes, disks } = await startCluster();
    const NODE_OPTIONS = `--import ${new URL("hang-syncs.mjs", import.meta.url)} --import ${new URL("slow-syncs.mjs", import.meta.url)}`;
    const SLOW_SYNCS_FILE = join(temporaryDirectory(), "slow");
    const singleDisk = new Disk(join(temporaryDirectory(), "disk"), 256 * 1024 * 1024);
    const singleProcess = await startProcess(join(singleDisk.path, "data"), withoutSearch, {
      NODE_OPTIONS,
      SLOW_SYNCS_FILE,
    });
    const single = new Rest(singleProcess.port);
    cleanUps.push(() => single.close());
    for (const namespace of ["default", "shop"]) startLoad(nodes, namespace);
    let makesBackups = true;
    repeat(5000, async (turn) => makesBackups && nodes[turn % nodes.length].rest.get("admin/backup?format=archive"));
    repeat(5000, () => single.get("admin/backup?format=archive"));
    const [{ rest }] = nodes;
    const shop = rest.with({ "x-corvo-namespace": "shop" });
    const secure = await startWithTls();
    // A forecast takes five minutes, so this node has a clock that the test moves.
    const fillingDisk = new Disk(join(temporaryDirectory(), "disk"), 256 * 1024 * 1024);
    const filling = await serve(withoutSearch, join(fillingDisk.path, "data"));
    const prometheus = await startPrometheus(context, nodes, single, secure, filling);

    // A healthy cluster, with a paused queue and with a job that is scheduled for later.
    await shop.add("paused");
    await shop.post("queues/paused/pause");
    for (let i = 0; i < 3; i++) await shop.add("video", { delay: "1h" });
    await shop.call("PUT", "limits/tenant", { queues: ["video"], concurrency: 2 });
    await sleep(windowSecondsMax * 1000);
    await prometheus.expectQuiet();
    for (const query of dashboardQueries("corvo", "15s")) {
      const values = (await prometheus.query(query)).map(({ value }) => Number(value[1]));
      expect(values.some(Number.isFinite), query).toBe(true);
    }
    const numberOf = async (query: string) => Number((await prometheus.query(query))[0].value[1]);
    expect(await numberOf('sum(corvo_queue_enqueued_total{queue="shop::video"})')).toBe(3);
    expect(await numberOf('sum(corvo_queue_worker_slots{queue="shop::mail"})')).toBe(10);
    expect(
      await numberOf(
        'max(corvo_namespace_shard{namespace="shop"}) by (shard) and on (shard) corvo_shard_is_leader{shard="1"}',
      ),
    ).toBe(1);

    // Faults of queues, backups that stop, a certificate that expires soon, and a single node whose disk hangs.
    makesBackups = false;
    secure.renew(1);
    await single.add("later", { delay: "4s" });
    singleProcess.child.kill("SIGUSR2");
    await sleep(500);
    const hanging = single.add("later", { payload: "x".repeat(10_000), delay: "1h" }); // too large for a sync on the main thread
    await shop.add("forgotten");
    for (let i = 0; i < 2; i++) await rest.add("slow");
    await rest.take("slow", 600);
    await shop.add("orders");
    const { job_id, fence } = await shop.take("orders", 600);
    await shop.post("steps", { updates: [{ job_id, fence, park: "Two steps have the same name." }] });
    await shop.call("PUT", "limits/crm", { queues: ["crm"], breaker: true, breaker_failures: 1 });
    await shop.add("crm", { retry_base_delay: "10m" });
    await shop.post(`fail/${(await shop.take("crm", 600)).job_id}`, { error: "connection refused" });
    await shop.add("video", { retry_backoff: "none" });
    // A worker that crashes is one that fetches a job and is never heard from again.
    for (let attempt = 0; attempt < 3; attempt++) await until(() => shop.take("video", 1).catch(() => undefined));
    await prometheus.expectFiring("CorvoWorkersCrashing shop::video");
    await prometheus.expectFiring("CorvoJobsDying shop::video");
    await prometheus.expectFiring(
      "CorvoQueueWithoutWorkers shop::forgotten",
      "CorvoJobsWaitingTooLong slow",
      "CorvoJobsParked shop::orders",
      "CorvoBreakerTripped shop::crm",
      "CorvoBackupOld corvo",
      "CorvoCertificateExpiring corvo-tls",
      "CorvoSchedulerStalled corvo-single",
    );
    await shop.post("limits/crm/reset");
    secure.renew(30);
    singleProcess.child.kill("SIGUSR2");
    await hanging;
    await single.take("later", 600);
    await rest.take("slow", 600);
    await shop.take("forgotten", 600);
    await shop.post(`jobs/${job_id}/cancel`);
    makesBackups = true;
    // The disk has come back, but it is slow.
    writeFileSync(SLOW_SYNCS_FILE, "");
    repeat(500, () => single.add("later", { delay: "1h" }));
    await prometheus.expectFiring("CorvoDiskSlow corvo-single");
    rmSync(SLOW_SYNCS_FILE);
    await prometheus.expectQuiet(
      / (shop::(video|forgotten|orders)|slow|later)$|BackupOld|Expiring corvo-tls|(Stalled|DiskSlow) corvo-single/,
    );

    // The leader crashes, and comes back with damaged data and a wrong setting.
    const damage = (node: ClusterNode) => rmSync(join(directoryOfShard(dataDirOf(node), 0), "hard-state"));
    const first = await leaderOf(nodes);
    await first.kill();
    damage(first);
    await first.start({ CORVO_RETENTION: "3d" });
    await prometheus.expectFiring(`CorvoNodeRepaired ${nameOf(first)}`);
    await voting(nodes);
    await prometheus.expectFiring("CorvoSettingsDiffer retention");
    await first.kill();
    await first.start();
    await voting(nodes);

    // Two nodes crash. One comes back with damaged data, which it cannot replace until the other one is back too.
    const [second, third] = nodes.filter((node) => node !== first);
    await Promise.all([second.kill(), third.kill()]);
    await prometheus.expectFiring(
      "CorvoNoLeader corvo",
      `CorvoNodeDown ${nameOf(third)}`,
      `CorvoScrapeFailing ${nameOf(third)}`,
    );
    // From here on, only shard 0 lacks a majority. The first node then rejects scrapes, because it cannot check keys.
    damage(second);
    const starting = second.start();
    starting.catch(() => {}); // it is awaited only if the alerts fire
    await prometheus.expectFiring("CorvoNoLeader corvo", `CorvoNodeDamaged ${nameOf(second)}`);
    await Promise.all([third.start(), starting]);
    await voting(nodes);
    await prometheus.expectQuiet(
      /^Corvo(NoLeader|NodeDown|ScrapeFailing|NodeDamaged|NodeRepaired|SettingsDiffer|BackupOld) (corvo|node-.|retention)$/,
      /NodeRepaired/,
    );

    // All disks fill up. With only one full disk, another node would take over.
    for (const disk of disks) disk.fill();
    const large = { queue: "large", payload: "x".repeat(100_000), delay: "1h" };
    await until(async () => (await rest.post("enqueue", large)).json?.reason === "DISK_FULL");
    // A node frees some of its log and then accepts jobs again, so the producer has to go on.
    const stopFilling = repeat(200, () => rest.post("enqueue", large));
    await prometheus.expectFiring(
      "CorvoJobsRejected corvo",
      ...nodes.map((node) => `CorvoDiskFillingUp ${nameOf(node)}`),
    );
    stopFilling();
    for (const disk of disks) disk.free();
    await prometheus.expectQuiet(/^Corvo(JobsRejected|DiskFillingUp|NodeRepaired|BackupOld) (corvo|node-.)$/);

    // The single node's next backup finds that a payload is damaged.
    const [singleData, payload] = [join(singleDisk.path, "data"), "will be damaged".repeat(100)];
    await single.add("later", { payload, delay: "1h" });
    await until(async () => findInArchive(singleData, payload));
    damageArchive(singleData, payload);

    secure.loseBackupFolder();

    // A node is rolled back to an old copy of its disk, and elects a leader together with a node that lags.
    await Promise.all([second.kill(), third.kill()]);
    const oldCopy = temporaryDirectory();
    cpSync(dataDirOf(second), oldCopy, { recursive: true });
    await second.start();
    await until(() => first.rest.add("lost", { delay: "1h" }).catch(() => undefined));
    await settled([first, second]);
    await sleep(1000); // a node saves its commit index in the background
    await Promise.all([first.kill(), second.kill()]);
    rmSync(dataDirOf(second), { recursive: true });
    cpSync(oldCopy, dataDirOf(second), { recursive: true });
    await Promise.all([second.start(), third.start()]);
    await until(() => third.rest.add("kept", { delay: "1h" }).catch(() => undefined));
    first.start().catch(() => {}); // it never serves
    await prometheus.expectFiring(`CorvoNodeDiverged ${nameOf(first)}`, "CorvoRecordsDamaged corvo-single");

    // A new server takes the address that the other nodes have in --join.
    await first.kill();
    await serve({ ...withoutSearch, bind: `127.0.0.1:${first.port}` });
    await prometheus.expectFiring("CorvoTwoClusters corvo");

    await fillDisk(filling);
    await prometheus.expectFiring("CorvoDiskFullSoon corvo-filling", "CorvoBackupFailing corvo-tls");

    expect(prometheus.proven).toEqual(new Set(alertRules.map(({ alert }) => alert)));
  },
);
