// Writes a bulk action as a `corvo bulk` command.
import { corvo, flag, ifStateFlags } from "../../api/shell.js";
import type { BulkAction } from "./actions.js";

interface Choices {
  ids: readonly string[];
  /** The query that names the jobs, in place of their ids. */
  where?: string;
  queue: string;
  /** The number of minutes over which the jobs are spread. */
  minutes: number;
  note: string;
  force?: boolean;
  /** Skips the listed jobs in other states. */
  states?: readonly string[];
}

/** An action on many jobs as a command line. */
export function bulkCommand(
  action: BulkAction,
  { ids, where, queue, minutes, note, force, states = [] }: Choices,
): string {
  const to = action === "move" ? queue || "QUEUE" : "";
  const how = [...flag("spread", minutes > 0 ? `${minutes}m` : ""), ...flag("note", note), ...flag("force", force)];
  const bulk = corvo("bulk", action, ...flag("where", where), ...flag("to", to), ...how, ...ifStateFlags(states));
  if (where !== undefined) return bulk;
  if (how.length > 0) return `printf '%s\\n' ${ids.join(" ")} | ${bulk}`;
  const noun = ["hold", "move", "delete"].includes(action) && "job";
  return corvo(noun, action, ...ids, to, ...flag("y", action === "delete"), ...ifStateFlags(states));
}
