// Declares the dependencies needed to serve a call in one shard. `app/wiring.ts` builds them for each shard. Modules
// that implement RPC methods extend this interface with any further dependencies that they need.

import type { Clock, ValidationOptions } from "@corvo/protocol";
import type { Replica } from "@corvo/replica";
import type { ArchiveStore } from "@corvo/storage";
import type { Guard } from "../auth/guard.js";
import type { Cluster } from "../cluster/cluster.js";
import type { ServerOptions } from "../config/options.js";
import type { Log } from "../util/log.js";
import type { IndexWaits } from "./index-waits.js";
import type { OpenLimits } from "./open-limits.js";
import type { ReadTurns } from "./read-turns.js";

export interface RpcDeps {
  readonly options: ServerOptions;
  readonly log: Log;
  /** The clock for all timers and for measuring durations. For timestamps on jobs, use `nowMs` instead. */
  readonly clock: Clock;
  /**
   * Returns the current time in Unix milliseconds, as used for jobs, API keys and budgets. It differs from `clock` when
   * the server runs with a virtual clock.
   */
  nowMs(): number;
  readonly replica: Replica;
  readonly archive: ArchiveStore;
  /** Tracks which node is the leader of this shard. It is undefined on a standalone server. */
  readonly cluster?: Cluster;
  /** Authenticates callers and checks their permissions. */
  readonly guard: Guard;
  /** Limits the streams, searches and waiting calls that a client can have open. */
  readonly open: OpenLimits;
  readonly readTurns: ReadTurns;
  readonly indexWaits: IndexWaits;
  /** Checks the host of a webhook or callback URL. It is undefined if every host is allowed. */
  readonly checkHost: ValidationOptions["checkHost"];
}
