// Upgrades three real nodes from the last release to the current code, rolls them back, and upgrades them again, as
// docs/operations/upgrades.md describes. An application with the SDKs of the last release keeps them busy throughout. The
// test waits the real ten minutes until the engine level rises.
import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { buildLevels } from "@corvo/replica";
import { beforeEach, expect, test } from "vitest";
import { cleanUpFromHere } from "../../server/test/clean-up.js";
import { type ClusterNode, documented, leaderOf, nodesOf, settled, until, voting } from "../test/cluster/nodes.js";
import { inTime } from "../test/cluster/under-faults.js";
import { Application } from "./application.js";
import {
  type Build,
  build,
  currentTree,
  engineLevelOf,
  findLastRelease,
  nextLevelPatch,
  plantedBugPatch,
} from "./builds.js";

const { waitMs: levelWaitMs } = buildLevels;
/** This only ends a stage that hangs. */
const stageMsMax = 240_000;
/** The only flag that is not the default. It lets the test choose when the log is trimmed (see `trimLog`). */
const eraseSoon = "--erase-within 4s";
/** Takes back the small files that `ClusterNode.start` chooses. */
const defaultFiles = { CORVO_LOG_SEGMENT_SIZE: undefined, CORVO_ARCHIVE_RESERVE: undefined };

const lastRelease = findLastRelease();
const needsPatch = engineLevelOf(currentTree()) === engineLevelOf(lastRelease);

beforeEach(cleanUpFromHere);

const nameOf = ({ command }: ClusterNode): string => /--node-id (\S+)/.exec(command)![1];

/** Calls the command that the patch adds. */
const setDeadLimit = ({ rest }: ClusterNode) => rest.post("queues/fragile/dead-limit", { max: 1 });

/** Returns the hash of each file in a node's data directory. */
function hashFiles(node: ClusterNode): Record<string, string> {
  const entries = readdirSync(join(node.folder, "data", nameOf(node)), { recursive: true, withFileTypes: true });
  const paths = entries.filter((entry) => entry.isFile()).map(({ parentPath, name }) => join(parentPath, name));
  return Object.fromEntries(paths.map((path) => [path, createHash("sha256").update(readFileSync(path)).digest("hex")]));
}

/** A cluster that starts with the last release, and the application that uses it. */
class Deployment {
  /** The log lines of each process that has run as a node. */
  private readonly logs: string[][] = [];
  application!: Application;

  private constructor(
    readonly nodes: ClusterNode[],
    readonly release: Build,
  ) {}

  static async start(release: Build): Promise<Deployment> {
    const deployment = new Deployment(await nodesOf(documented.map((command) => `${command} ${eraseSoon}`)), release);
    for (const node of deployment.nodes) await deployment.startNode(node, release);
    await voting(deployment.nodes);
    deployment.application = await Application.start(release, deployment.nodes);
    return deployment;
  }

  stage<T>(what: string, work: () => Promise<T>, msMax = stageMsMax): Promise<T> {
    console.log(`${new Date().toISOString()} ${what}`);
    return inTime(what, this.nodes, work(), msMax);
  }

  /** Moves all nodes to a build. The first catches up from a snapshot of the other build, and the second is the leader. */
  async moveTo(what: string, build: Build): Promise<void> {
    const remaining = new Set(this.nodes);
    for (const role of ["follower", "leader", "last"]) {
      const leader = await leaderOf(this.nodes);
      const node = [...remaining].find((one) => (one === leader) === (role === "leader")) ?? [...remaining][0];
      remaining.delete(node);
      await this.stage(`${what}: ${nameOf(node)} (${node === leader ? "leader" : "follower"})`, async () => {
        expect(await node.process.signal("SIGTERM")).toBe(0);
        await (role === "follower" ? this.startFromSnapshot(node, build) : this.startNode(node, build));
        await this.assertHealthy();
        await this.assertLevelHasNotRisen();
      });
    }
  }

  async startNode(node: ClusterNode, build: Build): Promise<void> {
    node.program = build.program;
    await node.start(defaultFiles);
    this.logs.push(node.process.lines);
  }

  /** Starts a node that is so far behind that the leader has to send it a snapshot. */
  async startFromSnapshot(node: ClusterNode, build: Build): Promise<void> {
    const countCopies = () => this.logs.flat().filter((line) => line.includes("sent a snapshot to another")).length;
    const before = countCopies();
    await this.trimLog(this.nodes.filter((other) => other !== node));
    await this.startNode(node, build);
    await until(async () => countCopies() > before);
  }

  /**
   * Deletes jobs. To erase one, each node writes two snapshots and drops the log before them. Nothing reports the end of an
   * erasure, but a node's third snapshot from now on comes after it.
   */
  private async trimLog(nodes: ClusterNode[]): Promise<void> {
    const { corvo } = this.application;
    const latestSnapshot = async ({ rest }: ClusterNode) =>
      /^corvo_raft_snapshot_latest_index\S* (\d+)/m.exec((await rest.get("metrics")).text)![1];
    for (let round = 0; round < 3; round++) {
      const before = await Promise.all(nodes.map(latestSnapshot));
      await corvo.delete((await corvo.enqueue("unwanted", {})).id);
      for (const [i, node] of nodes.entries()) await until(async () => (await latestSnapshot(node)) !== before[i], 500);
    }
  }

  /** A node whose state differs can repair itself with a copy, so equal hashes count only if no node has logged an error. */
  async assertHealthy(): Promise<void> {
    await voting(this.nodes, 200);
    await this.application.makesProgress();
    await settled(this.nodes);
    const errors = this.logs.flat().filter((line) => /level=error/i.test(line));
    // The test kills a node itself, which the others rightly report.
    expect(errors.filter((line) => !line.includes("condition=node_unreachable"))).toEqual([]);
  }

  async levels(): Promise<number[]> {
    return Promise.all(this.nodes.map(async ({ rest }) => (await rest.get("cluster/status")).json.engine_level));
  }

  async assertLevelHasNotRisen(): Promise<void> {
    expect(await this.levels()).toEqual(this.nodes.map(() => this.release.level));
    if (!needsPatch) return;
    for (const node of this.nodes.filter(({ program }) => program !== this.release.program))
      expect((await setDeadLimit(node)).json).toMatchObject({ reason: "UNSUPPORTED" });
  }

  /** Runs a build's CLI against the cluster. */
  async cli(build: Build, ...args: string[]): Promise<void> {
    const [{ folder, url }] = this.nodes;
    await promisify(execFile)(process.execPath, [build.program, ...args, "--server", url], { cwd: folder });
  }
}

test("a loaded cluster is upgraded, rolled back and upgraded again, and then the old build rejects its data", async () => {
  const release = await build("release", lastRelease);
  const current = await build("current", currentTree(needsPatch ? [nextLevelPatch] : []), { generates: needsPatch });
  const deployment = await Deployment.start(release);
  const { nodes, application } = deployment;
  const { corvo } = application;
  await deployment.stage("suspend workflows", () => application.suspendWorkflows(levelWaitMs + 300_000));
  const suspended = await application.countSuspended();

  await deployment.moveTo("upgrade", current);
  await deployment.stage("the new CLI brings back a deleted job before the level rises", async () => {
    const { id } = await corvo.enqueue("mistakes", {});
    await deployment.cli(current, "backup", "create", "corvo.backup");
    await corvo.delete(id);
    await deployment.cli(current, "undelete", "corvo.backup", "--queue", "mistakes", "--yes");
    await corvo.job(id);
  });
  await deployment.moveTo("roll back", release);
  await deployment.moveTo("upgrade again", current);
  expect(await application.countSuspended()).toBe(suspended);

  await deployment.stage("new workers join the old ones", async () => {
    await application.startWorkers("new", current);
    await deployment.assertHealthy();
  });

  const lastStartMs = Math.max(...nodes.map(({ process }) => process.startedMs));
  const rises = async () => {
    await until(async () => {
      application.assertNoFailure();
      return (await deployment.levels()).every((level) => level === current.level);
    }, 1000);
    expect(performance.now() - lastStartMs).toBeGreaterThan(levelWaitMs);
    await deployment.assertHealthy();
  };
  await deployment.stage("wait for the engine level", rises, levelWaitMs + stageMsMax);

  if (needsPatch)
    await deployment.stage("use the new command", async () => {
      for (const node of nodes) expect((await setDeadLimit(node)).status).toBe(200);
      await corvo.enqueue("fragile", {}, { maxAttempts: 1 });
      const { job_id, fence } = await nodes[0].rest.take("fragile");
      await nodes[0].rest.post(`fail/${job_id}`, { error: "broken", fence });
      expect(await corvo.queue("fragile")).toMatchObject({ paused: true });
    });

  for (const node of nodes)
    await deployment.stage(`the old build rejects the data of ${nameOf(node)}`, async () => {
      // The first node has had no chance to write anything on its way down.
      await node.process.signal(node === nodes[0] ? "SIGKILL" : "SIGTERM");
      const files = hashFiles(node);
      node.program = release.program;
      await expect(node.start(defaultFiles)).rejects.toThrow(
        new RegExp(`too old for the data directory.* engine level ${current.level}, .* engine level ${release.level}`),
      );
      expect(await node.process.exit).not.toBe(0);
      expect(hashFiles(node)).toEqual(files);
      await (node === nodes[2] ? deployment.startFromSnapshot(node, current) : deployment.startNode(node, current));
      await deployment.assertHealthy();
    });

  console.log(await deployment.stage("finish all workflows", () => application.finish(), levelWaitMs));
  await settled(nodes);
});

test("a build that changes the engine's behaviour without waiting for its level fails the upgrade", async () => {
  const release = await build("release", lastRelease);
  const broken = await build("planted-bug", currentTree([nextLevelPatch, plantedBugPatch]), { generates: true });
  const deployment = await Deployment.start(release);
  await expect(deployment.moveTo("upgrade with a planted bug", broken)).rejects.toThrow(
    /states differ|state .* differs/,
  );
});
