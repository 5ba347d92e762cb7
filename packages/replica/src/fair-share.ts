// Keeps one busy client from delaying the commands of all others.

import type { Command, Reply, Waiting } from "./commands.js";

/** One client's waiting commands, oldest first. */
interface WaitQueue {
  waiting: Waiting[];
  /** The number and size of the client's commands in the entry that is being collected. */
  commands: number;
  bytes: number;
  /** The monotonic time of the client's last command. */
  seenMs: number;
}

/**
 * Limits how much of a log entry one client can fill while other clients are active. The commands above a client's
 * share wait in its own queue, and the queues are served round-robin. Another client therefore waits for at most one
 * entry of limited size. A client that is the only active one can fill the whole entry.
 */
export class FairShare {
  /** The clients' queues, in the order of their turns. */
  private lines = new Map<string, WaitQueue>();
  /** The size of all clients' commands in the entry that is being collected. */
  private bytes = 0;
  /** The number of commands in all queues. */
  waiting = 0;
  /** Whether `next` is currently passing waiting commands to its `add` callback. */
  private isPassing = false;

  constructor(
    /**
     * The most commands that one client may have in an entry while others are active. Applying 256 commands or 128 KiB
     * takes about as long as a disk sync.
     */
    private readonly commandsMax = 256,
    private readonly bytesMax = 128 * 1024,
    /** A client counts as active for this time after its last command. */
    private readonly presentMs = 1000,
    /** An entry takes no more client commands once their total size reaches this. A single command can be larger. */
    private readonly entryBytesMax = 4 * 1024 * 1024,
  ) {}

  /** Returns true if the command may go into the entry now. Otherwise it is copied into its client's queue. */
  admit(command: Command, reply: Reply | undefined, nowMs: number): boolean {
    const { client } = command;
    if (client === undefined) return true;
    let line = this.lines.get(client);
    if (!line) this.lines.set(client, (line = { waiting: [], commands: 0, bytes: 0, seenMs: nowMs }));
    line.seenMs = nowMs;
    if (line.waiting.length === 0 && this.room(line)) {
      this.take(line, command);
      return true;
    }
    line.waiting.push({ command: { ...command, body: command.body.slice() }, reply });
    this.waiting++;
    return false;
  }

  /** Returns the number of this client's waiting commands. */
  waitingOf(client: string | undefined): number {
    return client === undefined ? 0 : (this.lines.get(client)?.waiting.length ?? 0);
  }

  /** Starts a new entry, in which every client has a new share. Waiting commands are passed to `add` in turns. */
  next(nowMs: number, add: (command: Command, reply: Reply | undefined) => void): void {
    // `add` can fill an entry and so call this method again before it has stored its command. The nested call does
    // nothing, so that no later command overtakes that one.
    if (this.isPassing) return;
    this.bytes = 0;
    for (const [client, line] of this.lines) {
      line.commands = line.bytes = 0;
      if (line.waiting.length === 0 && nowMs - line.seenMs > this.presentMs) this.lines.delete(client);
    }
    if (this.waiting === 0) return;
    this.isPassing = true;
    for (const [client, line] of this.lines) {
      const one = this.room(line) ? line.waiting.shift() : undefined;
      if (!one) continue;
      // Move the client to the end of the map, where this loop finds it again.
      this.lines.delete(client);
      this.lines.set(client, line);
      this.waiting--;
      this.take(line, one.command);
      add(one.command, one.reply);
    }
    this.isPassing = false;
  }

  /**
   * Requeues commands that the engine did not execute because their entry was too much work. They go to the front of
   * their clients' queues, and those clients are served first.
   */
  putBack(leftOut: readonly Waiting[]): void {
    const first = new Map<string, WaitQueue>();
    for (const one of leftOut) {
      const client = one.command.client!;
      if (!first.has(client)) first.set(client, { waiting: [], commands: 0, bytes: 0, seenMs: 0 });
      first.get(client)!.waiting.push(one);
    }
    for (const [client, line] of this.lines)
      first.set(client, { ...line, waiting: (first.get(client)?.waiting ?? []).concat(line.waiting) });
    this.lines = first;
    this.waiting += leftOut.length;
  }

  /** Empties all queues, and returns the replies of the waiting commands, oldest first for each client. */
  takeAll(): (Reply | undefined)[] {
    const replies = [...this.lines.values()].flatMap(({ waiting }) => waiting.map(({ reply }) => reply));
    this.lines.clear();
    this.waiting = this.bytes = 0;
    return replies;
  }

  private room(line: WaitQueue): boolean {
    if (this.bytes >= this.entryBytesMax) return false;
    return this.lines.size === 1 || (line.commands < this.commandsMax && line.bytes < this.bytesMax);
  }

  private take(line: WaitQueue, { body }: Command): void {
    line.commands++;
    line.bytes += body.length;
    this.bytes += body.length;
  }
}
