// Tracks the engine level, which is the version of the engine's behaviour that a log entry uses. Levels make rolling
// upgrades safe, because a new version of Corvo keeps the old level until every node has been upgraded.

import { type Engine, Standing } from "@corvo/engine";
import { engineLevel, levelNeededBy, type Refusal, refuse } from "@corvo/protocol";
import type { RaftNode } from "@corvo/raft";
import type { Command } from "./commands.js";

/** What a version of Corvo knows about engine levels. */
export interface Levels {
  /** The highest engine level that this version can apply. */
  readonly max: number;
  /** Returns the lowest engine level that fully supports a command. It is called only while the log is below `max`. */
  neededBy(command: Pick<Command, "verb" | "flags" | "body">): number;
  /** The time from the last node's upgrade until the level rises. Until then, any node can be downgraded again. */
  readonly waitMs: number;
}

/** This version's levels. Tests pass others to act as a later version. See conformance/releases/README.md. */
export const buildLevels: Levels = { max: engineLevel, neededBy: levelNeededBy, waitMs: 10 * 60_000 };

/** Returns the IDs of all other nodes that are in the Raft configuration or the replicated state, possibly repeated. */
export function otherNodes({ id, nodes }: Pick<RaftNode, "id" | "nodes">, engine: Engine): number[] {
  const logged = engine.memberRecords().flatMap((one) => (one.standing === Standing.member ? one.id : []));
  return [...nodes.voters, ...nodes.votersOutgoing, ...nodes.learners, ...logged].filter((other) => other !== id);
}

/**
 * Tracks the engine level of one log. The level rises only when the leader writes an entry with a higher level, so all
 * nodes agree on it at every index. `LevelRise` decides when that happens.
 */
export class Level {
  /** The level of the entries that this node writes while it is the leader. */
  written = 1;

  constructor(
    private readonly engine: Engine,
    readonly known: Levels = buildLevels,
    private readonly isKept = false,
  ) {}

  /**
   * Sets the level that a new leader writes. Call it once the entries of all earlier leaders have been applied. A node
   * without peers uses its highest level at once, because it has no other upgrades to wait for, unless the option
   * `keepsLevel` is set.
   */
  begin(raft: Pick<RaftNode, "id" | "nodes">): void {
    const rises = !this.isKept && otherNodes(raft, this.engine).length === 0;
    this.written = rises ? this.known.max : this.engine.level;
  }

  /**
   * Returns an error if a command needs a higher engine level than the log has. Followers check their commands too,
   * because the leader may run an older version. That is safe because a follower's level is never above the leader's.
   */
  refusal(command: Pick<Command, "verb" | "flags" | "body">): Refusal | undefined {
    const { level } = this.engine;
    if (level === this.known.max) return undefined;
    const needed = this.known.neededBy(command);
    if (needed <= level) return undefined;
    return refuse(
      "UNSUPPORTED",
      `This request needs a feature that becomes available once all nodes have run the new Corvo version for ${this.known.waitMs / 60_000} minutes. It needs engine level ${needed}, and the cluster is at level ${level}.`,
    );
  }
}
