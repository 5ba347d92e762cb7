// A node has diverged if it holds committed entries that the leader lacks. That happens only when another node has lost
// data without noticing, so this node may have the last copy of acknowledged jobs. It neither votes nor serves, changes
// nothing on its disk, and stays up so that its alert keeps firing until an operator decides what to do.
import { sleepOrAbort } from "@corvo/protocol";
import type { ServerOptions } from "../config/options.js";
import { optionsOfShard } from "../config/shard-directories.js";
import type { Log } from "../util/log.js";
import { readClusterFile } from "./cluster-file.js";
import { divergedGauge, raised } from "./damage.js";
import type { StartState } from "./startup-responses.js";

const reminderMs = 10 * 60_000;

/**
 * Blocks the startup if a shard has diverged, which means that it has committed entries that the leader lacks. It then
 * logs an error regularly, and rejects when `signal` is aborted. If no shard has diverged, it returns at once.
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
    startup.metrics = raised(divergedGauge);
    startup.reason = "this node has stopped, because it holds committed entries that the leader lacks";
    for (;;) {
      log.error(startup.reason, {
        reason,
        ...(options.shards > 1 && { shard }),
        data_dir: options.dataDir,
        hint: "another node has lost data, and this directory may hold the only copy of acknowledged jobs, so do not delete it",
        runbook: "docs/operations/troubleshooting.md#a-node-has-diverged",
      });
      await sleepOrAbort(options.clock, reminderMs, signal);
    }
  }
}
