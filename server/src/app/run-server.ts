// Starts and stops the server. `runServer` implements the `corvo server` command, including signal handling and
// restarts. `startServer` opens the server's parts in this order: the data directory, the cluster, the shards, the
// background work and finally the network port. The parts are closed in reverse order.

import { existsSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { createServer } from "node:net";
import { constants } from "node:os";
import { join } from "node:path";
import { ConditionWaits, engineLevel, failpoint, repeat, systemClock } from "@corvo/protocol";
import { OtherVersion } from "@corvo/protocol/formats";
import { VirtualClock } from "@corvo/replica";
import { assertDirectoryVersion, lockDirectory } from "@corvo/storage";
import type { Port } from "@corvo/transport";
import { assertNodeInternals, collectBuffersEarly } from "@corvo/transport";
import { ExitGate } from "@corvo/view";
import { openPort } from "../api/open-port.js";
import { noteUsedKeys } from "../auth/key-use.js";
import { checkBucketAtStart, checkBucketBeforeJoin } from "../backup/continuous/before-start.js";
import { ContinuousBackup } from "../backup/continuous/continuous-backup.js";
import { BackupError } from "../backup/continuous/errors.js";
import { restoreCopiedSnapshots } from "../backup/copied-snapshots.js";
import { countJobs } from "../backup/count-jobs.js";
import { applyPendingRestore, assertNoUnfinishedRestore, staging } from "../backup/restore.js";
import { mayHavePeers, prepareRejoin, startsAlone } from "../cluster/bootstrap.js";
import { hasData } from "../cluster/data-files.js";
import { MustReopen, NodeTooOld } from "../cluster/membership.js";
import { assertOwnCluster, watchOtherClusters } from "../cluster/other-clusters.js";
import { respondWhileStarting } from "../cluster/startup-responses.js";
import { startArtifactSweeps } from "../codeq/artifact-sweeps.js";
import { type GivenFlags, OptionError, resolveServerOptions, type ServerOptions } from "../config/options.js";
import { optionsOfShard, shardOfFailure, withShard } from "../config/shard-directories.js";
import { RewoundClock } from "../features/dev/rewound-clock.js";
import { startRegrouping } from "../features/error-groups/regroup.js";
import { watchMissingDependencies } from "../features/retention/missing-dependencies.js";
import { startReclaiming } from "../features/retention/reclaimer.js";
import { forecastDisk } from "../monitoring/disk-forecast.js";
import { findClusters, leaveAll, whenMustReopen, whenReady } from "../shards/memberships.js";
import { openShards } from "../shards/open.js";
import { compileCore } from "../shards/replica.js";
import { sumOver } from "../shards/shard.js";
import { type Closable, Closers } from "../util/closers.js";
import { killAtFailpoint } from "../util/failpoints.js";
import { whenAllIdle } from "../util/idle.js";
import { type Log, openLog } from "../util/log.js";
import { onUncaught } from "../util/uncaught.js";
import { announceReady, announceStart, urlOf } from "./announce.js";
import { descriptorsMax, fitConnections } from "./descriptors.js";
import { openHealthPort } from "./health-port.js";
import { listen } from "./listen.js";
import { assertSupportedNode } from "./node-version.js";
import { observe } from "./observers.js";
import { Restart } from "./restart.js";
import { startFailure } from "./start-failure.js";
import { type Wiring, wire } from "./wiring.js";

/** A server that runs in this process. */
export interface RunningServer {
  readonly address: AddressInfo;
  /**
   * Stops the server cleanly. The server rejects new calls, gives running calls a limited time to finish, and closes
   * its Raft log.
   */
  stop(): Promise<void>;
  /** Resolves with the cause if the server fails fatally. */
  readonly failed: Promise<unknown>;
  /**
   * Resolves when the server must restart with new data, because it has restored a backup or received a snapshot from
   * the leader. The value is the network port, which stays open. The caller must stop this server and pass that port to
   * `startServer`. New connections wait in the meantime.
   */
  readonly restart: Promise<Port>;
  /**
   * Resolves when all background work caused by completed requests has finished. That covers the Raft log, the search
   * index, bulk tasks, event streams, audit records and webhooks. It does not wait for work that is due later, such as
   * a webhook retry.
   */
  idle(): Promise<void>;
  /**
   * Resolves when at least `count` fetches are waiting for a job. If `count` is 0, it resolves when none is waiting.
   */
  whenFetchesWait(count: number): Promise<void>;
  /** Logs and counts an unexpected exception that has ended a connection. */
  connectionFailed(cause: unknown, where: string, peer?: string): void;
}

/** Options that `corvo dev` sets in addition to the server's flags. */
export interface RunOptions {
  /**
   * Called with the server's URL when the server first becomes ready, and not again after a restart. If `rewindMs` is
   * set, the server's clock starts in the past, and the callback receives that clock as `past` so that it can move it
   * forward.
   */
  ready?: (url: string, past?: Pick<RewoundClock, "isInPast" | "nowMs" | "moveTo" | "catchUp">) => void;
  /** Called after SIGTERM or SIGINT, before the server starts to reject requests. */
  stopping?: () => void;
  /** Freezes the server's clock for tests. Time then advances only through the `DevService.AdvanceClock` RPC. */
  virtualClock?: boolean;
  /** Makes workers replay a workflow after each of its steps. See `ServerOptions.forceReplay`. */
  forceReplay?: boolean;
  /** See `ServerOptions.isForDevelopment`. */
  isForDevelopment?: boolean;
  /**
   * Starts the clock for job timestamps this many milliseconds in the past, so that `corvo dev` can create jobs with a
   * history. The `ready` callback receives that clock, and must call its `catchUp` method to return to the present.
   * This option is ignored if the server has a virtual clock or several shards.
   */
  rewindMs?: number;
}

/** Implements `corvo server`, which runs until it receives a signal to stop. Resolves with the process's exit code. */
export async function runServer(
  given: GivenFlags,
  { ready, stopping, virtualClock, forceReplay, rewindMs, isForDevelopment }: RunOptions = {},
): Promise<number> {
  let options: ServerOptions;
  try {
    options = resolveServerOptions(given, process.env);
  } catch (cause) {
    if (!(cause instanceof OptionError)) throw cause;
    for (const line of cause.message.split("\n")) process.stderr.write(`error: ${line}\n`);
    process.stderr.write("hint:  run corvo server --help to see all flags\n");
    return 2;
  }
  if (virtualClock) options = withVirtualClock(options);
  options = { ...options, forceReplay, isForDevelopment };
  const past = rewindMs && !virtualClock && options.shards <= 1 ? new RewoundClock(options.clock, rewindMs) : undefined;
  if (past) options = { ...options, logClock: past };
  const log = openLog(options.logLevel, options.logFormat);
  options = fitConnections(options, descriptorsMax(), log);
  // The CLI normally exits when its standard output is closed. We remove that handler, because a server must keep
  // running.
  process.stdout.removeAllListeners("error").on("error", () => {});
  killAtFailpoint(process.env.CORVO_FAILPOINT);
  ExitGate.install();
  collectBuffersEarly();
  const signalled = nextSignal();
  const stop = new AbortController();
  void signalled.then(() => stop.abort());
  let server: RunningServer | undefined;
  onUncaught(log, (cause) => server?.connectionFailed(cause, "uncaught exception"));
  let port: Port | undefined;
  for (;;) {
    try {
      server = await startServer(options, log, port, stop.signal);
    } catch (cause) {
      if (stop.signal.aborted) return 0;
      log.error("corvo server could not start", { error: withShard((cause as Error).message, cause, options) });
      const { message, hint } = startFailure(cause as Error, options);
      process.stderr.write(`error: ${withShard(message, cause, options)}\nhint:  ${hint}\n`);
      return 1;
    }
    if (port === undefined) ready?.(urlOf(server.address, options), past);
    const why = await Promise.race([signalled, server.failed.then(() => "failed" as const), server.restart]);
    if (why === "failed") return 1;
    if (typeof why === "string") {
      log.info("received shutdown signal", { signal: why });
      stopping?.();
    }
    const cancelExit = typeof why === "string" ? exitIfStuck(options, log) : undefined;
    await server.stop();
    cancelExit?.();
    port = typeof why === "string" ? undefined : why;
    if (port !== undefined) continue;
    log.info("corvo server stopped");
    return 0;
  }
}

/**
 * How many milliseconds the server has to close its files during shutdown. This time is added to the shutdown timeout,
 * which covers waiting for running calls.
 */
const closeMsMax = 60_000;

/**
 * Exits the process if the shutdown hangs, because it would otherwise keep the data directory locked. Returns a
 * function that cancels the timer.
 */
function exitIfStuck({ clock, shutdownTimeoutMs }: ServerOptions, log: Log): () => void {
  return clock.after(shutdownTimeoutMs + closeMsMax, () => {
    log.error(
      "the server could not shut down cleanly and is exiting; it will recover at the next start, as it does after a crash",
    );
    process.exit(1);
  });
}

/**
 * Starts a server, and resolves when it accepts requests. After a restart, `given` is the port that the previous server
 * in this process left open. `signal` aborts the attempts to join a cluster. `damaged` is true if the previous attempt
 * to start found corrupt data, which this node can replace with a copy from other nodes.
 */
export async function startServer(
  options: ServerOptions,
  log: Log,
  given?: Port,
  signal = new AbortController().signal,
  damaged = false,
): Promise<RunningServer> {
  assertSupportedNode(process.versions.node);
  assertNodeInternals();
  announceStart(options, log);
  if (given === undefined) await assertAddressFree(options);
  // `closers` collects each resource as it is opened, and closes them in reverse order at shutdown or if the startup
  // fails.
  const closers = new Closers();
  const failure = new FatalFailure(log);
  const restart = new Restart();
  let port = given;
  try {
    // The data directory is locked before it is read, because another server may be restoring a backup into it.
    closers.add({ close: await lockDirectory(options.dataDir) });
    const health = options.healthBind && closers.add(await openHealthPort(options.healthBind, options, log));
    const core = compileCore();
    await checkAndActivate(options, log);
    const isMember = await mayHavePeers(options);
    if (isMember && options.inspect)
      throw new BackupError(
        "--inspect cannot open a cluster's node",
        "restore a backup into a new directory, and inspect that without cluster flags",
      );
    if (isMember) port ??= await openPort(options, log);
    const startup =
      port && isMember ? closers.add(respondWhileStarting(port, options, log, await startsAlone(options))) : undefined;
    if (health && startup) health.whyNotReady = () => startup.reason;
    if (port) await assertOwnCluster(options, port.address.port, countJobs, signal);
    const starting = options.backup && { options, backup: options.backup, log, signal };
    const checkTarget = starting && ((url: string) => checkBucketBeforeJoin(url, starting));
    const found =
      port && startup && (await findClusters(options, port.address.port, log, signal, startup, damaged, checkTarget));
    const cluster = port && found && { port: port.address.port, found };
    const bucketCheck = starting && (await checkBucketAtStart(starting));
    const { shards } = closers.add(
      await openShards({
        options,
        log,
        core,
        onFatal: failure.report,
        prepareDirectory: restoreCopiedSnapshots,
        cluster,
      }),
    );
    const memberships = shards.flatMap(({ membership }) => membership ?? []);
    const wiring = closers.add(await wire({ shards, options, log, restored: restart.request }));
    const services = wiring.ofShards.map((shard) => shard.services);
    await whenReady(memberships);
    await wiring.node.namespaces.catchUp();
    const backup = options.backup && closers.add(new ContinuousBackup(wiring.node, options.backup));
    if (bucketCheck) await backup?.start(bucketCheck, signal);
    const observers = closers.add(await observe(wiring));
    closers.add(startTimers(wiring));
    closers.add(await forecastDisk(wiring.node));
    const { reclaimer } = closers.add(startReclaiming(services));
    for (const deps of services) closers.add(watchMissingDependencies(deps));
    for (const { shard, clock } of services) closers.add(startRegrouping(shard, clock));
    closers.add(startArtifactSweeps(wiring.ofShards.map(({ codeq }) => codeq)));
    void startup?.close();
    const listening = closers.add(await listen(wiring, observers, restart, port));
    if (health) health.whyNotReady = listening.whyNotReady;
    const { address, connectionFailed } = listening;
    closers.add(watchOtherClusters(wiring.node, address.port));
    for (const { replica, cluster } of services) replica.pauses.isReachable = () => !cluster?.hasPeers || cluster.leads;
    for (const membership of memberships) membership.servesClients = true;
    void whenMustReopen(memberships).then(restart.request);
    announceReady(listening, wiring.node);
    const { requested } = restart;
    const stop = async (): Promise<void> => {
      await leaveAll(memberships, log);
      await closers.close();
    };
    const background = () => [
      ...shards.map(({ replica }) => replica),
      ...services.map(({ bulkRunner }) => bulkRunner),
      ...observers.background,
      reclaimer,
      ...(backup ? [backup] : []),
      ...shards.flatMap(({ compactor, repair }) => [compactor, repair]),
      ...shards.flatMap(({ view }) => view ?? []),
    ];
    const idle = (): Promise<void> => whenAllIdle(options.clock, background);
    const fetches = new ConditionWaits();
    for (const { replica } of shards) replica.waiters.onChange = () => fetches.check();
    const waiting = (): number => sumOver(shards, ({ replica }) => replica.waiters.size);
    const whenFetchesWait = (count: number): Promise<void> =>
      fetches.until(() => (count === 0 ? waiting() === 0 : waiting() >= count));
    return { address, failed: failure.happened, restart: requested, idle, whenFetchesWait, connectionFailed, stop };
  } catch (cause) {
    // An error from closing is ignored, so that it does not hide the original error.
    await closers.close().catch(() => {});
    if (cause instanceof MustReopen) return startServer(options, log, port, signal);
    if (port && (await prepareRejoin(cause, optionsOfShard(options, shardOfFailure(cause)), log)))
      return startServer(options, log, port, signal, true);
    await port?.close();
    throw cause;
  }
}

/**
 * Resolves when the process receives a shutdown signal. A second signal exits the process immediately, which loses no
 * acknowledged writes. A second signal within one second of the first is ignored, because under npm a single Ctrl-C is
 * delivered twice: by the terminal and by npm.
 */
function nextSignal(): Promise<NodeJS.Signals> {
  return new Promise((resolve) => {
    let firstMs: number | undefined;
    for (const signal of ["SIGTERM", "SIGINT", "SIGHUP"] as const) {
      process.on(signal, () => {
        firstMs ??= systemClock.monotonicMs();
        resolve(signal);
        if (systemClock.monotonicMs() - firstMs > 1000) process.exit(128 + constants.signals[signal]);
      });
    }
  });
}

/**
 * Throws if the data directory was written by an incompatible version of Corvo. Otherwise, if a restored backup is
 * waiting in the staging folder, swaps it in for the old data. Call this before reading any file in the data directory.
 */
async function checkAndActivate({ dataDir, levels, backup }: ServerOptions, log: Log): Promise<void> {
  for (const directory of [dataDir, join(dataDir, staging, "data")])
    await assertDirectoryVersion(directory, levels?.max ?? engineLevel);
  if (!backup?.restoresIfEmpty) await assertNoUnfinishedRestore(dataDir);
  if (existsSync(join(dataDir, staging, "ready")) || hasData(dataDir))
    await applyPendingRestore(dataDir, log, () => failpoint("restore-step"));
}

/**
 * Checks that the server's address is free, so that the start can fail before it creates any file. Another process may
 * still take the address afterwards, in which case the start fails later with the same error.
 */
function assertAddressFree({ host, port }: Pick<ServerOptions, "host" | "port">): Promise<void> {
  if (port === 0) return Promise.resolve();
  return new Promise((resolve, reject) => {
    const probe = createServer();
    probe.once("error", reject);
    probe.listen({ port, host: host === "" ? undefined : host }, () => probe.close(() => resolve()));
  });
}

const messageOf = (cause: unknown): string =>
  cause instanceof OtherVersion || cause instanceof NodeTooOld
    ? "this version of Corvo is too old for the cluster or the data directory; start a newer version"
    : "exiting because of a storage or replication failure";

/** Handles a fatal failure of storage, Raft or the engine. The process exits without responding to any pending call. */
class FatalFailure {
  private resolve: (cause: unknown) => void = () => {};
  readonly happened = new Promise<unknown>((resolve) => {
    this.resolve = resolve;
  });

  private isReported = false;

  constructor(private readonly log: Log) {}

  /**
   * Logs the failure and ends the process. Only the first failure is logged, because later ones are its consequences.
   */
  readonly report = (cause: unknown, message = messageOf(cause)): void => {
    if (this.isReported) return;
    this.isReported = true;
    this.log.error(message, { error: cause as Error });
    this.resolve(cause);
    process.exitCode = 1;
    setImmediate(() => process.exit(1));
  };
}

/** Starts two periodic tasks: recording when each API key was last used, and warning operators about problems. */
function startTimers({ conditions, ofShards }: Wiring): Closable {
  const services = ofShards.map((shard) => shard.services);
  const [{ options, clock, guard, shard: first }] = services;
  const watching = conditions.watch(services);
  const stop = repeat(clock, options.keyUseIntervalMs, () => noteUsedKeys(guard.directory, first.relay));
  return {
    close() {
      stop();
      return watching.close();
    },
  };
}

/**
 * Returns a copy of the options with a frozen clock, for tests. Time then advances only through the
 * `DevService.AdvanceClock` RPC.
 */
export function withVirtualClock(options: ServerOptions): ServerOptions & { virtualClock: VirtualClock } {
  return { ...options, virtualClock: new VirtualClock(options.clock) };
}
