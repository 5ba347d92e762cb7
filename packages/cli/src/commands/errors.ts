// `corvo error list` lists groups of similar job errors, and `corvo error` resolves, mutes or annotates a group.

import type { CommandGroup, CommandSpec } from "../core/command.js";
import { rpcCommand } from "./rpc-command.js";

const listErrors = rpcCommand("listErrorGroups", {
  command: "list",
  summary: "list job errors, grouped by similarity",
  examples: [
    "corvo error list",
    "corvo error list --queue emails.send -o json",
    "corvo search --error-group v1:0123456789abcdef -o name | corvo bulk retry",
  ],
  notes: [
    "Errors in the same queue are grouped together if they differ only in IDs, addresses, paths, quoted text or long numbers.",
  ],
  overrides: {
    limit: {
      min: 1,
      description: "maximum number of groups to show, from 1 to 1000 (default: 100 on a terminal, otherwise 1000)",
    },
  },
  prepare({ session, request }) {
    request.limit = Math.min(1000, Number(request.limit ?? (session.io.stdoutIsTty ? 100 : 1000)));
  },
  table: (session) => ({
    empty: "No errors",
    columns: [
      { title: "GROUP", value: (group) => group.id },
      { title: "QUEUE", value: (group) => group.queue },
      { title: "FAILURES", value: (group) => group.failures },
      { title: "DEAD", value: (group) => group.dead },
      { title: "LAST", value: (group) => session.time(group.last_at) },
      { title: "FIRST", value: (group) => session.time(group.first_at), wide: true },
      { title: "CAUSE", value: (group) => group.words || "(no text)" },
    ],
  }),
  after({ groups, total }, { session }) {
    if (groups.length < total)
      session.note(
        `note: only the latest ${groups.length} of ${total} groups are shown; use --queue for a single queue`,
      );
  },
});

const example = "v1:0123456789abcdef";

const setState = (name: string, summary: string, state: string): CommandSpec =>
  rpcCommand("setErrorGroup", {
    command: `${name} <group=id>`,
    summary,
    examples: [`corvo error ${name} ${example}`],
    omit: ["state", "note"],
    prepare: ({ request }) => Object.assign(request, { state }),
    success: (_, { request }) => `Group ${request.id} is ${state}`,
  });

export const errorGroup: CommandGroup = {
  name: "error",
  summary: "list job errors in groups, and resolve, mute or annotate a group",
  subcommands: [
    listErrors,
    setState("resolve", "mark an error group as fixed; it reopens if the error occurs again", "resolved"),
    setState("mute", "mute an error group, so that it is no longer flagged for attention", "muted"),
    setState("open", "reopen a resolved or muted error group", "open"),
  ],
};
