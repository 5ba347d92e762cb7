import type { DescMessage } from "@bufbuild/protobuf";
import {
  ClaimTaskRequestReader,
  CreateTaskRequestReader,
  SubmitResultRequestReader,
} from "@corvo/gen/codeq/v1/task_fast.js";
import type { ClaimTaskRequest, CreateTaskRequest, SubmitResultRequest } from "@corvo/gen/codeq/v1/task_pb.js";
import { limits } from "@corvo/protocol";
import { decode } from "../rpc/messages.js";
import { repeatedText, shortText, text, textBytes } from "./read-fields.js";
import { limitTexts } from "./short-fields.js";

/** Reads a usual request several times faster than protobuf-es. Throws or returns undefined for others. */
export type ReadUsual<Request> = (bytes: Uint8Array) => Request | undefined;

/** A request up to this size cannot have more parts than `decode` allows. */
const usualBytesMax = 2 * limits.itemsMax;

/** Has the result of `decode` and `limitTexts`, and their errors. `Request` must include the message of `type`. */
export function readRequest<Request>(type: DescMessage, usual: ReadUsual<Request>, bytes: Uint8Array): Request {
  try {
    const request = bytes.length <= usualBytesMax ? usual(bytes) : undefined;
    if (request !== undefined) return request;
  } catch {
    // `decode` says what is wrong.
  }
  const request = decode(type, bytes);
  limitTexts(type, request);
  return request as Request;
}

/** The payload may be a view of the request. */
export type TaskRequest = Omit<CreateTaskRequest, "payloadJson"> & { payloadJson: string | Uint8Array };

const create = new CreateTaskRequestReader();
const claim = new ClaimTaskRequestReader();
const result = new SubmitResultRequestReader();
const created = repeatedText(shortText);
const claimed = repeatedText(shortText);
const status = repeatedText(shortText);

export function readCreate(bytes: Uint8Array): TaskRequest | undefined {
  const r = create.read(bytes);
  if (r.hasUnknown) return undefined;
  return {
    $typeName: "codeq.v1.CreateTaskRequest",
    command: created(bytes, r.commandStart, r.commandEnd),
    payloadJson: textBytes(bytes, r.payloadJsonStart, r.payloadJsonEnd),
    priority: r.priority,
    webhook: shortText(bytes, r.webhookStart, r.webhookEnd),
    maxAttempts: r.maxAttempts,
    idempotencyKey: text(bytes, r.idempotencyKeyStart, r.idempotencyKeyEnd),
    runAt: shortText(bytes, r.runAtStart, r.runAtEnd),
    delaySeconds: r.delaySeconds,
  };
}

export function readClaim(bytes: Uint8Array): ClaimTaskRequest | undefined {
  const r = claim.read(bytes);
  if (r.hasUnknown) return undefined;
  const commands: string[] = [];
  for (let i = 0; i < r.commandsCount; i++) commands.push(claimed(bytes, r.commandsStart[i], r.commandsEnd[i]));
  return { $typeName: "codeq.v1.ClaimTaskRequest", commands, leaseSeconds: r.leaseSeconds, waitSeconds: r.waitSeconds };
}

export function readResult(bytes: Uint8Array): SubmitResultRequest | undefined {
  const r = result.read(bytes);
  if (r.hasUnknown || r.artifactsCount > 0) return undefined;
  return {
    $typeName: "codeq.v1.SubmitResultRequest",
    id: shortText(bytes, r.idStart, r.idEnd),
    status: status(bytes, r.statusStart, r.statusEnd),
    resultJson: text(bytes, r.resultJsonStart, r.resultJsonEnd),
    error: text(bytes, r.errorStart, r.errorEnd),
    artifacts: [],
  };
}
