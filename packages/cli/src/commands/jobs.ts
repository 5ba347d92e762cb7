// The commands for individual jobs that need code: `retry`, `reject`, `move`, `delete` and `explain`. The protos declare
// the others, such as `inspect` and `cancel`.

import { remedyCommand } from "@corvo/sdk/where";
import { type CommandSpec, requestIdFlag } from "../core/command.js";
import { usageFailure } from "../core/failure.js";
import { withSeen } from "../core/seen-job.js";
import { jobIds } from "../input/jobs.js";
import { guardQueueName } from "../input/queues.js";
import { jobStates } from "../input/values.js";
import { oneLine } from "../output/table.js";
import { eachJob, onlyOneJob } from "./each-job.js";
import { confirmRetry } from "./retry-preview.js";
import { rpcCommand } from "./rpc-command.js";

const exampleId = "job_18a3f7c2e41b9a000000000c41";

/** Corvo 0.3 prints no ID when a command changes only one job. */
const subject = (jobs: readonly string[], id: unknown): string => (jobs.length === 1 ? "Job" : `Job ${id}`);

export const retry = rpcCommand("retryJob", {
  command: "retry <job...>",
  summary: "run jobs again",
  examples: [`corvo retry ${exampleId}`, `corvo retry ${exampleId} --as-new --dry-run`, "corvo retry - < ids.txt"],
  notes: [
    "A finished job becomes pending again with a full set of attempts. It keeps its result and errors, and its checkpoint unless it was completed. A scheduled or retrying job becomes pending immediately. A running job is asked to stop, and then starts again. If you pass several jobs or -, completed and running jobs are left alone unless --if-state names their state.",
    "A parked, dead or cancelled workflow continues where it stopped, together with its child jobs. If an undo has failed or is undecided, that undo runs first, unless you give it up with --skip-undo.",
    "A workflow that has completed or rolled back can only run again as a new job, with --as-new. Its steps then repeat their side effects, so the command lists them first, and asks for confirmation on a terminal. Add --from-step to keep the results of the earlier steps.",
    "If you retry a rejected job, it is held again until someone approves it. The same applies to a job that finished while it was waiting for a decision, for example because it was cancelled.",
  ],
  prepare({ request, given }) {
    // Runbooks use this command to free a stuck active job, which the server does only if it is asked to. A list of jobs
    // is like a bulk retry, unless --as-new shows and confirms the work that it repeats.
    const isList = (given.length > 1 || given.includes("-")) && !request.as_new;
    request.if_state ??= jobStates.filter((state) => !isList || (state !== "completed" && state !== "active"));
  },
  confirm: confirmRetry,
  success: ({ new_job_id }, { jobs, request }) =>
    `${subject(jobs, request.job_id)} retried${new_job_id ? ` as ${new_job_id}` : ""}`,
  after({ hold_reason, new_job_id }, { session, request }) {
    if (!hold_reason) return;
    const job_id = new_job_id ?? request.job_id;
    session.note(`The job is held: ${oneLine(hold_reason)}`);
    session.note(`To let it run: corvo approve ${job_id}`);
    session.note(`To stop it: corvo reject ${job_id}`);
  },
});

export const reject = rpcCommand("rejectJob", {
  command: "reject <job...>",
  summary: "reject held jobs, or send them back with changes",
  examples: [
    `corvo reject ${exampleId} --note "not to this customer"`,
    `corvo reject ${exampleId} --revise --payload '{"to": "a@b.example"}' --note "the other address"`,
    "corvo reject - < ids.txt",
  ],
  notes: [
    "A rejected job becomes dead, and is held again if you retry it. With --revise, the job becomes pending again with a full set of attempts. You cannot replace a workflow's payload.",
    "To reject a question, pass the --hold-id that corvo explain shows with it. The job then continues, and its handler receives the rejection.",
  ],
  prepare({ request: { revise, payload, checkpoint } }) {
    if (!revise && (payload || checkpoint)) throw usageFailure("--payload and --checkpoint need --revise");
  },
  success: (_, { request }) => `Job ${request.job_id} ${request.revise ? "returned" : "rejected"}`,
});

export const move: CommandSpec = {
  name: "move",
  args: "<job...>",
  usage: "[options] <job...> <queue>",
  summary: "move jobs to the back of another queue",
  mutates: true,
  examples: [`corvo job move ${exampleId} emails.slow`, "corvo job move - emails.slow < ids.txt"],
  flags: [requestIdFlag],
  notes: ["The jobs keep their state. The target queue is created if it does not exist."],
  async run(session, args, { requestId }) {
    const queue = args.at(-1) ?? "";
    if (args.length < 2) throw usageFailure("the target queue is missing", `corvo job move ${args[0]} emails.slow`);
    const ids = await jobIds(session, args.slice(0, -1));
    onlyOneJob(ids, requestId, "--request-id");
    if (ids.length > 0) await guardQueueName(session, queue, `corvo job move ${args.join(" ")}`);
    return await eachJob(
      session,
      ids,
      (id) =>
        withSeen(session.seenJobs.get(id), (seen) =>
          session.client.call("moveJob", { job_id: id, queue, seen, request_id: requestId }),
        ),
      (id, response) => session.printChange(response, id, `${subject(ids, id)} moved to ${queue}`),
    );
  },
};

export const deleteJobs = rpcCommand("deleteJob", {
  command: "delete <job...>",
  summary: "delete jobs in any state",
  examples: [`corvo job delete ${exampleId}`, "corvo job delete - < ids.txt"],
  notes: [
    "An unfinished workflow and its child jobs need --force, because their undos never run. Cancel the workflow instead to roll it back.",
    "On a terminal, you are asked to confirm before several jobs are deleted. Pass --yes to skip the prompt.",
  ],
  confirm: ({ session, jobs }) =>
    jobs.length < 2 || session.confirm(`Delete ${jobs.length} jobs?`, { inScripts: true }),
  success: (_, { jobs, request }) => `${subject(jobs, request.job_id)} deleted`,
});

export const explain = rpcCommand("explainJob", {
  command: "explain <job...>",
  summary: "explain why a job is not running, and when it is likely to start",
  examples: [`corvo explain ${exampleId}`],
  notes: [
    "The command shows the exact reasons why the job is waiting, and its exact position in the queue. The start time is only an estimate, based on the queue's throughput over the last minute.",
    "If the job waits for a child, a dependency or an earlier job of its sequence, the command follows those waits to their root cause.",
  ],
  print(response, session) {
    const c = session.colors;
    session.line(`${response.job_id}  ${response.queue}  ${c.bold(response.state)}`);
    const printReason = (reason: (typeof response.reasons)[number], indent: string): void => {
      session.line(`${indent}${oneLine(reason.message)}`);
      // The detail of a limit is a word for programs, which the message already explains.
      if (reason.detail && reason.code !== "limit" && !reason.message.includes(reason.detail))
        session.line(c.dim(`${indent}  ${reason.detail.split("\n")[0]}`));
      if (reason.job_ids?.length) session.line(c.dim(`${indent}  ${reason.job_ids.join(" ")}`));
      const command = remedyCommand({ ...reason.remedy, jobId: reason.remedy?.job_id });
      if (command !== "") session.line(`${indent}  ${c.cyan(command)}`);
    };
    for (const reason of response.reasons) printReason(reason, "  ");
    const root = response.root_cause;
    if (root?.reason) {
      session.line(`  ${c.bold("root cause:")} ${root.job_id}  ${root.queue}`);
      if (root.via_job_ids?.length) session.line(c.dim(`    through ${root.via_job_ids.join(" ")}`));
      printReason(root.reason, "    ");
    }
    if (response.place) session.line(`  position ${response.place} of ${response.pending ?? response.place}`);
    if (response.estimated_start_at) {
      const rate = response.rate_per_second ? ` (${response.rate_per_second.toFixed(1)} jobs per second)` : "";
      session.line(`  estimated start: ${response.estimated_start_at}${rate}`);
    }
  },
});
