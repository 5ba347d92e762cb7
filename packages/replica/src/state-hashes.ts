// Lets a single node detect that replaying its log gives a different state than it had before.

import type { Engine } from "@corvo/engine";
import { Verb } from "@corvo/protocol";
import { isAlone, type RaftNode } from "@corvo/raft";
import type { Command } from "./commands.js";
import { internalCommand, stateHashBody } from "./internal-commands.js";

/** Decides which entries carry the state hash, which the next startup compares with its replay. */
export class StateHashes {
  /**
   * Whether an entry is being applied. Callers can submit commands from their replies during that time, when the state
   * is between two indexes and its hash is meaningless.
   */
  isApplying = false;
  private entriesSince = 0;

  constructor(
    private readonly engine: Engine,
    private readonly entriesBetween: number,
  ) {}

  /**
   * Returns the command that records the state hash, if the entry that is being proposed should have one. Only a single
   * node logs hashes. In a cluster, a wrong hash in the log would stop the healthy nodes, so `Agreement` is used
   * instead.
   */
  next({ id, nodes }: RaftNode): Command | undefined {
    if (this.entriesSince++ < this.entriesBetween || this.isApplying || !isAlone(nodes, id)) return undefined;
    this.entriesSince = 0;
    const { low, high } = this.engine.stateHash;
    return internalCommand(Verb.STATE_HASH, stateHashBody(this.engine.appliedIndex, low, high));
  }
}
