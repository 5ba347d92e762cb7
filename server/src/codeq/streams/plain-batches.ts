import { putUint64, Writer } from "@corvo/gen/corvo/fast/runtime.js";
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
import { checkJson, commandRule, isRefusal, JobIdReader, limits, rangeIs, shortCopy, Verb } from "@corvo/protocol";
import { isCommand, requestOf } from "../create.js";
import { type JobId, jobIdFieldBytes, setJobId, setTaskId, taskIdFieldBytes } from "../ids.js";
import { repeatedText } from "../read-fields.js";
import type { CodeqSettings } from "../settings.js";
import { written } from "../written.js";
import { type ItemForm, putItem } from "./items.js";
import { batchMax, readField } from "./read-batches.js";

/**
 * Translates the most frequent batches into commands, and the responses back, without objects for their items. The command is
 * the one that the general way makes, and it is valid: what its items have in common is checked once, their JSON one by one.
 * Undefined: the event takes the general way.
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
const [noPayload, noResult] = ["null", "{}"].map((text) => new TextEncoder().encode(text));

interface Options {
  codeq: CodeqSettings;
  /** 0: no limit. */
  payloadBytesMax: number;
}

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
  /** The field before the payload. */
  queue: Uint8Array;
  form: ItemForm;
}

export function readPlainTasks(bytes: Uint8Array, options: Options): PlainTasks | undefined {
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
        kind = kindOf(command, r, options.codeq);
        if (kind === undefined) return undefined;
        kinds.push(kind);
      }
      kind.count++;
      seqs.push(r.seq);
      const head =
        r.payloadEnd === r.payloadStart
          ? putJson(kind.form, noPayload, 0, noPayload.length, options.payloadBytesMax)
          : putJson(kind.form, body, r.payloadStart, r.payloadEnd, options.payloadBytesMax);
      if (head === -1) return undefined;
      w.buf.set(kind.queue, head);
    }
    return { request: shortCopy(w.view()), seqs, kinds };
  });
}

/** `putItem` for JSON. -1: it is not valid, or too long. `bytesMax`: 0 for no limit. */
function putJson(form: ItemForm, source: Uint8Array, start: number, end: number, bytesMax: number): number {
  if ((bytesMax > 0 && end - start > bytesMax) || checkJson(source, start, end) !== undefined) return -1;
  return putItem(w, form, source, start, end);
}

function isPlainTask(r: CreateTaskReader): boolean {
  if (r.hasUnknown || r.hasRunAt || r.delaySeconds !== 0 || r.seq > Number.MAX_SAFE_INTEGER) return false;
  return r.webhookEnd + r.idempotencyKeyEnd + r.traceParentEnd + r.traceStateEnd === 0;
}

function kindOf(
  command: string,
  { priority, maxAttempts }: CreateTaskReader,
  settings: CodeqSettings,
): Kind | undefined {
  if (!isCommand(command) || command !== command.trim()) return undefined;
  const one = { command, priority, maxAttempts, payload: "", webhook: "", idempotencyKey: "", delaySeconds: 0 };
  const job = requestOf(one, "", settings, 0);
  const fields = written(encodeEnqueueRequest, job);
  const valid = commandRule(Verb.ENQUEUE).validate(fields, { payloadBytesMax: 0, rest: false });
  if (isRefusal(valid) || valid.body !== fields) return undefined;
  const queue = written(encodeEnqueueRequest, { queue: job.queue });
  const form = {
    tag: EnqueueBatchRequestTag.jobs,
    headBytes: queue.length,
    valueTag: EnqueueRequestTag.payloadJson,
    tail: fields.subarray(queue.length),
  };
  return { command, priority, maxAttempts, count: 0, queue, form };
}

/** An acknowledgement is shorter, so its length takes one byte. */
const ackBytesMax = 64;

/** Writes the CreateAckBatch for tasks that were all added. `answer`: an EnqueueBatchResponse. */
export function encodeAdded(out: Writer, { seqs, answer }: { seqs: readonly number[]; answer: Uint8Array }): void {
  const { jobIdsStart } = added.read(answer);
  out.ensure(seqs.length * ackBytesMax);
  const { buf } = out;
  for (let i = 0; i < seqs.length; i++) {
    const start = (out.pos += 2);
    if (seqs[i] !== 0) putUint64(out, CreateAckTag.seq, seqs[i]);
    const ok = out.pos;
    out.pos = ok + 2 + taskIdFieldBytes;
    buf[start - 2] = CreateAckBatchTag.acks;
    buf[start - 1] = out.pos - start;
    buf[ok] = CreateAckTag.ok;
    buf[ok + 1] = 1;
    setTaskId(buf, ok + 2, CreateAckTag.taskId, answer, jobIdsStart[i]);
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
    if (Buffer.byteLength(workerId) > limits.workerIdBytesMax) return undefined;
    const tail = written(encodeAckBatchItem, { workerId });
    const form = {
      tag: AckBatchRequestTag.items,
      headBytes: jobIdFieldBytes,
      valueTag: AckBatchItemTag.resultJson,
      tail,
    };
    w.reset();
    for (let i = 0; i < resultsCount; i++) {
      const r = result.read(body, resultsStart[i], resultsEnd[i]);
      if (!isPlainResult(r)) return undefined;
      const head =
        r.resultJsonEnd === r.resultJsonStart
          ? putItem(w, form, noResult, 0, noResult.length)
          : putJson(form, body, r.resultJsonStart, r.resultJsonEnd, limits.resultBytesMax);
      if (head === -1 || !setJobId(w.buf, head, AckBatchItemTag.jobId, body, r.taskIdStart)) return undefined;
      if (!jobId.read(w.buf, head + 2, head + jobIdFieldBytes)) return undefined;
      ids.push({ createdMs: jobId.createdMs, seq40: jobId.seq40 });
      idStarts.push(head + 2);
    }
    return { request: shortCopy(w.view()), ids, idStarts };
  });
}

function isPlainResult(r: ResultReader): boolean {
  if (r.hasUnknown || r.errorEnd !== 0 || r.taskIdEnd - r.taskIdStart !== taskIdFieldBytes - 2) return false;
  if (r.resultJsonEnd > r.resultJsonStart && r.buf[r.resultJsonStart] !== noResult[0]) return false;
  return rangeIs(r.buf, r.statusStart, r.statusEnd, "COMPLETED");
}

/** Writes the ResultAckBatch for results that were all accepted. */
export function encodeAccepted(out: Writer, { request, idStarts }: PlainResults): void {
  out.ensure(idStarts.length * ackBytesMax);
  const { buf } = out;
  let { pos } = out;
  for (let i = 0; i < idStarts.length; i++) {
    buf[pos++] = ResultAckBatchTag.acks;
    buf[pos++] = taskIdFieldBytes + 2;
    setTaskId(buf, pos, ResultAckTag.taskId, request, idStarts[i]);
    pos += taskIdFieldBytes;
    buf[pos++] = ResultAckTag.ok;
    buf[pos++] = 1;
  }
  out.pos = pos;
}
