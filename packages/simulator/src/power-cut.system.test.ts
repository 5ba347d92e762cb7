import { readFileSync } from "node:fs";
import { coreUrl } from "@corvo/raft";
import { type DiskFault, type DiskFile, type DiskOperation, SimulatedDisk } from "@corvo/storage";
import { beforeAll, expect, test } from "vitest";
import { proving, requestedSeed, scaled, seedOr } from "../../../tools/scale.js";
import { expectPlantedBugFound, forEachSeed, withSeed } from "../../../tools/seeded.js";
import { type PowerCutOptions, type PowerCutReport, PowerCutRun } from "./power-cut.js";
import { Rng } from "./random.js";

/**
 * A run that is short enough to cut the power at each disk operation: from an empty disk through about thirty entries.
 */
const short = 15;

const randomFaults = ["POWER", "POWER", "EIO", "ENOSPC"] as const;

let core: WebAssembly.Module;
beforeAll(async () => {
  core = await WebAssembly.compile(readFileSync(coreUrl));
});

type Faults = [change: number, fault: DiskFault][];

async function run(seed: number, calls: number, faults: Faults, more: Partial<PowerCutOptions> = {}) {
  try {
    return await new PowerCutRun({ seed, core, calls, faults: new Map(faults), ...more }).run();
  } catch (cause) {
    throw new Error(`${calls} calls, faults ${JSON.stringify(faults)}: ${(cause as Error).message}`, { cause });
  }
}

/** Divides disk operations into groups. An ordinary run tries one of each group, and none whose group is undefined. */
type Grouping = (operation: DiskOperation) => string | undefined;

/** Groups by what an operation does and to which kind of file, such as "rename log/0.seg.tmp". */
const byKindAndFile: Grouping = ({ kind, path }) => `${kind} ${path.replaceAll(/\d+/g, "0")}`;
/** Groups by what an operation does. Operations on the log are a group of their own. */
const byKind: Grouping = ({ kind, path }) => (/^log.*seg$/.test(path) ? `${kind} of the log` : kind);
const syncsByFile: Grouping = (operation) => (operation.kind === "sync" ? byKindAndFile(operation) : undefined);

/**
 * Runs the short program once for each of its disk operations, with faults from that operation on. A proof tries all
 * operations, and an ordinary run the middle one of each group.
 */
function atDiskOperations(grouping: Grouping, faultsAt: (change: number) => Faults): Promise<PowerCutReport[]> {
  return withSeed(seedOr(1), async (seed) => {
    const { changes } = await run(seed, short, []);
    const all = changes.map((_, i) => i + 1);
    const names = changes.map(grouping);
    const groups = [...new Set(names)].flatMap((name) => (name ? [all.filter((_, i) => names[i] === name)] : []));
    const sample = groups.map((group) => group[group.length >> 1]);
    const reports: PowerCutReport[] = [];
    for (const change of scaled(sample, all)) reports.push(await run(seed, short, faultsAt(change)));
    expect(reports.length).toBeGreaterThan(3);
    return reports;
  });
}

test("the same seed gives the same run", () =>
  withSeed(seedOr(1), async (seed) => {
    const faults: Faults = [
      [90, { error: "POWER" }],
      [200, { error: "POWER" }],
    ];
    const first = await run(seed, 80, faults);
    expect(await run(seed, 80, faults)).toEqual(first);
    expect(first.incarnations).toBe(3);
  }));

/** No acknowledged job is lost, changed or duplicated, and the log returns only entries that were appended. */
test("a power cut at each kind of disk operation", async () => {
  const reports = await atDiskOperations(byKindAndFile, (change) => [[change, { error: "POWER" }]]);
  expect(reports.filter(({ incarnations }) => incarnations !== 2)).toEqual([]);
});

test("a power cut during a sync of the log can leave a torn record, which the next start removes", () =>
  withSeed(seedOr(1), async (seed) => {
    const { changes } = await run(seed, short, []);
    for (const [at, operation] of changes.entries()) {
      if (byKind(operation) !== "sync of the log") continue;
      if ((await run(seed, short, [[at + 1, { error: "POWER" }]])).torn > 0) return;
    }
    expect.unreachable("no record was torn");
  }));

/** Snapshots are written, segments are deleted and the archive grows during repeated power cuts. */
test("power cuts and failures at random moments", async () => {
  const sum = { runs: 0, acknowledged: 0, incarnations: 0, torn: 0, restored: 0, dropped: 0 };
  await forEachSeed([1, 2], 1, async (seed) => {
    const rng = new Rng(seed);
    const cuts = Array.from(
      { length: 4 },
      () => [1 + rng.below(1_000), { error: rng.pick(randomFaults) }] as Faults[number],
    );
    const report = await run(seed, 300, cuts, { delayMsMax: rng.pick([0, 3, 20]) });
    sum.runs++;
    for (const key of ["acknowledged", "incarnations", "torn", "restored", "dropped"] as const) sum[key] += report[key];
  });
  if (proving) console.log("simulated power cuts:", JSON.stringify(sum));
  if (requestedSeed !== undefined) return;
  expect(sum.restored).toBeGreaterThan(0);
  expect(sum.dropped).toBeGreaterThan(0);
});

/** The disk is full for one operation, which may have written part of its data. */
test("no space at each kind of disk operation", async () => {
  await atDiskOperations(byKind, (change) => [[change, { error: "ENOSPC", afterBytes: change % 100 }]]);
});

/** Acknowledged data survives a disk operation that fails. */
test("an I/O error at each kind of disk operation", async () => {
  await atDiskOperations(byKind, (change) => [[change, { error: "EIO" }]]);
});

/**
 * New jobs are rejected, and existing ones are processed while the reserve lasts. When there is room again, everything
 * continues.
 */
test("a disk that is full for a while", async () => {
  const sum = { acked: 0, refused: 0 };
  await forEachSeed([1, 2], 0.1, async (seed) => {
    const { whileFull, incarnations } = await run(seed, 250, [], { fullFrom: 150 + 40 * ((seed + 4) % 5) });
    sum.acked += whileFull.acked;
    sum.refused += whileFull.refused;
    // The reserve may be exhausted before there is room again. Then the node stops without losing anything.
    expect(incarnations).toBeLessThanOrEqual(2);
  });
  if (requestedSeed !== undefined) return;
  expect(sum.acked).toBeGreaterThan(0);
  expect(sum.refused).toBeGreaterThan(0);
});

/**
 * The process ends at a disk operation and starts again with the page cache, then the power fails: data that was
 * only read back does not count as durable.
 */
test("killed at each kind of disk operation, then a power cut", async () => {
  for (const later of scaled([4], [1, 4, 12, 30])) {
    await atDiskOperations(byKind, (change) => [
      [change, { error: "EIO" }],
      [change + later, { error: "POWER" }],
    ]);
  }
});

/**
 * A sync fails, its pages count as clean all the same, and later the power fails (Rebello et al., "Can Applications
 * Recover from fsync Failures?", 2020).
 */
test("a sync that failed and was forgotten, then a power cut", async () => {
  for (const later of scaled([25], [1, 4, 12, 25])) {
    await atDiskOperations(syncsByFile, (change) => [
      [change, { error: "EIO", marksClean: true }],
      [change + later, { error: "POWER" }],
    ]);
  }
});

/**
 * A disk that reports syncs without executing them while the log is in use, then loses everything: the only fault that
 * no program can survive.
 */
class LyingDisk extends SimulatedDisk {
  override async open(path: string, mode: "read" | "write" | "create"): Promise<DiskFile> {
    const file = await super.open(path, mode);
    const lies = (): boolean => path.startsWith("log/") && this.changes > 60;
    return {
      ...file,
      sync: () => (lies() ? Promise.resolve() : file.sync()),
      syncNow: () => (lies() ? undefined : file.syncNow()),
    };
  }
  override crash(): void {
    super.crash({ keep: "none" });
  }
}

/** If the test does not notice lost data, it proves nothing. */
test("a node that syncs nothing is found out", async () => {
  await expect(run(1, 60, [[90, { error: "POWER" }]], { durable: false })).rejects.toThrow(
    "nothing was wrong with its disk",
  );
});

test("a disk that loses acknowledged entries is found out", () =>
  expectPlantedBugFound(5, (seed) =>
    run(seed, 60, [[62 + (seed % 20), { error: "POWER" }]], { makeDisk: (random) => new LyingDisk({ random }) }).then(
      () => false,
      ({ message }: Error) => message.includes("durability: entry"),
    ),
  ));
