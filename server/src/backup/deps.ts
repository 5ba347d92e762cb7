// Declares what backups, restores, exports and imports need. They work on all shards of a node.
import type { RpcDeps } from "../rpc/deps.js";
import type { NodeDeps } from "../shards/deps.js";
import type { AdminShared } from "./shared.js";

export interface BackupDeps extends NodeDeps, Pick<RpcDeps, "guard" | "open" | "readTurns" | "nowMs"> {
  readonly admin: AdminShared;
  /**
   * Restarts the server with the restored data. Send the response to the restore request once this resolves. New
   * connections wait until the restarted server is ready.
   */
  restored(): Promise<void>;
}
