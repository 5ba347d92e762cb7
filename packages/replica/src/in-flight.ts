// Tracks the entries that this node has proposed, so that their callers get a correct reply even if the leader changes.

import type { Clock } from "@corvo/protocol";
import { type Batch, notLeader, outcomeUnknown } from "./commands.js";

/** A log entry that this node has proposed, together with the replies for its commands. */
export interface ProposedEntry {
  index: number;
  term: number;
  batch: Batch;
  /** The monotonic time at which the entry's first command arrived. */
  sinceMs: number;
}

/**
 * How long callers wait after a change of leader to learn if their entry was committed. It allows for three elections.
 */
const undecidedMsMax = 10_000;

/**
 * Holds the proposed entries that have not been applied yet, oldest first. If this node loses leadership, the next
 * leader may still commit them, so their callers keep waiting until the log shows the outcome.
 */
export class InFlight {
  private entries: ProposedEntry[] = [];
  private cancelEnd = (): void => {};
  /** The number of commands in all these entries. */
  commands = 0;

  constructor(private readonly clock: Clock) {}

  get length(): number {
    return this.entries.length;
  }

  push(entry: ProposedEntry): void {
    this.entries.push(entry);
    this.commands += entry.batch.commands;
  }

  /**
   * Removes and returns the proposed entry with this index and term, if this node proposed it. Call it before each
   * entry is applied. An entry of a later term proves that the remaining entries of earlier terms will never be
   * committed, so their commands are rejected with NOT_LEADER and can safely be retried.
   */
  decide(index: number, term: number): ProposedEntry | undefined {
    while (this.entries.length > 0 && this.entries[0].term < term) this.take().batch.rejectAll(notLeader());
    const first = this.entries[0];
    return first !== undefined && first.index === index && first.term === term ? this.take() : undefined;
  }

  /** Starts the timer after which callers whose entries are still undecided get OUTCOME_UNKNOWN. */
  leadershipEnded(): void {
    this.cancelEnd();
    const last = this.entries.at(-1);
    if (last === undefined) return;
    const cancel = this.clock.after(undecidedMsMax, () => this.giveUp(last.term));
    this.cancelEnd = () => {
      cancel();
      this.cancelEnd = () => {};
    };
  }

  /** Fails the entries up to this term with OUTCOME_UNKNOWN. */
  giveUp(term = Number.POSITIVE_INFINITY): void {
    while (this.entries.length > 0 && this.entries[0].term <= term) this.take().batch.rejectAll(outcomeUnknown());
  }

  private take(): ProposedEntry {
    const entry = this.entries.shift() as ProposedEntry;
    this.commands -= entry.batch.commands;
    if (this.entries.length === 0) this.cancelEnd();
    return entry;
  }
}
