import { serialize } from "node:v8";
import { type MessagePort, receiveMessageOnPort } from "node:worker_threads";
import type { Command, Reply } from "@corvo/replica";
import { packed } from "./errors.js";
import type { Notices } from "./host.js";
import type { Result } from "./link.js";
import { afterTask, Inbox, type Message, Outbox, post, ToMain, ToShard } from "./messages.js";
import type { Signals } from "./signals.js";
import type { Status } from "./status.js";

export interface Served {
  /** Calls a method of the host. `isGone`: its caller has left. */
  invoke(name: string, given: unknown[], isGone: () => boolean): unknown;
  command(way: number, command: Command, reply: Reply, queues: string[], mayBeRepeated: boolean): void;
  /** Undefined before the shard has started. */
  status(): Status | undefined;
  /** Writes what has happened since the last call. */
  changes(outbox: Outbox): void;
}

/** The end of the connection with the main thread in the thread of a shard. See `link.ts`. */
export class Port {
  private readonly outbox = new Outbox();
  private readonly head = new Outbox();
  /** Commands and questions without an answer. False: the caller has left or lost its access. */
  private readonly open = new Map<number, boolean>();
  /** Messages that have arrived and were not read. */
  private readonly unread: Message[] = [];
  /** The task of the main thread that has called last. */
  private hold = 0;
  /** True from the end of a hold until the event loop has had a turn, so that calls cannot keep Raft from its timers and sockets. */
  private isCatchingUp = false;
  private isPlanned = false;

  constructor(
    private readonly port: MessagePort,
    private readonly results: MessagePort,
    private readonly signals: Signals,
    private readonly served: Served,
  ) {
    port.on("message", (messages: Message[]) => {
      this.unread.push(...messages);
      if (!this.isCatchingUp) this.readAll();
    });
  }

  notice<Name extends keyof Notices>(name: Name, ...given: Parameters<Notices[Name]>): void {
    this.planned().addValue([ToMain.notice], [name, given]);
  }

  /** Sends a message when the current task is over. Returns where to add to it. */
  planned(): Outbox {
    if (!this.isPlanned) afterTask(this.send);
    this.isPlanned = true;
    return this.outbox;
  }

  readonly send = (): void => {
    this.isPlanned = false;
    const status = this.served.status();
    if (status !== undefined) this.served.changes(this.head.add(ToMain.changes, status));
    post(this.port, this.head.take(), this.outbox.take());
  };

  private readAll(): void {
    for (let message = this.next(); message !== undefined; message = this.next()) this.read(new Inbox(message));
    if (this.hold === 0) return;
    this.hold = 0;
    this.isCatchingUp = true;
    setImmediate(() => {
      this.isCatchingUp = false;
      this.readAll();
    });
  }

  /** During a hold, it blocks until a message arrives. Undefined: there is none, or the hold is over. */
  private next(): Message | undefined {
    if (this.hold === 0) return this.unread.shift();
    const look = (): Message | false | undefined => {
      if (this.signals.hold !== this.hold) return false;
      if (this.unread.length === 0)
        this.unread.push(...((receiveMessageOnPort(this.port)?.message as Message[]) ?? []));
      return this.unread.shift();
    };
    return this.signals.waitIn("shard", look) || undefined;
  }

  private read(inbox: Inbox): void {
    while (inbox.hasMore) {
      const [kind, id] = [inbox.next<number>(), inbox.next<number>()];
      if (kind === ToShard.call) this.call(id, ...inbox.value<[string, unknown[]]>());
      else if (kind === ToShard.ask) this.ask(id, ...inbox.value<[string, unknown[]]>());
      else if (kind !== ToShard.gone) this.command(kind, id, inbox);
      else if (this.open.has(id)) this.open.set(id, false);
    }
  }

  private call(hold: number, name: string, given: unknown[]): void {
    let bytes: Uint8Array;
    try {
      bytes = serialize([this.served.invoke(name, given, () => false)] satisfies Result);
    } catch (cause) {
      bytes = serialize([undefined, packed(cause)] satisfies Result);
    }
    this.results.postMessage([bytes, hold === this.hold ? undefined : this.served.status()]);
    this.hold = hold;
    this.signals.wake("main");
  }

  /** `id` 0: the main thread does not wait for the result. */
  private ask(id: number, name: string, given: unknown[]): void {
    const run = (): unknown => this.served.invoke(name, given, () => this.open.get(id) === false);
    if (id === 0) return void run();
    this.open.set(id, true);
    const settle = (result: Result): void => {
      this.planned().addValue([ToMain.result, id], result);
      this.open.delete(id);
    };
    new Promise((resolve) => resolve(run()))
      .then((value) => settle([value]))
      .catch((cause) => settle([undefined, packed(cause)]));
  }

  private command(way: number, id: number, inbox: Inbox): void {
    const { open } = this;
    const [queues, mayBeRepeated] = [inbox.next<string[]>(), inbox.next<boolean>()];
    open.set(id, true);
    const reply: Reply = {
      answer: (bytes, granted) => {
        open.delete(id);
        this.planned().add(ToMain.answer, id).addBytes(bytes).add(granted);
      },
      refused: (refusal) => {
        open.delete(id);
        this.planned().add(ToMain.refused, id, refusal);
      },
    };
    const command = inbox.command(() => open.get(id) !== false);
    this.served.command(way, command, reply, queues, mayBeRepeated);
  }
}
