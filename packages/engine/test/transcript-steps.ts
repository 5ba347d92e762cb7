// The transcript lines for durable steps.
//
// `write A WORD... until=a,b count=2` writes steps for a job with its current fence, and suspends it if there is `until`. It
// shows the records that have changed since the job's previous `write`. `steps A` lists all records. These are the words:
//
//   run:NAME:RESULT:USD   failed:NAME   sleep:NAME:MS   wait:NAME:SIGNALS:MS   first:NAME:STEPS:SIGNALS   ask:NAME:QUESTION:MS
//   call:NAME:QUEUE:SEQUENCE   detach:NAME:QUEUE   later:NAME:QUEUE:MS   reserve:NAME:USD   settle:NAME:USD   handled:NAME
//   replace:NAME:QUEUE:SEQUENCE   undo:NAME:KEY
//   begin:NAME:ATTEMPTS   throw:NAME:ATTEMPTS   cancel:NAME   skip:NAME:VERSION   payload:NAME:QUEUE:FINGERPRINT
//
// `after=VERSION`, `inserted=1`, `uncancellable=1`, `undo=KEY`, `running=1`, `further=COUNT` and `late=MS` set the fields with similar names.
//
// `continue-calls` does what the leader does by itself after a retried job has got its lease.

import { fromBinary } from "@bufbuild/protobuf";
import { encodeContinueCallCommand } from "@corvo/gen/corvo/internal/v1/log_fast.js";
import { SequenceMode } from "@corvo/gen/corvo/v1/flow_pb.js";
import { encodeWriteStepsRequest, type StepWriteInit } from "@corvo/gen/corvo/v1/step_fast.js";
import {
  StepAction,
  type StepRecord,
  StepState,
  type StepUpdateResult,
  WaitTrigger,
  WriteStepsResponseSchema,
} from "@corvo/gen/corvo/v1/step_pb.js";
import { parseJobId, Verb } from "@corvo/protocol";
import { jobStateNames } from "../src/core/tables/job-table.js";
import type { Bench } from "./kit.js";
import type { TranscriptNames } from "./transcript-names.js";
import type { LineTools } from "./transcript-schedules.js";
import { list } from "./transcript-words.js";

/** The latest result of each job in each transcript. */
const latestResults = new WeakMap<Bench, Map<string, StepUpdateResult>>();

export function stepLine(
  tools: LineTools & { names: TranscriptNames },
  verb: string,
  words: string[],
  args: Map<string, string>,
): string | undefined {
  if (verb === "continue-calls") return continueCalls(tools);
  if (verb !== "write" && verb !== "steps") return undefined;
  const { bench, names, given, told } = tools;
  const jobId = names.jobId(words[0]);
  const page = listSteps(bench, jobId);
  if (verb === "steps") {
    if (page === undefined) return "not found";
    const unread = page.unreadSignals.map(({ name, valueJson }) => `unread ${name} ${valueJson}`);
    const generations = Object.entries(page.generations).map(([name, count]) => `generation ${name} ${count}`);
    return names.text([...page.steps.map(showStep), ...unread, ...generations].join(" | ") || "none");
  }
  const results = latestResults.get(bench) ?? new Map<string, StepUpdateResult>();
  latestResults.set(bench, results);
  const update = {
    jobId,
    fence: Number(args.get("fence") ?? bench.job(jobId)?.fence ?? 0),
    cursor: results.get(jobId)?.cursor,
    steps: words.slice(1).map((word) => ({
      afterVersion: Number(args.get("after") ?? page?.version ?? 0),
      inserted: args.has("inserted"),
      uncancellable: args.has("uncancellable"),
      undoKey: args.get("undo"),
      ...parseWrite(word),
    })),
    hasRunningSteps: args.has("running"),
    furtherSteps: Number(args.get("further") ?? 0),
    lateMs: Number(args.get("late") ?? 0),
    suspend: args.has("until") ? { steps: list(args.get("until")), count: Number(args.get("count") ?? 0) } : undefined,
  };
  return told(
    given(Verb.WRITE_STEPS, (w) => encodeWriteStepsRequest(w, { updates: [update] })),
    (bytes) => {
      const [result] = fromBinary(WriteStepsResponseSchema, bytes).results;
      const { error, state, attemptsLeft, steps, hasMore, retryAfterMs, action, lingerMs } = result;
      const advice = action ? ` action=${StepAction[action].toLowerCase()}` : "";
      if (error !== undefined) return names.text(`${error.reason}: ${error.message} (${error.field})${advice}`);
      if (hasMore) results.delete(jobId);
      else results.set(jobId, result);
      return names.text(
        [
          `${state} left=${attemptsLeft}${hasMore ? " has_more" : ""}${retryAfterMs ? ` retry_after=${retryAfterMs}` : ""}${advice}${result.cancelling ? " cancelling" : ""}${lingerMs ? ` linger=${lingerMs}` : ""}`,
          ...steps.map(showStep),
        ].join(" | "),
      );
    },
  );
}

/** Continues the dormant calls as the leader would, and shows the state of each child afterwards. */
function continueCalls({ bench, names, given, told }: LineTools & { names: TranscriptNames }): string {
  const outcomes = bench.engine.callsToContinue(100, new Set()).map((call) =>
    told(
      given(Verb.CONTINUE_CALL, (w) => encodeContinueCallCommand(w, call)),
      () => `${call.jobId} ${jobStateNames[bench.job(call.jobId)?.state ?? 0] || "gone"}`,
    ),
  );
  return names.text(outcomes.join(", ") || "none");
}

export function parseWrite(word: string): StepWriteInit {
  const [kind, name, first, second] = word.split(/(?<!:):(?!:)/);
  const timeoutMs = second === undefined ? undefined : Number(second);
  const job = { queue: first, flow: second === undefined ? undefined : { sequence: { key: second } } };
  const writes: Record<string, StepWriteInit> = {
    run: { run: { resultJson: first, usage: second === undefined ? undefined : { costUsd: Number(second) } } },
    tokens: { run: { usage: { outputTokens: Number(first) } } },
    reserve: { reserveUsd: Number(first) },
    settle: { settle: { costUsd: Number(first) } },
    failed: { run: { error: "boom" } },
    handled: { handled: true },
    begin: { begin: true, maxAttempts: Number(first ?? 0) },
    throw: { run: { error: "boom", retryable: true }, maxAttempts: Number(first ?? 0) },
    cancel: { cancel: true },
    undo: { undoKey: first },
    skip: { skipSignal: "it is not a number", afterVersion: Number(first) },
    payload: { call: { job: { queue: first }, fingerprint: second } },
    sleep: { wait: { timeoutMs: Number(first) } },
    wait: { wait: { signals: list(first), timeoutMs } },
    first: { wait: { steps: list(first), signals: list(second) } },
    ask: { wait: { question: first, timeoutMs } },
    call: { call: { job } },
    replace: { call: { job: { queue: first, flow: { sequence: { key: second, mode: SequenceMode.CANCEL } } } } },
    later: { call: { job: { queue: first, delayMs: timeoutMs } } },
    detach: { call: { job, detached: true } },
  };
  return { name, ...writes[kind] };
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

function showStep(step: StepRecord): string {
  const { name, state, childJobId, trigger, triggerName, resultJson, errorReason, error, approved, note } = step;
  const by = trigger && `by ${WaitTrigger[trigger].toLowerCase()}`;
  const answer = trigger === WaitTrigger.ANSWER && (approved ? "yes" : "no");
  const parts = [
    name,
    StepState[state].toLowerCase(),
    state === StepState.OPEN && step.holdId,
    childJobId,
    by,
    triggerName,
    answer,
    note,
  ];
  const { reservedUsd, usage, costEstimated } = step;
  const costs = [
    reservedUsd && `reserved=${reservedUsd}`,
    usage && `cost=${usage.costUsd}`,
    costEstimated && "estimated",
  ];
  return [
    ...parts,
    resultJson,
    errorReason,
    error,
    step.handledVersion && "(handled)",
    step.undoKey && "(undo)",
    step.childUndone && "(child undone)",
    ...costs,
  ]
    .filter(Boolean)
    .join(" ");
}
