import { BinaryReader } from "@bufbuild/protobuf/wire";
import { CreateTaskBatchReader, CreateTaskReader } from "@corvo/gen/producerpb/producer_fast.js";
import { type CreateTask, type ProducerEvent, ProducerEventSchema } from "@corvo/gen/producerpb/producer_pb.js";
import { ReadyReader, ResultBatchReader, ResultReader } from "@corvo/gen/workerpb/worker_fast.js";
import { type Ready, type Result, type WorkerEvent, WorkerEventSchema } from "@corvo/gen/workerpb/worker_pb.js";
import { limits } from "@corvo/protocol";
import { repeatedText, shortText, text } from "../read-fields.js";

/**
 * Reads the usual batches several times faster than protobuf-es, with the same result. Undefined: the event is another one,
 * or is unusual or malformed; protobuf-es reads it then.
 */

/** Tasks or results in one event. */
export const batchMax = 1000;

const tasks = new CreateTaskBatchReader();
const task = new CreateTaskReader();
const results = new ResultBatchReader();
const result = new ResultReader();
const command = repeatedText();
const status = repeatedText();

export function readTaskBatch(bytes: Uint8Array): ProducerEvent | undefined {
  return readField(bytes, ProducerEventSchema.field.createBatch, (body) => {
    const { tasksCount, tasksStart, tasksEnd, hasUnknown } = tasks.read(body);
    if (hasUnknown || tasksCount > batchMax) return undefined;
    const all: CreateTask[] = [];
    for (let i = 0; i < tasksCount; i++) {
      const r = task.read(body, tasksStart[i], tasksEnd[i]);
      if (r.hasUnknown || r.hasRunAt || r.seq > Number.MAX_SAFE_INTEGER) return undefined;
      all.push({
        $typeName: "producerpb.CreateTask",
        seq: BigInt(r.seq),
        command: command(body, r.commandStart, r.commandEnd),
        payload: body.subarray(r.payloadStart, r.payloadEnd),
        priority: r.priority,
        webhook: text(body, r.webhookStart, r.webhookEnd),
        maxAttempts: r.maxAttempts,
        idempotencyKey: text(body, r.idempotencyKeyStart, r.idempotencyKeyEnd),
        delaySeconds: r.delaySeconds,
        traceParent: text(body, r.traceParentStart, r.traceParentEnd),
        traceState: text(body, r.traceStateStart, r.traceStateEnd),
      });
    }
    const value = { $typeName: "producerpb.CreateTaskBatch", tasks: all } as const;
    return { $typeName: "producerpb.ProducerEvent", event: { case: "createBatch", value } };
  });
}

export function readResultBatch(bytes: Uint8Array): WorkerEvent | undefined {
  return readField(bytes, WorkerEventSchema.field.resultBatch, (body) => {
    const { resultsCount, resultsStart, resultsEnd, hasUnknown } = results.read(body);
    if (hasUnknown || resultsCount > batchMax) return undefined;
    const all: Result[] = [];
    for (let i = 0; i < resultsCount; i++) {
      const r = result.read(body, resultsStart[i], resultsEnd[i]);
      if (r.hasUnknown) return undefined;
      all.push({
        $typeName: "workerpb.Result",
        taskId: text(body, r.taskIdStart, r.taskIdEnd),
        status: status(body, r.statusStart, r.statusEnd),
        resultJson: body.subarray(r.resultJsonStart, r.resultJsonEnd),
        error: text(body, r.errorStart, r.errorEnd),
      });
    }
    const value = { $typeName: "workerpb.ResultBatch", results: all } as const;
    return { $typeName: "workerpb.WorkerEvent", event: { case: "resultBatch", value } };
  });
}

const ready = new ReadyReader();
const wanted = repeatedText(shortText);

/** Only one that `limitTexts` would not change. */
export function readReady(bytes: Uint8Array): Ready | undefined {
  if (bytes.length > limits.itemsMax) return undefined; // it could have more parts than `decode` allows
  return readField(bytes, WorkerEventSchema.field.ready, (body) => {
    const r = ready.read(body);
    if (r.hasUnknown) return undefined;
    const commands: string[] = [];
    for (let i = 0; i < r.commandsCount; i++) commands.push(wanted(body, r.commandsStart[i], r.commandsEnd[i]));
    return { $typeName: "workerpb.Ready", commands, leaseSeconds: r.leaseSeconds, count: r.count };
  });
}

/** Reads an event that consists of this field alone. */
export function readField<T>(
  bytes: Uint8Array,
  field: { number: number },
  read: (body: Uint8Array) => T,
): T | undefined {
  if (bytes[0] !== ((field.number << 3) | 2)) return undefined;
  try {
    // Views of a `Buffer` take several times as long to make.
    const event = new BinaryReader(new Uint8Array(bytes.buffer, bytes.byteOffset + 1, bytes.length - 1));
    const body = event.bytes();
    return event.pos === event.len ? read(body) : undefined;
  } catch {
    return undefined;
  }
}
