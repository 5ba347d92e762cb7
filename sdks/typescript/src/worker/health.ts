// Serves a worker's liveness, readiness and metrics over HTTP, for Kubernetes and Prometheus.
import type { Server, ServerResponse } from "node:http";

const names = [
  "turns",
  "answeredAtMs",
  "running",
  "slots",
  "stuck",
  "started",
  "acked",
  "failed",
  "released",
  "suspended",
  "cancelled",
  "lease_lost",
  "ack_refused",
] as const;
const firstEvent = names.indexOf("started");
export type CounterName = (typeof names)[number];

/**
 * A worker's counters. They are in shared memory, so that the heartbeat thread can serve health checks while a handler
 * blocks the event loop. `turns` increases while the loop runs, and `answeredAtMs` is the `Date.now()` of the last
 * response.
 */
export class WorkerCounters {
  private readonly cells: Float64Array;

  constructor(readonly memory = new SharedArrayBuffer(names.length * 8)) {
    this.cells = new Float64Array(memory);
  }
  get(name: CounterName): number {
    return this.cells[names.indexOf(name)];
  }
  set(name: CounterName, value: number): void {
    this.cells[names.indexOf(name)] = value;
  }
  /** Counts an event, if it is one of those that are counted. */
  count(name: string): void {
    const at = names.indexOf(name as CounterName, firstEvent);
    if (at >= 0) this.cells[at]++;
  }
}

export interface HealthAddress {
  host: string | undefined;
  port: number;
}

/** Parses a port, which means all interfaces, or an address such as `127.0.0.1:9090` or `[::1]:9090`. */
export function healthAddress(given: string | number): HealthAddress {
  const [, host, port] = /^(?:(.*):)?(\d+)$/.exec(String(given)) ?? [];
  if (port === undefined || Number(port) > 65_535)
    throw new RangeError(`Invalid health address "${given}": use a port, or an address such as 127.0.0.1:9090.`);
  return { host: host?.replace(/^\[(.*)\]$/, "$1") || undefined, port: Number(port) };
}

/** A worker is ready if a server has answered within this time. */
const readyMs = 60_000;

/**
 * Serves `/livez`, `/readyz` and `/metrics`. `/livez` fails if the event loop has been blocked (`silentMs`) for ten
 * lease durations, or if as many handlers are stuck as the worker has slots. It ignores server outages, because a
 * restart would not help.
 */
export async function serveHealth(
  address: HealthAddress,
  counters: WorkerCounters,
  leaseMs: number,
  silentMs: () => number,
): Promise<Server> {
  const { createServer } = await import("node:http"); // most workers serve nothing
  const server = createServer((request, response) => {
    const [path] = (request.url ?? "").split("?");
    if (path === "/livez") {
      const stuck = counters.get("stuck");
      if (stuck >= counters.get("slots")) return say(response, false, `${stuck} handlers are stuck`);
      return say(response, silentMs() < 10 * leaseMs, "the event loop is blocked");
    }
    if (path === "/readyz")
      return say(
        response,
        Date.now() - counters.get("answeredAtMs") < readyMs,
        "the server has not responded within the last minute",
      );
    if (path !== "/metrics") return say(response, false, "not found", 404);
    response.setHeader("Content-Type", "text/plain; version=0.0.4");
    response.end(metrics(counters, silentMs()));
  });
  await new Promise<void>((resolve, reject) => {
    server.once("error", reject);
    server.listen(address.port, address.host, resolve);
  });
  return server;
}

function say(response: ServerResponse, fine: boolean, otherwise: string, status = 503): void {
  response.statusCode = fine ? 200 : status;
  response.setHeader("Content-Type", "text/plain");
  response.end(fine ? "ok\n" : `${otherwise}\n`);
}

function metrics(counters: WorkerCounters, silentMs: number): string {
  const counted = names.slice(firstEvent);
  return [
    "# HELP corvo_worker_running The number of handlers that are running.",
    "# TYPE corvo_worker_running gauge",
    `corvo_worker_running ${counters.get("running")}`,
    "# HELP corvo_worker_slots The maximum number of handlers that can run at the same time.",
    "# TYPE corvo_worker_slots gauge",
    `corvo_worker_slots ${counters.get("slots")}`,
    "# HELP corvo_worker_stuck The number of handlers that are still running long after they were cancelled.",
    "# TYPE corvo_worker_stuck gauge",
    `corvo_worker_stuck ${counters.get("stuck")}`,
    "# HELP corvo_worker_events_total The number of job events, by type.",
    "# TYPE corvo_worker_events_total counter",
    ...counted.map((event) => `corvo_worker_events_total{event="${event}"} ${counters.get(event)}`),
    "# HELP corvo_worker_event_loop_silent_seconds How long the event loop has been blocked.",
    "# TYPE corvo_worker_event_loop_silent_seconds gauge",
    `corvo_worker_event_loop_silent_seconds ${silentMs / 1000}`,
    "",
  ].join("\n");
}
