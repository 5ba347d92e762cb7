// Copies the server-wide webhooks, the approval policies and the names of deleted namespaces to all shards, because they
// apply to the jobs of every shard. Shard 0 has the originals. The leader of each other shard reads them from its own
// node's replica of shard 0, and writes them to its shard's log.

import { type Clock, ConditionWaits, isRefusal, Verb } from "@corvo/protocol";
import { internalCommand } from "@corvo/replica";
import { detach } from "../util/uncaught.js";
import { lagMsMax } from "./first-shard.js";
import type { Shards } from "./open.js";
import type { Shard } from "./shard.js";

const retryMs = 100;

/**
 * Copies the server-wide settings from shard 0 to the other shards that this node leads, and keeps those copies up to
 * date.
 */
export class ServerSettings {
  /**
   * For each shard, the version of the server-wide settings that this node has submitted to the shard's Raft log, and
   * that has not been applied yet.
   */
  private readonly proposed = new Map<Shard, number>();
  private readonly waits = new ConditionWaits();
  private readonly others: Shards;

  constructor(
    private readonly shards: Shards,
    private readonly clock: Clock,
  ) {
    this.others = shards.slice(1);
    this.applied();
  }

  /**
   * Copies the server-wide settings to each shard that this node leads and whose copy is outdated. Call this whenever
   * any shard has applied a log entry. That includes a new leader's first entry, so the settings are updated before
   * that leader accepts any client's command.
   */
  applied(): void {
    for (const shard of this.others) this.update(shard);
    this.waits.check();
  }

  /**
   * Resolves when all shards have the current server-wide settings, or after `lagMsMax` at the latest. It is safe to
   * stop waiting then, for example for a shard without a leader. By that time, any node that could become the leader
   * has received the settings through shard 0.
   */
  async whenCopied(): Promise<void> {
    const version = versionIn(this.shards[0]);
    let isOver = false;
    const cancelTimer = this.clock.after(lagMsMax, () => {
      isOver = true;
      this.waits.check();
    });
    await this.waits.until(() => isOver || this.others.every((shard) => versionIn(shard) >= version));
    cancelTimer();
  }

  private update(shard: Shard): void {
    const version = versionIn(this.shards[0]);
    if (!shard.replica.serving || versionIn(shard) >= version || this.proposed.get(shard) === version) return;
    // Shards rise to a new engine level a moment apart, and would ignore the settings that the level has brought.
    if (shard.replica.engine.level < this.shards[0].replica.engine.level) return;
    this.proposed.set(shard, version);
    const command = internalCommand(Verb.SERVER_SETTINGS, this.shards[0].replica.engine.serverSettings());
    const copied = shard.replica.call(command).then((outcome) => {
      if (this.proposed.get(shard) === version) this.proposed.delete(shard);
      if (isRefusal(outcome) && shard.replica.serving) this.clock.after(retryMs, () => this.update(shard));
    });
    detach("copying the server-wide settings", copied);
  }
}

const versionIn = ({ replica }: Shard): number => replica.engine.serverSettingsVersion;
