// Combines and compares the command-line flags of a cluster's nodes. Each node's flags are stored in the replicated
// state. They therefore still apply while that node is down, and every leader computes the same effective settings.
import type { Engine } from "@corvo/engine";
import { limits } from "@corvo/protocol";
import type { ServerOptions } from "../config/options.js";
import { formatFlagValue, type SharedFlags } from "../config/shared-flags.js";
import type { Membership } from "./membership.js";

export interface SettingsDeps {
  readonly options: Pick<ServerOptions, "nodeId" | "sharedFlags">;
  readonly shards: readonly {
    readonly membership: Membership | undefined;
    readonly replica: { readonly engine: Pick<Engine, "loggedRetention"> };
  }[];
}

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
 * Combines the retention flags of all nodes, so that the same values apply whichever node is the leader. The longest
 * retention period wins, and so does the shortest `--erase-within`. Durations are in milliseconds and sizes are in
 * bytes.
 *
 * If a node omits a retention flag, the value that was last used still applies, even after a restore. The exception is
 * a flag for one job state, such as `--retention-dead`, whose last value was no longer than `--retention`. If you omit
 * that flag, the state uses the current `--retention`, even if you have just lowered it.
 */
export function deletionSettings(deps: SettingsDeps) {
  const all = flagsOfNodes(deps).map(([, flags]) => flags);
  const logged = deps.shards.map(({ replica }) => replica.engine.loggedRetention);
  const lastGeneralMs = Math.max(limits.retentionMsDefault, ...logged.map(({ generalMs }) => generalMs));
  const generalOf = (flags: SharedFlags): number => Number(flags.retention || lastGeneralMs);
  const longest = (state: "completed" | "dead" | "cancelled"): number => {
    // Keep honoring a flag such as `--retention-dead` even if it is omitted after a restart. The replicated state
    // stores the last retention period for each job state. A period that is longer than the stored general
    // `--retention` must have come from such a flag.
    const lastMs = logged.map(({ generalMs, [`${state}Ms` as const]: ms }) => (ms > generalMs ? ms : 0));
    const periodOf = (flags: SharedFlags) =>
      Number(flags[`retention-${state}`] || Math.max(generalOf(flags), ...lastMs));
    return Math.max(...all.map(periodOf));
  };
  const sizeLimits = all.map((flags) => Number(flags["retention-max-bytes"]));
  return {
    retention: Math.max(...all.map(generalOf)),
    "retention-completed": longest("completed"),
    "retention-dead": longest("dead"),
    "retention-cancelled": longest("cancelled"),
    "retention-max-bytes": sizeLimits.includes(0) ? 0 : Math.max(...sizeLimits),
    "erase-within": Math.min(...all.map((flags) => Number(flags["erase-within"]))),
    "backup-retention": Math.max(...all.map((flags) => Number(flags["backup-retention"] ?? 0))),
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
 * Returns the flags whose values differ between nodes, ignoring nodes whose Corvo version does not have the flag. It
 * also returns any retention flag that has been removed from the nodes' settings while the cluster still uses its
 * previous value.
 */
export function settingDifferences(deps: SettingsDeps): SettingDifference[] {
  const nodes = [...new Map(flagsOfNodes(deps))].sort(([a], [b]) => a.localeCompare(b));
  const combined: Record<string, number> = deletionSettings(deps);
  return Object.entries(deps.options.sharedFlags).flatMap(([flag, own]) => {
    const known = nodes.filter(([, flags]) => flag in flags);
    const fallback = flag === "retention" ? String(limits.retentionMsDefault) : "";
    const isEqual = known.every(([, flags]) => (flags[flag] || fallback) === (own || fallback));
    const keepsLastValue = flag in combined && combined[flag] > Number(own || fallback || combined.retention);
    if (isEqual && !keepsLastValue) return [];
    const values = Object.fromEntries(known.map(([node, flags]) => [node, formatFlagValue(flag, flags[flag])]));
    return { flag, values, effective: flag in combined ? formatFlagValue(flag, String(combined[flag])) : "" };
  });
}
