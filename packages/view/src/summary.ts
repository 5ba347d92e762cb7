// Converts a row of the search index to the job summary that lists and search results show.

import { fromBinary } from "@bufbuild/protobuf";
import type { Timestamp } from "@bufbuild/protobuf/wkt";
import { HoldListSchema } from "@corvo/gen/corvo/internal/v1/job_pb.js";
import { JobState } from "@corvo/gen/corvo/v1/job_pb.js";
import { EnqueueRequestSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { firstLine, formatJobId } from "@corvo/protocol";
import { agentFacts } from "./agent.js";
import { causeSql } from "./error-columns.js";
import { errorSeparator } from "./facts.js";
import { flowMessage } from "./flow.js";
import { longestAwaited } from "./waiting.js";

/** Returns the columns of a `SummaryRow`, from the table `j`. */
export const summaryColumns = (level: number): string =>
  `seq, queue, state, priority, attempt, max_retries, created, scheduled, started, completed, failed, worker, unique_key, parent, chain, chain_step, batch, agent, flow, tags, options, ${causeSql(level)} AS cause, substr(errors, 1, 256) AS error, hold, awaited, undos, undone, cost`;

export interface SummaryRow {
  seq: number;
  queue: number;
  state: number;
  priority: number;
  attempt: number;
  max_retries: number;
  created: number;
  scheduled: number | null;
  started: number | null;
  completed: number | null;
  failed: number | null;
  worker: string | null;
  unique_key: string | null;
  parent: string | null;
  chain: string | null;
  chain_step: number | null;
  batch: string | null;
  agent: string | null;
  flow: string | null;
  tags: string | null;
  options: Uint8Array | null;
  cause: string | null;
  /** The start of the last error. */
  error: string | null;
  hold: Uint8Array | null;
  awaited: string | null;
  undos: number | null;
  undone: number | null;
  cost: number | null;
}

/** Returns the fields of a `JobSummary`. */
export function summaryOf(row: SummaryRow, queue: string, payloadJson: string) {
  return {
    id: formatJobId(row.created, row.seq),
    queue,
    state: row.state as JobState,
    payloadJson,
    priority: row.priority,
    attempt: row.attempt,
    maxRetries: row.max_retries,
    uniqueKey: row.unique_key ?? "",
    batchId: row.batch ?? "",
    workerId: row.worker ?? "",
    tagsJson: row.tags ?? "",
    parentId: row.parent ?? "",
    chainId: row.chain ?? "",
    chainStep: row.chain_step ?? undefined,
    scheduledAt: timestamp(row.scheduled),
    createdAt: timestamp(row.created),
    startedAt: timestamp(row.started),
    completedAt: timestamp(row.completed),
    failedAt: timestamp(row.failed),
    errorGroup: row.cause ?? "",
    lastError: firstLine((row.error ?? "").split(errorSeparator, 1)[0]),
    ...holdFacts(row),
    awaited: longestAwaited(row.awaited),
    undoCount: row.undos ?? 0,
    undoneCount: row.undone ?? 0,
    costUsd: row.cost ?? 0,
    agent: row.agent === null ? undefined : agentFacts(row.agent),
    flow: row.flow === null ? undefined : flowMessage(row.flow),
    options: row.options === null ? undefined : fromBinary(EnqueueRequestSchema, row.options),
  };
}

function timestamp(ms: number | null): Timestamp | undefined {
  if (ms === null) return undefined;
  const seconds = Math.floor(ms / 1000);
  return { $typeName: "google.protobuf.Timestamp", seconds: BigInt(seconds), nanos: (ms - seconds * 1000) * 1_000_000 };
}

function holdFacts({ state, hold }: SummaryRow) {
  const holds = state === JobState.HELD && hold !== null ? fromBinary(HoldListSchema, hold).holds : [];
  return { holds, holdReason: holds[0]?.reason ?? "", heldAt: holds[0]?.createdAt };
}
