// Prepares a newly elected leader to serve requests. Its first command, LEADERSHIP, tells the engine how long the
// cluster had no leader, so that leases and retention do not count that time.

import type { Engine } from "@corvo/engine";
import { Verb } from "@corvo/protocol";
import type { Command, Reply } from "./commands.js";
import { internalCommand, leadershipBody } from "./internal-commands.js";
import type { LogClock } from "./log-clock.js";

/** The delay before a dropped LEADERSHIP command is proposed again. */
const againMs = 20;

/** Tracks whether this node is the leader. A new leader serves only after its LEADERSHIP command has been applied. */
export class Leadership {
  /** Whether Raft has made this node the leader. */
  leads = false;
  /** Whether this node's LEADERSHIP command has been applied. It is true only while `leads` is true. */
  isConfirmed = false;
  /** The number of times that this node has become the leader, which identifies callbacks from an earlier term. */
  private count = 0;
  private isProposed = false;
  private callbacks: (() => void)[] = [];

  constructor(
    private readonly engine: Engine,
    private readonly clock: LogClock,
    private readonly host: {
      add: (command: Command, reply: Reply) => void;
      beforeProposal: () => void;
      onConfirmed: () => void;
    },
  ) {}

  /** Resolves the next time that a LEADERSHIP command of this node is applied. */
  whenConfirmed(): Promise<void> {
    return new Promise((resolve) => this.callbacks.push(resolve));
  }

  begin(): void {
    this.leads = true;
    this.count++;
    this.isProposed = false;
  }

  end(): void {
    this.leads = false;
    this.isConfirmed = false;
  }

  /**
   * Proposes the LEADERSHIP command. Call it once an entry of this term has been applied, so that log time continues
   * from the previous leader.
   */
  propose(): void {
    if (this.leads && !this.isProposed) this.proposeAs(this.count);
  }

  /** Proposes the LEADERSHIP command unless the term has ended, and retries if Raft drops the proposal. */
  private proposeAs(count: number): void {
    if (!this.leads || count !== this.count) return;
    this.isProposed = true;
    this.host.beforeProposal();
    const pauseMs = this.clock.leadFrom(this.engine.logTimeMs);
    this.host.add(internalCommand(Verb.LEADERSHIP, leadershipBody(pauseMs)), {
      respond: () => this.confirmed(count),
      reject: () => void this.clock.after(againMs, () => this.proposeAs(count)),
    });
  }

  private confirmed(count: number): void {
    if (!this.leads || count !== this.count) return;
    this.isConfirmed = true;
    for (const run of this.callbacks.splice(0)) run();
    this.host.onConfirmed();
  }
}
