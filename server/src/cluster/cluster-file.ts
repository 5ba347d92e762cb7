// Reads and writes `cluster.json` (the cluster file), which holds what a node must know before it can open its data or
// contact the other nodes. The file has a checksum and is stored twice, because a node with corrupt data needs this
// file to ask the other nodes for a fresh copy.
import { createHash } from "node:crypto";
import { join, resolve } from "node:path";
import { readIfExists, replaceFile } from "../util/files.js";

/** Only nodes with a peer port have this file in their data directory. */
export const clusterFileName = "cluster.json";
const copyName = "cluster.json.copy";
export const clusterFileNames: readonly string[] = [clusterFileName, copyName];

/** The content of `cluster.json`, which a node reads before it opens its data or connects to other nodes. */
export interface ClusterFile {
  /** The cluster's ID, as 32 hexadecimal digits. */
  clusterId: string;
  /** This node's Raft ID. */
  member: number;
  /** The Raft IDs of the nodes that bootstrapped the cluster, which form the initial configuration of its log. */
  founders: readonly number[];
  /** The cluster key in hexadecimal digits. It is empty if the key is always given with `--cluster-key`. */
  key: string;
  /** The `host:port` at which the other nodes reach this node, unless `--raft-advertise` overrides it. */
  peerAddress: string;
  /** The value of `--raft-bind` at the time when `peerAddress` was determined. */
  peerBind?: string;
  /** The peer addresses of the other nodes, each as `host:port`. */
  others?: readonly string[];
  /**
   * Whether this node has ever stored data. If this is true but the data is missing, the node has forgotten log entries
   * that it acknowledged, so it must rejoin under a new Raft ID.
   */
  hasData?: boolean;
  /**
   * Set if this node last ran with `--durable=false`, which does not sync the log to disk. The value is the machine's
   * boot ID during that run, so that the next start can detect a reboot that may have lost log entries.
   */
  unsynced?: string;
  /** This is set while the node has to rejoin the cluster because its data is damaged. */
  rejoin?: Rejoin;
  /**
   * The reason why this node has stopped, if it has committed log entries that the leader lacks. The field is absent
   * otherwise.
   */
  diverged?: string;
  /** The times at which this node has rejoined the cluster because of damaged data, in Unix milliseconds. */
  rejoinedMs?: readonly number[];
}

export interface Rejoin {
  /** A description of the damage for operators. */
  reason: string;
  /** The Raft ID under which the node will rejoin. It stays the same across retries. */
  member: number;
  /**
   * Whether the damage would go unnoticed when the node opens its data at startup. If true, the next start rejoins the
   * cluster right away, instead of first trying to open the data.
   */
  hidden: boolean;
}

/**
 * Returns the cluster keys, newest first. These are the keys given with `--cluster-key` or, without that flag, the key
 * in the cluster file.
 */
export function clusterKeys(given: readonly Uint8Array[], file: ClusterFile | undefined): readonly Uint8Array[] {
  return given.length > 0 || !file?.key ? given : [Buffer.from(file.key, "hex")];
}

/**
 * Reports whether `--cluster-key` gives a new key that replaces the key in the cluster file. The old key must then be
 * removed from the file, so that a later start without the flag does not use it.
 */
export function isKeyReplaced([newest]: readonly Uint8Array[], { key }: ClusterFile): boolean {
  return newest !== undefined && key !== "" && Buffer.from(newest).toString("hex") !== key;
}

/**
 * Reads `cluster.json`, which is stored twice, and repairs either copy if it is damaged or missing. Returns undefined
 * if neither copy exists, which means that this node has never listened for other nodes.
 */
export async function readClusterFile(dataDir: string): Promise<ClusterFile | undefined> {
  const root = resolve(dataDir);
  const texts = await Promise.all(clusterFileNames.map((name) => readIfExists(join(root, name))));
  if (texts.every((text) => text === undefined)) return undefined;
  const file = texts.map(decode).find((one) => one !== undefined);
  if (file === undefined)
    throw new Error(
      `${join(root, clusterFileName)} is damaged. Move the data directory aside, and start this node with --join to rejoin the cluster.`,
    );
  if (texts.some((text) => text !== encode(file))) await writeClusterFile(dataDir, file);
  return file;
}

/**
 * Atomically replaces `cluster.json`, and then its second copy. Both files are readable only by the user that runs the
 * server.
 */
export async function writeClusterFile(dataDir: string, file: ClusterFile): Promise<void> {
  const root = resolve(dataDir);
  for (const name of clusterFileNames) await replaceFile(root, name, encode(file));
}

function encode(file: ClusterFile): string {
  return `${JSON.stringify({ ...file, checksum: checksumOf(file) }, null, 2)}\n`;
}

function decode(text: string | undefined): ClusterFile | undefined {
  if (text === undefined) return undefined;
  try {
    const { checksum, ...file } = JSON.parse(text) as ClusterFile & { checksum: string };
    return checksum === checksumOf(file) ? file : undefined;
  } catch {
    return undefined;
  }
}

const checksumOf = (file: ClusterFile): string =>
  createHash("sha256").update(JSON.stringify(file)).digest("hex").slice(0, 16);

type Place = { readonly id: number; readonly peerAddress: string };

/** Returns the peer addresses of all nodes except the given one. */
export const addressesWithout = (raftId: number, all: readonly Place[]): readonly string[] =>
  all.flatMap(({ id, peerAddress }) => (id === raftId ? [] : peerAddress));

/** Holds the cluster file of a running node, and writes its changes in order. */
export class ClusterFileStore {
  private written: Promise<void> = Promise.resolve();
  /**
   * The peer addresses that `saveNodes` last wrote to the file, and the promise for that write. This field is undefined
   * if that write failed.
   */
  private savedNodes: { others: string; written: Promise<void> } | undefined;

  constructor(
    private readonly dataDir: string,
    public content: ClusterFile,
  ) {
    this.savedNodes = { others: (content.others ?? []).join(), written: this.written };
  }

  change(changes: Partial<ClusterFile>): Promise<void> {
    this.content = { ...this.content, ...changes };
    const writing = this.written.then(() => writeClusterFile(this.dataDir, this.content));
    // The caller gets the error of a failed write through `writing`. The error is dropped here, so that it does not
    // also fail the next write.
    this.written = writing.catch(() => {});
    return writing;
  }

  /**
   * Saves the other nodes' addresses in the cluster file, so that this node can still reach them if its replicated
   * state gets corrupted. Resolves when the addresses are on disk.
   */
  saveNodes(all: readonly Place[]): Promise<void> {
    const others = addressesWithout(this.content.member, all);
    if (this.savedNodes?.others === others.join()) return this.savedNodes.written;
    const written = this.change({ others });
    this.savedNodes = { others: others.join(), written };
    written.catch(() => {
      // Forget the addresses after a failed write, so that the next call to `saveNodes` writes them again.
      this.savedNodes = undefined;
    });
    return written;
  }

  /**
   * Deletes the old cluster key from the cluster file if `--cluster-key` gives a new key. Call this only after another
   * node has accepted the new key, so that a mistyped flag does not destroy the only working key.
   */
  keysAccepted(given: readonly Uint8Array[]): void {
    // A failed write can be ignored, because the next change writes the whole file again.
    if (isKeyReplaced(given, this.content)) this.change({ key: "" }).catch(() => {});
  }

  /** Resolves when all changes are written. */
  settled(): Promise<void> {
    return this.written;
  }
}
