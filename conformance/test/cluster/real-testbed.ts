// Combined faults on real server processes. As root on Linux, each node has a network and a disk of its own. Otherwise
// partitions and full disks are left out, and a power cut is a `kill -9`.

import { cpSync, existsSync, readdirSync, rmSync } from "node:fs";
import { join, relative } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { errorCode, nodeDisk } from "@corvo/storage";
import type { Command, Outcome } from "../../../packages/simulator/src/model/command.js";
import { encodeCommand, methodOf } from "../../../packages/simulator/src/wire/commands.js";
import { decodeOutcome } from "../../../packages/simulator/src/wire/outcomes.js";
import { recoverCluster } from "../../../server/src/backup/continuous/commands.js";
import { readClusterFile, writeClusterFile } from "../../../server/src/cluster/cluster-file.js";
import { cleanUps } from "../../../server/test/clean-up.js";
import { breakSectorAt, withBadSectors } from "../../../server/test/damage-archive.js";
import { serve, temporaryDirectory } from "../../../server/test/harness.js";
import { withoutSearch } from "../../../server/test/small-files.js";
import { type Condition, type Fault, type Jobs, payloadOf, type Testbed } from "./combined-faults.js";
import { dataDirOf } from "./faults.js";
import {
  type ClusterNode,
  documented,
  hasIntactArchive,
  nodesOf,
  nodesOnMachines,
  type Status,
  voting,
} from "./nodes.js";

const fourthCommand =
  "bin/corvo server --bootstrap=false --join http://localhost:8080 --node-id node-4 --bind :8083 --raft-bind :9003 --data-dir data/node-4";
const callMsMax = 4000;

/** Returns undefined if the node does not respond in time. */
async function call(url: string, method: string, path: string, body?: object) {
  try {
    const signal = AbortSignal.timeout(callMsMax);
    const headers = { "content-type": "application/json", "x-corvo-no-stale-reads": "1" };
    const response = await fetch(`${url}${path}`, { method, headers, body: body && JSON.stringify(body), signal });
    return { status: response.status, text: await response.text() };
  } catch {
    return undefined;
  }
}

/** Returns the response to a read, which may be that nothing was found. It retries while the server cannot tell. */
async function read(url: string, path: string) {
  for (let tries = 0; ; tries++) {
    const response = await call(url, "GET", `/api/v1/${path}`);
    if (response?.status === 200 || response?.status === 404) return JSON.parse(response.text);
    if (tries === 100) throw new Error(`${path} cannot be read: ${response?.text}`);
    await sleep(300);
  }
}

/** Returns the jobs that the server at `url` does not have. */
async function missingAt(url: string, jobs: Jobs): Promise<Jobs> {
  const missing = new Map<string, string>();
  for (const [id, label] of jobs)
    if ((await read(url, `jobs/${id}`)).payload !== payloadOf(label)) missing.set(id, label);
  return missing;
}

/** A node whose data are damaged three times within an hour waits for an operator, which these tests must avoid. */
async function forgetRepairs(dir: string): Promise<void> {
  const file = await readClusterFile(dir);
  if (file?.rejoinedMs?.length) await writeClusterFile(dir, { ...file, rejoinedMs: [] });
}

function filesIn(dir: string): string[] {
  try {
    const files = readdirSync(dir, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
    return files.map(({ parentPath, name }) => relative(dir, join(parentPath, name)));
  } catch (cause) {
    // A node that has just rejoined deletes the folders with its old data.
    if (errorCode(cause) === "ENOENT" && existsSync(dir)) return filesIn(dir);
    throw cause;
  }
}

export class RealTestbed implements Testbed {
  /** It is generous, because a busy machine delays the timers and the syncs of a node. */
  readonly quietMs = 1500;
  private readonly held = new Set<ClusterNode>();
  private readonly paused = new Set<ClusterNode>();
  private isolated: ClusterNode | undefined;
  private fourthState: "absent" | "wanted" | "leaving" = "absent";
  private failure: unknown;
  private calls = 0;
  private isOver = false;
  private lastRejection = "none";

  private constructor(
    private readonly nodes: readonly ClusterNode[],
    private readonly fourth: ClusterNode,
    readonly unavailable: readonly Fault["kind"][],
  ) {
    cleanUps.push(() => {
      this.isOver = true;
    });
  }

  static async start(hasMachines: boolean, flags: string): Promise<RealTestbed> {
    const commands = [...documented, fourthCommand].map((command) => `${command} ${flags}`);
    const all = await (hasMachines ? nodesOnMachines : nodesOf)(commands);
    const nodes = all.slice(0, 3);
    await nodes[0].start(withBadSectors);
    await Promise.all(nodes.slice(1).map((node) => node.start(withBadSectors)));
    await voting(nodes);
    return new RealTestbed(nodes, all[3], hasMachines ? [] : ["partition", "fullDisk"]);
  }

  /** The last lines of each node's log, and the last error that a client has received. */
  get logs(): string {
    const logs = this.nodes.map(({ process }, node) => `--- node ${node}\n${process.lines.slice(-20).join("\n")}`);
    return [...logs, `--- the last rejection: ${this.lastRejection}`].join("\n");
  }

  nowMs(): number {
    return performance.now();
  }

  wait(ms: number): Promise<void> {
    return sleep(ms);
  }

  async leader(): Promise<number | undefined> {
    const node = (await this.statuses()).findIndex((status) => status?.state === "Leader");
    return node < 0 ? undefined : node;
  }

  async addJob(label: string): Promise<string | undefined> {
    return (await this.post("enqueue", { queue: "mail", payload: payloadOf(label) }))?.job_id;
  }

  async completeJob(): Promise<void> {
    const job = await this.post("fetch", { queues: ["mail"], worker_id: "worker", timeout: 3 });
    if (job !== undefined) await this.post(`ack/${job.job_id}`, {});
  }

  async addGarbage(payload: string): Promise<void> {
    const job = await this.post("enqueue", { queue: "garbage", payload });
    for (const { url } of job ? this.usable.slice(0, 1) : []) await call(url, "DELETE", `/api/v1/jobs/${job?.job_id}`);
  }

  /** Uses the Connect protocol, and takes the nodes in turn. */
  async call(command: Command): Promise<Outcome | undefined> {
    const node = this.usable.at(this.calls++ % this.usable.length);
    if (node === undefined) return undefined;
    const { parent, name } = methodOf(command.verb)!;
    const response = await fetch(`${node.url}/${parent.typeName}/${name}`, {
      method: "POST",
      headers: { "content-type": "application/proto" },
      body: Buffer.from(encodeCommand(command).body),
      signal: AbortSignal.timeout(callMsMax),
    }).catch(() => undefined);
    const body = await response?.arrayBuffer().catch(() => undefined);
    if (response === undefined || body === undefined) return undefined;
    if (response.ok) return decodeOutcome(command.verb, new Uint8Array(body));
    this.lastRejection = Buffer.from(body).toString();
    const { code, details } = JSON.parse(this.lastRejection);
    return { kind: "refused", code, reason: details?.[0].debug?.reason ?? "" };
  }

  async stepResults(id: string): Promise<Record<string, string>> {
    const steps: { name: string; result?: unknown }[] = (await read(this.nodes[0].url, `jobs/${id}/steps`)).steps ?? [];
    return Object.fromEntries(steps.map(({ name, result }) => [name, JSON.stringify(result) ?? ""]));
  }

  async stop(number: number, how: "kill" | "power"): Promise<void> {
    const node = this.nodes[number];
    this.assertExitIsExplained(node);
    this.held.add(node);
    await node.kill();
    if (how === "power") node.machine?.disk.cutPower();
    await this.forgetRejoins(number);
  }

  async forgetRejoins(node: number): Promise<void> {
    // On a full disk this fails, and is done at the next stop.
    await forgetRepairs(dataDirOf(this.nodes[node])).catch(() => {});
  }

  async start(number: number): Promise<void> {
    const node = this.nodes[number];
    this.held.delete(node);
    this.launch(node);
  }

  setPaused(number: number, isPaused: boolean): void {
    const node = this.nodes[number];
    this.paused[isPaused ? "add" : "delete"](node);
    node.process.child.kill(isPaused ? "SIGSTOP" : "SIGCONT");
  }

  setIsolated(number: number, isIsolated: boolean): void {
    const node = this.nodes[number];
    this.isolated = isIsolated ? node : undefined;
    for (const other of [...this.nodes, this.fourth]) {
      if (!isIsolated) other.machine?.heal();
      else if (other !== node) {
        node.machine?.losePackets(other.machine!);
        other.machine?.losePackets(node.machine!);
      }
    }
  }

  setDiskFull(node: number, isFull: boolean): void {
    this.nodes[node].machine?.disk[isFull ? "fill" : "free"]();
  }

  breakSector(node: number, path: string, offset: number): void {
    breakSectorAt(`${dataDirOf(this.nodes[node])}/${path}`, offset);
  }

  async scrubArchives(): Promise<boolean> {
    const backups = await Promise.all(
      this.nodes.map(({ url }) => call(url, "GET", "/api/v1/admin/backup?format=archive")),
    );
    return backups.every((response) => response?.status === 200);
  }

  setFourthNode(isWanted: boolean): void {
    this.fourthState = isWanted ? "wanted" : "leaving";
    if (!isWanted) return;
    this.addAndRemoveFourthNode().catch((cause) => {
      this.failure ??= cause;
    });
  }

  files(node: number) {
    const dir = dataDirOf(this.nodes[node]);
    return { disk: nodeDisk(dir), paths: filesIn(dir) };
  }

  async conditions(): Promise<Condition[]> {
    if (this.failure !== undefined) throw this.failure;
    for (const node of this.nodes) {
      this.assertExitIsExplained(node);
      if (node.process.gone && !this.held.has(node)) this.launch(node);
    }
    return await Promise.all(
      this.nodes.map(async ({ url }) => {
        const readiness = await call(url, "GET", "/readyz");
        if (readiness?.status !== 503) return "other";
        const metrics = (await call(url, "GET", "/api/v1/metrics"))?.text ?? "";
        // A node that has opened its data can also report the damage of another node.
        const isStarting = !metrics.includes("corvo_live_jobs");
        if (isStarting && metrics.includes('{kind="node_damaged"')) return "damaged";
        return metrics.includes('{kind="node_diverged"') ? "diverged" : "other";
      }),
    );
  }

  async isHealthy(): Promise<boolean> {
    const all = await this.statuses();
    const leader = all.find((status) => status?.state === "Leader");
    return (
      this.fourthState === "absent" &&
      leader?.nodes.length === 3 &&
      leader.nodes.every(({ voter, reachable }) => voter && reachable) &&
      all.every((status) => status?.status === "healthy" && status.applied_index === leader.applied_index) &&
      // Damage in an archive must not reach the next round.
      all.every(hasIntactArchive) &&
      all.every((status) => status?.state_hash === leader.state_hash)
    );
  }

  /** A node without a leader answers from its own state, because these reads may be stale. */
  async isKnownAsCommitted(id: string): Promise<boolean> {
    const running = this.nodes.filter((node) => !node.process.gone && !this.paused.has(node));
    const reads = running.map(({ url }) =>
      fetch(`${url}/api/v1/jobs/${id}`, { signal: AbortSignal.timeout(callMsMax) }).then(
        ({ ok }) => ok,
        () => false,
      ),
    );
    return (await Promise.all(reads)).includes(true);
  }

  async missingInCluster(jobs: Jobs): Promise<Jobs> {
    return await missingAt(this.nodes[(await this.leader()) ?? 0].url, jobs);
  }

  /** Does what the documentation tells an operator to do. */
  async missingOnDisk(node: number, jobs: Jobs): Promise<Jobs> {
    await this.stop(node, "kill");
    const copy = temporaryDirectory();
    cpSync(dataDirOf(this.nodes[node]), copy, { recursive: true });
    await recoverCluster(copy);
    const server = await serve(withoutSearch, copy);
    return await missingAt(server.url, jobs).finally(server.stop);
  }

  /** Throws if a node has exited, unless it was stopped or its disk was full. */
  private assertExitIsExplained(node: ClusterNode): void {
    if (!node.process.gone || this.held.has(node)) return;
    if (!/DiskFull|ENOSPC|no space/i.test(node.process.lines.slice(-5).join("\n")))
      throw new Error(`Node ${this.nodes.indexOf(node)} has ended by itself.`);
  }

  /** Starts a node without waiting for it. `conditions` notices if it exits. */
  private launch(node: ClusterNode): void {
    node.start(withBadSectors).catch(() => {});
  }

  private statuses(): Promise<(Status | undefined)[]> {
    return Promise.all(
      this.nodes.map(async (node) => {
        const response = this.paused.has(node) ? undefined : await call(node.url, "GET", "/api/v1/cluster/status");
        return response?.status === 200 ? JSON.parse(response.text) : undefined;
      }),
    );
  }

  /** The nodes that a client would choose, because they run and can reach the others. */
  private get usable(): ClusterNode[] {
    return this.nodes.filter((node) => !node.process.gone && !this.paused.has(node) && node !== this.isolated);
  }

  /** Sends a request to one node after another, until one of them executes it or the time is up. */
  private async post(path: string, body: object): Promise<{ job_id: string } | undefined> {
    for (const endMs = this.nowMs() + callMsMax; this.nowMs() < endMs; await sleep(100))
      for (const { url } of this.usable) {
        const response = await call(url, "POST", `/api/v1/${path}`, body);
        if (response !== undefined && response.status < 300)
          return response.text === "" ? undefined : JSON.parse(response.text);
        this.lastRejection = response?.text ?? this.lastRejection;
        if (this.nowMs() > endMs) break;
      }
    return undefined;
  }

  private async addAndRemoveFourthNode(): Promise<void> {
    const { fourth } = this;
    rmSync(dataDirOf(fourth), { recursive: true, force: true });
    this.launch(fourth);
    await fourth.process.line(/joined the cluster/);
    for (; !this.isOver; await sleep(500)) {
      if (this.fourthState === "wanted") continue;
      for (const { url } of this.usable) await call(url, "DELETE", "/api/v1/cluster/nodes/node-4");
      const isRemoved = (status: Status | undefined) => status?.nodes.every(({ id }) => id !== "node-4");
      const all = await this.statuses();
      if (all.some((status) => status?.state === "Leader") && all.every(isRemoved)) break;
    }
    await fourth.kill();
    this.fourthState = "absent";
  }
}
