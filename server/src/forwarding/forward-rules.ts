// Classifies requests by the node that must serve them: any node, a node that is up to date, or the leader.
import type { DescMethod } from "@bufbuild/protobuf";
import { MethodOptions_IdempotencyLevel } from "@bufbuild/protobuf/wkt";
import { OperationService } from "@corvo/gen/codeq/v1/operation_pb.js";
import { AdminService } from "@corvo/gen/corvo/v1/admin_pb.js";
import { AuthService } from "@corvo/gen/corvo/v1/auth_pb.js";
import { CallService } from "@corvo/gen/corvo/v1/call_pb.js";
import { ClusterService } from "@corvo/gen/corvo/v1/cluster_pb.js";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import {
  type IncomingRequest,
  isSingleExchange,
  methodPath,
  type RestTable,
  type Route,
  sqsActionOf,
} from "@corvo/transport";
import { producerStreamMethods, workerStreamMethods } from "../util/codeq-streams.js";
import { type RetryableRequest, retryable } from "./retryable.js";

/** The methods that report on the node which receives the request, and are therefore never forwarded. */
const ownMethods = new Set<DescMethod>([
  ClusterService.method.getClusterStatus,
  AdminService.method.captureProfile,
  OperationService.method.getRaftStatus,
]);
const codeqStreams = new Set<DescMethod>([...producerStreamMethods, ...workerStreamMethods]);
const copyMethods = new Set<DescMethod>([AdminService.method.backup, AdminService.method.exportJobs]);
/**
 * Matches the plain HTTP paths that must be served by the leader. All other paths that are not API methods, such as
 * health checks, metrics and the documentation, are served by the node that receives the request.
 */
const leaderPaths = /^\/api\/v1\/(events|bulk\/[^/]+\/progress|admin\/restore)$/;
/** A worker sends this header to have its stream proxied to the leader, instead of being told the leader's address. */
const proxyStreamHeader = "x-corvo-proxy-stream";

/**
 * Classifies a request by which node can serve it. An `own` request is served by whichever node receives it. A `copy`
 * request is a backup or an export, which any node can serve once it has caught up with the leader. A `read` normally
 * goes to the leader, but another node may serve it from stale data if there is no leader. A `write` must go to the
 * leader.
 */
export type Kind = "own" | "copy" | "read" | "write";

/**
 * Finds the RPC method that a request calls. The method determines which node serves the request, and whether the
 * request can be retried.
 */
export class ForwardRules {
  readonly #methods: ReadonlyMap<string, DescMethod>;

  /** `published` lists the routes of Corvo's own API. It must not include gRPC's health and reflection services. */
  constructor(
    published: readonly Route[],
    private readonly table: RestTable,
    private readonly shards = 1,
  ) {
    this.#methods = new Map(published.map(({ method }) => [methodPath(method), method]));
  }

  kindOf({ verb, path, header }: Pick<IncomingRequest, "verb" | "path" | "header">): Kind {
    if (verb === "OPTIONS") return "own";
    const method = this.methodFor(verb, path);
    if (method === undefined && sqsActionOf(verb, header) !== undefined) return "write";
    if (method === undefined) return !leaderPaths.test(path) ? "own" : verb === "GET" ? "read" : "write";
    if (copyMethods.has(method)) return "copy";
    if (ownMethods.has(method)) return "own";
    // A codeQ-compatible stream sends its credential in its first message instead of in a header, so we cannot tell yet
    // which shard it needs. The stream is accepted on this node, and its handler finds the shard's leader later.
    if (this.shards > 1 && codeqStreams.has(method)) return "own";
    if (method === WorkerService.method.streamLifecycle && header[proxyStreamHeader] !== "1") return "own";
    // A bidirectional stream needs HTTP/2. Over HTTP/1.1 it is handled locally, so that the router rejects it.
    if (method.methodKind === "bidi_streaming" && header[":path"] === undefined && !isOneCall(method, header))
      return "own";
    return changesNothing(method) ? "read" : "write";
  }

  /**
   * Reports whether a `write` request may be served without a leader. That applies only to signing in, which writes
   * nothing to the log and which operators need most during an outage.
   */
  worksWithoutLeader({ verb, path }: Pick<IncomingRequest, "verb" | "path">): boolean {
    return this.methodFor(verb, path) === AuthService.method.signIn;
  }

  /**
   * Returns the RPC method that corresponds to a request. Unlike `methodOf`, this also covers the REST routes for
   * backup and restore, which are not in the REST route table.
   */
  methodFor(verb: string, path: string): DescMethod | undefined {
    if (path === "/api/v1/admin/restore" && verb === "POST") return AdminService.method.importJobs;
    return path === "/api/v1/admin/backup" ? AdminService.method.backup : this.methodOf(verb, path);
  }

  /** Returns the method that a request calls, over RPC or REST. */
  methodOf(verb: string, path: string): DescMethod | undefined {
    return this.#methods.get(path) ?? this.table.match(path)?.verbs.get(verb)?.route.method;
  }

  /** Reports whether a request comes from an Amazon SQS client, which can use any path that is not a method's. */
  isSqs({ verb, path, header }: Pick<IncomingRequest, "verb" | "path" | "header">): boolean {
    return sqsActionOf(verb, header) !== undefined && this.methodFor(verb, path) === undefined;
  }

  isRpc(path: string): boolean {
    return this.#methods.has(path);
  }

  /** Prepares a request so that it can be retried with the next leader. */
  retryable(
    { verb, path, header }: Pick<IncomingRequest, "verb" | "path" | "header">,
    body: Uint8Array,
  ): RetryableRequest {
    const method = this.methodOf(verb, path);
    if (method === undefined) return { headers: {}, body, mayRetry: () => verb === "GET" };
    const restBody = this.isRpc(path) ? undefined : this.table.match(path)?.verbs.get(verb)?.binding.body;
    return retryable(method, header, body, restBody);
  }
}

/**
 * Reports whether a request consists of one message with one response. That is true of unary methods, and of a
 * frame that is sent as a separate POST request instead of on a stream.
 */
export function isOneCall(method: DescMethod, header: IncomingRequest["header"]): boolean {
  return method.methodKind === "unary" || (carriesFrames(method) && isSingleExchange(header["content-type"]));
}

export function carriesFrames(method: DescMethod): boolean {
  return method === WorkerService.method.streamLifecycle || method === CallService.method.streamCalls;
}

const changesNothing = (method: DescMethod): boolean =>
  method.idempotency === MethodOptions_IdempotencyLevel.NO_SIDE_EFFECTS;
