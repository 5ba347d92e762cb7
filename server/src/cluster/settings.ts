// Combines and compares the command-line flags of a cluster's nodes. Each node's flags are stored in the replicated
// state. They therefore still apply while that node is down, and every leader computes the same effective settings.
import type { Engine } from "@corvo/engine";
import { limits } from "@corvo/protocol";
import { backupRetentionMsDefault } from "../config/backup-flags.js";
import type { ServerOptions } from "../config/options.js";
import { formatFlagValue, type SharedFlags } from "../config/shared-flags.js";
import type { Membership } from "./membership.js";

export interface SettingsDeps {
  readonly options: Pick<ServerOptions, "nodeId" | "sharedFlags">;
  readonly shards: readonly {
    readonly membership: Membership | undefined;
    readonly replica: { readonly engine: Pick<Engine, "loggedRetention"> };
  }[];
  readonly reports?: { readonly backupRetentionMs: number };
}

/** The shortest periods that apply when these flags are omitted, in milliseconds. */
const defaultsMs: Record<string, number> = {
  retention: limits.retentionMsDefault,
  "backup-retention": backupRetentionMsDefault,
};

/**
 * Returns the flags of all nodes. They are read from every shard, because this node's replica of any one shard can be
 * out of date. A node can therefore appear more than once.
 */
function flagsOfNodes({ options, shards }: SettingsDeps): [node: string, flags: SharedFlags][] {
  const others = shards.flatMap(
    ({ membership }) => membership?.nodes.all().filter(({ id }) => id !== membership.self.id) ?? [],
  );
  const nodes = [...others, { name: options.nodeId, settings: options.sharedFlags }];
  return nodes.flatMap(({ name, settings = {} }) => (Object.keys(settings).length > 0 ? [[name, settings]] : []));
}

/**
 * Combines the retention and deletion flags of all nodes, and returns the effective values in milliseconds and bytes. A
 * job is deleted only when the flags of all nodes allow it. The job's data is then erased from the disk within the
 * shortest `--erase-within` of any node. The result is thus the same whichever node is the leader.
 *
 * Omitting a flag never shortens a retention period, because the previous period is stored with the jobs or in the
 * backup's bucket, and still applies, even after a restore. There is one exception. If you omit a flag for one job
 * state, such as `--retention-dead`, and its previous value was no longer than `--retention`, that state follows the
 * current `--retention`, even if you have just lowered it.
 */
export function deletionSettings(deps: SettingsDeps) {
  const all = flagsOfNodes(deps).map(([, flags]) => flags);
  const logged = deps.shards.map(({ replica }) => replica.engine.loggedRetention);
  const lastGeneralMs = Math.max(limits.retentionMsDefault, ...logged.map(({ generalMs }) => generalMs));
  const generalOf = (flags: SharedFlags): number => Number(flags.retention || lastGeneralMs);
  const longest = (state: "completed" | "dead" | "cancelled"): number => {
    // The replicated state stores the retention period that was last used for each job state. If that period is longer
    // than the stored `--retention`, it came from a flag such as `--retention-dead`, and it still applies if that flag
    // is now omitted.
    const lastMs = logged.map(({ generalMs, [`${state}Ms` as const]: ms }) => (ms > generalMs ? ms : 0));
    const periodOf = (flags: SharedFlags) =>
      Number(flags[`retention-${state}`] || Math.max(generalOf(flags), ...lastMs));
    return Math.max(...all.map(periodOf));
  };
  const lastBackupMs = Math.max(backupRetentionMsDefault, deps.reports?.backupRetentionMs ?? 0);
  const sizeLimits = all.map((flags) => Number(flags["retention-max-bytes"]));
  return {
    retention: Math.max(...all.map(generalOf)),
    "retention-completed": longest("completed"),
    "retention-dead": longest("dead"),
    "retention-cancelled": longest("cancelled"),
    "retention-max-bytes": sizeLimits.includes(0) ? 0 : Math.max(...sizeLimits),
    "erase-within": Math.min(...all.map((flags) => Number(flags["erase-within"]))),
    "backup-retention": Math.max(...all.map((flags) => Number(flags["backup-retention"] || lastBackupMs))),
  };
}

export interface SettingDifference {
  flag: string;
  /** Each node's value of the flag, formatted for people and keyed by the node's name. */
  values: Record<string, string>;
  /** The value that the whole cluster uses, or an empty string if each node uses its own. */
  effective: string;
}

/**
 * Returns the flags whose values differ between nodes. It also returns retention flags that are now omitted but whose
 * previous value still applies. A node is left out of a flag's comparison if its version lacks that flag.
 */
export function settingDifferences(deps: SettingsDeps): SettingDifference[] {
  const nodes = [...new Map(flagsOfNodes(deps))].sort(([a], [b]) => a.localeCompare(b));
  const combined: Record<string, number> = deletionSettings(deps);
  return Object.entries(deps.options.sharedFlags).flatMap(([flag, own]) => {
    const known = nodes.filter(([, flags]) => flag in flags);
    const fallback = String(defaultsMs[flag] ?? "");
    const isEqual = known.every(([, flags]) => (flags[flag] || fallback) === (own || fallback));
    const keepsLastValue = flag in combined && combined[flag] > Number(own || fallback || combined.retention);
    if (isEqual && !keepsLastValue) return [];
    const values = Object.fromEntries(known.map(([node, flags]) => [node, formatFlagValue(flag, flags[flag])]));
    return { flag, values, effective: flag in combined ? formatFlagValue(flag, String(combined[flag])) : "" };
  });
}
