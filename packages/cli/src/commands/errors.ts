// `corvo error list` lists groups of similar job errors, and `corvo error` resolves, mutes or annotates a group.

import { responseOf } from "../core/client.js";
import type { CommandGroup, CommandSpec, Flags } from "../core/command.js";
import type { Session } from "../core/session.js";
import { integerFlag } from "../input/values.js";
import { printList } from "../output/listing.js";
import { rpcCommand } from "./rpc-command.js";

const listErrors = rpcCommand("listErrorGroups", {
  command: "list",
  summary: "list job errors, grouped by similarity",
  examples: [
    "corvo error list",
    "corvo error list --parked",
    "corvo error list --queue emails.send -o json",
    "corvo bulk retry --error-group v2:0123456789abcdef --state dead",
  ],
  notes: [
    "Errors of the same queue, step and type are grouped together if they differ only in values, such as IDs, addresses and counts. CAUSE is the latest message, and corvo error messages shows the others. DIED includes jobs that have been retried or deleted since.",
    "When you have fixed what has parked workflows, continue them with corvo bulk retry --state parked --error-group GROUP.",
  ],
  extraFlags: [{ flags: "--parked", description: "count the parked workflows by the error that has parked them" }],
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
      { title: "DIED", value: (group) => group.dead },
      { title: "LAST", value: (group) => session.time(group.last_at) },
      { title: "FIRST", value: (group) => session.time(group.first_at), wide: true },
      { title: "CAUSE", value: titleOf },
    ],
  }),
  omit: ["ids"],
  after({ groups, total }, { session, request }) {
    const end = Number(request.offset ?? 0) + groups.length;
    if (end < total) session.note(`note: ${groups.length} of ${total} groups are shown; continue with --offset ${end}`);
  },
});

async function listParked(session: Session, flags: Flags): Promise<void> {
  const queue = flags.queue as string | undefined;
  const limit = integerFlag("--limit", String(flags.limit ?? 100), 1);
  const [counted, listed] = await Promise.all([
    session.client.call("countJobs", { filter: { queue, state: ["parked"] }, by: ["error_group"], limit }),
    session.client.call("listErrorGroups", { queue, limit: 1000 }),
  ]);
  const groups = counted.body.counts.map(({ value: id, count: parked }) => {
    const group = listed.body.groups.find((one) => one.id === id);
    const { sample, words, step, error_type } = group ?? {};
    return { id, queue: group?.queue, parked, sample, words, step, error_type };
  });
  printList<(typeof groups)[number]>(session, responseOf(JSON.stringify(groups)), {
    empty: "No parked workflows",
    columns: [
      { title: "GROUP", value: (group) => group.id },
      { title: "QUEUE", value: (group) => group.queue },
      { title: "PARKED", value: (group) => group.parked },
      { title: "CAUSE", value: titleOf },
    ],
  });
}

type GroupText = Partial<Record<"sample" | "words" | "step" | "error_type", string | undefined>>;

/** Returns the start of a group's latest message, after the step and the type if the message leaves them out. */
function titleOf({ sample = "", words = "", step = "", error_type: type = "" }: GroupText): string {
  const facts = [step, type].filter((fact) => !words.includes(fact));
  const [line] = sample.trim().split(/[\r\n]/, 1);
  return (facts.length > 0 ? `[${facts.join(", ")}] ` : "") + (line || "(no text)");
}

const example = "v2:0123456789abcdef";

const listMessages: CommandSpec = {
  name: "messages",
  args: "<group>",
  list: true,
  summary: "list the most frequent messages of an error group",
  examples: [`corvo error messages ${example}`],
  notes: ["To retry only the jobs with one of them, add --error-message to corvo bulk retry."],
  flags: [
    { flags: "--limit <number>", description: "maximum number of messages to show, from 1 to 100 (default: 10)" },
  ],
  async run(session, [group], flags) {
    const limit = integerFlag("--limit", String(flags.limit ?? 10), 1);
    const request = { filter: { error_group: group }, by: ["error_message"], limit };
    const { counts, total, at_least } = (await session.client.call("countJobs", request)).body;
    const messages = counts.map(({ value: message, count: jobs }) => ({ jobs, message }));
    printList<(typeof messages)[number]>(session, responseOf(JSON.stringify(messages)), {
      empty: "No job has its last error in this group",
      columns: [
        { title: "JOBS", value: ({ jobs }) => jobs },
        { title: "MESSAGE", value: ({ message }) => message },
      ],
    });
    const others = messages.reduce((left, { jobs }) => left - jobs, total);
    if (at_least) session.note(`note: only ${total} of the group's jobs were counted`);
    else if (others > 0) session.note(`note: ${others} of the group's ${total} jobs have other messages`);
  },
};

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
    {
      ...listErrors,
      run: (session, args, flags) => (flags.parked ? listParked(session, flags) : listErrors.run(session, args, flags)),
    },
    listMessages,
    setState("resolve", "mark an error group as fixed; it reopens if the error occurs again", "resolved"),
    setState("mute", "mute an error group, so that it is no longer flagged for attention", "muted"),
    setState("open", "reopen a resolved or muted error group", "open"),
  ],
};
