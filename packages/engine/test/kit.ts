import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { ArchivedJobReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { encodeFinishedJobCommand, type FinishedJobFactInit } from "@corvo/gen/corvo/internal/v1/log_fast.js";
import {
  commandFlags,
  EntryWriter,
  engineLevel,
  mayNeedArchive,
  parseJobId,
  type Refusal,
  type Verb,
} from "@corvo/protocol";
import { keyOfValue } from "../src/core/tables/value-reference.js";
import {
  type ArchivePlace,
  Engine,
  type EngineOptions,
  jobMessage,
  type QueriedJob,
  ValueUnreadable,
} from "../src/index.js";

/** An archive in memory. Like a real store, it finds the latest record of a job, and checks who owns a value. */
export class MemoryArchive {
  readonly records = new Map<number, { place: ArchivePlace; bytes: Uint8Array }>();
  readonly placed = new Map<string, Uint8Array>();
  readonly values = new Map<string, { segment: number; seq: number; bytes: Uint8Array }>();
  bytes = 0;
  append(place: ArchivePlace, seq: number, bytes: Uint8Array, isValue = false): void {
    const copy = new Uint8Array(bytes);
    if (isValue) this.values.set(keyOfValue(place), { segment: place.segment, seq, bytes: copy });
    else this.records.set(seq, { place: { ...place }, bytes: copy });
    this.placed.set(`${place.segment}:${place.offset}`, copy);
    this.bytes += bytes.length;
  }
  drop(segments: readonly number[]): void {
    for (const [seq, record] of this.records) if (segments.includes(record.place.segment)) this.records.delete(seq);
    for (const [key, { segment }] of this.values) if (segments.includes(segment)) this.values.delete(key);
  }
  readValue(place: ArchivePlace, seq: number, length: number): Uint8Array | undefined {
    const value = this.values.get(keyOfValue(place));
    if (value !== undefined && (value.seq !== seq || value.bytes.length !== length))
      throw new Error(`the value at ${keyOfValue(place)} is not one of job ${seq} with ${length} bytes`);
    return value?.bytes;
  }
}

export interface Answer {
  bytes?: Uint8Array;
  granted?: number;
  refusal?: Refusal;
  /** What the command has left to another one. */
  rest?: CommandGiven;
}

export interface CommandGiven {
  verb: Verb;
  body?: Uint8Array;
  flags?: number;
  hash?: Uint8Array;
  /** Of the caller; absent: a server administrator, who reaches all. */
  namespace?: string;
  principal?: string;
  /** Queues that the caller's key is limited to. */
  queueScope?: string;
}

/** An engine with the minimal parts of a replica. */
export class Bench {
  readonly archive = new MemoryArchive();
  readonly options: EngineOptions;
  engine: Engine;
  index = 0;
  nowMs: number;
  /** How far the clock is set before the next entry. */
  clockStepMs = 0;
  /** Free memory for live jobs, as the leader says it. */
  freeMemoryBytes: number | undefined;
  /** Makes `freeMemoryBytes` follow what the namespaces use. */
  memoryLimitBytes: number | undefined;
  readonly log: { entry: Uint8Array; index: number }[] = [];
  keepLog = false;
  /** The engine level of the next entries. */
  level: number = engineLevel;
  private readonly entry = new EntryWriter();

  constructor(more: Partial<EngineOptions> = {}, nowMs = 1_000_000) {
    this.options = {
      archiveRecordOverheadBytes: 24,
      archiveSegmentBytesMax: 64 * 1024 * 1024,
      eventsKept: 1000,
      ...more,
      archive: this.archive,
      values: this.archive,
    };
    this.engine = new Engine(this.options);
    this.nowMs = nowMs;
  }

  /** Sets the clock. */
  setClock(byMs: number): void {
    this.nowMs += byMs;
    this.clockStepMs += byMs;
  }

  /** Applies the commands as one entry. */
  applyAll(commands: readonly CommandGiven[]): Answer[] {
    this.entry.start(this.nowMs, this.level);
    for (const c of commands)
      this.entry.add({
        verb: c.verb,
        body: c.body ?? new Uint8Array(0),
        flags: (c.flags ?? 0) | (c.namespace === undefined ? commandFlags.allNamespaces : 0),
        requestHash: c.hash,
        namespace: c.namespace,
        principal: c.principal,
        queueScope: c.queueScope,
      });
    if (this.memoryLimitBytes !== undefined) this.freeMemoryBytes = this.memoryLimitBytes - this.engine.namespaceBytes;
    const bytes = this.entry.finish(undefined, this.clockStepMs, this.freeMemoryBytes);
    this.clockStepMs = 0;
    const answers: Answer[] = commands.map(() => ({}));
    this.index = Math.max(this.index, this.engine.appliedIndex) + 1;
    if (this.keepLog) this.log.push({ entry: bytes, index: this.index });
    this.engine.apply(bytes, this.index, 1, {
      respond: (i, answer, granted, rest) => {
        answers[i] = { bytes: answer.slice(), granted };
        if (rest !== undefined) answers[i].rest = { ...commands[i], flags: rest.flags, body: rest.body };
      },
      reject: (i, refusal) => {
        answers[i] = { refusal };
      },
    });
    return answers;
  }

  /** Applies one command, with a lookup in the archive if needed. */
  apply(given: CommandGiven): Answer {
    return this.applyAll([this.looked(given)])[0];
  }

  /** Prepares a request like the leader. */
  looked(given: CommandGiven): CommandGiven {
    const body = given.body ?? new Uint8Array(0);
    const others = this.engine.dependencies(given.verb, body, given.flags);
    if (others !== undefined) return this.wrapDependent(given, others);
    const { namespace, queueScope } = given;
    const caller = namespace === undefined ? undefined : { flags: 0, namespace, queueScope };
    const seq = mayNeedArchive(given.verb) ? this.engine.needsArchive(body, caller) : undefined;
    return seq === undefined && this.valuesFor(given).length === 0 ? given : this.wrap(given, seq ?? 0);
  }

  private valuesFor(
    { verb, body = new Uint8Array(0), namespace, queueScope }: CommandGiven,
    found?: { place: ArchivePlace; bytes: Uint8Array },
  ) {
    const flags = namespace === undefined ? commandFlags.allNamespaces : 0;
    const values = this.engine.valuesToAttach({ verb, body, flags, namespace: namespace ?? "", queueScope }, found);
    if (values instanceof ValueUnreadable) throw values;
    return values;
  }

  /** Prepares a request on a finished job like the leader. */
  wrap(given: CommandGiven, seq: number): CommandGiven {
    const found = this.archive.records.get(seq);
    const w = new Writer();
    const others =
      found && this.engine.runsAgain(given.verb) ? this.facts(this.engine.dependenciesOfRecord(found.bytes)) : [];
    if (found === undefined) others.push({ seq });
    encodeFinishedJobCommand(w, {
      request: given.body,
      archivedJob: found?.bytes,
      segment: found?.place.segment,
      offset: found?.place.offset,
      others,
      values: this.valuesFor(given, found),
    });
    return { ...given, flags: (given.flags ?? 0) | commandFlags.finishedJob, body: w.copy() };
  }

  /** Prepares a request with dependencies like the leader. */
  wrapDependent(given: CommandGiven, seqs: readonly number[]): CommandGiven {
    const flags = (given.flags ?? 0) | commandFlags.dependent;
    if (seqs.length === 0) return { ...given, flags };
    const w = new Writer();
    encodeFinishedJobCommand(w, { request: given.body, others: this.facts(seqs) });
    return { ...given, flags: flags | commandFlags.finishedJob, body: w.copy() };
  }

  private facts(seqs: readonly number[]): FinishedJobFactInit[] {
    return seqs.map((seq) => {
      const found = this.archive.records.get(seq);
      if (found === undefined) return { seq };
      const r = new ArchivedJobReader().read(found.bytes);
      return {
        seq,
        state: r.state,
        createdMs: r.createdMs,
        queue: found.bytes.slice(r.queueStart, r.queueEnd),
        ...found.place,
      };
    });
  }

  /** A job, live or finished. */
  job(id: string) {
    const parsed = parseJobId(id);
    if (parsed === undefined) return undefined;
    const live = this.engine.findLive(parsed);
    if (live !== undefined) return live;
    const seq = this.engine.finishedSeq(parsed);
    const found = seq === undefined ? undefined : this.archive.records.get(seq);
    return found === undefined ? undefined : this.engine.readArchived(found.bytes, found.place);
  }

  /** Returns a job as `GetJob` shows it. */
  shown(id: string) {
    const job = this.job(id);
    return job && jobMessage(job);
  }

  restored(): Promise<Engine> {
    return restarted(this.engine, this.options);
  }

  /** An engine that has applied the kept log, and done nothing else. */
  replayed(): Engine {
    const engine = new Engine({ ...this.options, archive: new MemoryArchive() });
    for (const { entry, index } of this.log) engine.apply(entry, index, 1);
    return engine;
  }

  /**
   * Applies the kept log to a replica that starts from a snapshot before each entry, and returns the first index after which
   * it differs from one that never stopped. What an engine derives from its state is not in a snapshot, and only shows in this way.
   */
  async differsAfterRestart(): Promise<number | undefined> {
    const options = { ...this.options, archive: new MemoryArchive() };
    const steady = new Engine(options);
    for (const { entry, index } of this.log) {
      const other = await restarted(steady, options);
      for (const engine of [steady, other]) engine.apply(entry, index, 1);
      if (JSON.stringify(other.stateHash) !== JSON.stringify(steady.stateHash)) return index;
    }
    return undefined;
  }
}

function restarted(engine: Engine, options: EngineOptions): Promise<Engine> {
  const cut = engine.cut();
  const chunks: Uint8Array[] = [];
  for (let chunk = cut.next(); chunk !== undefined; chunk = cut.next()) chunks.push(chunk);
  cut.release();
  return Engine.restore(options, stream(chunks));
}

/** Simulates reading a file: each chunk is part of a buffer that is reused for the next one. */
export async function* stream(chunks: readonly Uint8Array[]): AsyncGenerator<Uint8Array> {
  const buffer = Buffer.alloc(16 + Math.max(0, ...chunks.map((chunk) => chunk.length)));
  for (const chunk of chunks) {
    buffer.fill(0xff);
    buffer.set(chunk, 8);
    yield buffer.subarray(8, 8 + chunk.length);
  }
}

/** A query that matches every row of the audit log. */
export const allAuditRows = {
  namespace: "",
  principal: "",
  method: "",
  pathPrefix: "",
  subject: "",
  exceptRole: "",
  fromMs: 0,
  toMs: Infinity,
  offset: 0,
  limit: Infinity,
};

/** Returns all that a query says about a job as plain data, for comparisons. */
export function jobData(job: QueriedJob) {
  const { request, document, ...columns } = job;
  const { traceparent, codeqCommand, codeqTraceState, codeqMaxAttempts } = request;
  const hidden = { traceparent, codeqCommand, codeqTraceState, codeqMaxAttempts, lineage: [...document.lineageBytes] };
  return { ...columns, ...hidden, ...jobMessage(job) };
}
