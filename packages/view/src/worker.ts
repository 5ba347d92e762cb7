// The entry point of the search index's threads. One thread writes, and the others serve queries. The search index is
// also called the view, and "worker" here means a worker thread of Node, not a program that runs jobs.

import { statSync } from "node:fs";
import { getPriority, setPriority } from "node:os";
import { parentPort, workerData } from "node:worker_threads";
import { ArchiveFileReader, nodeDisk } from "@corvo/storage/files";
import Database from "better-sqlite3";
import { ExitGate } from "./exit-gate.js";
import { IdleIndexer } from "./idle-indexer.js";
import { BadCondition } from "./jq.js";
import type { FromReader, FromWriter, Question, ToReader, ToWriter, WriterCalls } from "./messages.js";
import { payloadClient } from "./payload-channel.js";
import { PayloadReader } from "./payloads.js";
import { type Db, fact, schemaVersion } from "./schema.js";
import { Searcher, TooSlow } from "./search.js";
import { ViewStore } from "./store.js";
import type { ThreadData } from "./thread.js";

/**
 * The niceness of the threads that write and read the view, so that requests come first if there is more work than
 * cores. 0 is normal and 19 the lowest priority. 2 has two thirds of the weight of 0, which is enough to keep up.
 */
const niceness = 2;
/** After this time without changes, the writing thread empties the write-ahead log and its cache. */
const writerIdleMs = 5_000;
/** After this time without queries, a reading thread is ended to free its memory. */
const readerIdleMs = 30_000;

const port = parentPort!;
const { role, ending, archive, channel } = workerData as ThreadData;
/** All use of SQLite passes through this gate, so that the process does not exit in the middle of a query. */
const gate = ExitGate.inherited();
const isEnding = (): boolean => Atomics.load(ending, 0) === 1;
const isCancelled = (): boolean => isEnding() || gate.isClosed;
const files = new ArchiveFileReader(nodeDisk(archive.dataDirectory), archive.location);
// On Linux the priority belongs to this thread, but on other systems it would change the whole process. Only root may
// raise a priority, so a niceness that is already higher stays.
if (process.platform === "linux") setPriority(Math.max(niceness, getPriority()));
if (role === "writer") write();
else read();

/** Handles each message until `ViewThread.end` is called. `process.exit` then ends only this thread. */
function onMessage<Message>(handle: (message: Message) => void): void {
  port.on("message", (message: Message) => (isEnding() ? process.exit() : gate.run(() => handle(message))));
}

/** Runs the writing thread. It stores the changes that the engine sends, and builds the text index while it is idle. */
function write(): void {
  let store: ViewStore | undefined;
  const opened = (): ViewStore => {
    if (store === undefined) throw new Error("the search index is not open");
    return store;
  };
  const askEngine = payloadClient(channel, () => {
    if (isCancelled()) throw new Error("the search index is closing");
  });
  const payloads = new PayloadReader(files, askEngine);
  /** Background work has no caller, so the next `apply` reports its error. The view is then rebuilt. */
  let backgroundError: unknown;
  const inBackground = (work: (store: ViewStore) => boolean): boolean => {
    try {
      return gate.run(() => store?.isReady && work(store)) ?? false;
    } catch (cause) {
      backgroundError = cause;
      return false;
    } finally {
      files.close();
    }
  };
  const idleTimer = setTimeout(() => {
    inBackground((idle) => {
      idle.db.pragma("shrink_memory");
      if (!idle.shortenLog()) idleTimer.refresh();
      return false;
    });
  }, writerIdleMs);
  const indexer = new IdleIndexer(() => {
    idleTimer.refresh();
    return inBackground((idle) => idle.text.step(payloads) || idle.shrink());
  });
  let writtenBefore = 0;
  const calls: WriterCalls = {
    open({ path, owner }) {
      const found = open(path, owner);
      if (typeof found === "string") return { fault: found };
      store = found;
      return { ...store.progress, skipped: store.skipped };
    },
    create({ path, owner }) {
      store = make(path, owner);
      return null;
    },
    apply({ parts, reached }) {
      if (backgroundError !== undefined) throw backgroundError;
      const index = opened().apply(parts, reached);
      const { db, written } = opened();
      idleTimer.refresh();
      if (index !== undefined) {
        indexer.written(written - writtenBefore);
        writtenBefore = written;
      }
      return { index, buffers: parts.map((part) => part.buffer), logBytes: logBytesOf(db) };
    },
    list: ({ after, max }) => opened().rowsAfter(after, max),
    skip(ranges) {
      opened().addSkipped(ranges);
      return null;
    },
    locate: (ranges) => ranges.flatMap((range) => opened().finishedJobsIn(range)),
    ready() {
      opened().ready();
      indexer.written(0);
      return null;
    },
    erase: () => opened().erase(),
    shorten: () => opened().shortenLog(),
    close() {
      indexer.stop();
      store?.db.close();
      store = backgroundError = undefined;
      writtenBefore = 0;
      return null;
    },
  };
  onMessage(({ call, request }: ToWriter) => {
    try {
      const response = calls[call](request as never);
      const transfer = call === "apply" ? (response as ReturnType<WriterCalls["apply"]>).buffers : [];
      port.postMessage({ response } satisfies FromWriter, transfer);
    } catch (cause) {
      if (isDamage(cause)) backgroundError = cause;
      port.postMessage({ error: (cause as Error).message } satisfies FromWriter);
    }
  });
}

/**
 * Returns the size of SQLite's write-ahead log. It keeps growing only while there is always some query that reads it.
 */
function logBytesOf(db: Db): number {
  return statSync(`${db.name}-wal`, { throwIfNoEntry: false })?.size ?? 0;
}

/** Creates an empty index. `owner` identifies the data directory, so that `open` can reject another directory's file. */
function make(path: string, owner: string): ViewStore {
  const db = new Database(path);
  const store = ViewStore.make(db);
  db.prepare("INSERT INTO facts VALUES('owner', ?)").run(owner);
  return store;
}

/**
 * Opens an existing file, or returns the reason why it cannot be used. Checking all of its pages would take as long as
 * the history is large, so damage is left to the write or query that meets it.
 */
function open(path: string, owner: string): ViewStore | string {
  let db: Db | undefined;
  const no = (why: string): string => {
    db?.close();
    return why;
  };
  try {
    db = new Database(path, { fileMustExist: true });
    if (fact(db, "schema") !== schemaVersion) return no("the index was written by another version of Corvo");
    if (db.prepare("SELECT value FROM facts WHERE name = 'owner'").pluck().get() !== owner)
      return no("the index belongs to another data directory");
    if (fact(db, "ready") !== 1) return no("the server stopped before the index was complete");
    return ViewStore.open(db);
  } catch (cause) {
    return no((cause as Error).message);
  }
}

/** Executes queries on the file, one at a time. */
function read(): void {
  const nowMs = (): number => performance.now();
  let db: Db | undefined;
  let searcher: Searcher | undefined;
  const payloads = new PayloadReader(
    files,
    payloadClient(channel, () => searcher?.checkTime()),
  );
  const idleTimer = setTimeout(() => port.postMessage({ type: "idle" } satisfies FromReader), readerIdleMs);
  onMessage((message: ToReader) => {
    if (message.type === "open") {
      db?.close();
      db = new Database(message.path, { readonly: true, fileMustExist: true });
      db.pragma("cache_size = -4096");
      db.pragma("cell_size_check = ON");
      searcher = new Searcher(db, payloads, nowMs, isCancelled);
      return;
    }
    try {
      const found = ask(message.question, nowMs() + message.timeMs);
      const arrays = [found.bytes, found.selection?.seqs, found.selection?.created];
      const buffers = arrays.flatMap((array) => (array === undefined ? [] : [array.buffer as ArrayBuffer]));
      port.postMessage({ type: "answer", ...found } satisfies FromReader, buffers);
    } catch (cause) {
      port.postMessage({
        type: "refused",
        why: reasonFor(cause),
        error: (cause as Error).message,
      } satisfies FromReader);
    } finally {
      files.close();
      idleTimer.refresh();
    }
  });
  const ask = (question: Question, deadlineMs: number): Omit<Extract<FromReader, { type: "answer" }>, "type"> => {
    if (db === undefined || searcher === undefined) throw new Error("the search index is not open");
    searcher.level = question.level ?? searcher.level;
    switch (question.ask) {
      case "examples":
        return { examples: searcher.examples(question.query, deadlineMs) };
      case "storedErrors":
        return { stored: searcher.storedErrors(question.after, deadlineMs) };
      case "page":
        return { bytes: searcher.page(question.query, deadlineMs) };
      case "count":
        return { bytes: searcher.count(question.query, deadlineMs) };
      case "compare":
        return { bytes: searcher.compare(question.group, question.queue, deadlineMs) };
      case "runTimes":
        return { bytes: searcher.runTimes(question.queue, deadlineMs) };
      case "select":
        return { selection: searcher.select(question.filter, question.max, deadlineMs, question.before) };
      case "fulltext":
        return { bytes: searcher.fulltext(question.q, question.limit, question.onlyQueues, deadlineMs) };
    }
  };
}

function isDamage(cause: unknown): boolean {
  return cause instanceof Database.SqliteError && /^SQLITE_(CORRUPT|NOTADB|IOERR_READ)/.test(cause.code);
}

function reasonFor(cause: unknown): Extract<FromReader, { type: "refused" }>["why"] {
  if (cause instanceof TooSlow) return "slow";
  if (isDamage(cause)) return "damaged";
  return cause instanceof BadCondition ? "condition" : "failed";
}
