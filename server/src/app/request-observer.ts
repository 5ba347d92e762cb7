// Reports the requests of all protocols to the metrics and to the request log.
import {
  type Authenticate,
  methodPath,
  type Observer,
  type OnError,
  type RestHandler,
  type Route,
  RpcError,
} from "@corvo/transport";
import type { Metrics } from "../monitoring/metrics/metrics.js";
import { logRequest } from "../monitoring/request-log.js";
import type { RpcDeps } from "../rpc/deps.js";

/** The HTTP method and path with which a route is labelled in the metrics. */
interface RouteLabel {
  verb: string;
  path: string;
}

const unknownLabel: RouteLabel = { verb: "POST", path: "unknown" };

/** Provides the callbacks through which the transport reports finished requests, errors and misbehaving clients. */
export class RequestObserver {
  private readonly rpcLabels = new Map<Route, RouteLabel>();
  private readonly restLabels = new Map<Route, RouteLabel>();
  readonly observer: Observer;

  constructor(
    private readonly metrics: Metrics,
    private readonly deps: RpcDeps,
  ) {
    const { log, options } = deps;
    this.observer = {
      failed: this.connectionFailed,
      call: (route, protocol, _code, status, ms) => {
        const { verb, path } = (protocol === "rest" ? this.restLabels : this.rpcLabels).get(route) ?? unknownLabel;
        metrics.requestEnded(verb, path, status, ms);
      },
      unknownInput: (method, route) => metrics.unknownInput.inc({ method, route }),
      abuse: (why, peer) => {
        metrics.abused(why);
        if (why === "connections")
          return log.warn("closed a connection because the server or the client has reached the connection limit", {
            peer,
            max_connections: options.connectionsMax,
            hint: "one address may use half of the free connections; raise --max-connections and the open file limit (ulimit -n)",
          });
        log.warn("closed a connection because the client exceeded a protocol limit", { why, peer });
      },
      ...(options.logLevel === "debug" && { request: logRequest(log) }),
    };
  }

  /** Registers the names under which routes appear in the metrics. */
  nameRoutes(routes: readonly Route[], rest: RestHandler["table"]): void {
    for (const route of routes) this.rpcLabels.set(route, { verb: "POST", path: methodPath(route.method) });
    for (const { route, binding } of rest.endpoints)
      this.restLabels.set(route, { verb: binding.verb, path: binding.template });
  }

  readonly connectionFailed = (cause: unknown, where: string, peer = ""): void => {
    this.metrics.connectionFailed();
    this.deps.log.error("connection closed after an internal error", { where, peer, error: cause as Error });
  };

  readonly onError: OnError = (cause, where, requestId) =>
    this.deps.log.error("internal error", {
      where,
      ...(requestId && { request_id: requestId }),
      error: cause as Error,
    });

  readonly authenticate: Authenticate = (header, path, peer, call) => {
    const who = this.deps.guard.authenticate(header, path, peer, call);
    const note = (settled: unknown): unknown => {
      if (settled instanceof RpcError && settled.reason === "RATE_LIMITED")
        this.metrics.throttled(call.rest?.verb ?? "POST", path);
      return settled;
    };
    return who instanceof Promise ? who.then(note) : note(who);
  };
}
