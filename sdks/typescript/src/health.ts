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
  "cancelled",
  "lease_lost",
  "ack_refused",
] as const;
const firstEvent = names.indexOf("started");
export type Vital = (typeof names)[number];

/**
 * Numbers about a worker, in memory that its threads share: probes are answered while a handler blocks the event loop. `turns` rises as long as the
 * loop runs; `answeredAtMs`: when a server last answered, by `Date.now()`.
 */
export class Vitals {
  private readonly cells: Float64Array;

  constructor(readonly memory = new SharedArrayBuffer(names.length * 8)) {
    this.cells = new Float64Array(memory);
  }
  get(name: Vital): number {
    return this.cells[names.indexOf(name)];
  }
  set(name: Vital, value: number): void {
    this.cells[names.indexOf(name)] = value;
  }
  /** Counts an event, if it is one of those that are counted. */
  count(name: string): void {
    const at = names.indexOf(name as Vital, firstEvent);
    if (at >= 0) this.cells[at]++;
  }
}

export interface HealthAddress {
  host: string | undefined;
  port: number;
}

/** `9090`: on all interfaces. `127.0.0.1:9090`, `[::1]:9090`: on one. */
export function healthAddress(given: string | number): HealthAddress {
  const [, host, port] = /^(?:(.*):)?(\d+)$/.exec(String(given)) ?? [];
  if (port === undefined || Number(port) > 65_535)
    throw new RangeError(`health must be a port or an address like 127.0.0.1:9090, not ${given}`);
  return { host: host?.replace(/^\[(.*)\]$/, "$1") || undefined, port: Number(port) };
}

/** A worker is ready if a server has answered within this time. */
const readyMs = 60_000;

/**
 * Serves `/livez`, `/readyz` and `/metrics`. The worker is alive unless its event loop has been silent for ten leases, or as many handlers
 * are stuck as it has slots. A server that is away is no
 * reason to restart a worker. `silentMs`: how long the loop has been silent.
 */
export async function serveHealth(
  address: HealthAddress,
  vitals: Vitals,
  leaseMs: number,
  silentMs: () => number,
): Promise<Server> {
  const { createServer } = await import("node:http"); // most workers serve nothing
  const server = createServer((request, response) => {
    const [path] = (request.url ?? "").split("?");
    if (path === "/livez") {
      const stuck = vitals.get("stuck");
      if (stuck >= vitals.get("slots")) return say(response, false, `${stuck} handlers are stuck`);
      return say(response, silentMs() < 10 * leaseMs, "the event loop is blocked");
    }
    if (path === "/readyz")
      return say(response, Date.now() - vitals.get("answeredAtMs") < readyMs, "no server has answered for a minute");
    if (path !== "/metrics") return say(response, false, "not found", 404);
    response.setHeader("Content-Type", "text/plain; version=0.0.4");
    response.end(metrics(vitals, silentMs()));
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

function metrics(vitals: Vitals, silentMs: number): string {
  const counted = names.slice(firstEvent);
  return [
    "# HELP corvo_worker_running Handlers that run now.",
    "# TYPE corvo_worker_running gauge",
    `corvo_worker_running ${vitals.get("running")}`,
    "# HELP corvo_worker_slots Handlers that may run at a time.",
    "# TYPE corvo_worker_slots gauge",
    `corvo_worker_slots ${vitals.get("slots")}`,
    "# HELP corvo_worker_stuck Handlers that have lost their slot and still have not returned.",
    "# TYPE corvo_worker_stuck gauge",
    `corvo_worker_stuck ${vitals.get("stuck")}`,
    "# HELP corvo_worker_events_total Jobs by what happened to them.",
    "# TYPE corvo_worker_events_total counter",
    ...counted.map((event) => `corvo_worker_events_total{event="${event}"} ${vitals.get(event)}`),
    "# HELP corvo_worker_event_loop_silent_seconds How long the event loop has been blocked.",
    "# TYPE corvo_worker_event_loop_silent_seconds gauge",
    `corvo_worker_event_loop_silent_seconds ${silentMs / 1000}`,
    "",
  ].join("\n");
}
