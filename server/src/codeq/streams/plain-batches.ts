import {
  beginMessage,
  endMessage,
  putBool,
  putRange,
  putText,
  putUint64,
  Writer,
} from "@corvo/gen/corvo/fast/runtime.js";
import {
  AckBatchItemTag,
  AckBatchRequestTag,
  EnqueueBatchRequestTag,
  EnqueueBatchResponseReader,
  EnqueueRequestTag,
  encodeAckBatchItem,
  encodeEnqueueRequest,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import {
  CreateAckBatchTag,
  CreateAckTag,
  CreateTaskBatchReader,
  CreateTaskReader,
} from "@corvo/gen/producerpb/producer_fast.js";
import { ProducerEventSchema } from "@corvo/gen/producerpb/producer_pb.js";
import { ResultAckBatchTag, ResultAckTag, ResultBatchReader, ResultReader } from "@corvo/gen/workerpb/worker_fast.js";
import { WorkerEventSchema } from "@corvo/gen/workerpb/worker_pb.js";
import { JobIdReader, jobIdBytes, rangeIs, shortCopy } from "@corvo/protocol";
import { isCommand, requestOf } from "../create.js";
import { type JobId, putJobIdOf, putTaskId } from "../ids.js";
import { repeatedText } from "../read-fields.js";
import type { CodeqSettings } from "../settings.js";
import { putAll, written } from "../written.js";
import { batchMax, readField } from "./read-batches.js";

/**
 * Translates the most frequent batches into commands, and the responses back, without objects for their items. The command is
 * the one that the general way makes, and it is validated like any other. Undefined: the event takes the general way.
 */

/** A batch whose command is refused takes the general way afterwards. This limits the work that is done twice. */
const plainBytesMax = 1024 * 1024;

const w = new Writer();
const tasks = new CreateTaskBatchReader();
const task = new CreateTaskReader();
const added = new EnqueueBatchResponseReader();
const results = new ResultBatchReader();
const result = new ResultReader();
const jobId = new JobIdReader();
const commandText = repeatedText();

/** Tasks without a webhook, an idempotency key, a time or a trace context. */
export interface PlainTasks {
  /** An EnqueueBatchRequest. */
  request: Uint8Array;
  seqs: number[];
  kinds: Kind[];
}

/** Tasks that follow each other and differ only in their payload. */
interface Kind {
  command: string;
  priority: number;
  maxAttempts: number;
  count: number;
  /** The fields of their jobs before and after the payload. */
  before: Uint8Array;
  after: Uint8Array;
}

export function readPlainTasks(bytes: Uint8Array, settings: CodeqSettings): PlainTasks | undefined {
  if (bytes.length > plainBytesMax) return undefined;
  return readField(bytes, ProducerEventSchema.field.createBatch, (body) => {
    const { tasksCount, tasksStart, tasksEnd, hasUnknown } = tasks.read(body);
    if (hasUnknown || tasksCount === 0 || tasksCount > batchMax) return undefined;
    const seqs: number[] = [];
    const kinds: Kind[] = [];
    let kind: Kind | undefined;
    w.reset();
    for (let i = 0; i < tasksCount; i++) {
      const r = task.read(body, tasksStart[i], tasksEnd[i]);
      if (!isPlainTask(r)) return undefined;
      const command = commandText(body, r.commandStart, r.commandEnd);
      if (kind?.command !== command || kind.priority !== r.priority || kind.maxAttempts !== r.maxAttempts) {
        if (!isCommand(command) || command !== command.trim()) return undefined;
        kinds.push((kind = kindOf(command, r, settings)));
      }
      kind.count++;
      seqs.push(r.seq);
      const guess = kind.before.length + r.payloadEnd - r.payloadStart + kind.after.length + 2;
      const at = beginMessage(w, EnqueueBatchRequestTag.jobs, guess);
      putAll(w, kind.before);
      if (r.payloadEnd === r.payloadStart) putText(w, EnqueueRequestTag.payloadJson, "null");
      else putRange(w, EnqueueRequestTag.payloadJson, body, r.payloadStart, r.payloadEnd);
      putAll(w, kind.after);
      endMessage(w, at);
    }
    return { request: shortCopy(w.view()), seqs, kinds };
  });
}

function isPlainTask(r: CreateTaskReader): boolean {
  if (r.hasUnknown || r.hasRunAt || r.delaySeconds !== 0 || r.seq > Number.MAX_SAFE_INTEGER) return false;
  return r.webhookEnd + r.idempotencyKeyEnd + r.traceParentEnd + r.traceStateEnd === 0;
}

function kindOf(command: string, { priority, maxAttempts }: CreateTaskReader, settings: CodeqSettings): Kind {
  const one = { command, priority, maxAttempts, payload: "", webhook: "", idempotencyKey: "", delaySeconds: 0 };
  const job = requestOf(one, "", settings, 0);
  const before = written(encodeEnqueueRequest, { queue: job.queue });
  const after = written(encodeEnqueueRequest, job).subarray(before.length);
  return { command, priority, maxAttempts, count: 0, before, after };
}

/** Writes the CreateAckBatch for tasks that were all added. `answer`: an EnqueueBatchResponse. */
export function encodeAdded(out: Writer, { seqs, answer }: { seqs: readonly number[]; answer: Uint8Array }): void {
  const { jobIdsStart } = added.read(answer);
  for (let i = 0; i < seqs.length; i++) {
    const at = beginMessage(out, CreateAckBatchTag.acks);
    if (seqs[i] !== 0) putUint64(out, CreateAckTag.seq, seqs[i]);
    putBool(out, CreateAckTag.ok, true);
    putTaskId(out, CreateAckTag.taskId, answer, jobIdsStart[i]);
    endMessage(out, at);
  }
}

/** Results that complete their task, with an object or nothing, and name it by the ID that it was delivered with. */
export interface PlainResults {
  /** An AckBatchRequest. */
  request: Uint8Array;
  ids: JobId[];
  /** Where each of them is in the request. */
  idStarts: number[];
}

export function readPlainResults(bytes: Uint8Array, workerId: string): PlainResults | undefined {
  if (bytes.length > plainBytesMax) return undefined;
  return readField(bytes, WorkerEventSchema.field.resultBatch, (body) => {
    const { resultsCount, resultsStart, resultsEnd, hasUnknown } = results.read(body);
    if (hasUnknown || resultsCount === 0 || resultsCount > batchMax) return undefined;
    const ids: JobId[] = [];
    const idStarts: number[] = [];
    const worker = written(encodeAckBatchItem, { workerId });
    w.reset();
    for (let i = 0, guess = 0; i < resultsCount; i++) {
      const r = result.read(body, resultsStart[i], resultsEnd[i]);
      if (r.hasUnknown || r.errorEnd !== 0 || !rangeIs(body, r.statusStart, r.statusEnd, "COMPLETED")) return undefined;
      const at = beginMessage(w, AckBatchRequestTag.items, guess);
      if (!putJobIdOf(w, AckBatchItemTag.jobId, body, r.taskIdStart, r.taskIdEnd)) return undefined;
      if (!jobId.read(w.buf, w.pos - jobIdBytes, w.pos)) return undefined;
      ids.push({ createdMs: jobId.createdMs, seq40: jobId.seq40 });
      if (r.resultJsonEnd === r.resultJsonStart) putText(w, AckBatchItemTag.resultJson, "{}");
      else if (body[r.resultJsonStart] !== "{".charCodeAt(0)) return undefined;
      else putRange(w, AckBatchItemTag.resultJson, body, r.resultJsonStart, r.resultJsonEnd);
      putAll(w, worker);
      guess = endMessage(w, at);
      idStarts.push(w.pos - guess + 2); // behind tag and length of the first field
    }
    return { request: shortCopy(w.view()), ids, idStarts };
  });
}

/** Writes the ResultAckBatch for results that were all accepted. */
export function encodeAccepted(out: Writer, { request, idStarts }: PlainResults): void {
  for (let i = 0; i < idStarts.length; i++) {
    const at = beginMessage(out, ResultAckBatchTag.acks);
    putTaskId(out, ResultAckTag.taskId, request, idStarts[i]);
    putBool(out, ResultAckTag.ok, true);
    endMessage(out, at);
  }
}
