// Decides which errors mean that this node's data is corrupt and can be replaced with the data of the other nodes, and
// reports such faults to operators.

import { ConditionKind } from "@corvo/gen/corvo/v1/condition_pb.js";
import { isCommitBeyondLog } from "@corvo/raft";
import { WrongDirectory } from "@corvo/storage";
import type { Log } from "../util/log.js";

export const damageRunbook = "docs/operations/troubleshooting.md#a-node-is-damaged";

/** The names of the error classes that indicate a corrupt file. */
const ofFiles = new Set(["DataDirectoryError", "LogDamaged", "SnapshotDamaged", "RecoveryError"]);

export function logDamage(reason: string, log: Log): void {
  log.error("this node's data is damaged; it will rejoin the cluster and copy the leader's data", {
    reason,
    runbook: damageRunbook,
  });
}

/**
 * Returns a description of the damage if `cause` is data corruption that a copy from another node can repair. Returns
 * undefined for any other error.
 */
export function damageIn(cause: unknown): string | undefined {
  const { name, message } = cause as Error;
  if (name === "StateDiffers" || name === "LogTooShort") return message;
  if (isCommitBeyondLog(cause)) return "the log is missing entries that this node has acknowledged";
  return ofFiles.has(name) && !(cause instanceof WrongDirectory) ? message : undefined;
}

/**
 * A condition that keeps a node from opening its data. Such a node cannot evaluate the table of conditions, so its
 * startup reports the condition instead. The table takes its words from here.
 */
export interface Fault {
  kind: ConditionKind;
  message(node: string): string;
  remedy: string;
  runbook: string;
}

export const damagedNode: Fault = {
  kind: ConditionKind.NODE_DAMAGED,
  message: (node) => `node ${node} has damaged or lost data, and does not vote until it has copied the leader's data`,
  remedy: "keep this node and all the others running, so that it can repair itself, and check its disk",
  runbook: damageRunbook,
};

export const divergedNode: Fault = {
  kind: ConditionKind.NODE_DIVERGED,
  message: (node) => `node ${node} has stopped, because it holds committed entries that the leader lacks`,
  remedy:
    "another node has lost data, and this node's directory may hold the only copy of acknowledged jobs, so do not delete it",
  runbook: "docs/operations/troubleshooting.md#a-node-has-diverged",
};
