// Translates the panics of etcd's Raft library, which have only a text.
import { CorePanic } from "./contract.js";

/** Whether the core has stopped because the leader commits entries that this node acknowledged, but no longer has. */
export const isCommitBeyondLog = (error: unknown): boolean =>
  error instanceof CorePanic && /tocommit\(\d+\) is out of range/.test(error.message);
