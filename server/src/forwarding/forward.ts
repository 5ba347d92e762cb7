// Decides, for one shard, whether this node serves a request or forwards it to the leader. The leader authenticates and
// validates a forwarded request against its own state. The forwarding node looks at the credential for only two
// purposes: to count the request's memory against the right client, and to decide whether to accept a large body.
import { JobService } from "@corvo/gen/corvo/v1/job_pb.js";
import { findVerb, sleep, sleepOrAbort } from "@corvo/protocol";
import {
  type Budget,
  type Listener,
  methodPath,
  type NodeRequest,
  type NodeResponse,
  noteCaller,
  type OnError,
  type PlacedRequest,
  type Placement,
  peerOf,
  RpcError,
  rejected,
} from "@corvo/transport";
import { headerOf } from "../auth/credential.js";
import type { Guard } from "../auth/guard.js";
import type { Principal } from "../auth/principal.js";
import { leadsHeader } from "../cluster/ask-leader.js";
import type { Cluster } from "../cluster/cluster.js";
import { ReadRounds } from "../cluster/read-rounds.js";
import { SharedPoll } from "../cluster/shared-poll.js";
import { belongsToServer } from "../shards/methods.js";
import { type CountForwarded, forwardCall, leaderUnavailable } from "./forward-call.js";
import { clientHeader, encodeNames, knownHeader } from "./forward-headers.js";
import { carriesFrames, type ForwardRules, isOneCall } from "./forward-rules.js";
import { forwardStream } from "./forward-stream.js";

/**
 * How many milliseconds a request waits for the cluster to elect a leader. This is long enough for three failed
 * elections.
 */
const leaderWaitMs = 10_000;
/**
 * If no leader is found within this many milliseconds, this node may serve a read from its own, possibly stale, state.
 */
const readWaitMs = 500;
/**
 * Before serving a read, this node confirms with a majority of the nodes that its state is current. If that fails, it
 * waits this many milliseconds before trying again.
 */
const pauseMs = 25;
const staleHeader = "Corvo-Stale";
/**
 * A client sends this request header to make its reads wait for a leader instead of returning stale data. It is for
 * clients that do not check the `Corvo-Stale` response header, such as the SDKs.
 */
const noStaleHeader = "x-corvo-no-stale-reads";
const allowStaleHeader = "x-corvo-allow-stale";
/**
 * This node adds this header to a backup or export request if it could not catch up with the leader, so that the
 * handler knows that the data may be stale.
 */
export const staleCopyHeader = "corvo-stale-copy";
/**
 * If this node does not accept a credential, it waits this many milliseconds and checks again. The API key or
 * permission may be so new that it has not been replicated to this node yet.
 */
const newKeyMs = 1_000;
const anonymousCaller = { anonymous: true };

/** Finds the caller of one request, as far as this node knows the credentials. */
type Identify = () => Principal | RpcError | Promise<Principal | RpcError>;

interface Shared extends Pick<Guard, "authenticate" | "claimedBy"> {
  budget: Budget;
  onError: OnError;
  count: CountForwarded;
}

/**
 * Routes the requests of one shard. The HTTP listener first calls `isHere`, a synchronous check for whether this node
 * can serve a request right away. If not, the listener awaits `decide`. If `decide` resolves to false, the listener
 * calls `forward` to send the request to the leader.
 */
export class Forwarding implements Placement {
  readonly #rounds: ReadRounds;
  /**
   * Lets requests wait until a newly elected leader holds its leader lease. Getting the lease takes one round trip to a
   * majority of the nodes.
   */
  readonly #lease: SharedPoll;
  /** Each function ends one forwarded call of `AwaitJobs`. */
  readonly #waits = new Set<() => void>();

  constructor(
    private readonly cluster: Cluster,
    private readonly rules: ForwardRules,
    private readonly shared: Shared,
  ) {
    this.#rounds = new ReadRounds(cluster.clock, () => cluster.confirm(readWaitMs));
    this.#lease = new SharedPoll(
      cluster.clock,
      () => `${cluster.leads} ${cluster.takesWrites} ${cluster.leadsUntilMs}`,
    );
  }

  get active(): boolean {
    return this.cluster.hasPeers;
  }

  isHere(request: Parameters<Placement["isHere"]>[0]): boolean {
    const kind = this.rules.kindOf(request);
    const { cluster } = this;
    return (
      kind === "own" || (kind === "write" && cluster.takesWrites && cluster.clock.monotonicMs() < cluster.leadsUntilMs)
    );
  }

  decide(request: PlacedRequest): Promise<boolean | RpcError> {
    const kind = this.rules.kindOf(request);
    if (kind === "copy") return this.#decideCopy(request);
    return kind === "read" ? this.#decideRead(request) : this.#decideWrite(request);
  }

  /**
   * Decides whether this node serves a write itself. It does so only while it is certain to be the leader, because a
   * majority has recently confirmed that. Otherwise a handler could respond from stale state, for example by claiming
   * that a new API key is unknown.
   */
  async #decideWrite(request: PlacedRequest): Promise<boolean | RpcError> {
    const { cluster } = this;
    // A node that has stopped serving rejects the request itself, because its leader may know of no conflict.
    if (cluster.isFrozen && !request.forwarded) return true;
    // During a rolling upgrade, the leader may run an older version that does not know this command. We handle the
    // request on this node instead, which rejects it with an error that explains the problem.
    const method = this.rules.methodOf(request.verb, request.path);
    const verb = method && findVerb(method);
    if (verb !== undefined && cluster.lacksLevelFor(verb)) return true;
    const arrivedMs = cluster.clock.monotonicMs();
    for (let leftMs = leaderWaitMs; leftMs > 0; leftMs = arrivedMs + leaderWaitMs - cluster.clock.monotonicMs()) {
      if (!request.forwarded && (await cluster.whenLeader(leftMs, () => !request.isGone())) === undefined) break;
      if (!cluster.leads || request.isGone()) return false;
      if (cluster.takesWrites && arrivedMs < cluster.leadsUntilMs) return true;
      await this.#lease.changed();
    }
    if (request.forwarded) return false;
    if (this.rules.worksWithoutLeader(request)) {
      request.addHeader(staleHeader, "true");
      return true;
    }
    this.shared.count("unavailable");
    return leaderUnavailable();
  }

  /**
   * Waits until this node has caught up with the leader, so that it can serve a backup or an export with current data.
   * If the node cannot catch up, the request is rejected. The caller can allow stale data instead, for example to
   * rescue the data of an isolated node.
   */
  async #decideCopy(request: PlacedRequest): Promise<true | RpcError> {
    const { clock } = this.cluster;
    const untilMs = clock.monotonicMs() + leaderWaitMs;
    while (clock.monotonicMs() < untilMs && !request.isGone()) {
      if (await this.#rounds.wait(() => !request.isGone())) return true;
      if (request.header[allowStaleHeader] === "1") {
        request.header[staleCopyHeader] = "1";
        request.addHeader(staleHeader, "true");
        return true;
      }
      await sleep(clock, pauseMs);
    }
    return rejected(
      "NOT_LEADER",
      "This node cannot catch up with a leader, so its backup could lack recent jobs. Use another node. To save this node's data anyway, run corvo backup create --allow-stale, or send the header X-Corvo-Allow-Stale: 1.",
    );
  }

  /**
   * Decides where a read is served, and resolves with true for this node or false for the leader. This node serves the
   * read if it is the leader and a majority confirms that. If no leader is found in time, this node may also serve it
   * as a stale read. All other reads are forwarded.
   */
  async #decideRead(request: PlacedRequest): Promise<boolean> {
    const { cluster } = this;
    const untilMs = cluster.clock.monotonicMs() + readWaitMs;
    const isWanted = () => !request.isGone();
    for (let leftMs = readWaitMs; leftMs > 0; leftMs = untilMs - cluster.clock.monotonicMs()) {
      if (cluster.leads && (await this.#rounds.wait(isWanted))) return true;
      if (request.forwarded || request.isGone()) return false;
      const leader = await cluster.whenLeader(leftMs, isWanted);
      if (leader !== undefined && !cluster.leads) return false;
      await sleep(cluster.clock, pauseMs);
    }
    // From stale state, `AwaitJobs` would report that a new job does not exist.
    const isWait = this.rules.methodOf(request.verb, request.path) === JobService.method.awaitJobs;
    const isStale = cluster.isRecent && request.header[noStaleHeader] !== "1" && !isWait;
    if (isStale) request.addHeader(staleHeader, "true");
    // No leader was found in time. If a stale read is allowed, this node serves the request. Otherwise, the request is
    // forwarded, which means that it keeps waiting for a leader and is rejected if none is elected.
    return isStale;
  }

  readonly forward = (req: NodeRequest, res: NodeResponse, reroute?: () => Cluster): void => {
    const { cluster, rules } = this;
    const { budget, onError, count } = this.shared;
    const path = (req.url ?? "").split("?", 1)[0];
    const request = { verb: req.method ?? "", path, header: req.headers };
    const isRpc = rules.isRpc(path);
    const method = rules.methodOf(request.verb, path);
    const isSqs = method === undefined && rules.isSqs(request);
    const identify: Identify = () =>
      method === undefined
        ? this.shared.claimedBy(headerOf(req), peerOf(req))
        : this.shared.authenticate(headerOf(req), methodPath(method), peerOf(req));
    const known = (isSqs || method !== undefined) && cluster.isRecent ? this.#recognize(req, identify) : undefined;
    known?.catch((cause) => onError(cause, "forward"));
    const done =
      isSqs || (method !== undefined && isOneCall(method, req.headers))
        ? forwardCall(cluster, budget, leaderWaitMs, {
            req,
            res,
            isRpc,
            admit: (gone) => this.#admit(identify, gone, known),
            retryable: (body) => rules.retryable(request, body),
            count,
            namesLeader: method !== undefined && !belongsToServer(method),
            reroute,
            endsAtShutdown: method === JobService.method.awaitJobs ? this.#waits : undefined,
          })
        : forwardStream(cluster, req, res, isRpc, count, method !== undefined && carriesFrames(method));
    done.catch((cause) => {
      onError(cause, "forward");
      res.destroy();
    });
  };

  /**
   * Authenticates a request on this node while the request is being forwarded. The leader authenticates it too, but may
   * take a minute to respond. Until the caller is known, the connection counts as anonymous, and this node could close
   * it to make room for other connections.
   */
  async #recognize(req: NodeRequest, identify: Identify): Promise<Principal | RpcError> {
    const asked = identify();
    const caller = asked instanceof Promise ? await asked : asked;
    noteCaller(req, caller instanceof RpcError ? anonymousCaller : caller);
    return caller;
  }

  /**
   * Checks that the caller may send a large request, and throws if the caller is anonymous or its credential is
   * invalid. If this node's data is too outdated to be sure that the credential is invalid, it returns undefined
   * instead. If the request has already been authenticated, pass that result as `known`, so that the request is not
   * counted twice for rate limits.
   */
  async #admit(
    identify: Identify,
    gone: AbortSignal,
    known: Promise<Principal | RpcError> | undefined,
  ): Promise<Principal | undefined> {
    let caller = await (known ?? identify());
    if (caller instanceof RpcError && !this.cluster.isRecent) return undefined;
    if (caller instanceof RpcError && caller.reason !== "RATE_LIMITED") {
      await sleepOrAbort(this.cluster.clock, newKeyMs, gone);
      caller = await identify();
    }
    if (caller instanceof RpcError) throw caller;
    if (caller.anonymous)
      throw new RpcError(
        "resource_exhausted",
        "",
        "The request is too large for an unauthenticated client. Send an API key.",
      );
    return caller;
  }

  /** Rejects the forwarded requests that wait for jobs to finish, because they would delay the shutdown. */
  endWaits(): void {
    for (const end of this.#waits) end();
  }

  /** Makes a listener serve the requests that other nodes forward to this node. */
  accept(listener: Listener): void {
    const { cluster } = this;
    cluster.http.on("/", (stream, header, rawHeaders) => {
      const client = String(header[clientHeader] ?? "");
      delete header[clientHeader];
      const more = (names: readonly string[] | undefined): Record<string, string> => ({
        [leadsHeader]: cluster.leads ? "1" : "0",
        ...(names && { [knownHeader]: encodeNames(names) }),
      });
      listener.forwarded({ stream, header, rawHeaders, client, more });
    });
  }
}
