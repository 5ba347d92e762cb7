import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type CorvoClient, CorvoError, connect } from "@corvo/sdk";
import type { Log } from "@corvo/server";

export interface TestServerOptions {
  /** Flags of `corvo server` by name, for example `{ "max-payload-size": "1MiB" }`. */
  flags?: Readonly<Record<string, string>>;
  /** Receives warnings and errors of the server. Default: errors go to stderr. */
  onLog?: (level: "warn" | "error", message: string, facts: Readonly<Record<string, unknown>>) => void;
}

export interface AdvanceOptions {
  /**
   * False: does not wait for workers, so that leases of running jobs can end. Default true: before each step, workers
   * finish what they can do.
   */
  settle?: boolean;
}

/** A server in this process. Its data is deleted when it stops. */
export interface TestServer extends AsyncDisposable {
  readonly url: string;
  /** A client of this server, closed with it. */
  readonly client: CorvoClient;
  /** Time of the server. It stands still until `advance`. */
  now(): Date;
  /**
   * Moves the clock forward by `ms` (0 to ten years), from deadline to deadline: retries, delays, schedules, expiries and
   * leases happen in their order. Rejects with reason `WRONG_STATE` if workers are not idle after 5 s; the message names
   * their jobs.
   */
  advance(ms: number, options?: AdvanceOptions): Promise<void>;
  /** Resolves when the port is closed and the data is deleted. Can be called more than once. */
  stop(): Promise<void>;
}

/**
 * Starts the real server in this process, on a free port of this machine, with a clock that stands still until the test
 * moves it.
 */
export async function startServer(options: TestServerOptions = {}): Promise<TestServer> {
  if (Number.parseInt(process.versions.node, 10) < 24)
    throw new Error(`The Corvo server needs Node 24 or newer, but these tests run on Node ${process.versions.node}.`);
  // The server is loaded only now, so that an older Node gets the message above and not a syntax error.
  const { resolveServerOptions, startServer: start, withVirtualClock } = await import("@corvo/server");
  const folder = await mkdtemp(join(tmpdir(), "corvo-testing-"));
  const flags = {
    "log-segment-size": "1MiB", // the defaults fill each new directory with 256 MiB of zeros
    "archive-reserve": "1MiB",
    bind: "127.0.0.1:0",
    "data-dir": folder,
    durable: "false",
    "shutdown-timeout": "2s",
  };
  const resolved = withVirtualClock(resolveServerOptions({ ...flags, ...options.flags }, {}));
  const remove = (): Promise<void> => rm(folder, { recursive: true, force: true });
  const server = await start(resolved, logTo(options.onLog)).catch(async (cause: unknown) => {
    await remove();
    throw cause;
  });
  const url = `http://127.0.0.1:${server.address.port}`;
  const client = connect({ url });
  let stopped: Promise<void> | undefined;
  const stop = (): Promise<void> => {
    client.close();
    stopped ??= server.stop().finally(remove);
    return stopped;
  };
  return {
    url,
    client,
    now: () => new Date(resolved.virtualClock.nowMs()),
    advance: (ms, { settle = true } = {}) => advance(url, ms, settle),
    stop,
    [Symbol.asyncDispose]: stop,
  };
}

async function advance(url: string, ms: number, settle: boolean): Promise<void> {
  const response = await fetch(`${url}/api/v1/dev/clock`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ duration_ms: ms, settle }),
  });
  if (response.ok) return;
  const { error, code } = (await response.json()) as { error: string; code: string };
  throw new CorvoError(error, {
    code: response.status === 400 ? "invalid_argument" : "failed_precondition",
    reason: response.status === 400 ? code : "WRONG_STATE",
  });
}

function logTo(onLog: TestServerOptions["onLog"]): Log {
  const say =
    (level: "warn" | "error") =>
    (message: string, facts: Readonly<Record<string, unknown>> = {}) => {
      if (onLog) onLog(level, message, facts);
      else if (level === "error") process.stderr.write(`corvo: ${message} ${JSON.stringify(facts)}\n`);
    };
  return { debug: () => {}, info: () => {}, warn: say("warn"), error: say("error") };
}
