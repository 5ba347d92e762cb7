// Transfers leadership without failing the commands that arrive in the meantime.

import type { Clock } from "@corvo/protocol";
import { type Command, notLeader, type Reply } from "./commands.js";
import type { Leadership } from "./leadership.js";
import { waitUntil } from "./wait-until.js";

/** How long a transfer of leadership waits for the entries in flight to be committed. */
const commitMs = 400;

interface Held {
  command: Command;
  reply: Reply | undefined;
}

/**
 * Transfers leadership to another node. Commands that arrive during the transfer are held instead of being proposed.
 */
export class HandOver {
  /** The held commands. The list exists exactly while a transfer is in progress. */
  private held: Held[] | undefined;
  private running: Promise<boolean> | undefined;

  constructor(
    private readonly clock: Clock,
    /** Reports whether every command that is not held has been applied. */
    private readonly isDrained: () => boolean,
    private readonly leadership: Leadership,
    private readonly add: (command: Command, reply: Reply | undefined) => void,
  ) {}

  get isRunning(): boolean {
    return this.held !== undefined;
  }
  /** The number of held commands. */
  get commands(): number {
    return this.held?.length ?? 0;
  }

  /** Holds a command if a transfer is in progress, and reports whether it did. */
  hold(command: Command, reply: Reply | undefined): boolean {
    this.held?.push({ command: { ...command, body: command.body.slice() }, reply });
    return this.held !== undefined;
  }

  /**
   * Waits until the entries in flight are committed, and then calls `transfer`. If committing takes too long, the
   * transfer starts anyway, and the next leader decides whether those entries are kept. Resolves to false if no node
   * took over, in which case this node executes the held commands. `transferMs` is the time after which Raft abandons a
   * transfer and accepts proposals again. A call during another transfer returns the result of that transfer.
   */
  run(transfer: () => void, transferMs: number): Promise<boolean> {
    this.running ??= this.attempt(transfer, transferMs).finally(() => {
      this.running = undefined;
    });
    return this.running;
  }

  private async attempt(transfer: () => void, transferMs: number): Promise<boolean> {
    const { clock, leadership } = this;
    this.held = [];
    await waitUntil(clock, () => this.isDrained() || !leadership.leads, commitMs);
    if (leadership.leads) transfer();
    await waitUntil(clock, () => !leadership.leads, transferMs);
    for (const { command, reply } of this.takeHeld()) this.add(command, reply);
    return !leadership.leads;
  }

  /** Rejects the held commands with NOT_LEADER, so that their callers send them to the new leader. */
  rejectHeld(): void {
    for (const { reply } of this.takeHeld()) reply?.reject(notLeader());
  }

  private takeHeld(): Held[] {
    const held = this.held ?? [];
    this.held = undefined;
    return held;
  }
}
