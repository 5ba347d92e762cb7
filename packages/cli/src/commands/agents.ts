// The commands for agent jobs: `replay`, `iterations` and `held`.

import type { JobSummary } from "@corvo/gen/corvo/rest-types.js";
import { type CommandSpec, flagValue, requestIdFlag } from "../core/command.js";
import { usageFailure } from "../core/failure.js";
import { rememberJob, singleJobId } from "../input/jobs.js";
import { printOne } from "../output/listing.js";
import { limitFlag, printPages } from "../output/pages.js";
import { rpcCommand } from "./rpc-command.js";
import { searchPages } from "./search.js";

const exampleId = "job_18a3f7c2e41b9a000000000c41";

export const replay: CommandSpec = {
  name: "replay",
  args: "<job>",
  summary: "rerun an agent job from one of its iterations",
  mutates: true,
  examples: [`corvo job replay ${exampleId} --from 2`, `corvo job replay ${exampleId} --from 2 -o name`],
  flags: [
    {
      flags: "--from <n>",
      description: "number of the iteration whose checkpoint the new job starts from; the first is 1 (required)",
    },
    requestIdFlag,
  ],
  notes: [
    "This creates a new job with the same queue, payload, priority, tags and limits. The new job's iteration count and cost start at zero. The original job does not change.",
  ],
  async run(session, [job], flags) {
    const from = flagValue(flags, "from") ?? "0";
    if (!/^[1-9][0-9]{0,6}$/.test(from)) throw usageFailure("--from must be > 0", `corvo job replay ${job} --from 1`);
    const id = await singleJobId(session, job);
    const request = { job_id: id, from: Number(from), request_id: flags.requestId };
    const response = await session.client.call("replayJob", request);
    if (session.dryRun) return session.printChange(response, id, "");
    const { job_id: newId, status } = response.body;
    await rememberJob(session, newId);
    printOne(session, response, newId, () => session.success(`Replay enqueued: ${newId} (status: ${status})`));
  },
};

export const iterations = rpcCommand("listIterations", {
  command: "iterations <job>",
  summary: "show the iterations of an agent job",
  examples: [`corvo job iterations ${exampleId}`, `corvo job iterations ${exampleId} -o wide`],
  table: (session) => ({
    empty: "No iterations",
    plain: ({ iteration, status, cost_usd: cost = 0, hold_reason: hold }) =>
      `${iteration}  ${status}  cost=${cost.toFixed(6)}${hold === undefined ? "" : `  hold=${hold}`}`,
    columns: [
      { title: "N", value: (row) => row.iteration },
      { title: "STATUS", value: (row) => row.status },
      { title: "COST", value: (row) => (row.cost_usd ?? 0).toFixed(6), right: true },
      { title: "MODEL", value: (row) => row.model },
      { title: "IN", value: (row) => row.input_tokens ?? 0 },
      { title: "OUT", value: (row) => row.output_tokens ?? 0 },
      { title: "AT", value: (row) => session.time(row.created_at) },
      { title: "HOLD", value: (row) => row.hold_reason, cut: true },
    ],
  }),
});

export const held: CommandSpec = {
  name: "held",
  summary: "list jobs that are waiting for approval or held by a budget",
  watch: true,
  list: true,
  examples: ["corvo job held", "corvo job held -o wide", "corvo job held -o name | corvo explain -"],
  notes: [
    "With -o wide, the HOLD column shows the ID of each job's first hold. Pass that ID as --hold-id when you approve or reject the job. To see all of a job's holds, each with a command that you can copy, run corvo explain.",
  ],
  flags: [limitFlag(100)],
  run: (session, _args, flags) =>
    printPages<JobSummary>(session, flags, {
      ...searchPages(session, { state: ["held"], sort: "created_at", order: "desc" }, 100),
      columns: [
        { title: "ID", value: (job) => job.id },
        { title: "QUEUE", value: (job) => job.queue },
        { title: "STATE", value: (job) => job.state },
        { title: "HOLD", value: (job) => job.holds?.[0]?.id, wide: true },
        { title: "KIND", value: (job) => job.holds?.[0]?.kind, wide: true },
        { title: "REASON", value: (job) => job.hold_reason, wide: true },
      ],
      plain: ({ id, queue, state }) => `${id}  ${queue}  ${state}`,
      empty: "No held jobs",
    }),
};
