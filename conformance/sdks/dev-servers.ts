import { type ChildProcess, spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { freePort } from "../../packages/bench/src/free-port.js";
import { corvo } from "../../server/test/process.js";
import { smallFilesEnv } from "../../server/test/small-files.js";
import { patchArguments } from "./load-patched.mjs";
import type { Patch } from "./plants.js";
import { FaultyProxy } from "./proxy.js";

/** The key of each client for which a case names no other. It is an admin of the namespace in which the cases run. */
export const adminKey = "conformance-admin";
/** The runner's own key. It is an admin of the whole server. */
export const runnerKey = "conformance-runner";

/** `corvo dev` with a virtual clock, in a process of its own, behind a network that can fail. */
export class DevServer {
  net!: FaultyProxy;
  port = 0;
  private child: ChildProcess | undefined;
  /** Of its next start. */
  flags = ["--bind", "127.0.0.1:0"];

  private constructor(
    readonly shards: number,
    private readonly fixedFlags: readonly string[],
    private readonly patch: Patch | undefined,
  ) {}

  /** Returns a server whose proxy listens, but whose process has not been started. */
  static async create(shards: number, fixedFlags: readonly string[] = [], patch?: Patch): Promise<DevServer> {
    const server = new DevServer(shards, fixedFlags, patch);
    server.net = await FaultyProxy.listen(() => server.port);
    return server;
  }

  /** The base URL of the REST API, bypassing the failing network. */
  get apiUrl(): string {
    return `http://127.0.0.1:${this.port}/api/v1`;
  }

  get runs(): boolean {
    return this.child?.exitCode === null && this.child.signalCode === null;
  }

  async start(): Promise<void> {
    const args = [corvo, "dev", "--virtual-clock", "-o", "json", "--raft-shards", String(this.shards), ...this.flags];
    const env = { ...process.env, ...smallFilesEnv };
    const child = spawn(process.execPath, [...patchArguments(this.patch), ...args, ...this.fixedFlags], {
      env,
      stdio: ["ignore", "pipe", "inherit"],
    });
    this.child = child;
    const line = await new Promise<string>((resolve, reject) => {
      createInterface({ input: child.stdout }).once("line", resolve);
      child.once("exit", (code) => reject(new Error(`corvo dev ended with ${code}`)));
    });
    this.port = Number(new URL((JSON.parse(line) as { url: string }).url).port);
  }

  /** Sends a request that does not go over the failing network. A body that is a string is sent as it is. */
  call(method: string, path: string, body?: unknown, namespace?: string): Promise<Response> {
    return fetch(`${this.apiUrl}/${path}`, {
      method,
      headers: {
        "content-type": "application/json",
        "x-api-key": runnerKey,
        ...(namespace && { "x-corvo-namespace": namespace }),
      },
      body: body === undefined || typeof body === "string" ? body : JSON.stringify(body),
    });
  }

  /** A frozen process keeps its connections open and answers nothing. */
  freeze(isFrozen: boolean): void {
    this.child?.kill(isFrozen ? "SIGSTOP" : "SIGCONT");
  }

  async stop(signal: NodeJS.Signals): Promise<void> {
    const { child } = this;
    if (!child || !this.runs) return;
    const ended = new Promise((resolve) => child.once("exit", resolve));
    child.kill(signal);
    await Promise.race([ended, sleep(10_000, undefined, { ref: false }).then(() => child.kill("SIGKILL"))]);
    await ended;
  }
}

interface Status {
  state: string;
  leader_id: string;
  /** It is present only with several shards. */
  groups?: { leader_id: string }[];
  nodes?: { voter: boolean; reachable: boolean }[];
}

/** Servers as the nodes of one cluster. The first one founds it. */
export class DevCluster {
  private readonly folder = mkdtempSync(join(tmpdir(), "corvo-sdks-"));

  constructor(private readonly servers: readonly DevServer[]) {}

  async start(): Promise<void> {
    let founder = "";
    for (const [i, server] of this.servers.entries()) {
      const bind = `127.0.0.1:${await freePort()}`;
      founder ||= bind;
      server.flags = [
        ...["--node-id", `node-${i + 1}`, "--data-dir", join(this.folder, `node-${i + 1}`)],
        ...["--bind", bind, "--raft-bind", `127.0.0.1:${await freePort(server.shards)}`, "--advertise", server.net.url],
        ...(i === 0 ? [] : ["--bootstrap=false", "--join", `http://${founder}`]),
      ];
    }
    await this.servers[0].start();
    await this.heal();
  }

  /** Starts the nodes that do not run, and waits until all vote. */
  async heal(): Promise<void> {
    await Promise.all(this.servers.filter(({ runs }) => !runs).map((server) => server.start()));
    await this.leaders(
      ({ nodes = [] }) => nodes.filter(({ voter, reachable }) => voter && reachable).length === this.servers.length,
    );
  }

  /** Returns the leader of a shard, once the leaders are spread evenly and therefore stay where they are. */
  async leaderOf(shard: number): Promise<DevServer> {
    const leaders = await this.leaders((_, all) => {
      const counts = this.servers.map((server) => all.filter((leader) => leader === server).length);
      return Math.max(...counts) - Math.min(...counts) <= 1;
    });
    return leaders[shard];
  }

  remove(): void {
    rmSync(this.folder, { recursive: true, force: true });
  }

  /** Waits until each shard has a leader and the status of shard 0's leader fits. Returns the leaders by shard. */
  private async leaders(fits: (status: Status, leaders: DevServer[]) => boolean): Promise<DevServer[]> {
    for (const untilMs = performance.now() + 120_000; performance.now() < untilMs; await sleep(20))
      for (const server of this.servers.filter(({ runs }) => runs)) {
        const status = (await (await server.call("GET", "cluster/status")).json()) as Status;
        const leaders = (status.groups ?? [status]).map(({ leader_id }) =>
          this.servers.find(({ flags }) => flags.includes(leader_id)),
        );
        if (status.state === "Leader" && leaders.every((one) => one !== undefined) && fits(status, leaders))
          return leaders;
      }
    throw new Error("a shard has no leader, the leaders are not spread evenly, or not all nodes vote");
  }
}
