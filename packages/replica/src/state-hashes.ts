import type { Engine } from "@corvo/engine";
import { Verb } from "@corvo/protocol";
import { isAlone, type RaftNode } from "@corvo/raft";
import type { Command } from "./commands.js";
import { internalCommand, stateHashBody } from "./internal-commands.js";

/** Decides which entries have the state hash, for the next start to compare. */
export class StateHashes {
  /** True while callers get their responses. They can submit commands, and the state is then that of no index. */
  isApplying = false;
  private entriesSince = 0;

  constructor(
    private readonly engine: Engine,
    private readonly entriesBetween: number,
  ) {}

  /**
   * Call it for each entry that is proposed. Undefined: it gets no hash. With other members, `Agreement` compares: a wrong
   * hash in the log would stop those that are right.
   */
  next({ id, members }: RaftNode): Command | undefined {
    if (this.entriesSince++ < this.entriesBetween || this.isApplying || !isAlone(members, id)) return undefined;
    this.entriesSince = 0;
    const { low, high } = this.engine.stateHash;
    return internalCommand(Verb.STATE_HASH, stateHashBody(this.engine.appliedIndex, low, high));
  }
}
