// Starts serving the API. This file combines the RPC routes, the REST handler, the other HTTP routes and request
// forwarding into one HTTP listener. It also closes these parts in the right order at shutdown.

import type { AddressInfo } from "node:net";
import type { DescMethod } from "@bufbuild/protobuf";
import { AdminService } from "@corvo/gen/corvo/v1/admin_pb.js";
import { repeat } from "@corvo/protocol";
import {
  type Authenticate,
  accessOf,
  Budget,
  type BufferedHandler,
  createHealth,
  createRestHandler,
  Listener,
  type ListenerOptions,
  methodPath,
  type NodeHandler,
  OpenLimit,
  type Port,
  type RestHandler,
  type Route,
  reflectionRoutes,
  restExtensions,
  transportLimits,
} from "@corvo/transport";
import { adminHttp } from "../api/http/admin.js";
import { Dashboard } from "../api/http/dashboard.js";
import { documents, httpHandler } from "../api/http/handler.js";
import { openPort } from "../api/open-port.js";
import type { Guard } from "../auth/guard.js";
import { browserTokens } from "../auth/job-tokens.js";
import { denied } from "../auth/permissions.js";
import type { Principal } from "../auth/principal.js";
import { describePeer } from "../auth/protected-mode.js";
import { openStreamPorts, streamPortPaths } from "../codeq/streams/ports.js";
import { Forwarding } from "../forwarding/forward.js";
import { ForwardRules } from "../forwarding/forward-rules.js";
import { ShardPlacement } from "../forwarding/placement.js";
import { whyNotReady } from "../monitoring/health.js";
import type { RpcDeps } from "../rpc/deps.js";
import type { NodeDeps } from "../shards/deps.js";
import { needsShard } from "../shards/methods.js";
import { actions } from "../sqs/actions/index.js";
import { SqsEndpoint } from "../sqs/endpoint.js";
import { refuseQueryProtocol } from "../sqs/query-protocol.js";
import type { Closable } from "../util/closers.js";
import { detach } from "../util/uncaught.js";
import type { Observers } from "./observers.js";
import { RequestObserver } from "./request-observer.js";
import type { Restart } from "./restart.js";
import { publicRoutes } from "./routes.js";
import type { Wiring } from "./wiring.js";

/**
 * Some clients send a list of jobs to the REST route that enqueues a single job. The server handles such a request as
 * if it had been sent to the batch route.
 */
const enqueueLists = [{ template: "/api/v1/enqueue", listField: "jobs", by: "/api/v1/enqueue/batch" }];
/** Request fields that existing clients send, and that the REST API accepts even though they have no effect. */
const redundantFields = [
  // A heartbeat does not need `worker_id`, because each job's lease already records which worker holds it.
  { template: "/api/v1/heartbeat", field: "worker_id" },
  // Corvo 0.3 clients update the single sign-on settings by sending back everything that they read, including the
  // read-only `updated_at`.
  { template: "/api/v1/settings/sso", field: "updated_at" },
];
const expiryIntervalMs = 1000;

/** A server that is accepting requests on its ports. */
export interface Listening extends Closable {
  readonly address: AddressInfo;
  /**
   * The addresses of the extra ports that serve the codeQ-compatible streaming API. Each key is the port's field name
   * in the "server ready" log line.
   */
  readonly streamAddresses: ReadonlyMap<string, AddressInfo>;
  /** Returns why `/readyz` fails, or undefined if the node is ready. */
  whyNotReady(): string | undefined;
  /** Logs and counts an unexpected exception that has ended a connection. */
  connectionFailed(cause: unknown, where: string, peer?: string): void;
}

/** The listener options that are the same for RPC, REST and plain HTTP requests. */
type Shared = Required<Pick<ListenerOptions, "limits" | "clock" | "authenticate" | "observe" | "onError" | "budget">>;

/**
 * Starts serving the API for all shards. If `port` is given, the server uses that already open port, which was opened
 * earlier during startup or kept open across a restart. Otherwise, it opens a new port.
 */
export async function listen(
  wiring: Wiring,
  observers: Observers,
  restart: Restart,
  port: Port | undefined,
): Promise<Listening> {
  const { node, ofShards } = wiring;
  const [
    {
      rpc,
      services: { clientNames },
      codeq,
    },
  ] = ofShards;
  const { guard, options } = rpc;
  const published = guard.wrap(publicRoutes(wiring, observers.traces, () => listener));
  const services = [...new Set(published.map((route) => route.method.parent))];
  const anonymous = new OpenLimit("open unauthenticated streams", transportLimits.anonymousStreamsMax, clientNames);
  const health = createHealth(
    services.map((service) => service.typeName),
    anonymous,
  );
  const probePaths = new Set([
    "/healthz",
    "/livez",
    "/readyz",
    ...health.routes.map(({ method }) => methodPath(method)),
  ]);
  const healthServices = new Set(health.routes.map((route) => route.method.parent));
  const routes = [...published, ...health.routes, ...reflectionRoutes([...services, ...healthServices], anonymous)];

  const requests = new RequestObserver(observers.metrics, rpc);
  const shared: Shared = {
    limits: { connectionsMax: options.connectionsMax },
    clock: node.clock,
    authenticate: placingNamespaces(node, published, codeq.codeq.before(requests.authenticate)),
    observe: requests.observer,
    onError: requests.onError,
    budget: new Budget(transportLimits.bufferedBytesMax, clientNames),
  };
  const rest = restHandler(wiring, published, shared);
  requests.nameRoutes(routes, rest.table);
  let isStopping = false;
  const readiness = () => (isStopping ? "the server is stopping" : whyNotReady(wiring.conditions));
  const rules = new ForwardRules(published, rest.table, options.shards);
  const { placement, forwardings } = placementOf(wiring, rules, shared, observers);
  const sqs = new SqsEndpoint({
    ...shared,
    limits: transportLimits,
    actions,
    shards: ofShards.map((shard) => shard.sqs),
    namespaces: node.namespaces,
    rules,
    metrics: observers.metrics,
  });
  const others = otherRequests(wiring, observers, rest, shared, readiness);
  const wholeRest = counted(rest.whole, observers);
  const serving: ListenerOptions = {
    ...shared,
    probePaths,
    routes,
    // Authentication never turns off again while a listener runs, so later connections need no description.
    describePeer: (socket) => (guard.directory.open && !options.insecureOpen ? describePeer(socket) : undefined),
    http: (req, res) => void (sqs.serve(req, res) || refuseQueryProtocol(req, res) || others(req, res)),
    whole: (req, res) => wholeRest(req, res) || sqs.serve(req, res),
    compression: options.compression,
    strict: options.strictRequests,
    corsOrigins: options.corsOrigins,
    browserTokens,
    placement,
  };
  const main = port ?? (await openPort(options, node.log));
  const streamPorts = await openStreamPorts(codeq, main).catch(async (cause) => {
    if (port === undefined) await main.close();
    throw cause;
  });
  node.reports.certificateExpiresMs = () => main.certificateExpiresMs ?? 0;
  const listener: Listener = new Listener(serving);
  placement?.accept(listener);
  const address = listener.attach(main);
  const streamAddresses = new Map<string, AddressInfo>();
  for (const [name, other] of streamPorts)
    streamAddresses.set(name, listener.attachOther(other, streamPortPaths(probePaths)));
  restart.release = () => listener.release();
  const stopExpiry = endForbiddenCalls(rpc, [listener, rest]);
  health.set(true);
  return {
    address,
    streamAddresses,
    whyNotReady: readiness,
    connectionFailed: requests.connectionFailed,
    async close() {
      isStopping = true;
      health.set(false);
      stopExpiry();
      // End all long polls and event streams first. They would otherwise stay open and delay the shutdown of the
      // listener.
      wiring.outputStreams.close();
      for (const one of forwardings) one.endWaits();
      for (const { native, services } of ofShards) {
        services.jobWaits.close();
        native.replica.endLongPolls();
        native.leaseWatches.close();
        native.events.close();
      }
      const graceMs = node.membership?.inAllShards.some((one) => one.recovery.hasStopped)
        ? 0
        : options.shutdownTimeoutMs;
      await listener.close({ graceMs });
    },
  };
}

/** Wraps authentication so that, with several shards, a call waits until its namespace has been assigned to a shard. */
function placingNamespaces(
  { shards, namespaces }: NodeDeps,
  routes: readonly Route[],
  usual: Authenticate,
): Authenticate {
  if (shards.length === 1) return usual;
  const paths = new Set(routes.flatMap(({ method }) => (needsShard(method) ? methodPath(method) : [])));
  return (header, path, peer, call) => {
    const who = usual(header, path, peer, call);
    return paths.has(path) ? namespaces.withShard(who) : who;
  };
}

/**
 * Creates the object that decides whether this node serves a request itself or forwards it to the leader. It is
 * undefined on a standalone server.
 */
function placementOf(wiring: Wiring, rules: ForwardRules, shared: Shared, { metrics }: Observers) {
  const [{ codeq: first }] = wiring.ofShards;
  const clusters = wiring.ofShards.flatMap(({ rpc }) => rpc.cluster ?? []);
  const forwardings = clusters.map(
    (cluster) =>
      new Forwarding(cluster, rules, {
        ...shared,
        authenticate: first.codeq.before(first.guard.authenticate) as Guard["authenticate"],
        claimedBy: first.guard.claimedBy,
        count: (outcome) => metrics.forwarded.inc({ outcome }),
      }),
  );
  const placement =
    forwardings.length > 1 ? new ShardPlacement(first, rules, clusters, forwardings) : forwardings.at(0);
  return { placement, forwardings };
}

function restHandler(wiring: Wiring, routes: readonly Route[], shared: Shared): RestHandler {
  const { options, namespaces, shards } = wiring.node;
  return createRestHandler({
    ...shared,
    routes,
    lists: enqueueLists,
    redundant: redundantFields,
    strict: options.strictRequests,
    valueBytesMax: valueBytesMax(options.payloadBytesMax),
    payloadBytesMax: options.payloadBytesMax,
    seen: (principal) => shards[namespaces.shardOfCaller(principal)].replica.engine.appliedIndex,
  });
}

/**
 * Returns the maximum size, in bytes, of one JSON value in a REST request. The limit is larger than the payload limit,
 * because a value can be a whole job, with a payload and other fields. If payloads are unlimited, the maximum message
 * size applies.
 */
function valueBytesMax(payloadBytesMax: number): number {
  return payloadBytesMax === 0 ? transportLimits.messageBytesMax : Math.max(1024 * 1024, 4 * payloadBytesMax);
}

/**
 * Returns the handler for all requests that are not RPCs: administration, probes, documentation, the dashboard and
 * REST.
 */
function otherRequests(
  wiring: Wiring,
  { metrics }: Observers,
  rest: RestHandler,
  shared: Shared,
  readiness: Listening["whyNotReady"],
): NodeHandler {
  const { node, backup, ofShards } = wiring;
  const [{ rpc, codeq }] = ofShards;
  const { guard, options } = rpc;
  const saveAll = accessOf(AdminService.method.backup, restExtensions);
  const admin = adminHttp({
    ...backup,
    ...shared,
    waited: () => metrics.node.waits(),
    ended: (method, route, status, ms) => metrics.requestEnded(method, route, status, ms),
    maySaveAll: (who) => who === undefined || denied(who, saveAll) === undefined,
    audit: (call, status, ms) =>
      detach("adding an audit record", guard.audit.add(call.principal as Principal, call, status, ms)),
  });
  const http = httpHandler({
    ...rpc,
    ...node,
    clusterId: node.shards[0].stores.identity.clusterId,
    codeqMetrics: codeq.codeqMetrics,
    conditions: wiring.conditions,
    outputStreams: wiring.outputStreams,
    eventSources: ofShards.map(({ services }) => services),
    metrics,
    rest: (req, res) => rest.handle(req, res),
    docs: options.docs ? documents() : undefined,
    dashboard: Dashboard.find(),
    whyNotReady: readiness,
    failed: shared.observe.failed,
  });
  return (req, res) => void (admin(req, res) || http(req, res));
}

function counted(handler: BufferedHandler, { metrics }: Observers): BufferedHandler {
  return (req, res) => {
    if (!handler(req, res)) return false;
    metrics.inProgress(1);
    res.on("close", () => metrics.inProgress(-1));
    return true;
  };
}

/**
 * Aborts the open calls of any caller who loses access, for example because an API key was revoked or has expired. The
 * check runs every second, and after every change to keys or roles. Returns a function that stops the periodic check.
 */
function endForbiddenCalls(
  { guard, log, clock }: RpcDeps,
  all: readonly Pick<Listener | RestHandler, "open">[],
): () => void {
  const endForbidden = (): number => {
    let checked = guard.watched.sweep();
    for (const { open } of all) {
      checked += open.size;
      open.visit((call) => {
        const why = guard.mustEnd(call.principal, (call as { method?: DescMethod }).method);
        if (why && !guard.finishing.has(call)) call.cut(why);
      });
    }
    return checked;
  };
  let wasOpen = guard.directory.open;
  guard.directory.onChanged = () => {
    guard.changes.checked(endForbidden());
    if (wasOpen && !guard.directory.open) log.info("authentication is now required");
    wasOpen = guard.directory.open;
  };
  return repeat(clock, expiryIntervalMs, endForbidden);
}
