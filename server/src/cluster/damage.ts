// Decides which errors mean that this node's data is corrupt and can be replaced with the data of the other nodes, and
// reports such faults to operators.
import type { Log } from "../util/log.js";

export const damageRunbook = "docs/operations/troubleshooting.md#a-node-is-damaged";

/** The names of the error classes that indicate a corrupt file. */
const ofFiles = new Set(["DataDirectoryError", "LogDamaged", "SnapshotDamaged", "RecoveryError"]);
/**
 * Matches errors about a data directory that is in use or does not fit this node's configuration. Such errors mean that
 * the server was started with the wrong flags, and not that the data is corrupt.
 */
const intact = / is in use by |the directory belongs to|uses the backend|the data directory has /;
/**
 * Matches the error message that the Raft library produces when this node's log lacks entries that the node has already
 * acknowledged to the leader.
 */
const logTooShort = /tocommit\(\d+\) is out of range/;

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
  if (name === "CorePanic" && logTooShort.test(message))
    return "the log is missing entries that this node has acknowledged";
  return ofFiles.has(name) && !intact.test(message) ? message : undefined;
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
