// Extracts the searchable values from a job's encoded request and document.

import { isReference } from "@corvo/engine";
import { JobDocumentReader, JobFailureReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { listedOptionBytes } from "@corvo/gen/corvo/v1/option_masks.js";
import { AgentConfigReader, EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { errorCause, isServerChainId, limits, namespaceIn } from "@corvo/protocol";
import type { AgentFacts } from "./agent.js";
import { flowText } from "./flow.js";
import { priorityNumber } from "./priorities.js";

const request = new EnqueueRequestReader();
const agentConfig = new AgentConfigReader();
const document = new JobDocumentReader();
const failure = new JobFailureReader();
/** The most searchable error text per job. */
const errorCharsMax = 64 * 1024;

/** Searchable fields of a job's request. One object is reused. */
const asked = {
  priority: 2,
  maxRetries: limits.attemptsDefault as number,
  /** The reference to the payload, if that is a value. */
  reference: null as Buffer | null,
  tags: null as string | null,
  uniqueKey: null as string | null,
  idempotencyKey: null as string | null,
  parent: null as string | null,
  chain: null as string | null,
  chainStep: null as number | null,
  batch: null as string | null,
  /** Limits of an agent job. */
  agent: null as Pick<AgentFacts, "maxIterations" | "maxCostUsd"> | null,
  /** The job's limits, group and sequence. */
  flow: null as string | null,
  /** The options that have `for_lists`, as an encoded `EnqueueRequest`. */
  options: null as Uint8Array | null,
};

export function factsOfRequest(bytes: Buffer, start: number, end: number): typeof asked {
  const r = request.read(bytes, start, end);
  asked.priority = priorityNumber(bytes.toString("latin1", r.priorityStart, r.priorityEnd));
  asked.maxRetries = r.hasMaxRetries ? r.maxRetries : limits.attemptsDefault;
  const { payloadJsonStart, payloadJsonEnd } = r;
  const isValue = isReference(bytes, payloadJsonStart, payloadJsonEnd);
  asked.reference = isValue ? bytes.subarray(payloadJsonStart, payloadJsonEnd) : null;
  asked.tags = textOrNull(bytes, r.tagsJsonStart, r.tagsJsonEnd);
  asked.uniqueKey = textOrNull(bytes, r.uniqueKeyStart, r.uniqueKeyEnd);
  asked.idempotencyKey = textOrNull(bytes, r.idempotencyKeyStart, r.idempotencyKeyEnd);
  asked.parent = textOrNull(bytes, r.parentIdStart, r.parentIdEnd);
  asked.batch = textOrNull(bytes, r.batchIdStart, r.batchIdEnd);
  if (r.hasAgent) {
    const { maxIterations, maxCostUsd } = agentConfig.read(bytes, r.agentStart, r.agentEnd);
    asked.agent = { maxIterations, maxCostUsd };
  } else asked.agent = null;
  asked.flow = r.hasFlow ? flowText(bytes.subarray(r.flowStart, r.flowEnd)) : null;
  asked.options = listedOptionBytes(r) ?? null;
  asked.chain = textOrNull(bytes, r.chainIdStart, r.chainIdEnd);
  asked.chainStep = r.hasChainStep ? r.chainStep : null;
  return asked;
}

function textOrNull(bytes: Buffer, start: number, end: number): string | null {
  return end > start ? bytes.toString("utf8", start, end) : null;
}

/**
 * Returns a chain's name with its namespace, because callers may name chains and those of two namespaces are unrelated.
 * `queue` is the full name of the job's queue.
 */
export function fullChain(queue: string, chain: string): string {
  const namespace = namespaceIn(queue);
  const prefix = `${namespace}::`;
  return namespace === "" || isServerChainId(chain) || chain.startsWith(prefix) ? chain : prefix + chain;
}

/** Reports whether a job was changed or sent back for revision, either of which can replace its payload. */
export function wasEdited(bytes: Buffer, documentStart: number, documentEnd: number): boolean {
  if (documentEnd <= documentStart) return false;
  const { revisions, changedIndex } = document.read(bytes, documentStart, documentEnd);
  return revisions > 0 || changedIndex > 0;
}

/** Separates errors, so that no search matches across two of them. */
export const errorSeparator = "\u001e";

/** Searchable facts of a job's document. */
export interface DocumentFacts {
  /** The error group of the last error. */
  readonly cause: string | null;
  /** The other facts of the last error. */
  readonly errorKind: number | null;
  readonly errorStep: string | null;
  readonly errorType: string | null;
  /** The error messages, the last one first. */
  readonly errors: string | null;
  /** The job's holds, as an encoded `HoldList`. */
  readonly hold: Buffer | null;
  /** The reported cost in US dollars. */
  readonly cost: number | null;
  /** How many undos a workflow has, and how many of them are done. */
  readonly undos: number | null;
  readonly undone: number | null;
  /** Progress of an agent job. */
  readonly agent: Pick<AgentFacts, "iteration" | "totalCostUsd">;
}

export function factsOfDocument(bytes: Buffer, start: number, end: number, queue: string): DocumentFacts {
  const d = document.read(bytes, start, end);
  const hold = d.holdsEnd === d.holdsStart ? null : Buffer.from(bytes.subarray(d.holdsStart, d.holdsEnd));
  const cost = d.costNanos === 0 ? null : d.costNanos / 1e9;
  const agent = { iteration: d.iteration, totalCostUsd: d.agentCostNanos / 1e9 };
  const undos = { undos: d.undoCount || null, undone: d.undoneCount || null };
  if (d.failuresCount === 0) {
    const isEmpty = hold === null && cost === null && d.iteration === 0 && d.undoCount === 0;
    return isEmpty ? noDocument : { ...noDocument, hold, cost, agent, ...undos };
  }
  const last = failure.read(bytes, d.failuresStart[d.failuresCount - 1], d.failuresEnd[d.failuresCount - 1]);
  const errorKind = last.kind;
  const errorStep = textOrNull(bytes, last.stepStart, last.stepEnd);
  const errorType = textOrNull(bytes, last.errorTypeStart, last.errorTypeEnd);
  let errors = bytes.toString("utf8", last.errorStart, last.errorEnd);
  const cause = errorCause(queue, {
    kind: errorKind,
    error: errors,
    step: errorStep ?? "",
    errorType: errorType ?? "",
  });
  for (let i = d.failuresCount - 2; i >= 0 && errors.length < errorCharsMax; i--) {
    const earlier = failure.read(bytes, d.failuresStart[i], d.failuresEnd[i]);
    errors += errorSeparator + bytes.toString("utf8", earlier.errorStart, earlier.errorEnd);
  }
  return { cause, errorKind, errorStep, errorType, errors, hold, cost, agent, ...undos };
}

export const noDocument: DocumentFacts = {
  cause: null,
  errorKind: null,
  errorStep: null,
  errorType: null,
  errors: null,
  hold: null,
  cost: null,
  undos: null,
  undone: null,
  agent: { iteration: 0, totalCostUsd: 0 },
};
