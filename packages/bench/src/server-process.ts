// Starts a Corvo server as a separate process, and reads its resource use.
import { type ChildProcess, spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { get } from "node:http";
import { createInterface } from "node:readline";
import { responseOf } from "./program.js";
import { cpuMsOf, megabytesOf } from "./usage.js";

/** How long a server may take until its first response. Replaying a full log takes several seconds. */
const readyMsMax = 120_000;

/** A server process for one row of the table, on a free port with its own directory. The caller stops it. */
export class ServerProcess {
  private constructor(
    private readonly child: ChildProcess,
    readonly url: string,
    /** Time from the start of the process to its first response. */
    readonly startMs: number,
  ) {}

  /** With `pastMs`, the server's clock starts that far in the past. `wrapper` is a command that runs the server. */
  static async start(
    corvo: string,
    dataDir: string,
    flags: readonly string[] = [],
    { pastMs = 0, wrapper = [] as string[] } = {},
  ): Promise<ServerProcess> {
    const startedMs = performance.now();
    const preload = pastMs > 0 ? ["--import", new URL("past-clock.js", import.meta.url).href] : [];
    const args = [...preload, corvo, "server", "--bind", "127.0.0.1:0", "--data-dir", dataDir, ...flags];
    const [command, ...words] = [...wrapper, process.execPath, ...args];
    const child = spawn(command, words, {
      stdio: ["ignore", "ignore", "pipe", pastMs > 0 ? "ipc" : "ignore"],
      env: { ...process.env, BENCH_PAST_MS: String(pastMs) },
    });
    const lines: string[] = [];
    let late: NodeJS.Timeout | undefined;
    const url = await new Promise<string>((resolve, reject) => {
      late = setTimeout(() => {
        child.kill("SIGKILL");
        reject(
          new Error(`the server did not say within ${readyMsMax / 1000} s that it is ready:\n${lines.join("\n")}`),
        );
      }, readyMsMax);
      child.on("error", reject);
      child.on("exit", (code) => reject(new Error(`the server ended with code ${code}:\n${lines.join("\n")}`)));
      createInterface({ input: child.stderr as NodeJS.ReadableStream }).on("line", (line) => {
        lines.push(line);
        if (lines.length > 50) lines.shift();
        const bound = /corvo server ready.* bind=(\S+)/.exec(line);
        if (bound) resolve(`http://${bound[1]}`);
      });
    });
    while ((await status(`${url}/readyz`)) !== 200 && child.exitCode === null && child.signalCode === null)
      await new Promise((resolve) => setTimeout(resolve, 2));
    clearTimeout(late);
    return new ServerProcess(child, url, performance.now() - startedMs);
  }

  get pid(): number {
    return this.child.pid ?? 0;
  }

  /** Sets the clock of a server that was started in the past. */
  async setPastMs(ms: number): Promise<void> {
    this.child.send(ms);
    await responseOf(this.child);
  }

  /** Returns the current or the highest resident memory. Works only on Linux. */
  memoryMegabytes(field: "VmRSS" | "VmHWM"): number {
    return megabytesOf(this.pid, field);
  }

  /** Returns the CPU time, user and system, that the main thread or the whole process has used. Works only on Linux. */
  cpuMs(threads: "main" | "all"): number {
    // This file counts nanoseconds, so even short turns can be compared.
    if (threads === "main") return Number.parseInt(readFileSync(`/proc/${this.pid}/schedstat`, "utf8"), 10) / 1e6;
    return cpuMsOf([this.pid]);
  }

  /** Waits until the server uses less than 5 % of a core, for a minute at most. After a load, it goes on indexing for seconds. */
  async idle(): Promise<void> {
    const stepMs = 1200; // longer than the pause before it indexes words
    const usedMs = async () => {
      const facts = await runtimeFacts(this.url);
      return facts ? (Number(facts.cpu_user_ns) + Number(facts.cpu_sys_ns)) / 1e6 : 0;
    };
    for (let waitedMs = 0; waitedMs < 60_000; waitedMs += stepMs) {
      const before = await usedMs();
      await new Promise((resolve) => setTimeout(resolve, stepMs));
      if ((await usedMs()) - before < stepMs / 20) return;
    }
  }

  stop(signal: "SIGTERM" | "SIGKILL" = "SIGTERM"): Promise<void> {
    if (this.child.exitCode !== null || this.child.signalCode !== null) return Promise.resolve();
    return new Promise((resolve) => {
      this.child.once("exit", () => resolve());
      this.child.kill(signal);
    });
  }
}

export interface RuntimeFacts {
  heap_inuse_bytes: number;
  gc_pause_p99_ns: number;
  cpu_user_ns: number;
  cpu_sys_ns: number;
  gomaxprocs: number;
  stack_inuse_bytes: number;
}

/** Returns the response of `GET /api/v1/debug/runtime`, or undefined if the server does not support it. */
export async function runtimeFacts(url: string): Promise<RuntimeFacts | undefined> {
  try {
    return JSON.parse((await fetchText(`${url}/api/v1/debug/runtime`)).body) as RuntimeFacts;
  } catch {
    return undefined; // The endpoint is optional, and the table then omits these figures.
  }
}

export function fetchText(
  url: string,
  headers: Record<string, string> = {},
): Promise<{ status: number; body: string }> {
  return new Promise((resolve, reject) => {
    get(url, { headers, agent: false }, (res) => {
      let body = "";
      res.setEncoding("utf8");
      res.on("data", (chunk: string) => {
        body += chunk;
      });
      res.on("end", () => resolve({ status: res.statusCode ?? 0, body }));
    }).on("error", reject);
  });
}

async function status(url: string): Promise<number> {
  try {
    return (await fetchText(url)).status;
  } catch {
    return 0; // not listening yet; the caller tries again
  }
}
