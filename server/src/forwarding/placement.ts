// Decides which node serves a request in a cluster with several shards. It finds the caller's namespace from the
// headers, and delegates to the `Forwarding` object of the shard that stores that namespace. The node that serves the
// request authenticates it again, so nothing here grants access.
//
// A caller may be unknown only because its API key is new. This node then updates its replica of shard 0, which stores
// the keys, and checks again. If the caller is still unknown, the request goes to the leader of shard 0, which responds
// with the error. A request that was forwarded by another node is rejected here instead, because sending it back would
// only make that node retry.

import type { DescMethod } from "@bufbuild/protobuf";
import {
  type Listener,
  methodPath,
  type NodeHandler,
  type PlacedRequest,
  type Placement,
  RpcError,
} from "@corvo/transport";
import { headerOf } from "../auth/credential.js";
import type { Guard } from "../auth/guard.js";
import type { Principal } from "../auth/principal.js";
import type { Cluster } from "../cluster/cluster.js";
import type { NodeDeps } from "../shards/deps.js";
import { belongsToServer, needsShard } from "../shards/methods.js";
import type { Forwarding } from "./forward.js";
import type { ForwardRules } from "./forward-rules.js";

interface PlacementDeps extends Pick<NodeDeps, "namespaces" | "shards"> {
  readonly guard: Guard;
  /** Identifies clients of the codeQ-compatible API, which send a token instead of an API key. */
  readonly codeq: Pick<Guard, "peek"> & { needsToken(header: ReturnType<typeof headerOf>, path: string): boolean };
}

type RequestHead = Parameters<Placement["isHere"]>[0];

/** Finds the shard of each request, and delegates the routing to that shard's `Forwarding`. */
export class ShardPlacement implements Placement {
  /**
   * Carries each request's shard from `decide` to `forward`, keyed by the request's headers object. The value is a
   * function that returns the shard's number, because this node may not know the shard yet when `decide` runs.
   */
  private readonly decided = new WeakMap<object, () => number>();

  /** `clusters` and `forwardings` have one element for each shard. */
  constructor(
    private readonly server: PlacementDeps,
    private readonly rules: ForwardRules,
    private readonly clusters: readonly Cluster[],
    private readonly forwardings: readonly Forwarding[],
  ) {}

  get active(): boolean {
    return this.forwardings[0].active;
  }

  isHere(request: RequestHead): boolean {
    if (this.rules.kindOf(request) === "own") return this.isKnown(request);
    const shard = this.knownShard(request);
    return shard !== undefined && this.forwardings[shard].isHere(request);
  }

  async decide(request: PlacedRequest): Promise<boolean | RpcError> {
    const { namespaces } = this.server;
    const kind = this.rules.kindOf(request);
    if (kind === "copy") {
      const decisions = await Promise.all(this.forwardings.map((one) => one.decide(request)));
      return decisions.find((decision) => decision !== true) ?? true;
    }
    if (kind === "own") return namespaces.catchUp(() => !request.isGone()).then(() => true);
    const method = this.rules.methodFor(request.verb, request.path);
    let shardNow = () => 0;
    if (method === undefined || !belongsToServer(method)) {
      const who = await this.findCaller(request, method);
      if (who instanceof RpcError) return who;
      if (who === "rejected" && request.forwarded) return true;
      shardNow = () => this.knownShard(request) ?? namespaces.shardOfCaller(who);
    }
    this.decided.set(request.header, shardNow);
    return this.forwardings[shardNow()].decide(request);
  }

  readonly forward: NodeHandler = (req, res) => {
    const shardNow = this.decided.get(req.headers)!;
    this.forwardings[shardNow()].forward(req, res, () => this.clusters[shardNow()]);
  };

  accept(listener: Listener): void {
    for (const one of this.forwardings) one.accept(listener);
  }

  /** Returns a request's shard if it can be found without waiting, which is the case for a known API key. */
  private knownShard(request: RequestHead): number | undefined {
    const method = this.rules.methodFor(request.verb, request.path);
    if (method !== undefined && belongsToServer(method)) return 0;
    const who = this.knownCaller(request, method);
    return who && this.server.namespaces.shardOf(who.namespace);
  }

  /**
   * For a request that does not need the leader, reports whether this node can serve it immediately. If this node does
   * not recognize the API key, it must first catch up with shard 0, which stores the keys. Otherwise, it could reject a
   * key that was only just created.
   */
  private isKnown(request: RequestHead): boolean {
    const method = this.rules.methodFor(request.verb, request.path);
    return method === undefined || this.knownShard(request) !== undefined;
  }

  private knownCaller(request: RequestHead, method: DescMethod | undefined): Principal | undefined {
    const { guard, codeq } = this.server;
    const [header, path] = [headerOf({ headers: request.header }), pathOf(request, method)];
    if (this.rules.isSqs(request)) return this.claimedCaller(request);
    return codeq.needsToken(header, path) ? undefined : guard.peekNow(header, path, request.peer);
  }

  private claimedCaller({ header, peer }: RequestHead): Principal | undefined {
    const who = this.server.guard.claimedBy(headerOf({ headers: header }), peer);
    return who instanceof RpcError ? undefined : who;
  }

  /**
   * Identifies the caller, and waits until its namespace has been assigned to a shard if the method needs that. Returns
   * `rejected` if the credential is invalid. Returns undefined if this node does not know the credential and could not
   * fetch the latest API keys from shard 0.
   */
  private async findCaller(
    request: PlacedRequest,
    method: DescMethod | undefined,
  ): Promise<Principal | RpcError | "rejected" | undefined> {
    const { guard, codeq, namespaces, shards } = this.server;
    const [header, path] = [headerOf({ headers: request.header }), pathOf(request, method)];
    const peek = () =>
      this.rules.isSqs(request)
        ? this.claimedCaller(request)
        : (codeq.needsToken(header, path) ? codeq : guard).peek(header, path, request.peer);
    const placementKey = () =>
      `${shards[0].replica.engine.authVersion} ${namespaces.shardOf(header("x-corvo-namespace") ?? "")}`;
    const before = placementKey();
    let who = await peek();
    if (who === undefined) {
      const isCurrent = await namespaces.catchUp(() => !request.isGone());
      // Check the credential a second time only if catching up has changed the API keys or the namespace's shard. A
      // needless check would count as another failed attempt, and clients are blocked after too many of those.
      if (placementKey() !== before) who = await peek();
      if (who === undefined && isCurrent) return "rejected";
    }
    return method === undefined || needsShard(method) ? namespaces.withShard(who) : who;
  }
}

/**
 * Returns the path that is used to look up which permission a request needs. For both RPC and REST requests, this is
 * the path of the RPC method. A request that has no RPC method, such as an HTTP event stream, uses its URL path.
 */
function pathOf({ path }: RequestHead, method: DescMethod | undefined): string {
  return method === undefined ? path : methodPath(method);
}
