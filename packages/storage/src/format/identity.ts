// The file `identity`, which says which cluster, node and shard a data directory belongs to. It keeps a node from
// starting on another node's data. It also has the directory's storage format and engine level.

import { assertFormat, corvoVersion, formats } from "@corvo/protocol/formats";
import { checksum } from "./checksum.js";

/** The identity of a data directory. It is chosen when the directory is created, and every file contains it. */
export interface StorageIdentity {
  /** The cluster's ID, as 32 hexadecimal digits. */
  clusterId: string;
  /** This node's Raft ID, which is a positive safe integer. */
  nodeId: number;
  shard: number;
  /** 16 random hexadecimal digits per directory. Checksums start from it, so that clients cannot predict them. */
  salt: string;
}

/** Which store holds the log. */
export type LogBackend = "segments" | "level";

/** The content of the file `identity`. */
export interface DirectoryIdentity extends StorageIdentity {
  log: LogBackend;
}

/** What a build must support to open a directory. */
interface Requirement {
  engineLevel: number;
  /** The version of Corvo that created the directory, or that last raised its engine level. */
  writtenBy: string;
}

/** Encodes an identity as one line of JSON and its CRC, so that people can read it and bit errors are detected. */
export function encodeIdentity(
  { clusterId, nodeId, shard, salt, log }: DirectoryIdentity,
  requirement: Requirement = { engineLevel: 1, writtenBy: corvoVersion },
): Uint8Array {
  const line = `${JSON.stringify({ format: formats.storage, ...requirement, clusterId, nodeId, shard, salt, log })}\n`;
  return Buffer.from(`${line}${checksum(Buffer.from(line)).toString(16).padStart(8, "0")}\n`);
}

/** Returns undefined if the file is damaged. Throws `OtherVersion` if it has another storage format. */
export function readIdentityFile(bytes: Uint8Array): (Requirement & { identity: DirectoryIdentity }) | undefined {
  const text = Buffer.from(bytes).toString("latin1");
  const end = text.indexOf("\n") + 1;
  if (end === 0 || text.slice(end) !== `${checksum(bytes.subarray(0, end)).toString(16).padStart(8, "0")}\n`)
    return undefined;
  const { format, engineLevel, writtenBy, ...identity } = JSON.parse(text.slice(0, end));
  assertFormat("storage", format, "the data directory", writtenBy);
  return { engineLevel, writtenBy, identity };
}

/** Like `readIdentityFile`, but returns only the identity, or a string that describes the damage. */
export function decodeIdentity(bytes: Uint8Array): DirectoryIdentity | string {
  return readIdentityFile(bytes)?.identity ?? "the checksum is wrong";
}

export function checkIdentity(identity: StorageIdentity): void {
  if (!/^[0-9a-f]{32}$/.test(identity.clusterId))
    throw new Error("the cluster ID must have 32 lower-case hexadecimal digits");
  if (!Number.isSafeInteger(identity.nodeId) || identity.nodeId < 1)
    throw new Error("the node ID must be a positive safe integer");
  if (!Number.isInteger(identity.shard) || identity.shard < 0 || identity.shard > 0xffffffff)
    throw new Error("the shard must be an unsigned 32-bit number");
  if (!/^[0-9a-f]{16}$/.test(identity.salt)) throw new Error("the salt must have 16 lower-case hexadecimal digits");
}
