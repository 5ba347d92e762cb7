// A job's steps and output as the client returns them.

import { type Timestamp, timestampDate } from "@bufbuild/protobuf/wkt";
import { OutputKindSchema, type OutputEntry as WireEntry } from "@corvo/gen/corvo/v1/output_pb.js";
import {
  StepKindSchema,
  type StepRecord,
  StepStateSchema,
  UndoStateSchema,
  type UnreadSignal as WireSignal,
} from "@corvo/gen/corvo/v1/step_pb.js";
import { FailureReasonSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import type { LogLevel } from "../core/job-output.js";
import { enumWord, parseJson } from "../gen/conversions.js";
import { type Usage, usageOf } from "./agent.js";

/**
 * Why a step has failed: its code gave up (`discarded`), a person said no (`rejected`), a wait reached its deadline
 * (`timed_out`), a child was `cancelled` or deleted, or it ran out of attempts (`exhausted`).
 */
export type FailureReason = "discarded" | "rejected" | "timed_out" | "cancelled" | "exhausted";

/** The job that reverses a step. */
export interface UndoInfo {
  /** The full name of the step, in the job that ran it. */
  step: string;
  queue: string;
  state: "recorded" | "started" | "completed" | "failed" | "skipped";
  /** The ID of the undo job, or an empty string until it has been enqueued. */
  jobId: string;
  /** True if the job is parked because its handler has neither undone nor kept the failed step. */
  undecided: boolean;
  /** True if the handler or a person has kept the failed step. */
  kept: boolean;
}

/** The fields of a step that need no conversion. */
type PlainFields = Omit<StepRecord, `$${string}` | "resultJson" | keyof ConvertedFields>;

interface ConvertedFields {
  /** What the step does. `run` is a function, and `question` is an approval. */
  kind: "run" | "wait" | "call" | "question" | "sleep" | "start" | "group" | "patch";
  state: "open" | "completed" | "failed" | "cancelled";
  /** The function's return value, the signal's value or the child's result. */
  result: unknown;
  /** Why the step has failed, or undefined if it has not. */
  reason: FailureReason | undefined;
  /** The step's own undo, or the undos that its completed child has handed over. */
  undos: UndoInfo[];
  startedAt: Date | undefined;
  finishedAt: Date | undefined;
  /** When a wait times out. */
  deadline: Date | undefined;
  /** The tokens and cost that have been charged for the step. */
  usage: Usage | undefined;
}

/** The stored record of one step. */
export interface StepInfo extends PlainFields, ConvertedFields {}

/** The result of `client.steps`. */
export interface JobSteps {
  /** The steps, in the order of their creation. */
  steps: StepInfo[];
  /** The signals that no step has received yet, oldest first. */
  unreadSignals: { name: string; value: unknown; sentAt: Date | undefined }[];
}

/** One entry of a job's output. */
export interface OutputEntry {
  /** The entry's position in the output, starting at 1. Pass it as `after` to resume from here. */
  seq: number;
  /** `end` means that the job has finished, and `gap` means that the entries up to `seq` are no longer stored. */
  kind: "log" | "text" | "data" | "progress" | "question" | "end" | "gap";
  at: Date | undefined;
  attempt: number;
  /** The name of the step that wrote the entry, or an empty string outside of steps. */
  step: string;
  /** The log message, streamed text or question. */
  text: string;
  /** The ID that you pass to `approve` or `reject` to answer, for the kind `question`. */
  holdId: string;
  /** The value, the progress, or the fields of a log line. */
  data: unknown;
  level: LogLevel | "";
  /** If true, discard the text and data that the same `step` wrote before, because that execution did not finish. */
  reset: boolean;
  /** The job's final state, for the kind `end`. */
  state: "completed" | "dead" | "cancelled" | "deleted" | "";
}

const dateOf = (time: Timestamp | undefined): Date | undefined => time && timestampDate(time);

export function decodeSteps(records: Iterable<StepRecord>, unread: readonly WireSignal[]): JobSteps {
  return {
    steps: [...records].sort((a, b) => a.createdVersion - b.createdVersion).map(decodeStep),
    unreadSignals: unread.map((one) => ({
      name: one.name,
      value: parseJson(one.valueJson),
      sentAt: dateOf(one.sentAt),
    })),
  };
}

function decodeStep({ $typeName, $unknown, resultJson, ...record }: StepRecord): StepInfo {
  return {
    ...record,
    kind: enumWord(StepKindSchema, record.kind) as StepInfo["kind"],
    state: enumWord(StepStateSchema, record.state) as StepInfo["state"],
    result: parseJson(resultJson),
    reason: record.reason ? (enumWord(FailureReasonSchema, record.reason) as FailureReason) : undefined,
    undos: record.undos.map(({ $typeName, $unknown, ...undo }) => ({
      ...undo,
      state: enumWord(UndoStateSchema, undo.state) as UndoInfo["state"],
    })),
    startedAt: dateOf(record.startedAt),
    finishedAt: dateOf(record.finishedAt),
    deadline: dateOf(record.deadline),
    usage: record.usage && usageOf(record.usage),
  };
}

export function decodeOutputEntry({ $typeName, $unknown, dataJson, ...entry }: WireEntry): OutputEntry {
  const kind = enumWord(OutputKindSchema, entry.kind);
  return { ...entry, seq: Number(entry.seq), kind, at: dateOf(entry.at), data: parseJson(dataJson) } as OutputEntry;
}
