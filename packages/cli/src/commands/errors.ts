import { type CommandGroup, type CommandSpec, requestIdFlag, text } from "../command.js";
import { printList } from "../listing.js";
import { limitOf } from "../pages.js";
import { queryOf, segment } from "../urls.js";

interface Group {
  id: string;
  queue: string;
  words: string;
  failures: number;
  dead: number;
  first_at: string;
  last_at: string;
}

export const errors: CommandSpec = {
  name: "errors",
  aliases: ["failures"],
  group: "Jobs",
  summary: "group failed jobs by similar errors",
  client: true,
  watch: true,
  list: true,
  examples: [
    "corvo errors",
    "corvo errors --queue emails.send -o json",
    "corvo search --error-group v1:0123456789abcdef -o name | corvo bulk retry",
  ],
  notes: ["IDs, addresses, paths, quoted texts and long numbers are ignored. Each group belongs to one queue."],
  flags: [
    { flags: "--queue <queue>", description: "of this queue" },
    {
      flags: "--limit <n>",
      description: "maximum number of groups, 1 to 1000 (default: 100 on a terminal, else 1000)",
    },
  ],
  async run(session, _args, flags) {
    const limit = limitOf(flags) ?? (session.io.stdoutIsTty ? 100 : 1000);
    const answer = await session.client.call(
      "GET",
      `/api/v1/errors${queryOf({ queue: text(flags, "queue"), limit: Math.min(limit, 1000) })}`,
    );
    const { groups, total } = JSON.parse(answer.text) as { groups: Group[]; total: number };
    printList<Group>(session, answer, {
      member: "groups",
      name: (group) => group.id,
      empty: "No errors",
      columns: [
        { title: "GROUP", value: (group) => group.id },
        { title: "QUEUE", value: (group) => group.queue },
        { title: "FAILURES", value: (group) => group.failures, right: true },
        { title: "DEAD", value: (group) => group.dead, right: true },
        { title: "LAST", value: (group) => session.time(group.last_at) },
        { title: "FIRST", value: (group) => session.time(group.first_at), wide: true },
        { title: "CAUSE", value: (group) => group.words || "(no text)" },
      ],
    });
    if (groups.length < total)
      session.note(
        `note: only the latest ${groups.length} of ${total} groups are shown; use --queue for a single queue`,
      );
  },
};

const example = "v1:0123456789abcdef";

/** A command that gives a group of errors a state, or the note that is its second argument. */
function change(name: string, summary: string, state?: string): CommandSpec {
  const line = `corvo error ${name} ${example}${state === undefined ? " 'see INC-4412'" : ""}`;
  return {
    name,
    args: state === undefined ? "<group> <text>" : "<group>",
    group: "Jobs",
    summary,
    client: true,
    mutates: true,
    examples: [line, `${line} -q`, `${line} -o json`],
    flags: [requestIdFlag],
    async run(session, [id, note], flags) {
      const answer = await session.client.call("POST", `/api/v1/errors/${segment(id)}`, {
        body: JSON.stringify({ state, note }),
        requestId: text(flags, "requestId"),
      });
      session.wrote(answer, id, state === undefined ? `Note of group ${id} saved` : `Group ${id} is ${state}`);
    },
  };
}

export const errorGroup: CommandGroup = {
  name: "error",
  group: "Jobs",
  summary: "resolve, mute or describe a group of errors",
  subcommands: [
    change("resolve", "mark a group as repaired; it opens again with its next error", "resolved"),
    change("mute", "mark a group as known, so that it needs no attention", "muted"),
    change("open", "mark a group as needing attention", "open"),
    change("note", "save a note for everybody; an empty text deletes it"),
  ],
};
