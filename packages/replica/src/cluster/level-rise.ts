// Decides when a rolling upgrade has finished, so that the cluster can switch to the new version's engine level.

import { type Clock, type Refusal, refuse, Verb } from "@corvo/protocol";
import type { RaftNode } from "@corvo/raft";
import { otherNodes } from "../level.js";
import type { Replica } from "../replica.js";

const checkMs = 250;

export interface LevelRiseOptions {
  replica: Replica;
  raft: RaftNode;
  clock: Clock;
  /** Reports whether a node was heard from recently. */
  isReachable: (id: number) => boolean;
  /**
   * Returns the engine level of another shard on the same nodes, which this shard then adopts without waiting. If this
   * is not set, the shard decides by itself when to raise its level.
   */
  followsLevel?: () => number;
  /** Called on the leader when all nodes support a higher level, with the time that is left until the level rises. */
  onLevelCountdown?: (level: number, leftMs: number) => void;
}

/**
 * Raises the engine level once all nodes are reachable, support a higher level, and have run the same version for
 * `Levels.waitMs`. It relies on what the nodes have reported directly to this process, because the log may not yet show
 * that a node was just downgraded. Followers keep track too, so that a new leader does not have to restart the wait.
 */
export class LevelRise {
  /** The highest level that each node's version supports. */
  private readonly known = new Map<number, number>();
  /** The monotonic time at which a node's supported level last changed, from which the waiting period is measured. */
  private changedMs: number;
  /** The value of `changedMs` for which the countdown was last reported. */
  private reportedMs: number | undefined;
  private cancelCheck: (() => void) | undefined;

  constructor(private readonly options: LevelRiseOptions) {
    this.changedMs = options.clock.monotonicMs();
    this.checkLater();
  }

  /** Records the highest engine level that a newly connected node supports. */
  observe(id: number, levelMax: number): void {
    if (this.known.get(id) !== levelMax) this.changedMs = this.options.clock.monotonicMs();
    this.known.set(id, levelMax);
  }

  /**
   * Returns an error if a node's version is too old for the cluster's engine level. The leader calls it just before it
   * writes the node to the log. For a node that is older than this one, it restarts the waiting period, so that the
   * level cannot rise before that entry is applied.
   */
  admit({ name, engineLevelMax }: { name: string; engineLevelMax: number }): Refusal | undefined {
    const { written, known } = this.options.replica.level;
    if (engineLevelMax < written)
      return refuse(
        "JOIN_ERROR",
        `Node ${name} runs a Corvo version that is too old: it supports engine level ${engineLevelMax}, but the cluster is at level ${written}. Upgrade the node before it joins.`,
      );
    if (engineLevelMax < known.max) this.changedMs = this.options.clock.monotonicMs();
    return undefined;
  }

  stop(): void {
    this.cancelCheck?.();
  }

  private checkLater(): void {
    const { replica, clock } = this.options;
    if (replica.engine.level === replica.level.known.max) return;
    this.cancelCheck = clock.after(checkMs, () => {
      if (replica.serving) this.check();
      this.checkLater();
    });
  }

  private check(): void {
    const { replica, followsLevel } = this.options;
    const { level, engine } = replica;
    level.written = Math.max(level.written, followsLevel?.() ?? this.knownToAll());
    // The level takes effect with the next entry, so a tick is logged in case the cluster is idle.
    if (level.written > engine.level) replica.submitInternal(Verb.TICK, new Uint8Array());
  }

  /** Returns the highest level that all nodes support, or 0 if it is too early to say. */
  private knownToAll(): number {
    const { replica, raft, clock, isReachable, onLevelCountdown } = this.options;
    const { max, waitMs } = replica.level.known;
    const levels = otherNodes(raft, replica.engine).map((id) => (isReachable(id) ? (this.known.get(id) ?? 0) : 0));
    const level = Math.min(max, ...levels);
    const leftMs = this.changedMs + waitMs - clock.monotonicMs();
    if (leftMs <= 0) return level;
    if (level > replica.level.written && this.reportedMs !== this.changedMs) {
      this.reportedMs = this.changedMs;
      onLevelCountdown?.(level, leftMs);
    }
    return 0;
  }
}
