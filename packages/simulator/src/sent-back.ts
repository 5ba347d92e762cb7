// The engine sends a command back if its job has finished since the leader looked for it. This file works out what the
// model should run instead, and which commands must be sent again.

import type { Command, Entry, Outcome } from "./model/command.js";

export interface SentBack {
  /** The entry as it was executed, for the model. */
  effective: Entry;
  /** The indexes of the commands that were not executed at all. */
  places: ReadonlySet<number>;
  /** The commands to send again. */
  commands: Command[];
}

/** Of a bulk command, only the affected jobs are sent again. A background task retries its jobs by itself. */
export function sentBack(entry: Entry, responses: readonly (Outcome | "again")[]): SentBack {
  const places = new Set<number>();
  const commands: Command[] = [];
  const effective = entry.commands.map((command, i) => {
    const response = responses[i];
    if (response === "again") {
      // A failure ends a revoked lease even if it is sent back. The model does the same when it rejects the failure.
      if (command.verb !== "fail") places.add(i);
      commands.push(command);
    } else if (command.verb === "bulk" && response.kind === "bulk") {
      const later = [...response.outcomes.keys()].filter((at) => response.outcomes[at] === "again");
      if (later.length > 0 && !command.of) commands.push({ ...command, jobIds: later.map((at) => command.jobIds[at]) });
      return { ...command, later };
    }
    return command;
  });
  return { effective: { ...entry, commands: effective }, places, commands };
}
