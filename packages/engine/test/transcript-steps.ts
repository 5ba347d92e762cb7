// The transcript lines for durable steps.
//
// `write A WORD...` sends one update with the job's current fence and cursor. It shows the action, the functions to run and
// the records that the update has changed. `steps A` lists all records. A step's branch is its name up to the last slash.
//
// These words start a step:
//   begin:NAME:ATTEMPTS   undo:NAME:QUEUE   pin:NAME   reserve:NAME:USD   group:NAME   patch:NAME
//   sleep:NAME:MS   wait:NAME:SIGNALS:MS   first:NAME:CHILDREN:SIGNALS   ask:NAME:QUESTION:MS
//   call:NAME:QUEUE:SEQUENCE   start:NAME:QUEUE:SEQUENCE   detach:NAME:QUEUE:SEQUENCE   later:NAME:QUEUE:MS
//   attach:NAME:QUEUE   void:NAME:STEPS (undoes them)   keep:NAME:STEPS   skip:NAME:WAIT (continues that wait)
// These end the latest run of a function. If it has no record yet, an earlier update starts it:
//   run:NAME:RESULT:USD   throw:NAME:MS:USD   discard:NAME   snooze:NAME:MS   failed:NAME (its only attempt)
//   tokens:NAME:COUNT (which are free)   unpriced:NAME:COUNT:USD (the known part of its cost)
//
// `suspend=COUNT`, `park=TEXT`, `further=COUNT`, `branch=`, `fingerprint=`, `run=`, `fence=` and `force_replay=1` set the fields
// with those names. With `stale=1`, the update has the cursor that the job's previous `write` has returned.
//
// `continue-calls` does what the leader does by itself after a workflow has been retried. `preview A` previews a retry.

import { fromBinary } from "@bufbuild/protobuf";
import { encodeContinueCallCommand } from "@corvo/gen/corvo/internal/v1/log_fast.js";
import {
  encodeWriteStepsRequest,
  type StepFinishInit,
  type StepStartInit,
  type StepUpdateInit,
} from "@corvo/gen/corvo/v1/step_fast.js";
import {
  StepAction,
  StepKind,
  type StepRecord,
  StepState,
  type StepUndo,
  UndoState,
  WriteStepsResponseSchema,
} from "@corvo/gen/corvo/v1/step_pb.js";
import { FailureReason } from "@corvo/gen/corvo/v1/worker_pb.js";
import { isRefusal, parseJobId, Verb } from "@corvo/protocol";
import { jobStateNames } from "../src/core/tables/job-table.js";
import type { Bench } from "./kit.js";
import type { TranscriptNames } from "./transcript-names.js";
import type { LineTools } from "./transcript-schedules.js";
import { list } from "./transcript-words.js";

type Tools = LineTools & { names: TranscriptNames };

/** The fence and the cursor of each job's latest `write`, in each transcript. */
const latestWrites = new WeakMap<Bench, Map<string, { fence: number; cursor: string }>>();

export function stepLine(tools: Tools, verb: string, words: string[], args: Map<string, string>): string | undefined {
  if (verb === "continue-calls") return continueCalls(tools);
  if (verb !== "write" && verb !== "steps" && verb !== "preview") return undefined;
  const { bench, names } = tools;
  const jobId = names.jobId(words[0]);
  if (verb === "write") return names.text(write(tools, jobId, words.slice(1), args));
  if (verb === "preview") return names.text(preview(bench, jobId, args));
  const page = listSteps(bench, jobId);
  if (page === undefined) return "not found";
  const steps = page.steps.toSorted((a, b) => a.createdVersion - b.createdVersion);
  const unread = page.unreadSignals.map(
    ({ name, valueJson, late }) => `${late ? "late" : "unread"} ${name} ${valueJson}`,
  );
  const show = (step: StepRecord): string => (args.has("keys") ? `${step.name} ${step.key}`.trim() : showStep(step));
  return names.text([...steps.map(show), ...unread].join(" | ") || "none");
}

function write({ bench, given, told }: Tools, jobId: string, words: string[], args: Map<string, string>): string {
  const writes = latestWrites.get(bench) ?? new Map();
  latestWrites.set(bench, writes);
  const fence = Number(args.get("fence") ?? (bench.job(jobId)?.fence || writes.get(jobId)?.fence) ?? 0);
  const send = (update: StepUpdateInit) => {
    const request = { updates: [{ jobId, fence, ...update }], forceReplay: args.has("force_replay") };
    return given(Verb.WRITE_STEPS, (w) => encodeWriteStepsRequest(w, request));
  };
  const { before, start, finish } = parseUpdate(words, listSteps(bench, jobId)?.steps ?? []);
  if (before.length > 0) send({ start: before });
  const update = {
    cursor: args.has("stale") ? writes.get(jobId)?.cursor : listSteps(bench, jobId)?.cursor,
    finish: finish.map((one) => ({ ...one, run: Number(args.get("run") ?? one.run) })),
    start: start.map((one) => ({
      ...one,
      branch: args.get("branch") ?? one.branch,
      fingerprint: args.get("fingerprint"),
    })),
    suspend: args.has("suspend") ? { count: Number(args.get("suspend")) } : undefined,
    park: args.get("park"),
    furtherSteps: Number(args.get("further") ?? 0),
    traceparent: args.get("trace"),
  };
  return told(send(update), (bytes) => {
    const [{ action, error, run, steps, cursor, tracedVersion }] = fromBinary(WriteStepsResponseSchema, bytes).results;
    const word = action === StepAction.UNSPECIFIED ? "ok" : StepAction[action].toLowerCase();
    if (error !== undefined) return `${word} ${error.reason}: ${error.message} (${error.field})`;
    writes.set(jobId, { fence, cursor });
    const parts = [run.length > 0 ? `run ${run}` : word, ...steps.map(showStep)];
    if (tracedVersion !== undefined) {
      const isNew = ({ finishedVersion }: StepRecord) => finishedVersion > tracedVersion;
      const outcomes = listSteps(bench, jobId)!.steps.filter(isNew);
      parts.push(`trace ${bench.job(jobId)!.request.traceparent} learns [${outcomes.map(({ name }) => name)}]`);
    }
    return parts.join(" | ");
  });
}

/** Returns the parts of an update, and the functions that have to be started `before` it. */
export function parseUpdate(words: string[], records: (Pick<StepRecord, "name" | "runs"> & Partial<StepRecord>)[]) {
  const update = { before: [] as StepStartInit[], start: [] as StepStartInit[], finish: [] as StepFinishInit[] };
  for (const word of words) {
    const [kind, name, first, second] = word.split(/(?<!:):(?!:)/);
    const named = { name, branch: name.slice(0, name.lastIndexOf("/") + 1) };
    const finish = parseFinish(kind, first, second);
    const known = records.find((record) => record.name === name);
    if (kind === "skip") update.start.push({ ...named, ...skipOf(records.find((record) => record.name === first)!) });
    else if (finish === undefined) update.start.push({ ...named, ...parseStart(kind, first, second) });
    else update.finish.push({ name, run: known?.runs ?? 1, ...finish });
    if (finish && !known) update.before.push({ ...named, kind: StepKind.RUN, maxAttempts: Number(kind === "failed") });
  }
  return update;
}

function skipOf({ name, signals, deadline }: Partial<StepRecord>): StepStartInit {
  const until = { seconds: Number(deadline?.seconds), nanos: deadline?.nanos };
  return { kind: StepKind.WAIT, wait: { signals, deadline: until, skippedStep: name, skipReason: "no number" } };
}

function parseFinish(kind: string, first: string, second: string): StepFinishInit | undefined {
  const usage = second === undefined ? undefined : { costUsd: Number(second) };
  const finishes: Record<string, StepFinishInit> = {
    run: { resultJson: first, usage },
    tokens: { usage: { outputTokens: Number(first) } },
    unpriced: { usage: { outputTokens: Number(first), ...usage }, costUnknown: true },
    throw: { error: "boom", retryAfterMs: first ? Number(first) : undefined, usage },
    failed: { error: "boom" },
    discard: { error: "no", discard: true },
    snooze: { retryAfterMs: Number(first) },
  };
  return finishes[kind];
}

function parseStart(kind: string, first: string, second: string): StepStartInit {
  const timeoutMs = second === undefined ? undefined : Number(second);
  const job = { queue: first, flow: second === undefined ? undefined : { sequence: { key: second } } };
  const starts: Record<string, StepStartInit> = {
    begin: { kind: StepKind.RUN, maxAttempts: Number(first ?? 0) },
    undo: { kind: StepKind.RUN, undo: job },
    pin: { kind: StepKind.RUN, irreversible: true },
    reserve: { kind: StepKind.RUN, reserveUsd: Number(first), undo: second ? { queue: second } : undefined },
    group: { kind: StepKind.GROUP },
    patch: { kind: StepKind.PATCH },
    sleep: { kind: StepKind.SLEEP, wait: { timeoutMs: Number(first) } },
    wait: { kind: StepKind.WAIT, wait: { signals: list(first), timeoutMs } },
    first: { kind: StepKind.WAIT, wait: { children: list(first), signals: list(second) } },
    ask: { kind: StepKind.QUESTION, wait: { question: first, timeoutMs } },
    call: { kind: StepKind.CALL, child: job },
    later: { kind: StepKind.CALL, child: { queue: first, delayMs: timeoutMs } },
    start: { kind: StepKind.START, child: job },
    detach: { kind: StepKind.START, child: job, detached: true },
    attach: { kind: StepKind.START, child: job, attached: true },
    void: { kind: StepKind.WAIT, wait: { undoSteps: list(first) } },
    keep: { kind: StepKind.WAIT, wait: { keepSteps: list(first) } },
  };
  if (!(kind in starts)) throw new Error(`no such word: ${kind}`);
  return starts[kind];
}

/** Continues the dormant steps as the leader would, and shows the state of each job afterwards. */
function continueCalls({ bench, names, given, told }: Tools): string {
  const outcomes = bench.engine.callsToContinue(100, new Set()).map((call) =>
    told(
      given(Verb.CONTINUE_CALL, (w) => encodeContinueCallCommand(w, call)),
      () => `${call.jobId} ${jobStateNames[bench.job(call.jobId)?.state ?? 0] || "gone"}`,
    ),
  );
  return names.text(outcomes.join(", ") || "none");
}

function preview(bench: Bench, jobId: string, args: Map<string, string>): string {
  const { engine, archive } = bench;
  const options = { asNew: args.has("as_new"), fromStep: args.get("from_step") ?? "" };
  const result =
    engine.previewLiveRetry(parseJobId(jobId)!, options) ??
    engine.previewRetry(archive.records.get(bench.job(jobId)!.seq)!.bytes, options);
  if (isRefusal(result)) return `refused ${result.reason}`;
  const show = (steps: typeof result.keptSteps) => steps.map(({ name, undone }) => (undone ? `${name}(undone)` : name));
  return `keeps [${show(result.keptSteps)}] repeats [${show(result.repeatedSteps)}]`;
}

/** Returns one page of the steps of an unfinished or a finished job. */
export function listSteps(bench: Bench, jobId: string, cursor = "") {
  const { engine, archive } = bench;
  const job = bench.job(jobId);
  if (job === undefined) return undefined;
  return (
    engine.liveSteps(parseJobId(jobId)!, cursor) ?? engine.archivedSteps(archive.records.get(job.seq)!.bytes, cursor)
  );
}

function showUndoState({ state, undecided, kept }: StepUndo): string {
  if (undecided) return "undecided";
  return kept && state === UndoState.RECORDED ? "kept" : UndoState[state].toLowerCase();
}

function showStep(step: StepRecord): string {
  const { state, reason, usage } = step;
  const undos = step.undos.map((undo) => `${undo.step} ${showUndoState(undo)} ${undo.jobId}`.trim());
  const parts = [
    step.name,
    reason ? FailureReason[reason].toLowerCase() : StepState[state].toLowerCase(),
    state === StepState.OPEN && step.holdId,
    step.childJobId,
    (step.signal || step.child) && `by ${step.signal || step.child}`,
    step.resultJson,
    step.skipReason && "skipped",
    step.error ? JSON.stringify(step.error).replaceAll('\\"', "'") : step.note,
    step.runs > 1 && `runs=${step.runs}`,
    state === StepState.OPEN && step.failures > 0 && `failures=${step.failures}`,
    step.irreversible && "irreversible",
    step.reservedUsd && `reserved=${step.reservedUsd}`,
    usage && `cost=${usage.costUsd}`,
    step.costEstimated && "estimated",
    undos.length > 0 && `undo(${undos.join(", ")})`,
  ];
  return parts.filter(Boolean).join(" ");
}
