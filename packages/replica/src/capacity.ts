// Rejects new work while the disk or the memory is full, but lets through the commands that free space.

import { type Engine, valueBytesMin } from "@corvo/engine";
import { commandFlags, type Refusal, refuse, Verb } from "@corvo/protocol";
import type { Command } from "./commands.js";

/** These commands free space or repair the cluster, so they may use the end of the log's reserve. */
const emergencyVerbs: ReadonlySet<Verb> = new Set([
  Verb.PURGE,
  Verb.CLEAR_QUEUE,
  Verb.DESTROY_QUEUE,
  Verb.CLEAR_QUEUES,
  Verb.DESTROY_QUEUES,
  Verb.SET_MEMBER,
  Verb.REMOVE_MEMBER,
]);

/** Rejects a command that would use up the log's reserve. A log without any room stops the node and keeps it from starting. */
export function logFullRefusal({ verb, body }: Command, roomBytes = Number.POSITIVE_INFINITY): Refusal | undefined {
  if (body.length <= roomBytes || emergencyVerbs.has(verb)) return undefined;
  const message =
    "The data disk is full and its reserved space is used up. Free space with `corvo job purge`, or enlarge the disk.";
  return refuse("DISK_FULL", message, { retryAfterMs: 1000 });
}

/** One measurement of the bytes that the node can still write to its disk. Each measurement is a new object. */
export interface FreeDisk {
  readonly bytes: number;
}

/** Decides whether disk and memory have room for new jobs. */
export class Capacity {
  private measuredIndex = -1;
  private measuredBytes = 0;
  private diskShares: { free: FreeDisk; exceeded: Map<string, number> } | undefined;

  constructor(
    private readonly engine: Engine,
    private readonly memoryBytesMax: number,
    private readonly diskPressure: () => boolean,
    private readonly otherShardsMemory: () => number = () => 0,
    private readonly freeDisk: () => FreeDisk | undefined = () => undefined,
  ) {}

  /**
   * Returns the error for new jobs in a namespace, or undefined if there is room. An empty name means `default`, and no
   * name means any namespace.
   */
  refusal(namespace?: string): Refusal | undefined {
    if (this.diskPressure())
      return refuse(
        "DISK_FULL",
        "The data disk is full, so new jobs are rejected. Free space with `corvo job purge`, or enlarge the disk.",
        {
          retryAfterMs: 1000,
        },
      );
    const { lowMemoryBytes } = this;
    const noMemory = lowMemoryBytes === undefined ? undefined : this.engine.memoryRefusal(namespace, lowMemoryBytes);
    return noMemory ?? (namespace === undefined ? undefined : this.diskShareRefusal(namespace || "default"));
  }

  /**
   * Returns `lowDisk` if a command could store a value, and its namespace uses twice as much of the disk as is free. That
   * is more generous than the limit for new jobs, so that running jobs can finish.
   */
  flagsFor({ body, flags, namespace }: Command): number {
    if (body.length < valueBytesMin || (flags & commandFlags.allNamespaces) !== 0) return 0;
    const shares = this.currentDiskShares();
    const bytes = shares?.exceeded.get(namespace || "default") ?? 0;
    return shares !== undefined && bytes > 2 * shares.free.bytes ? commandFlags.lowDisk : 0;
  }

  /** Adding up the namespaces reads all queues, so it happens once for each measurement of the disk. */
  private currentDiskShares() {
    const free = this.freeDisk();
    if (free === undefined) return undefined;
    if (this.diskShares?.free !== free)
      this.diskShares = { free, exceeded: this.engine.namespacesAboveDiskShare(free.bytes) };
    return this.diskShares;
  }

  /** A namespace may add jobs until it uses more of the disk than is still free, so some is always left for the others. */
  private diskShareRefusal(namespace: string): Refusal | undefined {
    const bytes = this.currentDiskShares()?.exceeded.get(namespace);
    if (bytes === undefined) return undefined;
    return refuse(
      "DISK_FULL",
      `Namespace ${namespace} has ${Math.ceil(bytes / 1_048_576)} MiB of jobs on the disk, which uses up its share. New jobs are rejected until it has less. Let its jobs finish and expire, delete some of them, or enlarge the disk.`,
      { retryAfterMs: 1000 },
    );
  }

  /**
   * The free memory for live jobs in bytes, which is negative if they have outgrown the limit. It is undefined while
   * more is free than this shard uses, because then no namespace can have too much.
   */
  get lowMemoryBytes(): number | undefined {
    const used = this.stateBytes();
    const free = Math.min(this.memoryBytesMax - used - this.otherShardsMemory(), this.engine.freeTextBytes);
    return free > used ? undefined : free;
  }

  /** Returns the size of the state. It is cached per entry, because adding up the tables takes a microsecond. */
  stateBytes(): number {
    if (this.measuredIndex !== this.engine.appliedIndex) {
      this.measuredIndex = this.engine.appliedIndex;
      this.measuredBytes = this.engine.stateBytes;
    }
    return this.measuredBytes;
  }
}
