// Writes and reads the entries of the replicated log. An entry has a time and the commands that the leader collected in
// one turn of the event loop. `corvo/internal/v1/log.proto` describes the format.

import { Verb } from "@corvo/gen/corvo/commands.js";
import {
  beginMessage,
  endMessage,
  putBytes,
  putInt32,
  putInt64,
  putText,
  putUint32,
  putUint64,
  Writer,
} from "@corvo/gen/corvo/fast/runtime.js";
import { CommandReader, CommandTag, LogEntryReader, LogEntryTag } from "@corvo/gen/corvo/internal/v1/log_fast.js";
import { assertFormat, formats } from "./formats.js";
import { SharedBlocks } from "./short-copy.js";

export { Verb };

/**
 * The highest engine level that this program supports. An entry's level selects the behaviour with which it is applied.
 */
export const engineLevel = 2;

/** The bits of `Command.flags`. */
export const commandFlags = {
  /** An acknowledgement without a result stores no result, as REST expects. Without this flag, it stores `{}`. */
  absentResult: 1,
  /** The body is a FinishedJobCommand that contains the public request. */
  finishedJob: 2,
  /** At least one job in the command depends on other jobs. */
  dependent: 4,
  /** The caller has access to all namespaces. */
  allNamespaces: 8,
  /** The engine may skip the command if the entry has already caused too much work. The leader then logs it again. */
  mayWait: 16,
  /**
   * Replaces `allNamespaces` for an admin of `default` when the server has several shards. The caller reaches only
   * `default`, but its webhooks and approval policies belong to the whole server.
   */
  confinedAdmin: 32,
  /** The jobs are imported from a file, so they neither merge with other jobs nor cancel them. */
  imported: 64,
  /** The caller's namespace is far above its share of the leader's disk, so its running jobs must not store more. */
  lowDisk: 128,
  /** The caller lacks the permission `queues:configure`. Only the commands that change a limit have this flag. */
  cannotConfigureQueues: 256,
  /** The leader itself fails the job, because the job's data is damaged on every node. */
  damagedJob: 512,
} as const;

/** A command to write to the log. `body` is the validated request, and the strings can be empty. */
export interface CommandInit {
  verb: Verb;
  flags?: number;
  namespace?: string;
  principal?: string;
  /** The patterns of the queues that the caller's key is limited to. An empty scope allows all queues. */
  queueScope?: string;
  /** The result of `requestHash`, if the request has a request ID. */
  requestHash?: Uint8Array;
  body?: Uint8Array;
}

const bufferBytes = 64 * 1024;
/** Larger entries are not copied if they fill their buffer, because a copy of 16 MiB takes 10 ms. */
const copyBytesMax = 1024 * 1024;
/** The room that is reserved for the fields of an entry, in addition to the bodies of its commands. */
const marginBytes = 4096;

/** Encodes a `LogEntry`. Call `start`, then `add` for each command, and then `finish`. The writer can be reused. */
export class EntryWriter {
  /** The number of commands that have been added. */
  count = 0;
  private w = new Writer(bufferBytes);
  private readonly blocks = new SharedBlocks();

  start(logTimeMs: number, level = engineLevel): this {
    this.count = 0;
    this.w.reset();
    putUint32(this.w, LogEntryTag.version, formats.logEntry);
    putUint32(this.w, LogEntryTag.engineLevel, level);
    putUint64(this.w, LogEntryTag.logTimeMs, logTimeMs);
    return this;
  }

  add(command: CommandInit, flags = command.flags ?? 0): void {
    const { w } = this;
    const { verb, namespace = "", principal = "", queueScope = "", requestHash, body } = command;
    const bodyBytes = body === undefined ? 0 : body.length;
    w.ensure(bodyBytes + marginBytes);
    const at = beginMessage(w, LogEntryTag.commands, bodyBytes + 8 + namespace.length + principal.length);
    putInt32(w, CommandTag.verb, verb);
    if (flags !== 0) putUint32(w, CommandTag.flags, flags);
    if (namespace !== "") putText(w, CommandTag.namespace, namespace);
    if (principal !== "") putText(w, CommandTag.principal, principal);
    if (requestHash !== undefined) putBytes(w, CommandTag.requestHash, requestHash);
    if (body !== undefined && bodyBytes > 0) putBytes(w, CommandTag.body, body);
    if (queueScope !== "") putText(w, CommandTag.queueScope, queueScope);
    endMessage(w, at);
    this.count++;
  }

  /** The current size of the entry. Finish the entry when this exceeds `limits.entryBytesMax`. */
  get bytes(): number {
    return this.w.pos;
  }

  /** Returns the entry as it is so far. The bytes are valid until the next change. */
  peek(): Uint8Array {
    return this.w.view();
  }

  /**
   * Returns the encoded entry, which later calls do not change. A `logTimeMs` replaces the time that was passed to
   * `start`, because the last value of a protobuf field wins. The other arguments are described in `LogEntry`.
   */
  finish(
    logTimeMs?: number,
    clockStepMs = 0,
    freeMemoryBytes?: number,
    usedMemoryBytes?: number,
  ): Uint8Array<ArrayBuffer> {
    if (logTimeMs !== undefined) putUint64(this.w, LogEntryTag.logTimeMs, logTimeMs);
    if (clockStepMs !== 0) putInt64(this.w, LogEntryTag.clockStepMs, clockStepMs);
    if (freeMemoryBytes !== undefined) putInt64(this.w, LogEntryTag.freeMemoryBytes, freeMemoryBytes);
    if (usedMemoryBytes !== undefined) putUint64(this.w, LogEntryTag.usedMemoryBytes, usedMemoryBytes);
    const { w } = this;
    if (w.pos <= copyBytesMax || w.pos < w.buf.length * 0.9) return this.blocks.copy(w.view());
    this.w = new Writer(bufferBytes);
    return w.view();
  }
}

/** Decodes a `LogEntry`. Call `read`, and then `command(i)` for each `i` below `count`. The reader can be reused. */
export class EntryReader {
  readonly entry = new LogEntryReader();
  private readonly one = new CommandReader();

  /** Throws if the bytes are not an entry, or if the entry has a later version. The node must then stop. */
  read(bytes: Uint8Array): this {
    const { entry } = this;
    entry.read(bytes, 0, bytes.length);
    assertFormat("logEntry", entry.version, "the log");
    return this;
  }
  get count(): number {
    return this.entry.commandsCount;
  }
  /** The engine level that the entry needs. The engine checks whether it supports this level. */
  get level(): number {
    return this.entry.engineLevel;
  }
  get logTimeMs(): number {
    return this.entry.logTimeMs;
  }
  get clockStepMs(): number {
    return this.entry.clockStepMs;
  }
  /**
   * The memory that is free for new jobs, in bytes, or Infinity if there is plenty. `LogEntry` explains negative
   * values.
   */
  get freeMemoryBytes(): number {
    return this.entry.hasFreeMemoryBytes ? this.entry.freeMemoryBytes : Infinity;
  }
  /** The memory that was in use when `freeMemoryBytes` was measured, if the entry says so. */
  get usedMemoryBytes(): number | undefined {
    return this.entry.hasUsedMemoryBytes ? this.entry.usedMemoryBytes : undefined;
  }
  /** Returns a reader for one command. It is valid until the next call. */
  command(i: number): CommandReader {
    const { entry, one } = this;
    return one.read(entry.buf, entry.commandsStart[i], entry.commandsEnd[i]);
  }
}
