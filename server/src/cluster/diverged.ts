// Keeps a node out of service if it has diverged, which means that it holds committed entries that the leader lacks.
// That happens only when another node has lost data without noticing, so the diverged node may have the last copy of
// acknowledged jobs. The diverged node does not vote, serve requests or change its disk. It keeps running so that its
// alert keeps firing until an operator decides what to do.
import { sleepOrAbort } from "@corvo/protocol";
import type { ServerOptions } from "../config/options.js";
import { optionsOfShard } from "../config/shard-directories.js";
import type { Log } from "../util/log.js";
import { readClusterFile } from "./cluster-file.js";
import { nameOf } from "./condition-names.js";
import { divergedNode } from "./damage.js";
import type { StartState } from "./startup-responses.js";

const reminderMs = 10 * 60_000;

/**
 * Prevents the node from starting if one of its shards has diverged, which means that the shard has committed entries
 * that the leader lacks. In that case, this function keeps logging an error until `signal` is aborted, and then
 * rejects. Otherwise it returns at once.
 */
export async function waitIfDiverged(
  options: ServerOptions,
  log: Log,
  signal: AbortSignal,
  startup: StartState,
): Promise<void> {
  for (let shard = 0; shard < options.shards; shard++) {
    const reason = (await readClusterFile(optionsOfShard(options, shard).dataDir))?.diverged;
    if (reason === undefined) continue;
    startup.fault = divergedNode;
    startup.reason = divergedNode.message(options.nodeId);
    for (;;) {
      log.error(startup.reason, {
        condition: nameOf(divergedNode.kind),
        reason,
        ...(options.shards > 1 && { shard }),
        data_dir: options.dataDir,
        hint: divergedNode.remedy,
        runbook: divergedNode.runbook,
      });
      await sleepOrAbort(options.clock, reminderMs, signal);
    }
  }
}
