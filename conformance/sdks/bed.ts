import { type ChildProcess, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { FaultyProxy } from "./proxy.js";

/** The server of a run, behind a network that can fail. */
export interface Bed {
  /** What drivers connect to. */
  readonly url: string;
  readonly net: FaultyProxy;
  /** Moves the clock, and returns the server's time in Unix milliseconds. */
  advance(ms: number, settle: boolean): Promise<number>;
  /** Deletes what a case has made: `queues/…`, `schedules/…`, `budgets/queue/…`. */
  clean(paths: readonly string[]): Promise<void>;
  close(): Promise<void>;
}

/** One node with a virtual clock, in a process of its own. `program`: `bin/corvo`. */
export async function startBed(program: string): Promise<Bed> {
  const server = await DevServer.start(program);
  const net = await FaultyProxy.listen(() => server.port);
  const call = (method: string, path: string, body?: unknown): Promise<Response> =>
    fetch(`http://127.0.0.1:${server.port}/api/v1/${path}`, {
      method,
      headers: { "content-type": "application/json" },
      body: body === undefined ? undefined : JSON.stringify(body),
    });
  return {
    url: `http://127.0.0.1:${net.port}`,
    net,
    async advance(ms, settle) {
      const response = await call("POST", "dev/clock", { duration_ms: ms, settle });
      const said = (await response.json()) as { now?: string; error?: string };
      if (said.now === undefined) throw new Error(`the clock does not move: ${said.error}`);
      return Date.parse(said.now);
    },
    async clean(paths) {
      await Promise.all(paths.map(async (path) => (await call("DELETE", path)).arrayBuffer()));
    },
    async close() {
      await net.close();
      await server.stop();
    },
  };
}

class DevServer {
  private constructor(
    readonly port: number,
    private readonly child: ChildProcess,
  ) {}

  static async start(program: string): Promise<DevServer> {
    const args = [program, "dev", "--virtual-clock", "--bind", "127.0.0.1:0", "-o", "json"];
    const child = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "inherit"] });
    const line = await Promise.race([
      new Promise<string>((resolve) => createInterface({ input: child.stdout }).once("line", resolve)),
      new Promise<never>((_, reject) =>
        child.once("exit", (code) => reject(new Error(`corvo dev ended with ${code}`))),
      ),
    ]);
    return new DevServer(Number(new URL((JSON.parse(line) as { url: string }).url).port), child);
  }

  async stop(): Promise<void> {
    if (this.child.exitCode !== null) return;
    const ended = new Promise((resolve) => this.child.once("exit", resolve));
    this.child.kill("SIGTERM");
    await Promise.race([ended, sleep(10_000, undefined, { ref: false }).then(() => this.child.kill("SIGKILL"))]);
    await ended;
  }
}
