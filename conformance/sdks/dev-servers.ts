import { type ChildProcess, spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { freePort } from "../../packages/bench/src/free-port.js";
import { corvo } from "../../server/test/process.js";
import { smallFilesEnv } from "../../server/test/small-files.js";
import { FaultyProxy } from "./proxy.js";

/** Of the runner, and of each client for which a case names no other. */
export const adminKey = "conformance-admin";

/** `corvo dev` with a virtual clock, in a process of its own, behind a network that can fail. */
export class DevServer {
  net!: FaultyProxy;
  private port = 0;
  private child: ChildProcess | undefined;
  /** Of its next start. */
  flags = ["--bind", "127.0.0.1:0"];

  private constructor() {}

  /** Returns a server whose proxy listens, but whose process has not been started. */
  static async create(): Promise<DevServer> {
    const server = new DevServer();
    server.net = await FaultyProxy.listen(() => server.port);
    return server;
  }

  get runs(): boolean {
    return this.child?.exitCode === null && this.child.signalCode === null;
  }

  async start(): Promise<void> {
    const args = [corvo, "dev", "--virtual-clock", "-o", "json", ...this.flags];
    const env = { ...process.env, ...smallFilesEnv };
    const child = spawn(process.execPath, args, { env, stdio: ["ignore", "pipe", "inherit"] });
    this.child = child;
    const line = await new Promise<string>((resolve, reject) => {
      createInterface({ input: child.stdout }).once("line", resolve);
      child.once("exit", (code) => reject(new Error(`corvo dev ended with ${code}`)));
    });
    this.port = Number(new URL((JSON.parse(line) as { url: string }).url).port);
  }

  /** A request that does not go over the failing network. */
  call(method: string, path: string, body?: unknown): Promise<Response> {
    return fetch(`http://127.0.0.1:${this.port}/api/v1/${path}`, {
      method,
      headers: { "content-type": "application/json", "x-api-key": adminKey },
      body: body === undefined ? undefined : JSON.stringify(body),
    });
  }

  /** How many fetches wait for jobs here. */
  async waitingFetches(): Promise<number> {
    const metrics = await (await this.call("GET", "metrics")).text();
    return Number(/^corvo_fetch_waiters (\d+)$/m.exec(metrics)?.[1]);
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
        ...["--bind", bind, "--raft-bind", `127.0.0.1:${await freePort()}`, "--advertise", server.net.url],
        ...(i === 0 ? [] : ["--bootstrap=false", "--join", `http://${founder}`]),
      ];
    }
    await this.servers[0].start();
    await this.heal();
  }

  /** Starts the nodes that do not run, and waits until all vote. */
  async heal(): Promise<void> {
    await Promise.all(this.servers.filter(({ runs }) => !runs).map((server) => server.start()));
    await this.leader(
      ({ nodes = [] }) => nodes.filter(({ voter, reachable }) => voter && reachable).length === this.servers.length,
    );
  }

  async killLeader(): Promise<void> {
    await (await this.leader(() => true)).stop("SIGKILL");
  }

  remove(): void {
    rmSync(this.folder, { recursive: true, force: true });
  }

  private async leader(fits: (status: Status) => boolean): Promise<DevServer> {
    for (const untilMs = performance.now() + 120_000; performance.now() < untilMs; await sleep(20))
      for (const server of this.servers.filter(({ runs }) => runs)) {
        const status = (await (await server.call("GET", "cluster/status")).json()) as Status;
        if (status.state === "Leader" && fits(status)) return server;
      }
    throw new Error("the cluster has no leader, or not all of its nodes vote");
  }
}
