// Schedules queries on the search index's reading threads, so that neither a slow query nor a busy client blocks the
// others.

import { type Clock, FairQueue } from "@corvo/protocol";
import { BadCondition } from "./jq.js";
import type { FromReader, Question, ToReader } from "./messages.js";
import { TooSlow } from "./search.js";

/** A query first gets this much time. If it needs more, it starts again in the queue of long queries. */
const quickMs = 250;
/** A thread that has not responded this long after its query's time limit is replaced. */
const graceMs = 2_000;
/** Extra time for a thread's first query, which waits until the thread has loaded its code. */
const startMs = 10_000;

/** Each kind of query has its own queue. A `bulk` query may select millions of jobs. */
type Kind = "quick" | "long" | "bulk";
/** The kinds of queries that each thread runs, in order of preference. Long queries never occupy all threads. */
const duties: readonly (readonly Kind[])[] = [["quick"], ["long", "quick"], ["bulk"]];

/** Thrown while there is no search index. The caller should try again later. */
export class ViewUnavailable extends Error {}

/** Thrown when a query meets a page of the file that is damaged or cannot be read. */
export class ViewDamaged extends Error {}

/** The client that has sent a query. */
export interface Requester {
  /** The client's name, for example its namespace. Clients take turns. */
  readonly client: string;
  /** Reports whether the client has stopped waiting for the response. */
  isGone(): boolean;
}

type QueryResponse = Extract<FromReader, { type: "answer" }>;

interface PendingQuery {
  question: Question;
  timeMs: number;
  by: Requester;
  kind: Kind;
  resolve(response: QueryResponse): void;
  reject(cause: Error): void;
}

/** What a worker thread does for `Readers`. */
export interface Thread {
  postMessage(message: ToReader): void;
  on(event: "message", run: (message: FromReader) => void): unknown;
  on(event: "error", run: (cause: Error) => void): unknown;
  end(): Promise<void>;
}

interface Reader {
  worker: Thread;
  asked: PendingQuery | undefined;
  /** Cancels the time limit of its last query. It is undefined until the first query. */
  cancelTimer: (() => void) | undefined;
}

/** Threads that execute queries, one at a time each. They start when they are needed, and end when they are idle. */
export class Readers {
  /** The file that queries read. */
  path = "";
  private readonly readers: (Reader | undefined)[] = duties.map(() => undefined);
  private readonly waiting = {
    quick: new FairQueue<PendingQuery>(),
    long: new FairQueue<PendingQuery>(),
    bulk: new FairQueue<PendingQuery>(),
  };
  /** Threads that still run after their `end` was called. */
  private readonly ending = new Set<Promise<void>>();
  private stopped = false;
  /** While this is set, no query may start. It is called when none is running any more. */
  private quiet: (() => void) | undefined;

  constructor(
    private readonly clock: Clock,
    private readonly startThread: () => Thread,
  ) {}

  /** Uses this file for all later queries. */
  use(path: string): void {
    this.path = path;
    for (const reader of this.readers) reader?.worker.postMessage({ type: "open", path });
  }

  /** Runs a query. Its time limit `timeMs` does not include the time for which it waits for other queries. */
  ask(question: Question, timeMs: number, by: Requester): Promise<QueryResponse> {
    return new Promise((resolve, reject) => {
      const isContinued = question.ask === "select" && question.before !== undefined;
      this.wait({ question, timeMs, by, kind: isContinued ? "bulk" : "quick", resolve, reject });
      this.assign();
    });
  }

  private wait(asked: PendingQuery): void {
    if (this.stopped) asked.reject(new ViewUnavailable("the server is stopping"));
    else this.waiting[asked.kind].add(asked.by.client, asked);
  }

  /** Waits for the running queries, then runs `work` before the next ones. */
  async pause<T>(work: () => Promise<T>): Promise<T> {
    await new Promise<void>((resolve) => {
      this.quiet = resolve;
      this.assign();
    });
    try {
      return await work();
    } finally {
      this.quiet = undefined;
      this.assign();
    }
  }

  /** Gives every idle thread its next query. */
  private assign(): void {
    if (this.quiet !== undefined) {
      if (this.readers.every((reader) => reader?.asked === undefined)) this.quiet();
      return;
    }
    for (const [at, kinds] of duties.entries()) {
      if (this.readers[at]?.asked !== undefined) continue;
      const next = this.next(kinds);
      if (next !== undefined) this.run((this.readers[at] ??= this.start()), next);
    }
  }

  private next(kinds: readonly Kind[]): PendingQuery | undefined {
    for (const kind of kinds) {
      for (let asked = this.waiting[kind].take(); asked !== undefined; asked = this.waiting[kind].take()) {
        if (!asked.by.isGone()) return asked;
        asked.reject(new Error("the client cancelled the search"));
      }
    }
    return undefined;
  }

  private run(reader: Reader, asked: PendingQuery): void {
    const { question, kind } = asked;
    const timeMs = kind === "quick" ? Math.min(quickMs, asked.timeMs) : asked.timeMs;
    reader.asked = asked;
    const deadlineMs = timeMs + graceMs + (reader.cancelTimer === undefined ? startMs : 0);
    reader.cancelTimer = this.clock.after(deadlineMs, () => this.giveUp(reader));
    reader.worker.postMessage({ type: "ask", question, timeMs });
  }

  private start(): Reader {
    const worker = this.startThread();
    const reader: Reader = { worker, asked: undefined, cancelTimer: undefined };
    worker.on("message", (message) => {
      if (message.type === "idle") return void (reader.asked === undefined && this.remove(reader));
      const asked = this.release(reader);
      if (asked !== undefined) this.handleResponse(asked, message);
    });
    worker.on("error", (cause) => this.end(reader, cause));
    worker.postMessage({ type: "open", path: this.path });
    return reader;
  }

  private handleResponse(asked: PendingQuery, message: Exclude<FromReader, { type: "idle" }>): void {
    if (message.type === "answer") asked.resolve(message);
    else if (message.why === "slow" && asked.kind === "quick" && asked.timeMs > quickMs)
      this.wait({ ...asked, kind: asked.question.ask === "select" ? "bulk" : "long" });
    else asked.reject(errorOf(message));
  }

  /** Frees a thread that has responded or exited, and returns its query. */
  private release(reader: Reader): PendingQuery | undefined {
    const { asked } = reader;
    reader.cancelTimer?.();
    reader.asked = undefined;
    // Large responses cost the main thread time, so other work gets a turn before the next query.
    setImmediate(() => this.assign());
    return asked;
  }

  private giveUp(reader: Reader): void {
    const asked = this.remove(reader);
    if (asked !== undefined)
      this.handleResponse(asked, { type: "refused", why: "slow", error: "the search took too long" });
  }

  private end(reader: Reader, cause: Error): void {
    this.remove(reader)?.reject(cause);
  }

  /** Stops a thread. The next query gets a new one. */
  private remove(reader: Reader): PendingQuery | undefined {
    const at = this.readers.indexOf(reader);
    if (at >= 0) this.readers[at] = undefined;
    const ended: Promise<void> = reader.worker.end().then(() => void this.ending.delete(ended));
    this.ending.add(ended);
    return this.release(reader);
  }

  stop(): Promise<void> {
    this.stopped = true;
    return this.endAll(new ViewUnavailable("the server is stopping"));
  }

  /** Rejects all queries and stops the threads, which closes their files. The next query starts a new thread. */
  async endAll(reason: Error): Promise<void> {
    for (const queue of Object.values(this.waiting))
      for (let asked = queue.take(); asked !== undefined; asked = queue.take()) asked.reject(reason);
    for (const reader of this.readers.filter((one) => one !== undefined)) this.end(reader, reason);
    await Promise.all(this.ending);
  }
}

function errorOf({ why, error }: Extract<FromReader, { type: "refused" }>): Error {
  if (why === "slow") return new TooSlow(error);
  if (why === "damaged") return new ViewDamaged(error);
  return why === "condition" ? new BadCondition(error) : new Error(error);
}
