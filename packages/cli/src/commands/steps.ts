// The commands for durable steps: `steps` lists a job's steps, and `signal` sends a signal to a job.

import type { StepRecord, StepUndo } from "@corvo/gen/corvo/rest-types.js";
import { describeEnvelope } from "@corvo/protocol/encoded-values";
import { type CommandSpec, requestIdFlag } from "../core/command.js";
import { ServerError } from "../core/failure.js";
import { readSteps } from "../core/job-history.js";
import type { Session } from "../core/session.js";
import { singleJobId } from "../input/jobs.js";
import { readJson } from "../input/json-input.js";
import { describeHold } from "../output/holds.js";
import { printList } from "../output/listing.js";
import { oneLine } from "../output/table.js";
import { shortDuration } from "../text/format.js";

const exampleId = "job_18a3f7c2e41b9a000000000c41";
const lateValueCharsMax = 500;
const hidden = "(hidden)";

export const steps: CommandSpec = {
  name: "steps",
  args: "<job>",
  summary: "list a workflow's steps, what they are waiting for, and their undos",
  watch: true,
  list: true,
  examples: [`corvo job steps ${exampleId}`, `corvo job steps ${exampleId} -o wide`],
  notes: [
    "A step in a branch has its group and branch in its name, as in prepare/money/charge. The UNDO column shows the queue of the job that would reverse the step, and during a rollback how far that job has come.",
  ],
  async run(session, [job]) {
    const jobId = await singleJobId(session, job);
    const response = await readSteps(session.client, jobId);
    const describeUndos = await undoDescriber(session, response.body.steps);
    printList<StepRecord>(session, response, {
      rowsField: "steps",
      empty: "No steps",
      isInTable: ({ kind }) => kind !== "group" && kind !== "patch",
      columns: [
        { title: "STEP", value: (step) => step.name },
        { title: "KIND", value: (step) => step.kind, wide: true },
        { title: "STATE", value: stateOf },
        { title: "STARTED", value: (step) => session.time(step.started_at), wide: true },
        { title: "DURATION", value: duration, right: true, wide: true },
        { title: "COST", value: (step) => step.usage?.cost_usd?.toFixed(6), right: true, wide: true },
        { title: "CHILD", value: (step) => step.child_job_id, wide: true },
        { title: "UNDO", value: describeUndos },
        {
          title: "DETAILS",
          value: (step) => (step.state === "open" ? describeWait(step) : describeOutcome(step)),
          cut: true,
        },
      ],
    });
    for (const { state, hold_id: id, question: reason } of response.body.steps)
      if (state === "open" && id) session.note(describeHold(jobId, { id, kind: "question", reason }));
    const unread = response.body.unread_signals;
    if (unread.length > 0) session.note(oneLine(`Unread signals: ${unread.map(({ name }) => name).join(", ")}`));
    for (const { name, value, hidden_fields } of unread.filter(({ late }) => late)) {
      const shown = hidden_fields ? hidden : (JSON.stringify(value) ?? "").slice(0, lateValueCharsMax);
      session.note(oneLine(`Signal ${name} came after its wait had timed out: ${shown}`));
    }
  },
};

const isDone = ({ state }: StepUndo): boolean => state === "completed" || state === "skipped";

/** Returns the function that fills the UNDO column. It asks the server about the one undo job that is under way. */
async function undoDescriber(session: Session, steps: readonly StepRecord[]): Promise<(step: StepRecord) => string> {
  const current = steps.flatMap(({ undos = [] }) => undos).find((undo) => undo.job_id && !isDone(undo));
  const currentText = current?.job_id && (await describeUndoJob(session, current.job_id));
  // Undos run in the reverse order of their steps.
  const next = current && steps.findLast(({ undos }) => undos?.some(({ state }) => state === "recorded"));

  function describe(step: StepRecord, undo: StepUndo): string {
    if (undo.state === "completed") return `undone by ${undo.job_id}`;
    if (undo.state === "skipped") return "skipped";
    if (undo.state !== "recorded") return currentText ?? undo.state;
    if (undo.undecided) return "undecided";
    if (undo.kept && current === undefined) return "kept";
    if (current === undefined) return undo.queue;
    return step.name === next?.name ? "queued next" : "queued";
  }

  return (step) => {
    const { undos = [] } = step;
    const parts = step.irreversible ? ["point of no return"] : [];
    // A child job can hand over several undos. The latest one that is not done runs first.
    if (undos.length > 1) parts.push(`${undos.filter(isDone).length} of ${undos.length} undone`);
    const shown = undos.length === 1 ? undos[0] : undos.findLast((undo) => !isDone(undo));
    if (shown) parts.push(describe(step, shown));
    return parts.join(", ");
  };
}

async function describeUndoJob(session: Session, job_id: string): Promise<string> {
  try {
    const { state, reasons } = (await session.client.call("explainJob", { job_id })).body;
    return `${job_id} is ${state}${reasons.length > 0 ? `: ${reasons[0].message}` : ""}`;
  } catch (error) {
    // The job may have been deleted, or be in a queue that the caller cannot read.
    if (error instanceof ServerError) return `${job_id}: ${error.message}`;
    throw error;
  }
}

const stateOf = ({ state, reason }: StepRecord): string =>
  state === "failed" && reason && reason !== "exhausted" ? reason.replace("_", " ") : state;

function duration({ started_at, finished_at }: StepRecord): string | undefined {
  return started_at && finished_at && shortDuration(Date.parse(finished_at) - Date.parse(started_at));
}

function describeWait(step: StepRecord): string | undefined {
  if (step.kind === "run" && step.reserved_usd) return `has reserved $${step.reserved_usd}`;
  if (step.kind === "run") return step.error && `attempt ${step.failures} failed: ${step.error}`;
  if (step.kind === "call") return `waiting for ${step.child_job_id}`;
  if (step.question) return `asking "${step.question}" until ${step.deadline}`;
  if (step.undo_steps) return `undoing ${step.undo_steps.join(", ")}`;
  const awaited = [
    ...(step.signals ?? []).map((name) => `signal ${name}`),
    ...(step.children ?? []).map((name) => `step ${name}`),
  ];
  return `${awaited.length > 0 ? `waiting for ${awaited.join(" or ")}` : "sleeping"} until ${step.deadline}${step.error ? `. ${step.error}` : ""}`;
}

function describeOutcome(step: StepRecord): string | undefined {
  const stored = step.encoded_result ? describeEnvelope(step.encoded_result) : JSON.stringify(step.result);
  const result = step.hidden_fields?.includes("result") ? hidden : stored;
  if (step.actor || step.note) {
    const answer = step.state === "completed" ? "approved" : "rejected";
    return `${answer}${step.actor ? ` by ${step.actor}` : ""}${step.note ? `: ${step.note}` : ""}`;
  }
  if (step.reason === "timed_out") return "";
  if (step.undo_steps && step.state === "completed") return `undid ${step.undo_steps.join(", ")}`;
  if (step.keep_steps) return `kept ${step.keep_steps.join(", ")}`;
  if (step.skip_reason) return `skipped signal ${step.signal}: ${step.skip_reason}`;
  if (step.signal) return `received signal ${step.signal}: ${result}`;
  return step.error ?? result ?? "";
}

export const signal: CommandSpec = {
  name: "signal",
  args: "<job> <name> [value]",
  summary: "send a signal to a job",
  mutates: true,
  examples: [`corvo job signal ${exampleId} paid`, `corvo job signal unique:orders=1042 shipped '{"carrier": "DHL"}'`],
  flags: [requestIdFlag],
  notes: [
    "The value is JSON, @file, or - for standard input, and its default is true. If no step is waiting for the signal yet, Corvo keeps the signal until a step does.",
  ],
  async run(session, [job, name, json], flags) {
    const id = await singleJobId(session, job);
    const value = json === undefined ? undefined : await readJson(session.io, "value", json);
    const response = await session.client.call("signalJob", { job_id: id, name, value, request_id: flags.requestId });
    const { step } = response.body;
    const outcome = step ? `received by step ${oneLine(step)}` : "kept until a step waits for it";
    session.printChange(response, id, `Signal ${name} sent to ${id}, and ${outcome}`);
  },
};
