import { deserialize, serialize } from "node:v8";
import type { MessagePort } from "node:worker_threads";
import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import type { Command } from "@corvo/replica";

/**
 * Everything that one thread tells the other in one turn of its event loop: a list of plain values, and the bytes that they refer to
 * by their sizes. One for each command would cost more than the command.
 */
export type Message = [items: unknown[], bytes: Uint8Array];

/** What an item from the main thread begins with. `call`: that thread waits for the result. `gone`: a caller has left. */
export const ToShard = { submit: 0, attempt: 1, check: 2, ask: 3, call: 4, gone: 5 } as const;
/** What an item from the thread of a shard begins with. */
export const ToMain = { changes: 0, answer: 1, refused: 2, result: 3, notice: 4 } as const;

const firstBytes = 64 * 1024;
const keptBytesMax = 4 * 1024 * 1024;

export class Outbox {
  private items: unknown[] = [];
  private w = new Writer(firstBytes);

  get isEmpty(): boolean {
    return this.items.length === 0;
  }

  /** Only small values without bytes: a copy of a view would contain its whole buffer. */
  add(...items: unknown[]): this {
    this.items.push(...items);
    return this;
  }

  /** Copies them. */
  addBytes(bytes: Uint8Array | undefined): this {
    this.items.push(bytes?.length);
    if (bytes === undefined) return this;
    const { w } = this;
    w.ensure(bytes.length);
    w.buf.set(bytes, w.pos);
    w.pos += bytes.length;
    return this;
  }

  /** Any data after their head. They are copied at once, in some microseconds. If that throws, nothing was added. */
  addValue(head: readonly number[], value: unknown): this {
    const bytes = serialize(value);
    return this.add(...head).addBytes(bytes);
  }

  addCommand(c: Command): this {
    this.items.push(c.verb, c.flags, c.namespace, c.principal, c.queueScope, c.keyEpoch, c.dependsOn, c.client);
    return this.addBytes(c.requestHash).addBytes(c.body);
  }

  /** Returns the content, and begins anew. */
  take(): Message {
    const message: Message = [this.items, this.w.copy()];
    this.items = [];
    this.w = this.w.buf.length > keptBytesMax ? new Writer(firstBytes) : this.w.reset();
    return message;
  }
}

export function post(port: Pick<MessagePort, "postMessage">, ...messages: Message[]): void {
  port.postMessage(
    messages,
    messages.map(([, bytes]) => bytes.buffer as ArrayBuffer),
  );
}

/** Reads a message in the order in which it was written. */
export class Inbox {
  private at = 0;
  private pos = 0;

  constructor(private readonly message: Message) {}

  get hasMore(): boolean {
    return this.at < this.message[0].length;
  }

  next<T>(): T {
    return this.message[0][this.at++] as T;
  }

  /** A part of the message, which stays in memory as long as they do. */
  bytes(): Uint8Array {
    const start = this.pos;
    this.pos += this.next<number>();
    return this.message[1].subarray(start, this.pos);
  }

  value<T>(): T {
    return deserialize(this.bytes()) as T;
  }

  command(mayGoOn: Command["mayGoOn"]): Command {
    return {
      verb: this.next(),
      flags: this.next(),
      namespace: this.next(),
      principal: this.next(),
      queueScope: this.next(),
      keyEpoch: this.next(),
      dependsOn: this.next(),
      client: this.next(),
      requestHash: this.message[0][this.at] === undefined ? this.next<undefined>() : this.bytes().slice(),
      body: this.bytes(),
      mayGoOn,
    };
  }
}

/** Runs after the current task and all promises that it resolves, before the event loop goes on. */
export function afterTask(run: () => void): void {
  queueMicrotask(() => process.nextTick(run));
}
