// Transfers leadership without failing the commands that arrive in the meantime.

import type { Clock } from "@corvo/protocol";
import { type Command, notLeader, type Reply } from "./commands.js";
import type { Leadership } from "./leadership.js";
import { waitUntil } from "./wait-until.js";

const commitMs = 400;

interface Held {
  command: Command;
  reply: Reply | undefined;
}

/**
 * Hands leadership to another node. Commands that arrive meanwhile are held here instead of going into the next entry.
 */
export class HandOver {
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

  /** Holds a command and returns true if a hand-over is in progress. */
  hold(command: Command, reply: Reply | undefined): boolean {
    this.held?.push({ command: { ...command, body: command.body.slice() }, reply });
    return this.held !== undefined;
  }

  /**
   * Waits until the entries in flight are committed, and then calls `transfer`. If a slow disk makes that take too
   * long, the next leader decides their fate. Resolves to false if no node took over, in which case this node executes
   * the held commands. `transferMs` is the time after which Raft gives up a transfer and accepts proposals again.
   * A call during another hand-over only waits for the result of that one.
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

  /** Rejects the held commands, so that they go to the new leader. */
  rejectHeld(): void {
    for (const { reply } of this.takeHeld()) reply?.reject(notLeader());
  }

  private takeHeld(): Held[] {
    const held = this.held ?? [];
    this.held = undefined;
    return held;
  }
}
