// Reads and writes cluster.json, which holds what a node must know before it can open its data or contact the other
// nodes. The file has a checksum and a second copy, because without it a node with corrupt data could not ask the
// others for help.
import { createHash } from "node:crypto";
import { readFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { replaceFile } from "../util/files.js";

/** Only nodes with a peer port have this file in their data directory. */
export const clusterFileName = "cluster.json";
const copyName = "cluster.json.copy";
export const clusterFileNames: readonly string[] = [clusterFileName, copyName];

/** What a node must know before it opens its data or talks to the others. */
export interface ClusterFile {
  /** 32 hexadecimal digits. */
  clusterId: string;
  /** Raft ID of this node. */
  member: number;
  /** The Raft IDs of the nodes that bootstrapped the cluster. Its log begins with them. */
  founders: readonly number[];
  /** The cluster key in hexadecimal digits. It is empty if every start gets the key from `--cluster-key`. */
  key: string;
  /** `host:port` at which the others reach this node, unless `--raft-advertise` says something else. */
  peerAddress: string;
  /** The value of `--raft-bind` at the time when `peerAddress` was determined. */
  peerBind?: string;
  /** `host:port` of the other nodes. */
  others?: readonly string[];
  /**
   * Whether this node has ever had data. If the data is gone, the node has forgotten what it acknowledged and needs a
   * new ID.
   */
  hasData?: boolean;
  /**
   * The boot ID of the machine when this node last ran with `--durable=false`. It is undefined if the log was synced.
   */
  unsynced?: string;
  /** This node is joining again, because its data are damaged. */
  rejoin?: Rejoin;
  /** Why this node has stopped for good: it holds committed entries that the leader lacks. */
  diverged?: string;
  /** When it joined again because of damaged data, in Unix milliseconds. */
  rejoinedMs?: readonly number[];
}

export interface Rejoin {
  /** A description of the damage for operators. */
  reason: string;
  /** The Raft ID under which the node will rejoin. It stays the same across retries. */
  member: number;
  /** Whether a start would not notice the damage by itself, and so must not open the data. */
  hidden: boolean;
}

/** Returns the cluster keys, newest first: those of `--cluster-key`, or else the key in the file. */
export function clusterKeys(given: readonly Uint8Array[], file: ClusterFile | undefined): readonly Uint8Array[] {
  return given.length > 0 || !file?.key ? given : [Buffer.from(file.key, "hex")];
}

/**
 * Reports whether `--cluster-key` replaces the key in the file, which must then not be used by a later start without
 * the flag.
 */
export function isKeyReplaced([newest]: readonly Uint8Array[], { key }: ClusterFile): boolean {
  return newest !== undefined && key !== "" && Buffer.from(newest).toString("hex") !== key;
}

/**
 * Reads the file, and rewrites a copy that is damaged or missing. Returns undefined if the node has never had a peer
 * port.
 */
export async function readClusterFile(dataDir: string): Promise<ClusterFile | undefined> {
  const root = resolve(dataDir);
  const texts = await Promise.all(clusterFileNames.map((name) => readIfExists(join(root, name))));
  if (texts.every((text) => text === undefined)) return undefined;
  const file = texts.map(decode).find((one) => one !== undefined);
  if (file === undefined)
    throw new Error(
      `${join(root, clusterFileName)} is damaged. Stop this node, delete its data directory, and start it with --join to rejoin the cluster.`,
    );
  if (texts.some((text) => text !== encode(file))) await writeClusterFile(dataDir, file);
  return file;
}

/** Replaces the file as a whole. Only the server's user may read it. */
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

async function readIfExists(path: string): Promise<string | undefined> {
  try {
    return await readFile(path, "utf8");
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw cause;
  }
}

type Place = { readonly id: number; readonly peerAddress: string };

/** Returns the peer addresses of all nodes except the given one. */
export const addressesWithout = (raftId: number, all: readonly Place[]): readonly string[] =>
  all.flatMap(({ id, peerAddress }) => (id === raftId ? [] : peerAddress));

/** Holds the cluster file of a running node, and writes its changes in order. */
export class ClusterFileStore {
  private written: Promise<void> = Promise.resolve();
  /** The addresses that were last saved, with the promise of that write. It is undefined after a failed write. */
  private noted: { others: string; written: Promise<void> } | undefined;

  constructor(
    private readonly dataDir: string,
    public content: ClusterFile,
  ) {
    this.noted = { others: (content.others ?? []).join(), written: this.written };
  }

  change(changes: Partial<ClusterFile>): Promise<void> {
    this.content = { ...this.content, ...changes };
    const writing = this.written.then(() => writeClusterFile(this.dataDir, this.content));
    this.written = writing.catch(() => {}); // the caller got the error
    return writing;
  }

  /**
   * Saves the addresses of the other nodes, in case this node can no longer read its data. Resolves when they are on
   * disk.
   */
  saveNodes(all: readonly Place[]): Promise<void> {
    const others = addressesWithout(this.content.member, all);
    if (this.noted?.others === others.join()) return this.noted.written;
    const written = this.change({ others });
    this.noted = { others: others.join(), written };
    written.catch(() => {
      this.noted = undefined; // the next call tries again
    });
    return written;
  }

  /**
   * Call this when another node has accepted the keys of `--cluster-key`. Only then is the old key deleted, so that a
   * mistyped flag cannot lose it.
   */
  keysAccepted(given: readonly Uint8Array[]): void {
    // Each later change writes all of the file again.
    if (isKeyReplaced(given, this.content)) this.change({ key: "" }).catch(() => {});
  }

  /** Resolves when all changes are written. */
  settled(): Promise<void> {
    return this.written;
  }
}
