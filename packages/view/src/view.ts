// The entry point of the search index, which the code calls the view. It is a SQLite table of all jobs that follows the
// engine with a short delay, and can be deleted and rebuilt at any time. After a restart, even an unclean one, it
// continues where its file has stopped.

import { chmodSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import type { ArchivePlace, Engine, ViewFeed } from "@corvo/engine";
import { type Clock, failpoint } from "@corvo/protocol";
import type { ArchiveRange, ArchiveStore } from "@corvo/storage";
import type { CountQuery } from "./count.js";
import { currentPayloads } from "./current-payloads.js";
import { readCursor } from "./cursor.js";
import type { ExampleQuery, Examples, StoredErrorGroup } from "./error-groups.js";
import { removeView, removeViews, viewFiles } from "./files.js";
import type { JobFilter } from "./filter.js";
import type { FromWriter, ToWriter, ViewQuery, WriterCalls } from "./messages.js";
import { Readers, type Requester, ViewDamaged, ViewUnavailable } from "./readers.js";
import type { PageQuery } from "./search.js";
import { joinedSelection, type Selection } from "./selection.js";
import type { LogPosition, Progress } from "./store.js";
import { type PayloadSources, ViewThread } from "./thread.js";

export interface ViewOptions {
  engine: Engine;
  clock: Clock;
  archive: Pick<ArchiveStore, "recordsBetween" | "findEach" | "readValue" | "location">;
  /** The shard's data directory, in which the threads find the archive's files. */
  dataDirectory: string;
  /** The directory of the index files. All its content may be deleted while the server is stopped. */
  directory: string;
  /** Identifies the data directory. An index file with another owner is not used. */
  owner: string;
  /** The index of the state from which the log was replayed. The feed contains all later changes. */
  restoredIndex: number;
  /** Reports whether this node's log or snapshot contains an entry. It may not be applied yet. */
  hasEntry(entry: LogPosition): Promise<boolean>;
  /**
   * How long changes are collected before they are written. 100 ms is hardly noticeable, and long enough that most jobs
   * are written only once. Longer intervals save little and delay changes more.
   */
  intervalMs: number;
  /** Whether the view starts as after `suspend`. */
  isSuspended?: boolean;
  /** Writes a log line. */
  warn(what: string, facts: Record<string, unknown>): void;
}

/** The size of one message to the writing thread, which is a few thousand jobs in one transaction. */
const messageBytes = 512 * 1024;
/** SQLite creates files that every user can read, but tags and errors are confidential. */
const directoryMode = 0o750;
/** After a failed write, the view is rebuilt after this delay. */
const againMs = 10_000;
/** Above this size of SQLite's write-ahead log, queries wait until it is shortened. Normally it has 16 MiB. */
const logBytesMax = 256 * 1024 * 1024;
/** The main thread checks this many rows at a time when it looks for stale ones. */
const checkedRowsMax = 10_000;

const suspendedMessage =
  "Search is unavailable: the search index was deleted because the disk is almost full. Corvo rebuilds it when there is enough space.";

/**
 * Sends changes to the writing thread, one message at a time, and queries to the reading threads. While the writer is
 * behind, the engine's feed collects and merges changes, so nothing is lost. `index` is never above
 * `engine.appliedIndex`.
 */
export class View {
  /** The archive segments whose damaged jobs are missing from the index. */
  private readonly incompleteSegments = new Set<number>();
  /** The last log index that the view contains. */
  index = 0;
  private readonly feed: ViewFeed;
  private readonly writer: ViewThread;
  private readonly readers: Readers;
  private number = 0;
  /** Callbacks for responses of the writing thread, in order. */
  private callbacks: ((message: FromWriter) => void)[] = [];
  /** Why the writing thread has exited, if it has. */
  private ended: string | undefined;
  private cancelTimer: (() => void) | undefined;
  private running: Promise<void> | undefined;
  private urgent = false;
  private shortening: Promise<boolean> | undefined;
  private erasing: Promise<unknown> = Promise.resolve();
  /** The file that was found at the start, until it has caught up with the engine. */
  private reused: (Progress & { path: string }) | undefined;
  private stopping = false;
  private failed = false;
  /** This is set from `suspend` until the next `rebuild`. It resolves when the files are deleted. */
  private suspension: Promise<void> | undefined;
  /** Whether the view can be queried. */
  private open = false;
  private waiting: { index: number; done: (seen: boolean) => void }[] = [];
  private rebuilding: Promise<{ durationMs: number }> | undefined;

  private constructor(private readonly options: ViewOptions) {
    const { feed } = options.engine;
    if (feed === undefined)
      throw new Error("internal error: the search index cannot start, because the engine does not publish its changes");
    this.feed = feed;
    const { archive, dataDirectory } = options;
    const sources: PayloadSources = {
      archive: { dataDirectory, location: archive.location },
      serve: (request) => currentPayloads(feed, archive, request),
    };
    this.readers = new Readers(options.clock, () => {
      const thread = new ViewThread("reader", sources);
      thread.unref();
      return thread;
    });
    this.writer = new ViewThread("writer", sources);
    this.writer.on("message", (message: FromWriter) => this.callbacks.shift()?.(message));
    const ended = (error: string): void => {
      this.ended = error;
      for (const callback of this.callbacks.splice(0)) callback({ error });
    };
    this.writer.on("error", (cause: Error) => ended(cause.message));
    this.writer.on("exit", () => ended("the search index thread has exited"));
  }

  /**
   * Opens the view in the directory. Creates a new one if there is none or if it may be wrong. It reads no file before
   * it returns, so it does not delay the start of the server.
   */
  static async open(options: ViewOptions): Promise<View> {
    const view = new View(options);
    if (options.isSuspended) {
      await view.suspend();
      return view;
    }
    mkdirSync(options.directory, { recursive: true, mode: directoryMode });
    chmodSync(options.directory, directoryMode); // The directory may already exist with wider permissions.
    const files = viewFiles(options.directory);
    view.number = files[0]?.number ?? 0;
    if (files.length === 0)
      view.rebuild().catch(() => {}); // `onWriteError` gets the error.
    else view.track(view.reuseOrRebuild(files.map(({ path }) => path)));
    return view;
  }

  /** There are two files if the server has stopped during a rebuild. The newer one comes first. */
  private async reuseOrRebuild(paths: readonly string[]): Promise<void> {
    let reason: string | undefined;
    for (const path of paths) {
      if (this.reused === undefined) reason = await this.reuseFile(path);
      if (this.reused?.path !== path) removeView(path);
    }
    if (this.stopping || this.isSuspended) return;
    if (this.reused !== undefined) return this.sendAll();
    this.options.warn("rebuilding the search index", { reason });
    this.rebuild().catch(() => {}); // `onWriteError` gets the error.
  }

  /** Opens a file, or returns why it cannot be used. */
  private async reuseFile(path: string): Promise<string | undefined> {
    const opened = await this.callWriter("open", { path, owner: this.options.owner });
    if ("fault" in opened) return opened.fault;
    if (!(await this.options.hasEntry(opened.reached))) {
      await this.callWriter("close", null);
      return "the index has changes that the log has lost";
    }
    for (const { segment } of opened.skipped) this.incompleteSegments.add(segment);
    if (await this.hasReadableJob(opened.skipped)) {
      await this.callWriter("close", null);
      return "the index lacks jobs that were damaged, and are readable again";
    }
    this.reused = { ...opened, path };
    return undefined;
  }

  private async hasReadableJob(ranges: readonly ArchiveRange[]): Promise<boolean> {
    for (const { segment, offset, end } of ranges)
      for await (const _ of this.options.archive.recordsBetween({ segment, offset }, { segment, offset: end }))
        return true;
    return false;
  }

  /** Call this after an entry was applied. It schedules the next write. */
  changed(): void {
    if (this.failed) return this.discardChanges();
    if (this.cancelTimer !== undefined || this.running !== undefined || this.stopping || this.rebuilding !== undefined)
      return;
    this.cancelTimer = this.options.clock.after(this.options.intervalMs, () => this.run());
  }

  /** The next view is built from the whole state, so changes that wait for it would only take memory. */
  private discardChanges(): void {
    if (this.running !== undefined || this.rebuilding !== undefined || this.feed.waiting < 1000) return;
    this.feed.begin();
    this.feed.drop();
  }

  get isSuspended(): boolean {
    return this.suspension !== undefined;
  }

  /** Deletes the view to free its disk space. Queries are rejected until `rebuild` is called. */
  suspend(): Promise<void> {
    this.suspension ??= this.removeFiles();
    return this.suspension;
  }

  private async removeFiles(): Promise<void> {
    this.failed = true;
    this.open = false;
    this.cancelTimer?.();
    this.cancelTimer = undefined;
    for (const one of this.waiting.splice(0)) one.done(false);
    await this.rebuilding?.catch(() => {});
    await this.running;
    this.reused = undefined;
    this.feed.drop();
    // A deleted file keeps its space for as long as a thread has it open.
    await this.readers.endAll(new ViewUnavailable(suspendedMessage));
    await this.closeFile();
    removeViews(this.options.directory);
  }

  /** Aborts a running write or rebuild by throwing. */
  private assertNotSuspended(): void {
    if (this.isSuspended) throw new ViewUnavailable(suspendedMessage);
  }

  /** Whether the view cannot be queried yet, but soon can. */
  get opening(): boolean {
    return !this.open && !this.failed;
  }
  get state(): "ready" | "rebuilding" | "failed" {
    if (this.failed) return "failed";
    return this.open && this.rebuilding === undefined ? "ready" : "rebuilding";
  }
  /** The number of entries that the view does not contain yet. */
  get lag(): number {
    return Math.max(0, this.options.engine.appliedIndex - this.index);
  }
  /** The number of changes that wait in memory. */
  get backlog(): number {
    return this.feed.waiting;
  }

  /** How often the view was so far behind that changes were not kept in memory but read from disk later. */
  get overflows(): number {
    return this.feed.overflows;
  }

  private run(): void {
    // After a failure, only the timer rebuilds the view.
    if (this.running !== undefined || this.stopping || this.failed || this.rebuilding !== undefined) return;
    this.cancelTimer?.();
    this.cancelTimer = undefined;
    this.track(this.sendAll());
  }

  /** Makes this the running write, after which the next one is scheduled. */
  private track(write: Promise<void>): void {
    this.running = write
      .catch((cause: unknown) => this.onWriteError(cause as Error))
      .finally(() => {
        this.running = undefined;
        const more = this.options.engine.appliedIndex > this.index;
        if (more && this.urgent) this.run();
        else if (more || this.reused !== undefined) this.changed();
      });
  }

  /** Sends one whole interval. */
  private async sendAll(): Promise<void> {
    this.urgent = false;
    const { reused, feed } = this;
    // A file is ahead of the engine until the node has learned that the last entries of its log are committed.
    if (reused !== undefined && reused.reached.index > this.options.engine.appliedIndex) return;
    if (reused === undefined) feed.begin();
    else if (reused.index >= this.options.restoredIndex) feed.beginFrom(reused.archiveEnd);
    else {
      // The feed lacks the changes between the file and the snapshot.
      await this.deleteStale(reused.queues);
      feed.beginAll(reused.archiveEnd);
    }
    await this.sendInterval();
  }

  /** Deletes the queues and rows that the file has, and the engine no longer has in that form. */
  private async deleteStale(queues: readonly number[]): Promise<void> {
    await this.apply(this.feed.packDestroyed(queues));
    for (let after = 0; ;) {
      const rows = await this.callWriter("list", { after, max: checkedRowsMax });
      if (rows.length === 0) return;
      const { chunks, lastSeq } = this.feed.packStale(rows);
      await this.apply(chunks);
      after = lastSeq;
    }
  }

  /** Sends the next message while the writer works on the previous one, because this thread may be slow to respond. */
  private async sendInterval(): Promise<void> {
    const { feed } = this;
    let before: Promise<void> | undefined;
    for (;;) {
      const range = feed.archiveRange;
      if (range !== undefined) {
        await this.sendArchived(range.from, range.to);
        feed.archiveDone();
      }
      const { chunks, done } = feed.pack(messageBytes);
      if (chunks.length > 0) {
        const sent = this.apply(chunks);
        sent.catch(() => {}); // Callers that wait for it get the error.
        await before;
        before = sent;
      }
      if (done) return before;
    }
  }

  /** Call this when records of an archive segment have been repaired. If the index has had to skip them, it is rebuilt. */
  async segmentRepaired(segment: number): Promise<void> {
    await this.rebuilding?.catch(() => {});
    if (!this.incompleteSegments.has(segment) || this.isSuspended || this.stopping) return;
    await this.rebuild().catch(() => {}); // A failed rebuild is logged and tried again.
  }

  /**
   * Lists the finished jobs whose records start in these ranges of the archive. Resolves to undefined if the index may lack
   * some of them, or has not caught up within `waitMs`.
   */
  async finishedJobsIn(ranges: readonly ArchiveRange[], waitMs: number) {
    if (this.failed || !(await this.whenSeen(this.options.engine.appliedIndex, waitMs))) return undefined;
    if (this.state !== "ready" || ranges.some(({ segment }) => this.incompleteSegments.has(segment))) return undefined;
    return this.callWriter("locate", ranges);
  }

  private async sendArchived(from: ArchivePlace, to: ArchivePlace): Promise<void> {
    let chunks: Parameters<ViewFeed["packArchived"]>[0] = [];
    const skipped: ArchiveRange[] = [];
    const onDamaged = (range: ArchiveRange): void => {
      skipped.push(range);
      this.incompleteSegments.add(range.segment);
    };
    for await (const { place, bytes } of this.options.archive.recordsBetween(from, to, { onDamaged })) {
      this.feed.packArchived(chunks, place, bytes);
      if (chunks.length < 3) continue;
      await this.apply(chunks);
      chunks = [];
    }
    if (chunks.length > 0) await this.apply(chunks);
    if (skipped.length > 0) await this.callWriter("skip", skipped);
  }

  private async apply(chunks: readonly { buffer: ArrayBuffer; used: number }[]): Promise<void> {
    this.assertNotSuspended();
    const parts = chunks.map(({ buffer, used }) => ({ buffer, used }));
    const { appliedIndex: index, appliedTerm: term } = this.options.engine;
    const transfer = parts.map((part) => part.buffer);
    const applied = await this.callWriter("apply", { parts, reached: { index, term } }, transfer);
    for (const buffer of applied.buffers) this.feed.recycle(buffer);
    if (applied.logBytes > logBytesMax) void this.shortenLog();
    if (applied.index === undefined) return;
    if (this.reused !== undefined && !this.failed) this.serve(this.reused.path);
    if (this.open && this.rebuilding === undefined) this.seen(applied.index);
  }

  /** Lets queries read a file that has caught up. */
  private serve(path: string): void {
    this.reused = undefined;
    this.readers.use(path);
    this.open = true;
  }

  /** Empties the write-ahead log between two queries. Resolves to false if that has failed. */
  private shortenLog(): Promise<boolean> {
    this.shortening ??= this.readers
      .pause(() => this.callWriter("shorten", null))
      .catch(() => false)
      .finally(() => {
        this.shortening = undefined;
      });
    return this.shortening;
  }

  /**
   * Removes what deleted and expired jobs have left in the index's files, such as tags, errors and words, and returns free
   * pages to the file system. It covers every entry that the engine has applied. Resolves to false if that is not
   * possible now, for example during a rebuild.
   */
  erase(): Promise<boolean> {
    const erased = this.erasing.then(() => this.eraseNow()).catch(() => false);
    this.erasing = erased;
    return erased;
  }

  private async eraseNow(): Promise<boolean> {
    if (this.suspension !== undefined) return this.suspension.then(() => true);
    const index = this.options.engine.appliedIndex;
    const isUsable = (): boolean => this.open && this.rebuilding === undefined && !this.stopping;
    await this.running;
    while (isUsable() && this.index < index) {
      this.run();
      await this.running;
    }
    while (isUsable() && (await this.callWriter("erase", null)));
    await this.shortening;
    return isUsable() && (await this.shortenLog());
  }

  private seen(index: number): void {
    this.index = index;
    if (this.waiting.length === 0) return;
    const waiting = this.waiting;
    this.waiting = waiting.filter((one) => one.index > index);
    for (const one of waiting) if (one.index <= index) one.done(true);
  }

  private callWriter<Call extends keyof WriterCalls>(
    call: Call,
    request: ToWriter<Call>["request"],
    transfer: ArrayBuffer[] = [],
  ): Promise<ReturnType<WriterCalls[Call]>> {
    if (this.ended !== undefined) return Promise.reject(new Error(this.ended));
    return new Promise((resolve, reject) => {
      this.callbacks.push((message) =>
        "error" in message
          ? reject(new Error(message.error))
          : resolve(message.response as ReturnType<WriterCalls[Call]>),
      );
      this.writer.postMessage({ call, request }, transfer);
    });
  }

  /** A file that cannot be closed is either deleted next or checked at the next start. */
  private async closeFile(): Promise<void> {
    await this.callWriter("close", null).catch(() => {});
  }

  /** A write failed, so the file may be wrong. Only the view is affected; it is rebuilt. */
  private onWriteError(cause: Error): void {
    if (this.stopping || this.isSuspended) return;
    this.failed = true;
    this.open = false;
    this.reused = undefined;
    this.feed.drop();
    this.options.warn("cannot write to the search index; it will be rebuilt shortly", { error: cause.message });
    this.cancelTimer?.();
    this.cancelTimer = this.options.clock.after(againMs, () => {
      this.cancelTimer = undefined;
      this.failed = false;
      this.rebuild().catch(() => {}); // Another failure comes here again.
    });
  }

  /** Resolves to true when the view contains this index, or to false after `waitMs`. */
  whenSeen(index: number, waitMs: number): Promise<boolean> {
    if (this.index >= index) return Promise.resolve(true);
    if (this.isSuspended) return Promise.resolve(false);
    this.urgent = true;
    if (this.running === undefined) this.run();
    return new Promise((resolve) => {
      const one = {
        index,
        done: (seen: boolean) => {
          cancel();
          resolve(seen);
        },
      };
      const cancel = this.options.clock.after(waitMs, () => {
        this.waiting = this.waiting.filter((other) => other !== one);
        resolve(false);
      });
      this.waiting.push(one);
    });
  }

  /** Whether the view contains every applied entry, or cannot be written. */
  get isIdle(): boolean {
    if (this.rebuilding !== undefined || this.running !== undefined) return false;
    return this.lag === 0 || !this.open || this.failed || this.stopping;
  }

  /** Writes the changes now instead of at the end of the interval, and resolves when `isIdle` is true. */
  async whenIdle(): Promise<void> {
    while (!this.isIdle) {
      this.run();
      await (this.rebuilding ?? this.running)?.catch(() => {});
    }
  }

  /** Returns a page as a SearchJobsResponse in protobuf. Throws BadCursor. */
  async page(query: PageQuery, timeMs: number, by: Requester): Promise<Uint8Array> {
    readCursor(query);
    return (await this.ask({ ask: "page", query }, timeMs, by)).bytes!;
  }
  /** Returns an encoded CountJobsResponse. After `timeMs`, it has the numbers so far. */
  async count(query: CountQuery, timeMs: number, by: Requester): Promise<Uint8Array> {
    return (await this.ask({ ask: "count", query }, timeMs, by)).bytes!;
  }
  /** Returns an encoded CompareErrorGroupResponse. `queue` is the full name of the group's queue. */
  async compare(group: string, queue: string, timeMs: number, by: Requester): Promise<Uint8Array> {
    return (await this.ask({ ask: "compare", group, queue }, timeMs, by)).bytes!;
  }
  /** Returns an encoded RunTimes. `queue` is a full name. */
  async runTimes(queue: string, timeMs: number, by: Requester): Promise<Uint8Array> {
    return (await this.ask({ ask: "runTimes", queue }, timeMs, by)).bytes!;
  }
  /** Returns the latest error of each group that still has jobs. */
  async examples(query: ExampleQuery, timeMs: number, by: Requester): Promise<Examples> {
    return (await this.ask({ ask: "examples", query }, timeMs, by)).examples!;
  }
  /** Returns the next error groups that the stored jobs form, in the order of their IDs. */
  async storedErrors(after: string, timeMs: number, by: Requester): Promise<StoredErrorGroup[]> {
    return (await this.ask({ ask: "storedErrors", after }, timeMs, by)).stored!;
  }
  /** Returns a SearchFulltextResponse in protobuf. */
  async fulltext(
    q: string,
    limit: number,
    onlyQueues: readonly string[] | undefined,
    timeMs: number,
    by: Requester,
  ): Promise<Uint8Array> {
    return (await this.ask({ ask: "fulltext", q, limit, onlyQueues }, timeMs, by)).bytes!;
  }
  /**
   * Returns all matching jobs, up to `max`. A filter that reads payloads goes on in parts for as long as the client
   * waits, and `timeMs` then applies to each part.
   */
  async select(filter: JobFilter, max: number, timeMs: number, by: Requester): Promise<Selection> {
    const parts: Selection[] = [];
    let left = max;
    let before: number | undefined;
    do {
      const part = (await this.ask({ ask: "select", filter, max: left, before }, timeMs, by)).selection!;
      parts.push(part);
      left -= part.seqs.length;
      before = part.continuesBefore;
    } while (before !== undefined);
    return joinedSelection(parts);
  }

  private async ask(question: ViewQuery, timeMs: number, by: Requester) {
    this.assertNotSuspended();
    if (!this.open)
      throw new ViewUnavailable(
        this.failed
          ? "Search is unavailable because the search index cannot be written. Check the server's log and disk."
          : "The search index is being built. Try again later.",
      );
    const { path } = this.readers;
    try {
      return await this.readers.ask({ ...question, level: this.options.engine.level }, timeMs, by);
    } catch (cause) {
      if (!(cause instanceof ViewDamaged)) throw cause;
      if (this.state === "ready" && path === this.readers.path && !this.stopping) {
        this.options.warn("rebuilding the search index", { reason: `the index is damaged: ${cause.message}` });
        this.rebuild().catch(() => {}); // `onWriteError` gets the error.
      }
      throw new ViewUnavailable("The search index is damaged, and is being rebuilt. Try again later.");
    }
  }

  /** Rebuilds the view from engine and archive. The old one serves queries until the new one is complete. */
  rebuild(): Promise<{ durationMs: number }> {
    if (this.suspension !== undefined) return this.resume(this.suspension);
    this.rebuilding ??= this.makeNew()
      .catch((cause: Error) => {
        this.onWriteError(cause);
        throw cause;
      })
      .finally(() => {
        this.rebuilding = undefined;
        if (this.urgent) this.run();
        else this.changed();
      });
    return this.rebuilding;
  }

  private async resume(suspension: Promise<void>): Promise<{ durationMs: number }> {
    await suspension.catch(() => {}); // The caller of `suspend` got the error.
    if (this.stopping) throw new ViewUnavailable("the server is stopping");
    this.suspension = undefined;
    this.failed = false;
    return this.rebuild();
  }

  private async makeNew(): Promise<{ durationMs: number }> {
    const startMs = this.options.clock.monotonicMs();
    const { directory, owner } = this.options;
    this.cancelTimer?.();
    this.cancelTimer = undefined;
    await this.running;
    this.reused = undefined;
    await this.closeFile();
    const old = viewFiles(directory);
    this.number = Math.max(this.number, old[0]?.number ?? 0) + 1;
    const path = join(directory, `view-${this.number}.sqlite`);
    // Only a view that serves queries is worth its space. The others are left from failures.
    if (!this.open) await this.readers.endAll(new ViewUnavailable("The search index is being built. Try again later."));
    for (const file of old) if (!this.open || file.path !== this.readers.path) removeView(file.path);
    mkdirSync(directory, { recursive: true, mode: directoryMode });
    await this.callWriter("create", { path, owner });
    this.incompleteSegments.clear();
    failpoint("view-opened");
    const index = this.options.engine.appliedIndex;
    this.feed.beginAll();
    await this.sendInterval();
    failpoint("view-filled");
    await this.callWriter("ready", null);
    this.assertNotSuspended();
    this.serve(path);
    this.failed = false;
    this.seen(index);
    failpoint("view-ready");
    for (const file of old) removeView(file.path);
    return { durationMs: Math.round(this.options.clock.monotonicMs() - startMs) };
  }

  /** Writes everything that was applied, and closes the file. */
  async stop(): Promise<void> {
    this.stopping = true;
    this.cancelTimer?.();
    await this.suspension?.catch(() => {});
    await this.rebuilding?.catch(() => {});
    await this.running;
    try {
      if (this.open && this.options.engine.appliedIndex > this.index) await this.sendAll();
    } catch (cause) {
      this.options.warn("could not finish writing the search index; it will catch up at the next start", {
        error: (cause as Error).message,
      });
    }
    for (const one of this.waiting.splice(0)) one.done(false);
    await this.readers.stop();
    await this.erasing;
    await this.closeFile();
    await this.writer.end();
  }
}
