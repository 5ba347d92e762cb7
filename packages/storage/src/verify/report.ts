// The result of `corvo verify`, and the advice that several checks share.

import type { DirectoryIdentity } from "../format/identity.js";
import type { Problem } from "../log/segment-log-scan.js";

export interface VerifiedFile {
  path: string;
  kind: "identity" | "hard state" | "log" | "archive" | "snapshot";
  bytes: number;
  /** The number of intact records. For the hard state these are its slots, and for a snapshot its chunks. */
  records: number;
}

export interface VerifyProblem extends Problem {
  /** The data that cannot be read, and where else it is stored. */
  lost: string;
  /** Set for the incomplete last record that a crash can leave. Nothing is lost, and the next start removes it. */
  harmless?: boolean;
  /** The recommended action. */
  next: string;
  /** What a repair has changed, if there was one. */
  repair?: string;
  repaired?: boolean;
}

export interface VerifyReport {
  /** The directory's identity, if it has one. */
  identity: DirectoryIdentity | undefined;
  files: VerifiedFile[];
  problems: VerifyProblem[];
  /** The indexes of the log's first and last entries. */
  log: { firstIndex: number; lastIndex: number; sealed: boolean } | undefined;
  totals: { files: number; bytes: number; records: number; problems: number; repaired: number };
}

export const withRepair = "run corvo verify --repair, which rewrites the damaged part";
export const fromBackup = "restore a backup";
export const afterLostEnd =
  "if the node belongs to a cluster, start it, and it copies the data from the other nodes. On a single node, restore a backup. To accept the loss instead, start the server once with --durable=false, stop it, and start it as usual";
