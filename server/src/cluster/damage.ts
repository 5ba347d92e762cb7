// Decides which errors mean that this node's data is corrupt and can be replaced with the data of the other nodes, and
// reports such faults to operators.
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

// Each of the following Prometheus gauges reports a fault that prevents a node from opening its data. While a node has
// such a fault, its `/metrics` response contains only the gauge for that fault.

export const divergedGauge = {
  name: "corvo_cluster_diverged",
  help: "1 if this node has stopped because it has committed log entries that the leader is missing.",
};

export const damagedGauge = {
  name: "corvo_cluster_damaged",
  help: "1 while this node has damaged data and is waiting for a fresh copy from the leader.",
};

/** Returns a complete Prometheus response that has only this gauge, with the value 1. */
export const raised = ({ name, help }: { name: string; help: string }): string =>
  `# HELP ${name} ${help}\n# TYPE ${name} gauge\n${name} 1\n`;
