// Builds the enqueue requests for the jobs of an import, and collects warnings about jobs and settings that the import
// had to skip or change.

import { fromJson, type JsonValue, type MessageInitShape } from "@bufbuild/protobuf";
import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import { copiedOptions } from "@corvo/engine";
import { EnqueueRequestSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { encodedMark, encodedName, isJobIdText, jobOptionsFromJson, limits, withProtoFlow } from "@corvo/protocol";
import type { SizeLimits } from "../rpc/size-limits.js";
import type { FileValue, JsonFields } from "./import-file.js";
import type { FileJob, ImportPlan } from "./import-plan.js";

export type JobRequest = Exclude<MessageInitShape<typeof EnqueueRequestSchema>, { $typeName: string }>;

const stepFields = new Set(["queue", "payload", "options"]);
const agentFields = new Set(["max_iterations", "max_cost_usd", "iteration_timeout", "iteration"]);
/**
 * The size limit for one job option in the file, in bytes. It fits the longest option, which is a callback URL with
 * every character escaped.
 */
const optionBytesMax = 6 * limits.webhookUrlBytesMax;
/**
 * The size limit for `hold_reason` in the imported file, in bytes. A job can be on hold because it has asked a person a
 * question, which then serves as the reason. The longest valid question fits, even if every character is escaped in the
 * JSON.
 */
const holdReasonBytesMax = 32 * 1024;
/** Every key of a job's steps contains its stable key. */
const stableKeyBytesMax = 64;

/**
 * Returns the size and depth limits for an imported payload. They are higher than for a normal enqueue to allow for
 * jobs in a chain. The server wraps such a job's payload in an object that also holds the previous job's result or
 * error.
 */
export function payloadLimits(given: SizeLimits): SizeLimits & { payloadDepthMax: number } {
  const resultBytesMax = given.resultBytesMax || limits.messageBytesMax;
  const addedBytesMax = Math.max(resultBytesMax, 6 * limits.errorBytesMax) + 1024;
  const payloadBytesMax = given.payloadBytesMax === 0 ? limits.messageBytesMax : given.payloadBytesMax + addedBytesMax;
  return { payloadBytesMax, resultBytesMax, payloadDepthMax: limits.jsonDepthMax + 1 };
}

/** Builds the enqueue request for each job of a file. Payloads and other JSON documents keep their exact text. */
export class ImportRequests {
  constructor(
    private readonly plan: ImportPlan,
    private readonly warnings: ImportWarnings,
    private readonly payload: ReturnType<typeof payloadLimits>,
  ) {}

  async of(job: FileJob): Promise<JobRequest> {
    const { fields, value } = job;
    // Any job with a `hold_reason` is put on hold when it is imported, even if it had already finished. Corvo 0.3 can
    // export a held job without a reason, so that job gets the reason "held".
    const importedHold = fields.string("hold_reason", holdReasonBytesMax) || (job.state === "held" ? "held" : "");
    if (importedHold !== "") this.warnings.add("held", value.field);
    if (isJobIdText(fields.string("parent_id"))) this.warnings.add("parent", value.field);
    if (!job.isFinished && (fields.number("attempt") ?? 0) > 0) this.warnings.add("attempts", value.field);
    if (fields.string("batch_id") !== "") this.warnings.add("batch", value.field);
    if (job.isFinished && fields.string("idempotency_key") !== "") this.warnings.add("idempotency", value.field);
    // In a hand-written file, an ID such as "1" may mean different jobs in different files.
    const originalId = isJobIdText(fields.string("id")) ? fields.string("id").trim() : "";
    const ownKey = job.isFinished ? "" : fields.string("idempotency_key");
    const encoded = (name: string, bytesMax: number): string | undefined => {
      const envelope = fields.given(encodedName(name))?.document(bytesMax);
      return envelope && encodedMark + envelope;
    };
    const { payloadBytesMax, payloadDepthMax, resultBytesMax } = this.payload;
    return {
      ...copiedOptionsOf(fields),
      queue: fields.string("queue"),
      payloadJson:
        encoded("payload", payloadBytesMax) ?? fields.get("payload")?.document(payloadBytesMax, payloadDepthMax),
      tagsJson: fields.given("tags")?.document(limits.tagsBytesMax),
      checkpointJson: encoded("checkpoint", resultBytesMax) ?? fields.given("checkpoint")?.document(resultBytesMax),
      priority: priorityOf(fields),
      importedHold,
      // A finished job has released its unique key and idempotency key. It is imported without them, because another
      // job may be using the same keys now.
      uniqueKey: job.isFinished ? "" : fields.string("unique_key"),
      // Either key lets a second run of the import recognize the job.
      idempotencyKey: ownKey || (originalId && `import:${originalId}`),
      stableKey: fields.string("stable_key", stableKeyBytesMax) || originalId,
      agent: await this.agentOf(job),
      parentId: fields.string("parent_id"),
      ...retriesOf(fields),
      ...this.timesOf(job),
      ...(await this.chainOf(job)),
    };
  }

  private timesOf({ fields, expiresMs }: FileJob): JobRequest {
    const nowMs = this.plan.clock.nowMs();
    const atMs = this.plan.states.length > 0 ? fields.time("scheduled_at") : Number.NaN;
    const isLater = atMs > nowMs;
    const leftMs = Math.min(Math.max(1, expiresMs - (isLater ? atMs : nowMs)), limits.delayMsMax);
    return {
      scheduledAt: isLater ? timestampFromMs(atMs) : undefined,
      expireAfterMs: Number.isNaN(leftMs) ? undefined : BigInt(leftMs),
    };
  }

  private async agentOf({ fields, value }: FileJob): Promise<JobRequest["agent"]> {
    const agent = await fields.given("agent")?.fields(agentFields);
    if (agent === undefined) return undefined;
    if ((agent.number("iteration") ?? 1) > 1) this.warnings.add("agent", value.field);
    return {
      maxIterations: agent.int32("max_iterations"),
      maxCostUsd: agent.number("max_cost_usd"),
      iterationTimeout: agent.string("iteration_timeout"),
    };
  }

  /**
   * Returns the chain fields of a job's enqueue request. The chain gets a new ID, because this server may already have
   * a chain with the old ID that is at a different step.
   */
  private async chainOf(job: FileJob): Promise<JobRequest> {
    const { fields, config, value } = job;
    const chainStep = fields.int32("chain_step");
    const list = config?.given("steps");
    if (config === undefined || list === undefined) {
      const own = config?.has("steps") || config?.has("depends_on") ? undefined : fields.given("chain_config");
      return { chainId: fields.string("chain_id"), chainStep, chainConfigJson: own?.document(limits.chainBytesMax) };
    }
    if (!this.plan.continuesChain(job)) {
      this.warnings.add("chainOver", value.field);
      return {};
    }
    if (chainStep === undefined) this.warnings.add("chainStep", value.field);
    let bytesLeft: number = limits.chainBytesMax;
    const stepOf = async (given: FileValue) => {
      const step = await given.fields(stepFields);
      const payloadJson = step.get("payload")?.document(bytesLeft);
      bytesLeft -= step.get("payload")?.bytes ?? 0;
      const written = step.given("options");
      const options = written && jobOptionsFromJson(Buffer.from(written.document(bytesLeft, limits.jsonDepthMax + 1)));
      if (typeof options === "string") throw written!.wrong(`are invalid: ${options}`);
      bytesLeft -= written?.bytes ?? 0;
      return { queue: step.string("queue"), payloadJson, options };
    };
    const steps = [];
    for await (const step of list.items(limits.chainStepsMax)) steps.push(await stepOf(step));
    const [failure, exit] = [config.given("on_failure"), config.given("on_exit")];
    const onFailure = failure && (await stepOf(failure));
    const onExit = exit && (await stepOf(exit));
    return { chainStep, chain: { steps, onFailure, onExit, raw: true } };
  }
}

/**
 * Reads the job options that have the same name in the file as in the enqueue request. Only their types are checked
 * here. Their values are validated later.
 */
function copiedOptionsOf(fields: JsonFields): JobRequest {
  const options: Record<string, unknown> = {};
  for (const { name, localName } of copiedOptions) {
    const value = fields.given(name);
    if (value === undefined) continue;
    // The attributes of an SQS message can be as large as its body.
    const json = value.parsed(name === "sqs_message" ? limits.messageBytesMax : optionBytesMax) as JsonValue;
    try {
      options[localName] = (fromJson(EnqueueRequestSchema, withProtoFlow({ [name]: json })) as Record<string, unknown>)[
        localName
      ];
    } catch {
      throw value.wrong("has the wrong type. Use the type that an export has for this field");
    }
  }
  return options;
}

function priorityOf(fields: JsonFields): string {
  const name = fields.string("priority");
  const number = typeof fields.get("priority")?.parsed() === "string" ? undefined : fields.number("priority");
  return number === undefined ? name : (["critical", "high", "normal"][number] ?? String(number));
}

function retriesOf(fields: JsonFields): JobRequest {
  const [base, max] = [fields.number("retry_base_delay_ms"), fields.number("retry_max_delay_ms")];
  const above0 = (ms = 0): bigint | undefined => (Number.isSafeInteger(ms) && ms > 0 ? BigInt(ms) : undefined);
  return {
    maxRetries: fields.int32("max_retries"),
    retryBackoff: fields.string("retry_backoff"),
    retryBaseDelayMs: above0(base),
    retryMaxDelayMs: above0(max),
    // In the `...DelayMs` fields, 0 means "use the default", so a delay of exactly zero is sent as the duration "0s".
    retryBaseDelay: base === 0 ? "0s" : "",
    retryMaxDelay: max === 0 ? "0s" : "",
  };
}

const texts = {
  expired: "skipped because the job has expired",
  notPlain: "skipped because it is not a plain job, so only a full backup can move it",
  duplicate: "skipped because it was already imported, or another job has its unique key or idempotency key",
  held: "was held or rejected, so it was imported as held and needs an approval",
  attempts: "earlier attempts and their errors were not imported, so the attempt count starts again",
  agent: "the agent's iteration count and cost were reset to zero",
  idempotency: "idempotency_key was not imported, so enqueuing with the same key creates another job",
  batch: "imported without its batch, so the batch's callback will not run",
  chainStep: "has no chain_step, so its chain continues with the second step",
  chainOver: "imported without its chain, because the chain has finished or continues after a later job",
  parent: "parent_id still has the parent's old ID",
  incomplete: "follow-up jobs that were created during the export may be missing",
  limited: "has a concurrency limit or a rate limit in the export, so it gets that limit here too",
  paused: "was paused in the export, so it is paused here too. Resume it to let its jobs run",
};

/**
 * Collects warnings about what an import has skipped or changed. For each kind of warning, it keeps the first location
 * in the file and counts the other occurrences.
 */
export class ImportWarnings {
  private readonly found = new Map<keyof typeof texts, { first: string; more: number }>();

  /** Records a warning for the given place in the file. */
  add(kind: keyof typeof texts, field: string): void {
    const known = this.found.get(kind);
    if (known === undefined) this.found.set(kind, { first: field, more: 0 });
    else known.more++;
  }

  sentences(): string[] {
    return [...this.found].map(
      ([kind, { first, more }]) => `${first}${more > 0 ? ` and ${more} more` : ""}: ${texts[kind]}`,
    );
  }
}
