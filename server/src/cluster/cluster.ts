// Defines what request handling needs to know about the cluster: which node is the leader, and whether this node's
// state is current. `Membership` implements the interface, and tests replace it.
import type { Clock, Verb } from "@corvo/protocol";
import type { PeerHttp } from "./peer-http.js";

/** The addresses of the leader. */
export interface Leader {
  /** The address of the leader's peer port, such as `host:9400`. */
  readonly peerAddress: string;
  /** The leader's URL for clients, such as `http://host:8080`. It is empty if it is unknown. */
  readonly clientUrl: string;
}

/** The information about the cluster that a node needs to decide whether to serve a request or forward it. */
export interface Cluster {
  readonly clock: Clock;
  readonly http: PeerHttp;
  /**
   * Whether the cluster has other nodes. If not, this node serves every request itself. It is a plain field because
   * every request reads it.
   */
  readonly hasPeers: boolean;
  /** Whether this node is the leader, and has applied every entry that earlier leaders acknowledged. */
  readonly leads: boolean;
  /**
   * Whether this node is the leader and accepts commands. It is false during a transfer of leadership, when requests
   * wait for the next leader.
   */
  readonly takesWrites: boolean;
  /** Whether this node has stopped serving because of a conflict. */
  readonly isFrozen: boolean;
  /**
   * The monotonic time in milliseconds at which this node's leader lease expires. Until then no other node can be the
   * leader, because a majority has recently confirmed this node's leadership.
   */
  readonly leadsUntilMs: number;
  /** The current leader, if one is known. */
  readonly leader: Leader | undefined;
  /**
   * Resolves with the leader once one is known. If this node is the leader, it also waits until the node accepts
   * writes. Resolves with undefined after the timeout, or when `isWanted` returns false.
   */
  whenLeader(timeoutMs: number, isWanted?: () => boolean): Promise<Leader | undefined>;
  /**
   * Whether this node may serve stale reads while there is no leader. That requires a complete copy of the state, and
   * contact with a majority of the nodes within the last minute. A node that is cut off from the others therefore
   * serves reads to a revoked API key for at most a minute.
   */
  readonly isRecent: boolean;
  /**
   * Confirms with a majority that this node's state is current. Resolves with false if that does not happen in time.
   */
  confirm(timeoutMs: number): Promise<boolean>;
  /**
   * Reports whether the cluster cannot execute this type of command yet, because the command needs a higher engine
   * level (the version of the state machine's behavior) than the cluster currently runs.
   */
  lacksLevelFor(verb: Verb): boolean;
}
