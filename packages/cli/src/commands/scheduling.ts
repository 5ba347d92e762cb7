// These commands show and control how the jobs of a queue share its workers. The protos declare the other commands of
// `corvo group`.

import { shortDuration } from "../text/format.js";
import { rpcCommand } from "./rpc-command.js";

export const groups = rpcCommand("listGroups", {
  command: "list <queue=name>",
  summary: "list the groups of a queue that have the most pending jobs",
  examples: ["corvo group list emails.send", "corvo group list emails.send --group acme"],
  notes: [
    "A job joins a group with corvo enqueue --group. A group is listed only while it has unfinished jobs or its own weight (see corvo group set-weight).",
  ],
  overrides: { group: "group <name>" },
  table: () => ({
    empty: "No groups have unfinished jobs or their own weight",
    columns: [
      { title: "GROUP", value: (row) => row.group },
      { title: "WEIGHT", value: (row) => row.weight },
      { title: "PENDING", value: (row) => row.pending },
      { title: "ACTIVE", value: (row) => row.active },
      { title: "UNFINISHED", value: (row) => row.unfinished },
    ],
  }),
  after({ sampled }, { session }) {
    if (sampled) session.note("note: the queue has so many groups that only some were ranked; use --group to see one");
  },
});

export const ageing = rpcCommand("setAgeing", {
  command: "set-ageing <queue=name> <duration=ageing_ms>",
  summary: "let jobs gain priority while they wait, so that urgent jobs cannot starve them",
  examples: ["corvo queue set-ageing emails.send 30s", "corvo queue set-ageing emails.send none"],
  notes: [
    "A job that has waited for <duration> ranks like a new job of the next higher priority. Pass 0 or none to turn ageing off.",
  ],
  success: (_, { request: { name, ageing_ms: ms } }) =>
    ms
      ? `Queue ${name}: jobs gain one priority level for every ${shortDuration(Number(ms))} that they wait`
      : `Queue ${name}: no priority ageing`,
});

export const demand = rpcCommand("getDemand", {
  command: "demand <queue=queues...>",
  summary: "show how many jobs are running or could start now, to decide how many workers you need",
  examples: ["corvo queue demand emails.send", "corvo queue demand emails.send reports.build -o name"],
  notes: [
    "Demand leaves out the jobs that more workers would not help, such as jobs that are waiting for a limit, for their sequence or for a paused queue. With several queues, you get the total. With -o name, only the number is printed.",
  ],
  overrides: {
    max: {
      description:
        "count at most this many of the waiting jobs that use a limit or belong to a group, up to 10000 (default: 1000). If more of them could start, the reported demand is too low",
    },
  },
  name: (response) => String(response.demand),
  print: ({ demand, active, runnable }, session) =>
    session.line(`Demand: ${demand} (${active} running, ${runnable} could start now)`),
});
