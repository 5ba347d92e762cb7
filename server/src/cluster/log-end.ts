// Checks at startup that the Raft log has not lost acknowledged entries. It compares the log with the newest snapshot.
// It also uses `cluster.json` to detect a machine reboot, which may have lost entries that were not yet synced to disk.
import { readFileSync } from "node:fs";
import { uptime } from "node:os";
import { decodeConf } from "@corvo/raft";
import {
  DataDirectoryError,
  LogEndLost,
  type LogFound,
  SnapshotDamaged,
  type Storage,
  type StoredSnapshot,
} from "@corvo/storage";
import type { ServerOptions } from "../config/options.js";
import type { Log } from "../util/log.js";
import type { ClusterFile } from "./cluster-file.js";

/**
 * Throws if the log ends before the newest snapshot. A node takes snapshots only of entries that are in its log on
 * disk, so a shorter log has lost acknowledged entries. There are two exceptions. First, a snapshot that was received
 * from another node may be ahead of the log. Second, a single node with `--durable=false` is expected to lose entries
 * in a power cut, so it continues from the snapshot.
 */
export async function assertLogReachesSnapshot(storage: Storage, durable: boolean, logger: Log): Promise<void> {
  const { log, snapshots } = storage;
  const [newest] = await snapshots.list();
  // A data directory that was just restored has a snapshot but no log yet.
  const isNew = log.lastIndex === 0 && log.found.hardState === undefined;
  if (newest === undefined || newest.received === true) return;
  if (isNew || log.lastIndex >= newest.index) return;
  const what = `the log ends at index ${log.lastIndex}, but a snapshot contains entries up to ${newest.index}, so the end of the log is lost, including any requests acknowledged after that snapshot`;
  if (hasOthers(newest, storage.identity.nodeId)) throw new DataDirectoryError("log", what);
  if (durable) throw new LogEndLost("log", 0, `${what}, unless the server ran with --durable=false`);
  const usable = await newestIntact(storage);
  // If the newest snapshot is damaged, the node starts from an older one. The log has to be reset only if it ends
  // before that snapshot too.
  if (usable === undefined || usable.index <= log.lastIndex) return;
  logger.warn("the end of the log is missing; continuing from the snapshot", {
    last_index: log.lastIndex,
    snapshot_index: usable.index,
  });
  await log.resetTo(usable.index, usable.term);
}

/**
 * Throws if `cluster.json` is missing although the newest snapshot lists other nodes. Without the cluster key from that
 * file, this node could not reach the others and would wait forever for their votes. The missing file is tolerated if
 * flags provide both the cluster key and the peer port.
 */
export async function assertAlone(
  { snapshots, identity }: Pick<Storage, "snapshots" | "identity">,
  { keys, peerPortGiven }: Pick<ServerOptions["cluster"], "keys" | "peerPortGiven">,
): Promise<void> {
  const [newest] = await snapshots.list();
  if (newest === undefined || !hasOthers(newest, identity.nodeId) || (keys.length > 0 && peerPortGiven)) return;
  throw new DataDirectoryError(
    "cluster.json",
    "the file and its copy are missing, but this node belongs to a cluster; if the other nodes are running, move the data directory aside, and start this node with --join",
  );
}

/**
 * Returns an ID that changes each time the machine boots. On Linux, the ID is read from `file`. Other systems have no
 * such file, so the boot time in seconds serves as the ID.
 */
export function machineBootId(file = "/proc/sys/kernel/random/boot_id"): string {
  try {
    return readFileSync(file, "utf8").trim();
  } catch {
    return String(Math.round(Date.now() / 1000 - uptime()));
  }
}

/**
 * Two measurements of the machine's boot time can differ by this much without a reboot. If the system clock is adjusted
 * by more than this, the node wrongly assumes a reboot, which errs on the safe side.
 */
const bootTimeErrorSeconds = 3;

const isSameBoot = (a: string, b: string): boolean =>
  a === b || Math.abs(Number(a) - Number(b)) <= bootTimeErrorSeconds;

/**
 * Throws if the machine went down while this node ran with `--durable=false`. A power cut can then lose entries that
 * the node has acknowledged, although its log looks intact. A clean stop or a crash of the process alone loses nothing.
 */
export function assertSynced(
  { sealed }: Pick<LogFound, "sealed">,
  { unsynced, others = [] }: Pick<ClusterFile, "unsynced" | "others">,
  start: string,
): void {
  if (unsynced === undefined || isSameBoot(unsynced, start) || sealed || others.length === 0) return;
  throw new DataDirectoryError(
    "log",
    "the machine went down while this node was running with --durable=false, so acknowledged log entries may be missing",
  );
}

function hasOthers({ conf }: StoredSnapshot, nodeId: number): boolean {
  const { voters, learners } = decodeConf(conf);
  return [...voters, ...learners].some((id) => id !== nodeId);
}

async function newestIntact({ snapshots }: Storage): Promise<StoredSnapshot | undefined> {
  for (const snapshot of await snapshots.list()) {
    try {
      for await (const _ of snapshots.read(snapshot));
      return snapshot;
    } catch (cause) {
      if (!(cause instanceof SnapshotDamaged)) throw cause;
    }
  }
  return undefined;
}
