import { type DiskFile, SimulatedDisk, type SimulatedDiskOptions } from "@corvo/storage";

/**
 * Bugs that a run can contain, and the seed that last found each. It is tried first, to save time. Checks that do not
 * find a bug prove nothing.
 */
export const bugs = {
  "answers before the sync": 6,
  "copies without finished jobs": 3,
  "lost commands reported as failed": 44,
  "commands sent again under another ID": 20,
  "reads without a majority": 1,
};
/** Two votes in one term need a power cut in the right millisecond: `votes.test.ts` aims at it. */
export type Bug = keyof typeof bugs | "votes before the sync";

export function diskOf(bug: Bug | undefined, random: () => number): SimulatedDisk {
  if (bug === "answers before the sync") return new LyingDisk("log/", { random });
  if (bug === "votes before the sync") return new LyingDisk("", { random }); // the log has the vote, too
  return new SimulatedDisk({ random });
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
