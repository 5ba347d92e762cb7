// Runs the client programs in ../clients. There is one for each product and language. It stays alive between turns,
// reads one command a line as JSON, and prints one line of JSON when it has executed the command.
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";

/** How to start a program. */
export interface Program {
  command: string;
  args?: readonly string[];
  env?: Readonly<Record<string, string | undefined>>;
  /** The names and versions of the other projects' packages that it consists of. */
  version?: string;
}

/** What the benchmark needs from the checkout. tools/bench-programs.mjs implements it. */
export interface Installer {
  /** Installs and builds a server, such as `redis`, or a client, such as `corvo-go`, which uses the SDK in `checkout`. */
  prepareProgram(name: string, checkout?: string): Promise<Program>;
  startS3(home: string): Promise<{ url: string; stop(): Promise<unknown> }>;
  startPostgres(home: string): Promise<{ url: string; version: string; pids: number[]; stop(): Promise<unknown> }>;
}

export type Command =
  /** Chooses the queue of the following commands, and the payloads, as JSON, that they use one after another. */
  | { do: "open"; queue: string; payloads: string[]; isEncrypted?: boolean }
  /** Gives each caller of `enqueue` or `read` its own client, which adds one job to open its connection. TypeScript only. */
  | { do: "connect"; concurrency: number }
  /**
   * Runs `concurrency` producers for `ms`, and a worker with as many slots until all jobs have finished. The producers
   * wait while ten jobs for each slot have not started, so no backlog builds up. TypeScript only.
   */
  | { do: "cycle"; concurrency: number; ms: number }
  /** Adds `batch` jobs a call, until `jobs` jobs were added or `ms` have passed. */
  | { do: "enqueue"; concurrency: number; batch: number; jobs: number; ms: number }
  /**
   * Processes all jobs in the queue. The time runs from the first call of the handler until the server has no
   * unfinished job. With `handlerMs`, Python runs handlers that compute for that long in a pool of processes.
   */
  | { do: "work"; concurrency: number; jobs: number; handlerMs?: number; keepRunning?: boolean }
  /** Adds jobs at a fixed rate while a worker is running. TypeScript only. */
  | { do: "latency"; concurrency: number; jobs: number; perSecond: number }
  /** Runs `concurrency` workflows at once, which have `jobs` steps together, until all of them have finished. */
  | { do: "steps"; concurrency: number; jobs: number }
  /** Adds jobs, and remembers their IDs and payloads for `read`. */
  | { do: "store"; jobs: number }
  /**
   * Repeats an operation for `ms`, and at least once for each caller. `read` reads the next of the stored jobs, and
   * `call` adds a job and waits for its result. Both end the program unless they get that job's payload. `cancel` adds
   * a job and cancels it, in TypeScript only.
   */
  | { do: "read" | "call" | "cancel"; concurrency: number; ms: number }
  /** Starts a worker that runs until `close`. It returns each job's payload, in TypeScript after `steps` steps. */
  | { do: "answer"; concurrency: number; steps: number }
  /**
   * Waits until that worker has recorded `jobs` more steps, and returns how many have run. The time runs from the start
   * of the first one until the last one is recorded. TypeScript only.
   */
  | { do: "recorded"; jobs: number }
  /** Asks the server how many jobs are unfinished. */
  | { do: "count" }
  /** Waits until the server has no unfinished job. TypeScript only. */
  | { do: "drain" }
  | { do: "close" };

export interface ResponseBody {
  jobs: number;
  ms: number;
  /** The number of jobs that a cycle has added. */
  added?: number;
  /** The time until the handler starts for `cycle` and `latency`, and otherwise the duration of an operation. */
  p50Ms?: number;
  p99Ms?: number;
}

/** A running client program. The caller stops it. */
export class Client {
  private readonly child: ChildProcess;
  private readonly lines: AsyncIterator<string>;
  private readonly closed: Promise<unknown>;

  /** `server` is the address of the server, or several addresses separated by commas. */
  constructor({ command, args = [], env }: Program, server: string) {
    const variables = { ...process.env, ...env, BENCH_SERVER: server };
    const child = spawn(command, args, { stdio: ["pipe", "pipe", "inherit"], env: variables });
    child.stdin.on("error", () => {}); // `ask` reports that the program has ended.
    this.child = child;
    this.lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
    this.closed = once(child, "close").then(([code, signal]) => signal ?? `exit code ${code}`, String);
  }

  get pid(): number {
    return this.child.pid ?? 0;
  }

  /** Sends a command and returns the response. The promise is rejected if the program exits or hangs. */
  async ask(command: Command, responseMsMax = 60_000): Promise<ResponseBody> {
    let hung = false;
    const timer = setTimeout(() => {
      hung = this.child.kill("SIGKILL");
    }, responseMsMax);
    this.child.stdin?.write(`${JSON.stringify(command)}\n`);
    const { done, value } = await this.lines.next();
    clearTimeout(timer);
    if (!done) return JSON.parse(value) as ResponseBody;
    const what = hung ? `did not answer within ${responseMsMax / 1000} s` : `ended with ${await this.closed}`;
    throw new Error(`the client ${what} during the command "${command.do}"`);
  }

  enqueueOne(): Promise<ResponseBody> {
    return this.ask({ do: "enqueue", concurrency: 1, batch: 1, jobs: 1, ms: 0 });
  }

  residentMegabytes(): number {
    return Number(execFileSync("ps", ["-o", "rss=", "-p", String(this.child.pid)], { encoding: "utf8" })) / 1000;
  }

  async stop(): Promise<void> {
    this.child.kill("SIGKILL");
    await this.closed;
  }
}

/** Returns the next message from a forked process. The promise is rejected if the process exits first. */
export function responseOf(child: ChildProcess): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const ended = (code: number | null) => reject(new Error(`${child.spawnargs.join(" ")} ended with code ${code}`));
    child.once("exit", ended).once("message", (message) => {
      child.off("exit", ended);
      resolve(message);
    });
  });
}
