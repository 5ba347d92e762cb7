// Declares the objects that describe a node as a whole, across all its shards. The status, the metrics, the
// conditions and the backups depend on them.
import type { Clock } from "@corvo/protocol";
import type { Membership } from "../cluster/membership.js";
import type { NodeReports } from "../cluster/node-reports.js";
import type { ServerOptions } from "../config/options.js";
import type { Log } from "../util/log.js";
import type { DiskUsageMeter } from "./disk-usage.js";
import type { NamespaceShards } from "./namespaces.js";
import type { Shards } from "./open.js";

export interface NodeDeps {
  readonly options: ServerOptions;
  readonly log: Log;
  readonly clock: Clock;
  readonly shards: Shards;
  readonly namespaces: NamespaceShards;
  /** This node's membership in the Raft group of shard 0. It is undefined on a node that cannot have peers. */
  readonly membership?: Membership;
  /** What each node has reported about itself. */
  readonly reports: NodeReports;
  readonly diskUsage: DiskUsageMeter;
}
