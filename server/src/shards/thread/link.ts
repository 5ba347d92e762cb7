import { deserialize } from "node:v8";
import { MessageChannel, type MessagePort, receiveMessageOnPort, Worker } from "node:worker_threads";
import type { Refusal } from "@corvo/protocol";
import { type Command, type Reply, shuttingDown } from "@corvo/replica";
import { ShardStopped, type Thrown, unpacked } from "./errors.js";
import type { Host, Notices, ThreadData } from "./host.js";
import { afterTask, Inbox, type Message, Outbox, post, ToMain, ToShard } from "./messages.js";
import { Signals } from "./signals.js";
import type { Status } from "./status.js";

/** The bundled file (server/build.mjs), also if a test runs this module from its source. */
const threadUrl = new URL("../../../dist/shard.mjs", import.meta.url);
/** A thread that does not come back to its event loop for so long has hung. */
const answerSecondsMax = 60;
/** Nothing announces that a key expires or that a caller has left, so waiting callers are asked so often. */
const callersCheckMs = 100;

type Given<Name extends keyof Host> = Parameters<Host[Name]>;
type Found<Name extends keyof Host> = ReturnType<Host[Name]>;
/** The outcome of a method of the host. */
export type Result = [value: unknown, thrown?: Thrown];

/** A command has a reply, a question a promise. */
interface Waiting {
  reply?: Reply;
  settle?(result: Result): void;
  isWanted: (() => boolean) | undefined;
}

export interface Listener {
  notices: Notices;
  /** Reads the changes of a message. They come before its answers. */
  changes(inbox: Inbox): void;
  /** The thread has ended or hung. */
  failed(cause: unknown): void;
}

/**
 * The main thread's end of the connection with the thread of a shard; `port.ts` is the other one. Everything arrives in the order in
 * which it was sent. When the thread has ended, no promise of it settles any more.
 */
export class Link {
  /** From the last message or call. Not older than any answer that has arrived. Undefined before the shard has started. */
  status: Status | undefined;
  /** Resolves when the thread has ended, for any reason. */
  readonly exited: Promise<void>;
  private readonly worker: Worker;
  private readonly results: MessagePort;
  private readonly signals = new Signals();
  private readonly outbox = new Outbox();
  private readonly waiting = new Map<number, Waiting>();
  private readonly timer = setInterval(() => this.checkCallers(), callersCheckMs);
  private lastId = 0;
  private lastHold = 0;
  private isPlanned = false;
  private isClosed = false;

  constructor(
    data: Omit<ThreadData, "signals" | "results">,
    private readonly listener: Listener,
  ) {
    const { port1, port2 } = new MessageChannel();
    this.results = port1;
    const workerData: ThreadData = { ...data, signals: this.signals.memory, results: port2 };
    this.worker = new Worker(threadUrl, { workerData, transferList: [port2], name: `shard ${data.shard}` });
    this.worker.on("message", (messages: Message[]) =>
      messages.forEach((message) => void this.read(new Inbox(message))),
    );
    this.worker.on("error", (cause) => this.failed(cause));
    this.exited = new Promise((resolve) => this.worker.on("exit", () => resolve()));
    void this.exited.then(() => this.failed(new Error(`the thread of shard ${data.shard} has ended`)));
  }

  /** Commands and questions without an answer. */
  get pending(): number {
    return this.waiting.size;
  }

  /**
   * Blocks this thread until the shard has finished its current task and returned the result. The shard then does nothing else until
   * the task of this thread is over, so all its reads see one state, as if both were one thread.
   */
  call<Name extends keyof Host>(name: Name, ...given: Given<Name>): Found<Name> {
    const { signals } = this;
    if (this.isClosed) throw new ShardStopped("the shard has stopped");
    this.outbox.addValue([ToShard.call, this.hold()], [name, given]);
    this.send();
    signals.wake("shard");
    const look = () => receiveMessageOnPort(this.results) ?? (signals.hasEnded ? { message: undefined } : undefined);
    const got = signals.waitIn("main", look, answerSecondsMax);
    if (got === undefined) this.failed(new Error(`the thread of a shard has not answered for ${answerSecondsMax} s`));
    if (got?.message === undefined) throw new ShardStopped("the shard has stopped");
    const [bytes, status] = got.message as [Uint8Array, Status | undefined];
    this.takeStatus(status);
    const [value, thrown] = deserialize(bytes) as Result;
    if (thrown !== undefined) throw unpacked(thrown);
    return value as Found<Name>;
  }

  /** The same without blocking either thread. */
  ask<Name extends keyof Host>(name: Name, ...given: Given<Name>): Promise<Awaited<Found<Name>>> {
    return this.askWhile(undefined, name, ...given);
  }

  /** The same for a caller that can leave. */
  askWhile<Name extends keyof Host>(
    isWanted: Waiting["isWanted"],
    name: Name,
    ...given: Given<Name>
  ): Promise<Awaited<Found<Name>>> {
    return new Promise((resolve, reject) => {
      if (this.isClosed) return;
      const settle = ([value, thrown]: Result): void => (thrown ? reject(unpacked(thrown)) : resolve(value as never));
      this.planned().addValue([ToShard.ask, ++this.lastId], [name, given]);
      this.waiting.set(this.lastId, { settle, isWanted });
    });
  }

  /** The same without a result. An error there is fatal. */
  tell<Name extends keyof Host>(name: Name, ...given: Given<Name>): void {
    if (!this.isClosed) this.planned().addValue([ToShard.ask, 0], [name, given]);
  }

  /** `way`: `submit`, `attempt` or `check` of `ToShard`. `queues`: those of a fetch. */
  command(way: number, command: Command, reply: Reply, queues?: readonly string[], mayBeRepeated?: boolean): void {
    if (this.isClosed) return reply.refused(shuttingDown());
    this.planned()
      .add(way, ++this.lastId, queues, mayBeRepeated)
      .addCommand(command);
    this.waiting.set(this.lastId, { reply, isWanted: command.mayGoOn });
  }

  /** Tells the thread which callers have left or lost their access. */
  checkCallers(): void {
    for (const [id, one] of this.waiting) {
      if (one.isWanted?.() !== false) continue;
      one.isWanted = undefined;
      this.planned().add(ToShard.gone, id);
    }
    this.send();
  }

  async close(): Promise<void> {
    this.isClosed = true;
    clearInterval(this.timer);
    this.waiting.clear();
    await this.worker.terminate();
    this.results.close();
  }

  private failed(cause: unknown): void {
    this.signals.end();
    if (!this.isClosed) this.listener.failed(cause);
  }

  /** Returns the number of the current task. */
  private hold(): number {
    const { signals } = this;
    if (signals.hold !== 0) return this.lastHold;
    this.lastHold = (this.lastHold % 2 ** 30) + 1;
    signals.hold = this.lastHold;
    afterTask(() => {
      signals.hold = 0;
      signals.wake("shard");
    });
    return this.lastHold;
  }

  private planned(): Outbox {
    if (!this.isPlanned) setImmediate(this.sendPlanned);
    this.isPlanned = true;
    return this.outbox;
  }

  private readonly sendPlanned = (): void => {
    this.isPlanned = false;
    this.send();
  };

  private send(): void {
    if (!this.outbox.isEmpty) post(this.worker, this.outbox.take());
  }

  private takeStatus(status: Status | undefined): void {
    if (status !== undefined && status.serial > (this.status?.serial ?? 0)) this.status = status;
  }

  private read(inbox: Inbox): void {
    while (inbox.hasMore && !this.isClosed) {
      const kind = inbox.next<number>();
      if (kind === ToMain.changes) {
        this.takeStatus(inbox.next());
        this.listener.changes(inbox);
      } else if (kind === ToMain.notice) {
        const [name, given] = inbox.value<[keyof Notices, never[]]>();
        (this.listener.notices[name] as (...given: never[]) => void)(...given);
      } else this.answer(kind, inbox);
    }
  }

  private answer(kind: number, inbox: Inbox): void {
    const id = inbox.next<number>();
    const { reply, settle } = this.waiting.get(id)!;
    this.waiting.delete(id);
    if (kind === ToMain.answer) reply!.answer(inbox.bytes(), inbox.next());
    else if (kind === ToMain.refused) reply!.refused(inbox.next<Refusal>());
    else settle!(inbox.value());
  }
}
