// A single simulated node that clients can call.

import { isRefusal, parseJobId, type Refusal } from "@corvo/protocol";
import { type Calendar, type Command as LoggedCommand, type OpenedReplica, openReplica } from "@corvo/replica";
import { type LoggedEntry, type LogStore, openStorage, type SimulatedDisk, type Storage } from "@corvo/storage";
import type { Command, JobRecord, Outcome } from "./model/command.js";
import { plainJob } from "./plain.js";
import { archiveSegmentBytesMax, sharedLedgersFrom } from "./subject.js";
import { encodeCommand } from "./wire/commands.js";
import { decodeOutcome } from "./wire/outcomes.js";
import type { World } from "./world.js";

/** The last entry that was written at each index of the log, across restarts. */
export type LogRecord = Map<number, LoggedEntry>;

export interface NodeOptions {
  world: World;
  disk: SimulatedDisk;
  core: WebAssembly.Module;
  record: LogRecord;
  /** Set this to false to skip all syncs, which the checks must detect. */
  durable?: boolean;
  /** Without a calendar, schedules with cron expressions do not run. */
  calendar?: Calendar;
  /** The number of events that the node keeps. The default is 64. */
  eventsKept?: number;
  /** Is called where the real process would exit. */
  onFatal: (cause: unknown) => void;
}

/**
 * A node with the same parts as in the server, on a simulated disk and clock. Its limits are small, so that snapshots,
 * archive segments and log deletions happen within seconds.
 */
export class SimulatedNode {
  constructor(
    readonly storage: Storage,
    readonly opened: OpenedReplica,
  ) {}

  /** Resolves when the node serves. */
  static async boot({
    world,
    disk,
    core,
    record,
    durable,
    calendar,
    eventsKept = 64,
    onFatal,
  }: NodeOptions): Promise<SimulatedNode> {
    const storage = await openStorage({
      disk,
      random: world.random,
      durable,
      segmentBytes: 16 * 1024,
      archiveReserveBytes: 4 * 1024,
      monotonicMs: () => world.nowMs,
      after: world.clock.after,
      // Tests both ways of syncing: every second seed syncs small records on the calling thread.
      inlineSyncMsMax: world.seed % 2 === 0 ? 1000 : 0,
      onFailure: onFatal,
    });
    await checkFound(storage.log, record);
    const opened = await openReplica({
      log: recording(storage.log, record),
      archive: storage.archive,
      snapshots: storage.snapshots,
      core,
      random: world.random,
      clock: world.clock,
      id: 1,
      nodes: [1],
      eventsKept,
      calendar,
      snapshotThresholdEntries: 12,
      snapshotLogBytesMin: 0,
      archiveSegmentBytesMax,
      sharedLedgersFrom,
      hashSeed: world.rng.bits(),
      pendingMax: 1_000,
      entriesInFlightMax: 2,
      memoryBytesMax: 1e9,
      stateHashEntries: 5,
      diskPressure: () => storage.space.pressure !== "none",
      onDamagedSnapshot: onFatal,
      onFatal,
    });
    await opened.replica.whenServing();
    return new SimulatedNode(storage, opened);
  }

  get appliedIndex(): number {
    return this.opened.replica.engine.appliedIndex;
  }

  /** Reads a job, whether or not it has finished. */
  async job(id: string): Promise<JobRecord | undefined> {
    const { engine } = this.opened.replica;
    const parsed = parseJobId(id);
    if (!parsed) throw new Error(`${id} is not a job ID`);
    const live = engine.findLive(parsed);
    if (live) return plainJob(live, engine.liveIterations(parsed)!);
    const seq = engine.finishedSeq(parsed);
    const found = seq === undefined ? undefined : await this.storage.archive.find(seq);
    const record = found && engine.readArchived(found.bytes, found.place);
    return record?.id === id ? plainJob(record, engine.archivedIterations(found!.bytes)) : undefined;
  }

  /**
   * Executes a client's call. Like the server, it rejects new jobs if the disk is full. A fetch waits up to `waitMs`
   * for jobs.
   */
  async call(command: Command, waitMs = 0): Promise<Outcome> {
    const { replica } = this.opened;
    const { verb, flags, requestHash, body } = encodeCommand(command);
    const full = command.verb === "enqueue" || command.verb === "enqueueBatch" ? replica.rejectsNewWork() : undefined;
    const input = {
      verb,
      flags,
      namespace: "",
      principal: "",
      requestHash: requestHash.length > 0 ? requestHash : undefined,
      body,
    };
    const waits = command.verb === "fetchBatch" && waitMs > 0;
    const response = full ?? (await (waits ? this.fetch(input, command.queues, waitMs) : replica.call(input)));
    return isRefusal(response)
      ? { kind: "refused", code: response.code, reason: response.reason, message: response.message }
      : decodeOutcome(command.verb, response);
  }

  private fetch(input: LoggedCommand, queues: readonly string[], waitMs: number): Promise<Uint8Array | Refusal> {
    return new Promise((resolve) => {
      const respond = (bytes: Uint8Array): void => resolve(bytes.slice());
      const none = (): void => resolve(new Uint8Array());
      this.opened.replica.fetch(input, queues, waitMs, { respond, reject: resolve, none }, () => {});
    });
  }

  /** Stops cleanly. */
  async stop(): Promise<void> {
    await this.opened.stop();
    await this.storage.close();
  }
}

/** Checks that the log returns what was appended. Other checks detect acknowledged entries that are missing. */
async function checkFound(log: LogStore, record: LogRecord): Promise<void> {
  for (const index of record.keys()) if (index > log.lastIndex) record.delete(index);
  for await (const entries of log.read(log.firstIndex, log.lastIndex)) {
    for (const entry of entries) {
      const known = record.get(entry.index);
      if (!known) throw new Error(`log contents: the log has an entry ${entry.index} that was never appended`);
      if (known.term !== entry.term || known.type !== entry.type || Buffer.compare(known.data, entry.data) !== 0) {
        throw new Error(`log contents: entry ${entry.index} came back from the disk as another one`);
      }
    }
  }
}

/** Returns a log that also writes its entries to `record`. */
export function recording(log: LogStore, record: LogRecord): LogStore {
  return new Proxy(log, {
    get(target, name) {
      if (name === "append") {
        return (batch: Parameters<LogStore["append"]>[0]) => {
          for (const entry of batch.entries) {
            for (let index = entry.index + 1; record.delete(index); index++);
            record.set(entry.index, { ...entry, data: entry.data.slice() });
          }
          return target.append(batch);
        };
      }
      const value: unknown = Reflect.get(target, name, target);
      return typeof value === "function" ? value.bind(target) : value;
    },
  });
}
