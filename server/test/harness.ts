import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Client, createClient, type Transport } from "@connectrpc/connect";
import {
  createConnectTransport,
  createGrpcTransport,
  createGrpcWebTransport,
  Http2SessionManager,
} from "@connectrpc/connect-node";
import { ClusterService } from "@corvo/gen/corvo/v1/cluster_pb.js";
import { JobService } from "@corvo/gen/corvo/v1/job_pb.js";
import { QueueService } from "@corvo/gen/corvo/v1/queue_pb.js";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { type Clock, ManualClock, systemClock } from "@corvo/protocol";
import type { Levels } from "@corvo/replica";
import { type Log, type RunningServer, resolveServerOptions, type ServerOptions, startServer } from "../src/index.js";
import { cleanUps } from "./clean-up.js";
import { Rest } from "./rest.js";
import { smallFiles } from "./small-files.js";

/** A real server in this process, with a real disk and port. */
export interface TestServer {
  url: string;
  port: number;
  dir: string;
  rest: Rest;
  rpc: Clients;
  /** Its log lines. */
  lines: string[];
  /** The server's clock, which stands still until the test moves it. Reading it fails if the server has another clock. */
  readonly clock: ManualClock;
  /** Resolves when the log, the search index, event streams, audit records and webhooks have caught up. */
  idle(): Promise<void>;
  /**
   * Lets the server become idle, moves its clock forward in one step, and lets it become idle again. While a webhook's
   * receiver withholds its response the server is not idle, so use `clock.jump` then. The server runs the timers of jobs at
   * most every 5 ms, so a job that becomes due right after such a run needs `advance(5)`.
   */
  advance(ms: number): Promise<void>;
  /** Resolves when at least `count` fetches wait for a job, or when none waits if `count` is 0. */
  whenFetchesWait(count?: number): Promise<void>;
  /** Resolves with the response of a fetch. If the fetch waits for a job, the clock is first moved by `ms`. */
  timeOut<T>(fetch: Promise<T>, ms?: number): Promise<T>;
  stop(): Promise<void>;
}

export interface ServeOptions {
  /** Replaces the server's own manual clock, for example with `systemClock` or with one that several servers share. */
  clock?: Clock;
  /** Makes the server act as a later version. */
  levels?: Levels;
  /** The environment variables that the server sees in its settings. */
  env?: Record<string, string>;
  /** Changes options for which there is no flag. */
  configure?: (options: ServerOptions) => ServerOptions;
}

/** A server that is started again on the same directory keeps its clock, so that its time does not go back. */
const clocks = new Map<string, ManualClock>();

function clockFor(dir: string): ManualClock {
  if (!clocks.has(dir)) clocks.set(dir, new ManualClock());
  return clocks.get(dir)!;
}

export interface Clients {
  worker: Client<typeof WorkerService>;
  job: Client<typeof JobService>;
  queue: Client<typeof QueueService>;
  cluster: Client<typeof ClusterService>;
  close(): void;
}

export function temporaryDirectory(): string {
  const dir = mkdtempSync(join(tmpdir(), "corvo-server-test-"));
  cleanUps.push(() => rmSync(dir, { recursive: true, force: true }));
  return dir;
}

/**
 * Starts a server with these flags on a free port. It ends with the test file at the latest. Like `corvo server`, it
 * starts again after a restore. Its clock stands still, so nothing expires until the test calls `advance`.
 */
export async function serve(
  flags: Record<string, string> = {},
  dir = temporaryDirectory(),
  { levels, clock = clockFor(dir), env = {}, configure = (options) => options }: ServeOptions = {},
): Promise<TestServer> {
  const lines: string[] = [];
  const say =
    (level: string) =>
    (message: string, facts: Record<string, unknown> = {}): void => {
      const more = Object.entries(facts).map(
        ([name, value]) => ` ${name}=${value instanceof Error ? value.stack : String(value)}`,
      );
      lines.push(`${level} ${message}${more.join("")}`);
    };
  const log: Log = { debug: say("debug"), info: say("info"), warn: say("warn"), error: say("error") };
  const given = {
    bind: "127.0.0.1:0",
    "data-dir": dir,
    ...smallFiles,
    "shutdown-timeout": "2s",
    ...flags,
  };
  const pauseMsMin = clock instanceof ManualClock ? Number.POSITIVE_INFINITY : undefined;
  const options = configure({ ...resolveServerOptions(given, env), levels, clock, pauseMsMin });
  let running: Promise<RunningServer> = startServer(options, log);
  let stopped: Promise<void> | undefined;
  // A shutdown gives open calls some time to finish, so a clock that stands still has to move while it lasts.
  const stopInTime = async (server: RunningServer): Promise<void> => {
    const moving = setInterval(() => clock instanceof ManualClock && clock.advance(500), 500);
    await server.stop().finally(() => clearInterval(moving));
  };
  const follow = async (): Promise<void> => {
    const server = await running;
    const released = await server.restart;
    // Another server would run on after its test, and end the process when it finds its directory deleted.
    if (stopped !== undefined) return await released.close();
    running = stopInTime(server).then(() => startServer(options, log, released));
    await follow();
  };
  const { port } = (await running).address;
  void follow().catch(() => {}); // `stop` rejects with the same error
  const url = `http://127.0.0.1:${port}`;
  const rpc = clients(url);
  const rest = new Rest(port);
  const stop = (): Promise<void> => {
    stopped ??= (async () => {
      rpc.close();
      rest.close();
      await stopInTime(await running);
    })();
    return stopped;
  };
  cleanUps.push(stop);
  const manualClock = (): ManualClock => {
    if (clock instanceof ManualClock) return clock;
    throw new Error("This server was started with a clock that the test cannot move.");
  };
  const idle = async (): Promise<void> => (await running).idle();
  const advance = async (ms: number): Promise<void> => {
    await idle();
    manualClock().jump(ms);
    await idle();
  };
  const whenFetchesWait = async (count = 1): Promise<void> => (await running).whenFetchesWait(count);
  const timeOut = async <T>(fetch: Promise<T>, ms = 1000): Promise<T> => {
    if (await Promise.race([fetch.then(() => false), whenFetchesWait().then(() => true)])) await advance(ms);
    return fetch;
  };
  const server = { url, port, dir, rest, rpc, lines, idle, advance, whenFetchesWait, timeOut, stop };
  // The property is not enumerable, so that a server with any clock can be copied with `...`.
  return Object.defineProperty(server, "clock", {
    get: manualClock,
    enumerable: clock instanceof ManualClock,
  }) as TestServer;
}

/** Starts a server on the system's clock, for tests whose clients are real processes or browsers. */
export function serveInRealTime(flags: Record<string, string> = {}, dir?: string): Promise<TestServer> {
  return serve(flags, dir, { clock: systemClock });
}

export type Protocol = "connect" | "connect json" | "connect json http/1.1" | "grpc" | "grpc-web";

/** Clients of all services on one connection. */
export function clients(url: string, protocol: Protocol = "connect"): Clients {
  const sessions = new Http2SessionManager(url);
  const http2 = { baseUrl: url, httpVersion: "2", sessionManager: sessions } as const;
  const transports: Record<Protocol, () => Transport> = {
    connect: () => createConnectTransport({ ...http2, useBinaryFormat: true }),
    "connect json": () => createConnectTransport({ ...http2, useBinaryFormat: false }),
    "connect json http/1.1": () => createConnectTransport({ baseUrl: url, httpVersion: "1.1", useBinaryFormat: false }),
    grpc: () => createGrpcTransport(http2),
    "grpc-web": () => createGrpcWebTransport(http2),
  };
  const transport = transports[protocol]();
  const close = (): void => sessions.abort();
  cleanUps.push(close);
  return {
    worker: createClient(WorkerService, transport),
    job: createClient(JobService, transport),
    queue: createClient(QueueService, transport),
    cluster: createClient(ClusterService, transport),
    close,
  };
}
