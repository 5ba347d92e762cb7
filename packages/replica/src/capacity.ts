// Rejects new work while the disk or the memory is full, but lets through the commands that free space.

import { type Engine, valueBytesMin } from "@corvo/engine";
import { commandFlags, type Refusal, refuse, Verb } from "@corvo/protocol";
import type { Command } from "./commands.js";

/** These commands free space or repair the cluster, so they may use the last of the disk space reserved for the log. */
const emergencyVerbs: ReadonlySet<Verb> = new Set([
  Verb.PURGE,
  Verb.CLEAR_QUEUE,
  Verb.DESTROY_QUEUE,
  Verb.CLEAR_QUEUES,
  Verb.DESTROY_QUEUES,
  Verb.SET_MEMBER,
  Verb.REMOVE_MEMBER,
]);

/**
 * Returns an error if a command would use up the disk space that is reserved for the log. That must not happen, because
 * a node that cannot write to its log stops and cannot start again.
 */
export function logFullRefusal({ verb, body }: Command, roomBytes = Number.POSITIVE_INFINITY): Refusal | undefined {
  if (body.length <= roomBytes || emergencyVerbs.has(verb)) return undefined;
  const message =
    "The data disk is full and its reserved space is used up. Free space with `corvo job purge`, or enlarge the disk.";
  return refuse("DISK_FULL", message, { retryAfterMs: 1000 });
}

/**
 * A measurement of the node's free disk space. Each measurement must be a new object, because caches compare identity.
 */
export interface FreeDisk {
  readonly bytes: number;
}

/**
 * Who asks for room. The producers of a large queue are rejected first. A running job may use the memory's reserve, so the
 * engine decides about its children.
 */
export type Asker = "anyProducer" | "largeQueue" | "runningJob";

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
   * Returns the error for new jobs in a namespace, or undefined if there is room. An empty string means the namespace
   * `default`. Without a namespace, the shares of individual namespaces are not checked.
   */
  refusal(namespace?: string, asker: Asker = "anyProducer"): Refusal | undefined {
    if (this.diskPressure())
      return refuse(
        "DISK_FULL",
        "The data disk is full, so new jobs are rejected. Free space with `corvo job purge`, or enlarge the disk.",
        {
          retryAfterMs: 1000,
        },
      );
    const noMemory = this.memoryRefusal(namespace, asker);
    return noMemory ?? (namespace === undefined ? undefined : this.diskShareRefusal(namespace || "default"));
  }

  private memoryRefusal(namespace: string | undefined, asker: Asker): Refusal | undefined {
    const { engine, lowMemoryBytes } = this;
    if (lowMemoryBytes === undefined || (asker === "runningJob" && engine.level >= 2)) return undefined;
    const refusal = engine.memoryRefusal(namespace, lowMemoryBytes);
    return refusal ?? (asker === "largeQueue" ? engine.largeQueueRefusal(namespace, lowMemoryBytes) : undefined);
  }

  /**
   * Returns the flag `lowDisk` if a command is large enough to store a value, and its namespace uses more than twice
   * the disk space that is still free. Otherwise it returns 0. This limit is more generous than the one for new jobs,
   * so that running jobs can finish.
   */
  flagsFor({ body, flags, namespace }: Command): number {
    if (body.length < valueBytesMin || (flags & commandFlags.allNamespaces) !== 0) return 0;
    const shares = this.currentDiskShares();
    const bytes = shares?.exceeded.get(namespace || "default") ?? 0;
    return shares !== undefined && bytes > 2 * shares.free.bytes ? commandFlags.lowDisk : 0;
  }

  /**
   * Returns the namespaces that exceed their share of the disk. Finding them reads all queues, so the result is cached
   * until the disk is measured again.
   */
  private currentDiskShares() {
    const free = this.freeDisk();
    if (free === undefined) return undefined;
    if (this.diskShares?.free !== free)
      this.diskShares = { free, exceeded: this.engine.namespacesAboveDiskShare(free.bytes) };
    return this.diskShares;
  }

  /**
   * Returns an error if a namespace uses more disk space than is still free, so that some is always left for others.
   */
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
   * The free memory for unfinished jobs, in bytes, which is negative if they exceed the limit. It is undefined while
   * more memory is free than this shard uses, because no namespace can be above its share then.
   */
  get lowMemoryBytes(): number | undefined {
    const used = this.stateBytes();
    const { freeTextBytes } = this.engine;
    const free = this.memoryBytesMax - used - this.otherShardsMemory();
    if (Math.min(free, freeTextBytes) > used) return undefined;
    return Math.min(this.memoryBytesMax - this.countedBytes, freeTextBytes);
  }

  /** The memory of the whole node that this shard compares with the limit. Its own history gives way to jobs. */
  get countedBytes(): number {
    const { engine } = this;
    return this.stateBytes() + this.otherShardsMemory() - (engine.level >= 2 ? engine.historyBytes : 0);
  }

  /** The `used_memory_bytes` of an entry that has `lowMemoryBytes`. */
  get usedMemoryBytes(): number | undefined {
    return this.engine.level >= 2 && this.lowMemoryBytes !== undefined ? this.engine.namespaceBytes : undefined;
  }

  /**
   * Returns the state's size in bytes. It is computed once per applied entry, because that takes about a microsecond.
   */
  stateBytes(): number {
    if (this.measuredIndex !== this.engine.appliedIndex) {
      this.measuredIndex = this.engine.appliedIndex;
      this.measuredBytes = this.engine.stateBytes;
    }
    return this.measuredBytes;
  }
}
