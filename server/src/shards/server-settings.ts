// Copies the server-wide webhooks and approval policies to all shards, because they apply to the jobs of every shard.
// Shard 0 has the originals. The leader of each other shard reads them from its own node's replica of shard 0, and
// writes them to its shard's log.

import { type Clock, ConditionWaits, isRefusal, Verb } from "@corvo/protocol";
import { internalCommand } from "@corvo/replica";
import { detach } from "../util/uncaught.js";
import { lagMsMax } from "./first-shard.js";
import type { Shards } from "./open.js";
import type { Shard } from "./shard.js";

const retryMs = 100;

/** Keeps the copies of the server-wide settings up to date in the shards that this node leads. */
export class ServerSettings {
  /** For each shard, the version of the settings that has been proposed but not yet applied. */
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
   * Proposes the current server-wide settings to each shard that this node leads and whose copy is outdated. Call this
   * after any shard has applied a log entry. A new leader accepts commands only after it has applied an entry, so the
   * settings reach its log before any client's command does.
   */
  applied(): void {
    for (const shard of this.others) this.update(shard);
    this.waits.check();
  }

  /**
   * Resolves when all shards have the current settings, or after `lagMsMax` at the latest. A shard without a leader can
   * take longer, but by then any node that becomes its leader already has the settings in its replica of shard 0.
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
