// The thread that sends the heartbeats of a process, so that a handler that blocks the event loop keeps its lease. Each worker has its own port.
import { once } from "node:events";
import { writeSync } from "node:fs";
import type { Server } from "node:http";
import { type MessagePort, parentPort } from "node:worker_threads";
import { createClient } from "@connectrpc/connect";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { defaultBackoff, repeat } from "../core/retry.js";
import { type HeartbeatResult, heartbeatResult, type WorkerFacts } from "../jobs/heartbeat-result.js";
import { type Connecting, openTransport } from "../transport/node-transport.js";
import { type HealthAddress, serveHealth, WorkerCounters } from "./health.js";
import { heartbeats, type Lease } from "./heartbeats.js";
import { LoopWatch } from "./loop-watch.js";

/** The settings that a worker sends to the thread when it starts. */
export interface ThreadSettings {
  /** Undefined if the thread only serves health checks. */
  readonly connecting: (Omit<Connecting, "bearerToken"> & { readonly bearerToken: string | undefined }) | undefined;
  /** If true, calls wait for the first `bearerToken` that is sent. */
  readonly awaitsToken: boolean;
  readonly facts: WorkerFacts | undefined;
  readonly leaseMs: number;
  readonly memory: SharedArrayBuffer;
  readonly health: HealthAddress | undefined;
}

/** A message from the worker's event loop. A job is in both lists if it was dropped and then leased again. */
export interface ToThread {
  readonly hold?: { readonly ids: readonly string[]; readonly fences: readonly number[] };
  readonly drop?: readonly string[];
  readonly bearerToken?: string;
  readonly facts?: WorkerFacts;
  /** The worker has stopped. The thread closes the port once its health server is closed. */
  readonly end?: true;
}

/** A message to the worker. `sinceMs` is a value of `Date.now()`. */
export type FromThread =
  | { readonly type: "ready" }
  | { readonly type: "refused"; readonly message: string }
  | { readonly type: "answer"; readonly answer: HeartbeatResult; readonly leases: readonly Lease[] }
  | { readonly type: "failed"; readonly message: string; readonly code: string; readonly reason: string }
  | { readonly type: "blocked"; readonly ids: readonly string[]; readonly sinceMs: number };

/** If the event loop is blocked for this many lease durations, its leases are left to expire. */
const leasesMax = 10;
/**
 * The time limit for one try. A frozen server still accepts connections, and pings might notice it only after the lease
 * has expired.
 */
const tryMs = 10_000;

parentPort?.on("message", ({ port, order }: { port: MessagePort; order: ThreadSettings }) => void serve(port, order));

async function serve(port: MessagePort, order: ThreadSettings) {
  const { connecting, awaitsToken, leaseMs, memory, health } = order;
  let { facts } = order;
  const leases = new Map<string, number>();
  const counters = new WorkerCounters(memory);
  const over = new AbortController();
  const tell = (message: FromThread): void => port.postMessage(message);
  let hasToken = (_token: string): void => {};
  let token: string | undefined | Promise<string> = awaitsToken
    ? new Promise<string>((resolve) => (hasToken = resolve))
    : connecting?.bearerToken;
  const watch = new LoopWatch(counters, (sinceMs) => {
    if (leases.size > 0) tell({ type: "blocked", ids: [...leases.keys()].slice(0, 100), sinceMs });
  });
  port.on("message", ({ hold, drop, bearerToken, end, facts: newFacts }: ToThread) => {
    if (end) return void close();
    facts = newFacts ?? facts;
    for (const id of drop ?? []) leases.delete(id);
    hold?.ids.forEach((id, i) => void leases.set(id, hold.fences[i]));
    if (bearerToken !== undefined) {
      hasToken(bearerToken);
      token = bearerToken;
    }
  });
  let server: Server | undefined;
  const close = async (): Promise<void> => {
    over.abort();
    watch.end();
    if (server?.listening) {
      server.close();
      server.closeAllConnections();
      await once(server, "close");
    }
    port.close();
  };
  port.on("close", close);
  try {
    server = health && (await serveHealth(health, counters, leaseMs, () => watch.silentMs));
  } catch (cause) {
    return tell({ type: "refused", message: (cause as Error).message });
  }
  if (over.signal.aborted) return close();
  tell({ type: "ready" });
  if (!connecting) return;

  const bearerToken = token && (async () => (await token) ?? "");
  const { routes, close: disconnect } = openTransport({ ...connecting, bearerToken }, { impatient: true });
  const rpc = createClient(WorkerService, routes.transport);
  let toldGivenUp = false;
  const intervalMs = leaseMs / 3;
  const leaseDuration = Math.ceil(leaseMs / 1000);
  await heartbeats({
    named: facts !== undefined,
    intervalMs,
    signal: over.signal,
    leases: () => {
      const stuck = watch.silentMs > leasesMax * leaseMs;
      // Write to stderr directly, because the blocked event loop cannot report this.
      if (stuck && !toldGivenUp && leases.size > 0)
        writeSync(
          2,
          `corvo: The event loop has been blocked for ${leasesMax} lease durations, so the leases of these jobs are no longer renewed: ${[...leases.keys()].slice(0, 10).join(", ")}\n`,
        );
      toldGivenUp = stuck;
      return stuck ? undefined : [...leases].map(([id, fence]) => ({ id, fence }));
    },
    send: async (some) => {
      const jobs = Object.fromEntries(some.map(({ id, fence }) => [id, { fence: BigInt(fence), leaseDuration }]));
      const policy = {
        timeoutMs: intervalMs,
        tries: 10,
        backoff: defaultBackoff,
        signal: undefined,
        closed: over.signal,
      };
      const beat = ({ timeoutMs }: { timeoutMs: number }) =>
        rpc.heartbeat({ jobs, worker: facts }, { timeoutMs: Math.min(timeoutMs, tryMs) });
      return heartbeatResult(await repeat(beat, policy));
    },
    answered: (answer, leases) => {
      counters.set("answeredAtMs", Date.now());
      tell({ type: "answer", answer, leases });
    },
    failed: ({ message, code, reason }) => tell({ type: "failed", message, code, reason }),
  });
  disconnect();
}
