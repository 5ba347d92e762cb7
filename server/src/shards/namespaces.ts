// Tracks which shard stores each namespace, and assigns new namespaces to shards. Shard 0 records the assignment, which
// never changes. A node that knows an assignment can therefore rely on it, however far its replica of shard 0 lags
// behind.
import { isRefusal, Verb } from "@corvo/protocol";
import { internalCommand } from "@corvo/replica";
import { type RpcError, rejected } from "@corvo/transport";
import { defaultNamespace, Principal } from "../auth/principal.js";
import { toRpcError } from "../util/messages.js";
import type { FirstShardCopy } from "./first-shard.js";
import type { Shards } from "./open.js";

/** Looks up the shards of namespaces in this node's replica of shard 0, and caches the results. */
export class NamespaceShards {
  private readonly known = new Map<string, number>([[defaultNamespace, 0]]);
  /**
   * The pending commands that assign a new namespace to a shard, by namespace. Concurrent calls for the same namespace
   * share one command.
   */
  private readonly placing = new Map<string, Promise<RpcError | undefined>>();

  /**
   * `firstCopy` tells whether this node has the latest state of shard 0, which records the shard of each namespace. It
   * is undefined if there is only one shard, or if this node cannot be part of a cluster.
   */
  constructor(
    private readonly shards: Shards,
    private readonly firstCopy: FirstShardCopy | undefined,
  ) {}

  /** Returns the shard of a namespace, or undefined if it has none yet as far as this node knows. */
  shardOf(namespace: string): number | undefined {
    if (this.shards.length === 1) return 0;
    let shard = this.known.get(namespace);
    if (shard !== undefined) return shard;
    shard = this.shards[0].replica.engine.shardOfNamespace(namespace);
    if (shard !== undefined) this.known.set(namespace, shard);
    return shard;
  }

  /**
   * Returns the number of the shard that serves a caller. That is shard 0 if the caller is not authenticated, or if its
   * namespace has not been assigned to a shard yet.
   */
  shardOfCaller(principal: unknown): number {
    return principal instanceof Principal ? (this.shardOf(principal.namespace) ?? 0) : 0;
  }

  /** Returns a sorted list of namespace names for each shard, indexed by shard number. */
  byShard(): string[][] {
    const names = this.shards.map((): string[] => []);
    for (const [name, shard] of this.shards[0].replica.engine.namespaceShards()) names[shard].push(name);
    return names.map((some) => some.sort());
  }

  /**
   * Waits until this node's replica of shard 0 has every API key and namespace that was created before this call.
   * Returns false if shard 0 has no leader.
   */
  async catchUp(isWanted?: () => boolean): Promise<boolean> {
    return this.firstCopy?.catchUp(isWanted) ?? true;
  }

  /**
   * Assigns a namespace to a shard if it has none. Resolves once this node knows the shard, or with an error if that
   * fails.
   */
  async place(namespace: string): Promise<RpcError | undefined> {
    if (this.shardOf(namespace) !== undefined) return undefined;
    let placed = this.placing.get(namespace);
    if (placed === undefined) {
      placed = this.assign(namespace).finally(() => this.placing.delete(namespace));
      this.placing.set(namespace, placed);
    }
    return placed;
  }

  /**
   * Returns `who`, the result of an authentication, after making sure that the caller's namespace is assigned to a
   * shard. If the namespace is new, this waits for the assignment, and resolves with an error if that fails.
   */
  withShard<T>(who: T | Promise<T>): T | Promise<T | RpcError> {
    if (who instanceof Promise) return who.then((settled) => this.withShard(settled));
    if (!(who instanceof Principal) || this.shardOf(who.namespace) !== undefined) return who;
    return this.place(who.namespace).then((error) => error ?? who);
  }

  private async assign(namespace: string): Promise<RpcError | undefined> {
    const outcome = await this.shards[0].relay.call({ ...internalCommand(Verb.PLACE_NAMESPACE), namespace });
    if (isRefusal(outcome) && outcome.reason !== "OUTCOME_UNKNOWN") return toRpcError(outcome);
    if (this.shardOf(namespace) === undefined) await this.catchUp();
    return this.shardOf(namespace) === undefined ? noShardYet(namespace) : undefined;
  }
}

/** The error for a call that was not executed because its namespace could not get a shard in time. */
export function noShardYet(namespace: string): RpcError {
  return rejected("UNAVAILABLE", `The namespace "${namespace}" has no shard yet. Try again.`, { retryAfterMs: 100 });
}
