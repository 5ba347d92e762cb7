// Starts `corvo dev --virtual-clock` as a child process for a test, and moves its clock over HTTP.
import { execFile, spawn } from "node:child_process";
import { delimiter, dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { promisify } from "node:util";
import { type CorvoClient, CorvoError, connect } from "@corvo/sdk";

export interface TestServerOptions {
  /** Flags of `corvo server`, without the leading dashes. For example: `{ "max-payload-size": "1MiB" }`. */
  flags?: Readonly<Record<string, string>>;
  /**
   * Whether the server makes a workflow's handler start again from the top after every step, as it would after a crash.
   * That exposes side effects outside of steps. Default: true.
   */
  forceReplay?: boolean;
}

export interface AdvanceOptions {
  /**
   * Whether to wait for workers to finish their jobs before each step of the clock. The default is true. Pass false to
   * let the lease of a running job expire.
   */
  settle?: boolean;
}

/** A real Corvo server with a clock that the test controls. Its data is deleted when it stops. */
export interface TestServer extends AsyncDisposable {
  /** The server's address, such as `http://127.0.0.1:41234`. */
  readonly url: string;
  /** A client that is connected to this server. `stop` closes it. */
  readonly client: CorvoClient;
  /** Returns the server's time. The value changes only when a call of `advance` finishes. */
  now(): Date;
  /**
   * Moves the clock forward by `ms` milliseconds, up to ten years. Retries, delayed jobs, scheduled runs and lease
   * expiries that fall into that time happen in order. If workers are still busy after 5 real seconds, it rejects with a
   * `CorvoError` that has the reason `WRONG_STATE` and lists their jobs.
   */
  advance(ms: number, options?: AdvanceOptions): Promise<void>;
  /** Applies a file of settings, such as your `corvo.yaml`, as `corvo apply` does. It rejects if the file has a mistake. */
  apply(file: string): Promise<void>;
  /** Stops the server and deletes its data. It is safe to call this more than once. */
  stop(): Promise<void>;
}

const defaultFlags = {
  "log-segment-size": "1MiB", // The server's defaults would fill each new data directory with 68 MiB of zeros.
  "archive-reserve": "1MiB",
  bind: "127.0.0.1:0",
  "shutdown-timeout": "2s",
};

/**
 * Starts a Corvo server on a free local port. Its clock is paused until you call `advance`.
 *
 * This runs the executable that `CORVO_BIN` names. Without that variable, it looks for `corvo` in `node_modules`, where
 * the package `@corvo/cli` puts it, and then on the PATH. It rejects if the executable is missing or a flag is invalid.
 */
export async function startServer(options: TestServerOptions = {}): Promise<TestServer> {
  const { flags, forceReplay = true } = options;
  const { url, stop: stopProcess } = await startProcess({ ...defaultFlags, ...flags }, forceReplay);
  let nowMs = await moveClock(url, 0, false).catch(async (error: unknown) => {
    await stopProcess();
    throw error;
  });
  const client = connect({ url });
  const stop = (): Promise<void> => {
    client.close();
    return stopProcess();
  };
  return {
    url,
    client,
    now: () => new Date(nowMs),
    async advance(ms, { settle = true } = {}) {
      try {
        nowMs = await moveClock(url, ms, settle);
      } catch (error) {
        // The clock may have moved part of the way.
        nowMs = await moveClock(url, 0, false).catch(() => nowMs);
        throw error;
      }
    },
    async apply(file) {
      await promisify(execFile)(program(), ["apply", file, "--server", url, "--yes"], { env: serverEnvironment() });
    },
    stop,
    [Symbol.asyncDispose]: stop,
  };
}

const program = (): string => process.env.CORVO_BIN || "corvo";

async function startProcess(
  flags: Record<string, string>,
  forceReplay: boolean,
): Promise<{ url: string; stop(): Promise<void> }> {
  if (process.platform === "win32")
    throw new Error("Corvo's server does not run on Windows itself. Run these tests inside WSL 2.");
  const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
  if (forceReplay) args.push("--force-replay");
  const child = spawn(program(), ["dev", "--virtual-clock", "-o", "json", ...args], {
    env: serverEnvironment(),
    stdio: ["ignore", "pipe", "pipe"],
  });
  const terminate = (): void => void child.kill();
  process.once("exit", terminate);
  const closed = new Promise((resolve) => child.once("close", resolve)).finally(() => process.off("exit", terminate));
  let startErrors = "";
  const collect = (chunk: Buffer): string => (startErrors += chunk);
  child.stderr.on("data", collect);
  const firstLine = await new Promise<string>((resolve, reject) => {
    createInterface({ input: child.stdout }).once("line", resolve);
    child.on("error", (cause) => {
      const remedy = "Install the package @corvo/cli, or set CORVO_BIN to the path of the executable.";
      reject(new Error(`Cannot start the Corvo executable (${cause.message}). ${remedy}`, { cause }));
    });
    void closed.then((code) => reject(new Error(`The Corvo server exited with code ${code}:\n${startErrors}`)));
  });
  process.stderr.write(startErrors);
  child.stderr.off("data", collect).on("data", (chunk: Buffer) => process.stderr.write(chunk));
  return {
    url: (JSON.parse(firstLine) as { url: string }).url,
    async stop() {
      terminate();
      await closed;
    },
  };
}

/** Variables such as CORVO_DATA_DIR are left out, because they may be meant for the developer's own server. */
function serverEnvironment(): NodeJS.ProcessEnv {
  const inherited = Object.entries(process.env).filter(([name]) => !/^CORVO_(?!CACHE_DIR$)/.test(name));
  const npmFolders: string[] = [];
  for (let folder = process.cwd(); ; folder = dirname(folder)) {
    npmFolders.push(join(folder, "node_modules", ".bin"));
    if (folder === dirname(folder)) break;
  }
  return { ...Object.fromEntries(inherited), PATH: [...npmFolders, process.env.PATH].join(delimiter) };
}

/** Resolves with the server's new time in milliseconds. */
async function moveClock(url: string, ms: number, settle: boolean): Promise<number> {
  const response = await fetch(`${url}/api/v1/dev/clock`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ duration_ms: ms, settle }),
  });
  const { now, error, code } = (await response.json()) as { now: string; error: string; code: string };
  if (response.ok) return Date.parse(now);
  throw new CorvoError(error, {
    code: response.status === 400 ? "invalid_argument" : "failed_precondition",
    reason: response.status === 400 ? code : "WRONG_STATE",
  });
}
