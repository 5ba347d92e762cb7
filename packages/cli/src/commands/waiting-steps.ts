// `corvo job waiting-steps` shows at which steps jobs are waiting, and for how long.

import { noteIfSharded } from "../output/shards.js";
import { plural, shortDuration } from "../text/format.js";
import { rpcCommand } from "./rpc-command.js";

const waitText = (ms: number): string => (ms < 1000 ? "0s" : shortDuration(ms - (ms % 1000)));

export const waitingSteps = rpcCommand("listWaitingSteps", {
  command: "waiting-steps",
  summary: "show how many jobs are waiting at each step, and for how long",
  examples: ["corvo job waiting-steps", "corvo job waiting-steps --queue orders.fulfil"],
  notes: [
    "Steps are grouped by their pattern, which has * in place of numbers, IDs and everything after a slash. A job that is waiting at several steps can count in several rows, but never twice in the same row. TYPICAL is the median time that the row's jobs have waited so far.",
    "To list or change the jobs of a row, pass its step to corvo list or corvo bulk, for example with --waiting-step 'translate/*'.",
  ],
  overrides: { queue: "queue <name>" },
  table: () => ({
    empty: "No jobs are waiting at a step",
    columns: [
      { title: "QUEUE", value: (row) => row.queue },
      { title: "STEP", value: (row) => row.step || "(other steps)" },
      { title: "WAITING FOR", value: (row) => row.waiting_for },
      { title: "JOBS", value: (row) => row.jobs },
      { title: "LONGEST", value: (row) => waitText(row.longest_wait_ms), right: true },
      { title: "TYPICAL", value: (row) => waitText(row.median_wait_ms), right: true },
    ],
  }),
  async after({ omitted }, { session }) {
    if (omitted) session.note(`note: the list leaves out ${plural(omitted, "step")}; use --queue or a higher --limit`);
    await noteIfSharded(session);
  },
});
