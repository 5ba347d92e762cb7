import type { Clock } from "@corvo/protocol";
import type { PeerHttp } from "./peer-http.js";

/** Where to reach a member. */
export interface Leader {
  /** Of its peer port, `host:9400`. */
  readonly peerAddress: string;
  /** For clients, `http://host:8080`. Empty: unknown. */
  readonly clientUrl: string;
}

/** What a node knows of its cluster when it decides who serves a request. */
export interface Cluster {
  readonly clock: Clock;
  readonly http: PeerHttp;
  /** False: this node is alone and serves every request. A field, because each request reads it. */
  readonly hasPeers: boolean;
  /** This node leads, and its state contains everything that was acknowledged before. */
  readonly leads: boolean;
  /** It also executes commands. False while leadership is handed over: calls wait for the next leader. */
  readonly takesWrites: boolean;
  /** Until this time (`clock.monotonicMs()`), no other node leads: a majority has confirmed this one shortly before. */
  readonly leadsUntilMs: number;
  /** Undefined: none is known. */
  readonly leader: Leader | undefined;
  /**
   * Resolves when a leader is known, which may be this node, but only while it takes writes. Undefined: none within this time, or
   * before `isWanted` returned false.
   */
  whenLeader(timeoutMs: number, isWanted?: () => boolean): Promise<Leader | undefined>;
  /**
   * Without a leader, this node's state may answer reads: it is complete, and a majority was heard within the last minute. So a revoked
   * key reads no longer than that on a node that was cut off.
   */
  readonly isRecent: boolean;
  /** Asks the others whether this node still leads. False: no majority has confirmed it within this time. */
  confirm(timeoutMs: number): Promise<boolean>;
}
