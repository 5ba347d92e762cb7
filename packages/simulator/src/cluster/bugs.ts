// Bugs that can be planted in a simulated cluster, to prove that the checks find them.

import type { RaftNode } from "@corvo/raft";
import {
  type DiskFile,
  type HardState,
  type LogStore,
  openStorage,
  SimulatedDisk,
  type SimulatedDiskOptions,
  type Storage,
  type StorageOptions,
} from "@corvo/storage";
import type { Fault } from "./nemesis.js";

export interface Search {
  /** A seed that finds the bug. When it no longer does, the failing test says how to find another one. */
  seed: number;
  /** The faults that expose the bug. Runs with all kinds of faults would need many more seeds. */
  kinds: readonly Fault[];
  /** The message with which the checks report the bug. */
  finding: RegExp;
  /** Whether the bug needs clients that use flow control. */
  flow?: boolean;
}

export const bugs = {
  "answers before the sync": { seed: 5, kinds: ["blackout"], finding: /LogDamaged|RecoveryError|durability: / },
  "copies without finished jobs": { seed: 2, kinds: ["disk"], finding: /ArchiveDamaged|durability: / },
  "lost commands reported as failed": { seed: 37, kinds: ["kill", "slowDisk"], finding: /all its acks were refused/ },
  "commands sent again under another ID": {
    seed: 2,
    kinds: ["kill", "slowDisk"],
    finding: /(integrity|idempotency): /,
  },
  "reads without a majority": { seed: 5, kinds: ["isolate", "heal"], finding: /a read saw entry/ },
  "votes with a damaged end of the log": { seed: 1, kinds: ["damage"], finding: /acknowledged entry/ },
  "newest commit index written with old entries": { seed: 13, kinds: ["kill", "slowDisk"], finding: /were committed/ },
  "learners promoted early": { seed: 6, kinds: ["grow", "isolate", "heal"], finding: /votes without entry/ },
  "wall clock as log time": { seed: 5, kinds: ["clock"], finding: /log time is/ },
  "limits lost at a change of leader": { seed: 1, kinds: ["handOver"], finding: /exceeded the/, flow: true },
} satisfies Record<string, Search>;
/** Two votes in one term need a power cut in the right millisecond: `votes.test.ts` aims at it. */
export type Bug = keyof typeof bugs | "votes before the sync";

export function diskOf(bug: Bug | undefined, random: () => number): SimulatedDisk {
  if (bug === "answers before the sync") return new LyingDisk("log/", { random });
  if (bug === "votes before the sync") return new LyingDisk("", { random }); // The log contains the vote too.
  return new SimulatedDisk({ random });
}

/**
 * Opens a node's storage. With the bug, a damaged last record is dropped like a torn one, and the node keeps its ID.
 */
export function storageOf(bug: Bug | undefined, options: StorageOptions): Promise<Storage> {
  return openStorage({ ...options, acceptLostEnd: bug === "votes with a damaged end of the log" });
}

/** With the bug, an append that waits for earlier ones takes the hard state of the moment when it is written. */
export function logOf(bug: Bug | undefined, log: LogStore): LogStore {
  if (bug !== "newest commit index written with old entries") return log;
  let newest: HardState | undefined;
  let written = Promise.resolve();
  return replacing(log, {
    append({ entries, hardState }) {
      newest = hardState ?? newest;
      written = written.then(() => log.append({ entries, hardState: newest }));
      return written;
    },
  });
}

/** Returns what `Members` sees of the Raft group. With the bug, every node seems to have the whole log. */
export function raftOf(bug: Bug | undefined, raft: RaftNode): RaftNode {
  if (bug !== "learners promoted early") return raft;
  return replacing(raft, {
    status() {
      const { conf, progress } = raft.status();
      return { conf, progress: progress.map((one) => ({ ...one, match: raft.lastIndex })) };
    },
  });
}

/** Returns an object with some of its methods replaced. */
function replacing<T extends object>(real: T, methods: Partial<T>): T {
  return new Proxy(real, {
    get(_, name) {
      const value = Reflect.get(methods, name) ?? Reflect.get(real, name);
      return typeof value === "function" ? value.bind(real) : value;
    },
  });
}

/** Reports syncs of some files without executing them. */
class LyingDisk extends SimulatedDisk {
  constructor(
    readonly lying: string,
    options: SimulatedDiskOptions,
  ) {
    super(options);
  }

  override async open(path: string, mode: "read" | "write" | "create"): Promise<DiskFile> {
    const file = await super.open(path, mode);
    if (!path.startsWith(this.lying) || mode === "create") return file;
    return { ...file, sync: async () => {}, syncNow: () => {} };
  }
}
