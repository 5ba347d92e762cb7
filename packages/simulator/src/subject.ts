// The engine under test. `Subject` gives it the interface of the model, and plays the part of the leader that looks up
// finished jobs in the archive.

import { create, type DescMethod, toBinary } from "@bufbuild/protobuf";
import { Engine, type EngineOptions, type QueriedJob, ValueUnreadable } from "@corvo/engine";
import { StateHashCommandSchema } from "@corvo/gen/corvo/internal/v1/log_pb.js";
import { OutputKind } from "@corvo/gen/corvo/v1/output_pb.js";
import { ListStepsResponseSchema } from "@corvo/gen/corvo/v1/step_pb.js";
import { commandFlags, formatJobId, isRefusal, mayNeedArchive, parseJobId, Verb } from "@corvo/protocol";
import { type Purge, purgeCommand } from "@corvo/replica";
import { archiveRecordOverheadBytes } from "@corvo/storage";
import { chainIdOf } from "./job-record.js";
import { MemoryArchive } from "./memory-archive.js";
import type {
  BatchRecord,
  BudgetRecord,
  BulkTaskRecord,
  ChainRecord,
  Command,
  CountsRecord,
  Entry,
  JobRecord,
  Outcome,
  PlainMessage,
  QueueRecord,
  ScheduleQuery,
  ScheduleRecord,
  WorkerRecord,
} from "./model/command.js";
import { given, plainBulkTask, plainJob, plainQueue, plainWorkflow, type WorkflowRecord } from "./plain.js";
import { encodeCommand, type WireCommand } from "./wire/commands.js";
import {
  type ArchivedFact,
  encodeEntry,
  leaderCommand,
  type MeasuredMemory,
  withArchivedJob,
  withFacts,
} from "./wire/entry.js";
import { decodePlain, encodePlain, toPlain } from "./wire/messages.js";
import { decodeOutcome } from "./wire/outcomes.js";

/** Segments are small, so that a short program fills and drops several of them. */
export const archiveSegmentBytesMax = 4_000;
/** Likewise, a short program has cohorts with ledgers of their own and with shared ones. */
export const sharedLedgersFrom = 8;
/** A command that compares the state hash is added to every seventh entry. */
const stateHashEntries = 7;

const text = new TextDecoder();

export class Subject {
  readonly archive: MemoryArchive;
  /** All entries so far, as in the log. */
  readonly #log: { index: number; bytes: Uint8Array }[] = [];
  readonly #limits: Partial<EngineOptions>;
  #engine: Engine;
  #memory: MeasuredMemory | undefined;
  /** The number of commands that needed a lookup in the archive. */
  archived = 0;

  constructor(engine?: Engine, archive = new MemoryArchive(), limits: Partial<EngineOptions> = {}) {
    this.archive = archive;
    this.#limits = limits;
    this.#engine = engine ?? new Engine({ ...optionsFor(archive), ...limits });
  }

  /**
   * Applies an entry, and returns each command's outcome. `again` means that the command must be repeated after a new
   * lookup.
   */
  apply(entry: Entry): (Outcome | "again")[] {
    const commands = entry.commands.map((command) => this.#made(command));
    if (this.#log.length % stateHashEntries === stateHashEntries - 1) commands.push(this.stateHash());
    return this.applyBytes(entry, encodeEntry(entry.clockMs, commands, entry.clockStepMs, this.#memory), 1);
  }

  /** Applies an entry without adding a command for the state hash. */
  applyPlain(entry: Entry): (Outcome | "again")[] {
    return this.applyBytes(
      entry,
      encodeEntry(
        entry.clockMs,
        entry.commands.map((command) => this.#made(command)),
      ),
      1,
    );
  }

  /** Applies an encoded entry. `entry` describes it, and may omit the commands that have no client. */
  applyBytes(entry: Entry, bytes: Uint8Array, term: number): (Outcome | "again")[] {
    this.#log.push({ index: entry.index, bytes });
    const responses: (Outcome | "again")[] = entry.commands.map(() => ({ kind: "silent" }));
    const at = entry.places && new Map(entry.places.map((place, i) => [place, i]));
    const commandAt = (place: number): number => (at ? (at.get(place) ?? responses.length) : place);
    this.#engine.apply(bytes, entry.index, term, {
      respond: (place, response) => {
        const i = commandAt(place);
        if (i < responses.length)
          responses[i] = withFullNames(entry.commands[i], decodeOutcome(entry.commands[i].verb, response));
      },
      reject: (place, refusal) => {
        const { code, reason, message } = refusal;
        const i = commandAt(place);
        if (i < responses.length)
          responses[i] = this.#engine.isStaleLookup(refusal) ? "again" : { kind: "refused", code, reason, message };
      },
    });
    return responses;
  }

  /** Returns the ID of the job that a `failDependents` command names. Call it before you apply that command. */
  dependencyId(serial: number): string | undefined {
    return this.#engine.endedDependencies("").found.find((one) => one.serial === serial)?.jobId;
  }

  /** Skips an entry that does not concern the engine. */
  skip(index: number, term: number): void {
    this.#engine.skip(index, term);
  }

  /** Runs retention in its own entry. */
  purge(index: number, clockMs: number, what: Purge): void {
    const bytes = encodeEntry(clockMs, [leaderCommand(Verb.PURGE, purgeCommand(what).body)]);
    this.#log.push({ index, bytes });
    this.#engine.apply(bytes, index, 1);
  }

  /** Executes a command that the model does not know, in its own entry. */
  own(index: number, clockMs: number, verb: Verb, body: Uint8Array): void {
    const bytes = encodeEntry(clockMs, [leaderCommand(verb, body, commandFlags.allNamespaces)], 0, this.#memory);
    this.#log.push({ index, bytes });
    this.#engine.apply(bytes, index, 1, { respond: () => {}, reject: (_, refusal) => rejected(refusal.message) });
  }

  /** Returns the events after this number. */
  events(after: number): SeenEvent[] {
    return this.#engine
      .eventsSince(after, Number.POSITIVE_INFINITY)
      .map(({ seq, index, atMs, type, jobSeq, jobCreatedMs, queue, reason, data }) => ({
        ...{ seq, index, atMs, type, queue, reason, data: text.decode(data) },
        jobId: jobSeq === 0 ? "" : formatJobId(jobCreatedMs, jobSeq),
      }));
  }

  /** The serial of the webhook that subscribes to all events. Job callbacks use a different webhook. */
  get #webhook(): number {
    return this.#engine.webhooks().find(({ events }) => events.length > 0)!.serial;
  }

  /** Returns the event numbers of the webhook's pending and dead deliveries. */
  deliveries(): { pending: number[]; dead: number[] } {
    const of = (dead: boolean): number[] =>
      this.#engine.webhookDeliveries(this.#webhook, dead, Number.POSITIVE_INFINITY).map(({ seq }) => seq);
    return { pending: of(false), dead: of(true) };
  }

  /** Returns the serials of the pending deliveries, in order. */
  deliverySerials(): number[] {
    const pending = this.#engine.webhookPending(0).filter(({ webhook }) => webhook === this.#webhook);
    return pending.map(({ serial }) => serial);
  }

  stateHash(): WireCommand {
    const { low, high } = this.#engine.stateHash;
    const hash = { index: this.#engine.appliedIndex, hashLow: low, hashHigh: high };
    return leaderCommand(Verb.STATE_HASH, encodePlain(StateHashCommandSchema, hash));
  }

  #made(command: Command): WireCommand {
    return encodeCommand(command, (one) => this.#prepared(one));
  }

  /** Looks up finished jobs and values as the leader would, and attaches the result to the command. */
  #prepared(command: WireCommand): WireCommand {
    const dependencies = this.#engine.dependencies(command.verb, command.body);
    if (dependencies) return withFacts(command, this.#facts(dependencies));
    const seq = mayNeedArchive(command.verb) ? this.#engine.needsArchive(command.body) : undefined;
    const found = seq === undefined ? undefined : this.archive.find(seq);
    const caller = { flags: command.flags, namespace: command.namespace ?? "" };
    const values = this.#engine.valuesToAttach({ ...command, ...caller }, found);
    if (values instanceof ValueUnreadable) throw values;
    if (seq === undefined && values.length === 0) return command;
    this.archived++;
    const others = found && this.#engine.runsAgain(command.verb) ? this.#engine.dependenciesOfRecord(found.bytes) : [];
    return withArchivedJob(
      command,
      found && { seq: found.seq, bytes: found.bytes, ...found.place },
      this.#facts(others),
      values,
    );
  }

  #facts(seqs: readonly number[]): ArchivedFact[] {
    return seqs.map((seq) => {
      const found = this.archive.find(seq);
      return found ? { seq, bytes: found.bytes, ...found.place } : { seq };
    });
  }

  job(id: string): JobRecord | undefined {
    const record = this.#read(id);
    if (!record) return undefined;
    const iterations = this.#engine.liveIterations(parseJobId(id)!);
    return plainJob(record, iterations ?? this.#engine.archivedIterations(this.#recordOf(id)));
  }

  workflow(id: string): WorkflowRecord | undefined {
    const record = this.#read(id);
    return record && plainWorkflow(record);
  }

  #read(id: string): QueriedJob | undefined {
    const parsed = parseJobId(id);
    if (!parsed) throw new Error(`${id} is not a job ID`);
    const live = this.#engine.findLive(parsed);
    const seq = live ? undefined : this.#engine.finishedSeq(parsed);
    const found = seq === undefined ? undefined : this.archive.find(seq);
    const record = live ?? (found && this.#engine.readArchived(found.bytes, found.place));
    return record?.id === id ? record : undefined;
  }

  /** Returns the steps of an existing job that have changed since a cursor. */
  steps(id: string, cursor: string): PlainMessage<typeof ListStepsResponseSchema> {
    const parsed = parseJobId(id)!;
    const page = this.#engine.liveSteps(parsed, cursor) ?? this.#engine.archivedSteps(this.#recordOf(id), cursor);
    return toPlain(ListStepsResponseSchema, page) as never;
  }

  /** Returns each output entry of an existing job as its number, its kind and its content. */
  output(id: string): string[] {
    const { pages } = this.#engine.liveOutput(parseJobId(id)!, 0) ?? this.#engine.archivedOutput(this.#recordOf(id), 0);
    return pages
      .flatMap((page) => page.read())
      .map((one) => `${one.seq} ${OutputKind[one.kind].toLowerCase()} ${one.text}${one.dataJson}${one.state}`);
  }

  #recordOf(id: string): Uint8Array {
    return this.archive.find(this.#engine.finishedSeq(parseJobId(id)!)!)!.bytes;
  }

  /** Returns the commands with which the leader would resume the children of retried jobs. */
  callsToContinue(): Command[] {
    return this.#engine.callsToContinue(Infinity, new Set()).map((call) => ({ ...call, verb: "continueCall" }));
  }

  queues(): QueueRecord[] {
    return this.#engine.queues().map(plainQueue);
  }

  workers(): WorkerRecord[] {
    return this.#engine.workers().map(({ id, hostname, queues, lastHeartbeatMs, startedMs }) => ({
      id,
      hostname,
      queues: [...queues],
      lastHeartbeatMs,
      startedMs,
    }));
  }

  budgets(): BudgetRecord[] {
    return this.#engine
      .budgets(this.#engine.logTimeMs)
      .map(({ id: _id, createdMs: _createdMs, resetsMs: _resetsMs, reservedUsd: _reservedUsd, ...budget }) => budget);
  }

  /** Returns the total usage by queue and model. */
  usage(): Record<string, { count: number; inputTokens: number; nanos: number }> {
    const sums: Record<string, { count: number; inputTokens: number; nanos: number }> = {};
    for (const { queue, model, count, inputTokens, costNanos } of this.#engine.usageSince(0)) {
      const sum = (sums[`${queue} ${model}`] ??= { count: 0, inputTokens: 0, nanos: 0 });
      sum.count += count;
      sum.inputTokens += inputTokens;
      sum.nanos += costNanos;
    }
    return sums;
  }

  /** Returns the batches, oldest first. */
  batches(): BatchRecord[] {
    const all = this.#engine.batches({ after: "", max: Number.POSITIVE_INFINITY }, "");
    return all.found.reverse().map(({ serial: _, callbackPayload, completedMs, ...rest }) => {
      const ended = rest.state === "completed";
      return { ...rest, callbackPayload: text.decode(callbackPayload), completedMs: ended ? completedMs : undefined };
    });
  }

  chains(): ChainRecord[] {
    return this.#engine
      .allChains()
      .map(({ id, endedMs, ...rest }) => ({ id: chainIdOf(id), ...rest, endedMs: given(endedMs) }));
  }

  /** Returns the counts of children, by the namespace and ID of their parent. */
  families(): Record<string, CountsRecord> {
    const families = this.#engine
      .allFamilies()
      .map(({ namespace, parentId, counts }) => [`${namespace}/${parentId}`, counts] as const);
    return Object.fromEntries(families);
  }

  schedules(): ScheduleRecord[] {
    return this.#engine
      .schedules(0, Number.POSITIVE_INFINITY)
      .found.map(
        ({
          serial: _,
          namespace: _namespace,
          content: _content,
          lastRunMs: _lastRunMs,
          recentOutcomes: _outcomes,
          pauseId: _pauseId,
          pausedBy: _pausedBy,
          pausedMs: _pausedMs,
          nextMs,
          lastSlotMs,
          bufferedMs,
          ...rest
        }) => ({
          ...{ ...rest, nextMs: given(nextMs), lastSlotMs: given(lastSlotMs), bufferedMs: given(bufferedMs) },
        }),
      );
  }

  bulkTasks(): BulkTaskRecord[] {
    return this.#engine
      .bulkTasks()
      .reverse()
      .map((task) =>
        plainBulkTask(
          task,
          Array.from({ length: task.blocks }, (_, i) => this.#engine.bulkBlock(task.serial, i)),
        ),
      );
  }

  /** Returns the schedules whose run times the leader must compute, oldest first. */
  scheduleQueries(): ScheduleQuery[] {
    const all = this.#engine
      .schedulesAwaitingSlots(Number.POSITIVE_INFINITY, new Set())
      .sort((a, b) => a.serial - b.serial);
    return all.map(({ serial, revision, cron, afterMs, late }) => ({ serial, revision, cron, afterMs, late }));
  }

  /** Calls a method that only reads, as a caller of this namespace. */
  query<T>(namespace: string, method: DescMethod, request: Record<string, unknown>): T {
    const reads = this.#engine.reads({ flags: 0, namespace: namespace === "default" ? "" : namespace });
    const response = reads.query(method, create(method.input, request), this.logTimeMs);
    if (isRefusal(response)) throw new Error(`${method.name} failed: ${response.message}`);
    return decodePlain(method.output, toBinary(method.output, create(method.output, response as never)));
  }

  /** The number of rows in each table of flow control. */
  get flowRows() {
    return this.#engine.flowMetrics.rows;
  }

  /** Measures the memory for the following entries, like a leader with this limit for its namespaces. */
  measureMemory(limitBytes: number): void {
    this.#memory = { freeMemoryBytes: limitBytes - this.memoryBytes, usedMemoryBytes: this.memoryBytes };
  }

  get memoryBytes(): number {
    return this.#engine.namespaceBytes;
  }

  get jobsWaitingForMemory(): number {
    return this.#engine.jobsWaitingForMemory;
  }

  get unfinishedJobs(): number {
    return this.#engine.liveJobs;
  }

  get finishedJobs(): number {
    return this.#engine.queues().reduce((sum, { completed, dead, cancelled }) => sum + completed + dead + cancelled, 0);
  }

  fetchable(queues: readonly string[]): boolean {
    return this.#engine.fetchable(queues, this.#engine.logTimeMs) > 0;
  }

  takeReady(): string[] {
    return this.#engine.takeReady();
  }

  nextTickMs(): number {
    return this.#engine.nextTimerMs();
  }

  throttledUntilMs(queue: string): number {
    return this.#engine.throttledUntilMs(queue, this.#engine.logTimeMs);
  }

  get logTimeMs(): number {
    return this.#engine.logTimeMs;
  }

  /** Returns the state hash, the content digest and the end of the archive. */
  digest() {
    return { ...digestOf(this.#engine), records: this.archive.records.length };
  }

  checkInvariants(): void {
    this.#engine.checkInvariants();
  }

  /** Starts a snapshot of the current state, which is read later. */
  cut(): SubjectCut {
    const cut = this.#engine.cut();
    const archive = this.archive.copy();
    const entries = this.#log.length;
    const read = (): Uint8Array[] => {
      const chunks: Uint8Array[] = [];
      for (let chunk = cut.next(); chunk; chunk = cut.next()) chunks.push(chunk);
      cut.release();
      return chunks;
    };
    return {
      index: this.#engine.appliedIndex,
      digest: this.digest(),
      read,
      restore: async () => {
        const engine = await Engine.restore({ ...optionsFor(archive), ...this.#limits }, oneByOne(read()));
        const restored = new Subject(engine, archive, this.#limits);
        restored.#memory = this.#memory;
        restored.#log.push(...this.#log.slice(0, entries));
        return restored;
      },
    };
  }

  /** All entries so far, as in the log. */
  get log(): readonly { index: number; bytes: Uint8Array }[] {
    return this.#log;
  }

  /** Returns a new engine that has replayed the whole log. */
  replay(): Subject {
    const other = new Subject(undefined, undefined, this.#limits);
    for (const { index, bytes } of this.#log) other.#engine.apply(bytes, index, 1);
    return other;
  }
}

/** An event as the checks see it. */
export interface SeenEvent {
  seq: number;
  index: number;
  atMs: number;
  type: string;
  /** This is empty if the event is not about a single job. */
  jobId: string;
  queue: string;
  reason: string;
  /** The event's data as JSON, which may be empty. */
  data: string;
}

function rejected(message: string): never {
  throw new Error(`a command of the program's own was refused: ${message}`);
}

/** Returns the state hash, the content digest and the end of the archive. */
export function digestOf(engine: Engine) {
  const { low, high } = engine.stateHash;
  return { index: engine.appliedIndex, low, high, content: engine.contentDigest(), archive: { ...engine.archiveEnd } };
}

export interface SubjectCut {
  index: number;
  digest: unknown;
  /** Reads the snapshot now. Call either this or `restore`, once. */
  read(): Uint8Array[];
  /** Reads the snapshot now, and restores an engine from it. */
  restore(): Promise<Subject>;
}

function optionsFor(archive: MemoryArchive): EngineOptions {
  return {
    archive,
    values: archive,
    archiveRecordOverheadBytes,
    archiveSegmentBytesMax,
    sharedLedgersFrom,
    eventsKept: 4096,
  };
}

async function* oneByOne(chunks: readonly Uint8Array[]): AsyncIterable<Uint8Array> {
  yield* chunks;
}

/** Adds the namespace prefix to the queues in a response, because the model uses only full names. */
function withFullNames({ namespace }: Command, outcome: Outcome): Outcome {
  if (!namespace) return outcome;
  const full = <G extends { queue: string }>(job: G): G => ({ ...job, queue: `${namespace}::${job.queue}` });
  if (outcome.kind === "fetched") return { ...outcome, job: outcome.job && full(outcome.job) };
  return outcome.kind === "fetchedBatch" || outcome.kind === "frame"
    ? { ...outcome, jobs: outcome.jobs.map(full) }
    : outcome;
}
