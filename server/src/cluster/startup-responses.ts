// Responds on the HTTP port while a node is still joining its cluster or copying its data, which can take a long time.
// The responses tell process supervisors not to restart the node, and tell clients to use another node.

import {
  Listener,
  type NodeHandler,
  type NodeRequest,
  type NodeResponse,
  type Placement,
  type Port,
  rejected,
  respondWithError,
} from "@corvo/transport";
import type { ServerOptions } from "../config/options.js";
import type { Closable } from "../util/closers.js";
import { beginEventStream, isOutputEventSource } from "../util/event-source.js";
import type { Log } from "../util/log.js";
import { conditionGauge, nameOf } from "./condition-names.js";
import type { Fault } from "./damage.js";
import { identityPath, identityResponse } from "./identity.js";

const retryAfterMs = 1000;
/**
 * When the server's main listener takes over the port, the temporary startup listener gets this long to finish its
 * remaining responses.
 */
const graceMs = 1000;
const metricsPaths = ["/metrics", "/api/v1/metrics"];
/** Matches the path of an RPC method, such as `/package.Service/Method`. */
const rpcPath = /^\/\w+(\.\w+)+\/\w+$/;

/** The state that a starting node reports to probes and clients. Each step of the startup updates it. */
export interface StartState {
  /** What the node is doing now, as a clause such as "the node is starting". */
  reason: string;
  /**
   * Why the node cannot open its data. It then serves this one condition as its metrics, without authentication,
   * because it cannot check credentials yet.
   */
  fault?: Fault;
  /**
   * Whether the node has no peers. If so, clients have no other node to use, and `/healthz` fails during startup so
   * that they wait until this node is ready.
   */
  isAlone: boolean;
  /** Whether the node has no data, and is waiting for other empty nodes to create a cluster with. */
  isWaiting?: boolean;
}

/** The listener that responds to requests until the node has finished starting. */
export interface StartupResponder extends StartState, Closable {
  /** Releases the port. New connections then wait until the next listener takes it over. */
  close(): Promise<void>;
}

/**
 * Starts responding to HTTP requests on `port` while the node is starting. `/livez` succeeds, and `/healthz` succeeds
 * only if the node has peers. All other requests fail with 503 and a message that says what the node is doing.
 */
export function respondWhileStarting(port: Port, options: ServerOptions, log: Log, isAlone: boolean): StartupResponder {
  const probes: Record<string, (target: string) => [status: number, body: object]> = {
    "/livez": () => [200, { status: "ok" }],
    "/healthz"() {
      const { isAlone, reason, fault } = startup;
      const advice = fault && { remedy: fault.remedy, runbook: fault.runbook };
      return [isAlone ? 503 : 200, { status: "starting", leader: false, reason, ...advice }];
    },
    "/readyz": () => [503, { error: startup.reason, code: "UNHEALTHY" }],
    [identityPath]: (target) =>
      startup.isWaiting
        ? [200, identityResponse(target, { name: options.nodeId }, options.cluster.keys)]
        : [503, { error: startup.reason, code: "UNAVAILABLE" }],
  };
  const probe: NodeHandler = (req, res) => {
    closeAfter(req, res);
    if (metricsPaths.includes(pathOf(req))) {
      res.setHeader("content-type", "text/plain; version=0.0.4; charset=utf-8");
      const { name, help } = conditionGauge;
      const series = startup.fault && `${name}{kind="${nameOf(startup.fault.kind)}",subject="${options.nodeId}"} 1\n`;
      res.end(`# HELP ${name} ${help}\n# TYPE ${name} gauge\n${series ?? ""}`);
      return;
    }
    const [status, body] = probes[pathOf(req)](req.url ?? "");
    res.statusCode = status;
    res.setHeader("content-type", "application/json");
    res.end(JSON.stringify(body));
  };
  const refuse: NodeHandler = (req, res) => {
    const error = rejected("UNAVAILABLE", `${startup.reason}; try again, or use another node`, {
      retryAfterMs,
    });
    closeAfter(req, res);
    if (isOutputEventSource(req)) {
      // A browser's `EventSource` does not reconnect after an HTTP error, so it gets an empty event stream instead.
      // Pages from other origins must be able to read that stream too. Allowing every origin is safe, because the
      // stream has no data.
      res.setHeader("access-control-allow-origin", "*");
      beginEventStream(res).end();
    } else respondWithError(req, res, rpcPath.test(pathOf(req)), error);
  };
  const placement: Placement = {
    active: true,
    isHere: ({ path }) => Object.hasOwn(probes, path) || (startup.fault !== undefined && metricsPaths.includes(path)),
    decide: async () => false,
    forward: refuse,
  };
  const listener = new Listener({
    routes: [],
    http: probe,
    probePaths: new Set(Object.keys(probes)),
    placement,
    limits: { connectionsMax: options.connectionsMax },
    clock: options.clock,
    corsOrigins: options.corsOrigins,
    onError: (cause, where) => log.error("internal error", { where, error: cause as Error }),
  });
  listener.attach(port);
  const startup: StartupResponder = {
    reason: "the node is starting",
    isAlone,
    close() {
      listener.release();
      return listener.close({ graceMs });
    },
  };
  return startup;
}

const pathOf = ({ url = "" }: NodeRequest): string => url.split("?", 1)[0];

/**
 * Closes an HTTP/1.1 connection after the response, so that the client's next request reaches another node, or this
 * node's main listener once the startup has finished.
 */
function closeAfter(req: NodeRequest, res: NodeResponse): void {
  if (req.httpVersionMajor === 1) res.setHeader("connection", "close");
}
