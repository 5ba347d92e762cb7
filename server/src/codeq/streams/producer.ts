import { type CreateAckInit, encodeCreateAck, encodeCreateAckBatch } from "@corvo/gen/producerpb/producer_fast.js";
import {
  type CreateTask,
  type ProducerEvent,
  ProducerEventSchema,
  ServerEventSchema,
} from "@corvo/gen/producerpb/producer_pb.js";
import { type BidiHandler, type Call, type MessageSink, refused } from "@corvo/transport";
import type { Group } from "../../group.js";
import type { CodeqCaller } from "../caller.js";
import { TaskCreator } from "../create.js";
import { taskIdOf } from "../ids.js";
import { writtenEvent } from "../written.js";
import { refusalText, type Sent, Session } from "./session.js";

type Answer = Sent<typeof ServerEventSchema>;

const { field } = ServerEventSchema;

const batchMax = 1000;

/** `producerpb.ProducerStream`. */
export function producerStream(group: Group): BidiHandler {
  const creator = new TaskCreator(group);
  return { kind: "bidi", open: (call, out) => new ProducerSession(group, call, out, creator) };
}

class ProducerSession extends Session<typeof ProducerEventSchema, typeof ServerEventSchema> {
  constructor(
    group: Group,
    private readonly stream: Call,
    out: MessageSink,
    private readonly creator: TaskCreator,
  ) {
    super(group, stream, out, ProducerEventSchema, ServerEventSchema);
  }

  protected async hello({ event }: ProducerEvent): Promise<[CodeqCaller, Answer]> {
    if (event.case !== "hello") throw refused("WRONG_STATE", "first event must be Hello");
    if (event.value.token === "") throw refused("UNAUTHENTICATED", "missing token");
    const caller = await this.group.codeq.ofStream("producer", event.value.token, this.stream);
    const value = { tenantId: caller.tenant, subject: caller.rights.id };
    return [caller, { event: { case: "helloAck", value } }];
  }

  protected waits(): boolean {
    return false;
  }

  protected async handle({ event }: ProducerEvent, call: Call): Promise<Answer | undefined> {
    switch (event.case) {
      case "create":
        return writtenEvent(field.createAck, encodeCreateAck, await this.create(event.value, call));
      case "createBatch": {
        const { tasks } = event.value;
        if (tasks.length === 0) return undefined;
        if (tasks.length > batchMax) return problem("InvalidArgument", `batch size exceeds maximum of ${batchMax}`);
        const acks = await Promise.all(tasks.map((task) => this.create(task, call)));
        return writtenEvent(field.createAckBatch, encodeCreateAckBatch, { acks });
      }
      case "hello":
        return problem("FailedPrecondition", "already-authenticated");
      default:
        return problem("InvalidArgument", "unknown-event");
    }
  }

  private async create(task: CreateTask, call: Call): Promise<CreateAckInit> {
    const { seq, payload } = task;
    const command = task.command.trim();
    if (command === "") return { seq, errorMessage: "command is required" };
    if (task.delaySeconds < 0) return { seq, errorMessage: "delaySeconds must be >= 0" };
    const text = payload.length === 0 ? "null" : utf8(payload);
    if (text === undefined) return { seq, errorMessage: "invalid payload" };
    try {
      const id = await this.creator.createId(call, { ...task, command, payload: text });
      return { seq, ok: true, taskId: taskIdOf(id) };
    } catch (cause) {
      return { seq, errorMessage: refusalText(cause) };
    }
  }
}

function problem(code: string, message: string): Answer {
  return { event: { case: "error", value: { code, message } } };
}

const strict = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

function utf8(bytes: Uint8Array): string | undefined {
  try {
    return strict.decode(bytes);
  } catch {
    return undefined;
  }
}
