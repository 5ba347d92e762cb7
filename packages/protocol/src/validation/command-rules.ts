// Says how each public request becomes a command in the log. The table is generated from the `command` options in the
// protos. Hot requests have validators that work on bytes, and all others are validated as decoded messages.
import type { DescMessage } from "@bufbuild/protobuf";
import { commandTable, Verb } from "@corvo/gen/corvo/commands.js";
import type { ClientVerb } from "../verbs.js";
import { validateEnqueue, validateEnqueueBatch, validateEnqueueWebhook } from "./enqueue.js";
import { validateHeartbeat } from "./heartbeat.js";
import { messageValidator } from "./message-rules.js";
import { validateWriteSteps } from "./steps.js";
import type { Validator } from "./validate-request.js";
import * as worker from "./worker-requests.js";

export interface CommandRule {
  readonly verb: ClientVerb;
  /** The message in the body that `validate` returns. */
  readonly schema: DescMessage;
  readonly validate: Validator;
  /** True if every such request adds jobs, so that it can be rejected unread while memory or disk space is short. */
  readonly addsJobs: boolean;
  /** True if the request names one job that may have finished. The leader then reads the job from the archive. */
  readonly mayNeedArchive: boolean;
}

/** Frames are missing here because `FrameCheck` validates each of their items separately. */
const hotValidators: Partial<Record<ClientVerb, Validator>> = {
  [Verb.ENQUEUE]: validateEnqueue,
  [Verb.ENQUEUE_BATCH]: validateEnqueueBatch,
  [Verb.FETCH]: worker.validateFetch,
  [Verb.FETCH_BATCH]: worker.validateFetchBatch,
  [Verb.ACK]: worker.validateAck,
  [Verb.ACK_BATCH]: worker.validateAckBatch,
  [Verb.FAIL]: worker.validateFail,
  [Verb.COMMIT]: worker.validateCommit,
  [Verb.RELEASE]: worker.validateRelease,
  [Verb.HEARTBEAT]: validateHeartbeat,
  [Verb.WRITE_STEPS]: validateWriteSteps,
};

const rules: CommandRule[] = [];
for (const { method, ...row } of commandTable) {
  const validate = hotValidators[row.verb] ?? messageValidator(method.input);
  rules[row.verb] = { ...row, schema: method.input, validate };
}

export function commandRule(verb: ClientVerb): CommandRule {
  return rules[verb];
}

/** Reports whether a command may need its job's record from the archive. The verb can be any number. */
export function mayNeedArchive(verb: number): boolean {
  return rules[verb]?.mayNeedArchive ?? verb === Verb.CONTINUE_CALL;
}

/** `EnqueueWebhook` has a request of its own, which is logged as an ordinary enqueue. */
export const enqueueWebhookRule: CommandRule = { ...commandRule(Verb.ENQUEUE), validate: validateEnqueueWebhook };
