import { fromBinary } from "@bufbuild/protobuf";
import { putRaw, type Writer } from "@corvo/gen/corvo/fast/runtime.js";
import {
  type EnqueueRequestInit,
  encodeAckBatchRequest,
  encodeAckRequest,
  encodeCommitRequest,
  encodeEnqueueBatchRequest,
  encodeEnqueueRequest,
  encodeFailRequest,
  encodeFetchBatchRequest,
  encodeFetchRequest,
  encodeHeartbeatRequest,
  encodeLifecycleStreamRequest,
  encodeReleaseRequest,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import * as pb from "@corvo/gen/corvo/v1/worker_pb.js";
import { commandFlags, Verb } from "@corvo/protocol";
import type { Answer, Bench } from "./kit.js";
import type { TranscriptNames } from "./transcript-names.js";
import { encodeArguments } from "./transcript-rpc.js";
import { epochMs } from "./transcript-show.js";
import { chainOf, fields, flowOf, list, reportsOf, usageOf } from "./transcript-words.js";

const ackOutcomes = [
  "",
  "acked",
  "not_found",
  "not_active",
  "stale_fence",
  "refused",
  "continued",
  "held",
  "budget_exceeded",
];
const enqueueOutcomes = ["", "pending", "scheduled", "duplicate", "refused", "", "merged"];
/** The arguments that `requestOf` reads and that have the name of a field. */
const shortOptions = ["queue", "priority", "agent", "chain", "chain_id", "chain_step"];

interface WorkerTools {
  bench: Bench;
  names: TranscriptNames;
  given(verb: Verb, write: (w: Writer) => void, flags?: number): Answer;
  told(answer: Answer, say: (bytes: Uint8Array) => string): string;
  requestId: string | undefined;
}

/** Executes lines about enqueues and leases. Undefined: the verb is another one. */
export function workerLine(
  tools: WorkerTools,
  verb: string,
  words: string[],
  args: Map<string, string>,
): string | undefined {
  const { bench, names, given, told, requestId } = tools;
  const id = names.jobId(words[0] ?? "");
  const fetcher = {
    stopGraceMs: args.has("grace") ? Number(args.get("grace")) : undefined,
    queues: list(args.get("queue")),
    jobDefaults: list(args.get("defaults")).map((word) => requestOf(fields(`:${word}`), names)),
    workerId: args.get("worker"),
    hostname: args.get("host"),
    canDecode: args.has("codec"),
    leaseDuration: Number(args.get("lease") ?? 0),
  };
  const fence = Number(args.get("fence") ?? 0);
  const claim = {
    fence,
    workerId: args.get("worker"),
    attempt: Number(args.get("attempt") ?? 0),
    limits: reportsOf(args),
  };
  switch (verb) {
    case "enqueue":
      return told(
        given(Verb.ENQUEUE, (w) => {
          encodeEnqueueRequest(w, { ...requestOf(args, names), requestId });
          // Any other job option is given under the name of its field.
          const options = [...args].filter(([name]) =>
            pb.EnqueueRequestSchema.fields.some((field) => field.name === name && !shortOptions.includes(name)),
          );
          const more = encodeArguments(pb.EnqueueRequestSchema, options, names);
          putRaw(w, more, 0, more.length);
        }),
        (bytes) => {
          const r = fromBinary(pb.EnqueueResponseSchema, bytes);
          const chain = bench.job(r.jobId)?.chainId ?? "";
          return `${names.job(r.jobId)} ${r.status}${r.uniqueExisting ? " unique_existing" : ""}${chain === "" ? "" : ` ${names.entity(chain)}`}`;
        },
      );
    case "enqueue-batch":
      return told(
        given(Verb.ENQUEUE_BATCH, (w) =>
          encodeEnqueueBatchRequest(w, {
            jobs: words.map((word) => requestOf(fields(word), names)),
            batch: args.has("callback")
              ? { callbackQueue: args.get("callback"), callbackPayloadJson: args.get("callback_payload") }
              : undefined,
            requestId,
          }),
        ),
        (bytes) => {
          const r = fromBinary(pb.EnqueueBatchResponseSchema, bytes);
          const batch = r.batchId === "" ? "" : `${names.entity(r.batchId)}: `;
          return batch + r.jobIds.map((one, i) => `${names.job(one)} ${enqueueOutcomes[r.outcomes[i]]}`).join(", ");
        },
      );
    case "fetch":
      return told(
        given(Verb.FETCH, (w) => encodeFetchRequest(w, { ...fetcher, requestId })),
        (bytes) => {
          const r = fromBinary(pb.FetchResponseSchema, bytes);
          return r.found ? leased(r, names) : "nothing";
        },
      );
    case "fetch-batch":
      return told(
        given(Verb.FETCH_BATCH, (w) =>
          encodeFetchBatchRequest(w, { ...fetcher, count: Number(args.get("count") ?? 0), requestId }),
        ),
        (bytes) => {
          const r = fromBinary(pb.FetchBatchResponseSchema, bytes);
          return r.jobs.map((one) => leased(one, names)).join(" | ") || "nothing";
        },
      );
    case "ack":
      return told(
        given(
          Verb.ACK,
          (w) =>
            encodeAckRequest(w, {
              jobId: id,
              resultJson: args.get("result"),
              resultError: args.get("result_error"),
              checkpointJson: args.get("checkpoint"),
              agentStatus: args.get("agent_status"),
              stepStatus: args.get("step_status"),
              holdReason: args.get("because"),
              usage: usageOf(args),
              ...claim,
              requestId,
            }),
          args.has("rest") ? commandFlags.absentResult : 0,
        ),
        (bytes) => {
          const r = fromBinary(pb.AckResponseSchema, bytes);
          return r.iteration === 0
            ? "ok"
            : `${r.state} iteration=${r.iteration}${r.holdReason === "" ? "" : ` hold="${names.text(r.holdReason)}"`}`;
        },
      );
    case "commit":
      return told(
        given(
          Verb.COMMIT,
          (w) =>
            encodeCommitRequest(w, {
              jobId: id,
              agentStatus: args.get("agent_status"),
              keep: args.has("keep"),
              resultJson: args.get("result"),
              checkpointJson: args.get("checkpoint"),
              usage: args.has("cost") ? { costUsd: Number(args.get("cost")), model: "m" } : undefined,
              jobs: words.slice(1).map((word) => requestOf(fields(word), names)),
              fence,
              limits: reportsOf(args),
              requestId,
            }),
          args.has("rest") ? commandFlags.absentResult : 0,
        ),
        (bytes) => {
          const r = fromBinary(pb.CommitResponseSchema, bytes);
          const added = r.jobIds.map((one, i) => `${names.job(one)} ${enqueueOutcomes[r.outcomes[i]]}`);
          return [r.state, r.holdReason && `"${r.holdReason}"`, r.iteration > 0 && `iteration=${r.iteration}`, ...added]
            .filter(Boolean)
            .join(" ");
        },
      );
    case "release":
      return told(
        given(Verb.RELEASE, (w) =>
          encodeReleaseRequest(w, {
            jobId: id,
            checkpointJson: args.get("checkpoint"),
            delayMs: Number(args.get("delay") ?? 0),
            cancel: args.has("cancel"),
            countAttempt: args.has("counted"),
            unknownHistory: args.has("unknown"),
            reason: args.get("because"),
            ...claim,
            requestId,
          }),
        ),
        (bytes) => fromBinary(pb.ReleaseResponseSchema, bytes).status,
      );
    case "ack-batch":
      return told(
        given(Verb.ACK_BATCH, (w) =>
          encodeAckBatchRequest(w, { items: words.map((word) => ackItem(word, names, args)), requestId }),
        ),
        (bytes) => {
          const r = fromBinary(pb.AckBatchResponseSchema, bytes);
          return `acked=${r.acked} [${r.outcomes.map((one) => ackOutcomes[one]).join(" ")}]`;
        },
      );
    case "fail":
      return told(
        given(Verb.FAIL, (w) =>
          encodeFailRequest(w, {
            jobId: id,
            error: args.get("error"),
            backtrace: args.get("backtrace"),
            retryAfterMs: args.has("after") ? Number(args.get("after")) : undefined,
            final: args.has("final"),
            cancel: args.has("cancel"),
            reason: pb.FailureReason[args.get("reason")?.toUpperCase() as keyof typeof pb.FailureReason],
            failedSteps: list(args.get("steps")),
            ...claim,
            requestId,
          }),
        ),
        (bytes) => {
          const r = fromBinary(pb.FailResponseSchema, bytes);
          const next =
            r.nextAttemptAt === undefined
              ? ""
              : ` next=${Number(r.nextAttemptAt.seconds) * 1000 + r.nextAttemptAt.nanos / 1e6 - epochMs}`;
          return `${r.status}${next} remaining=${r.attemptsRemaining}`;
        },
      );
    case "heartbeat":
      return told(
        given(Verb.HEARTBEAT, (w) =>
          encodeHeartbeatRequest(w, {
            jobs: Object.fromEntries(
              words.map((word) => {
                const [name, of] = word.split("/");
                return [
                  names.jobId(name),
                  {
                    fence: Number(of ?? 0),
                    usage: usageOf(args),
                    progressJson: args.get("progress"),
                    checkpointJson: args.get("checkpoint"),
                    leaseDuration: Number(args.get("lease") ?? 0),
                  },
                ];
              }),
            ),
          }),
        ),
        (bytes) => {
          const r = fromBinary(pb.HeartbeatResponseSchema, bytes);
          return Object.entries(r.jobs)
            .map(
              ([one, said]) =>
                `${names.job(one)}: ${said.status}${said.reason === "" ? "" : ` ${said.reason}`}${said.stop ? ` stop=${pb.StopCause[said.stop].toLowerCase()}` : ""}${said.budgetExceeded ? " budget_exceeded" : ""}${leaseOf(said.leaseExpiresAt)}`,
            )
            .join(", ");
        },
      );
    case "frame":
      return frame(tools, fetcher, args);
  }
  return undefined;
}

function frame({ given, told, names }: WorkerTools, fetcher: object, args: Map<string, string>): string {
  const answer = given(Verb.LIFECYCLE, (w) =>
    encodeLifecycleStreamRequest(w, {
      ...fetcher,
      requestId: 7,
      retryId: args.get("request"),
      fetchCount: Number(args.get("fetch") ?? 0),
      freeSlots: args.has("free_slots") ? Number(args.get("free_slots")) : undefined,
      acks: list(args.get("ack")).map((word) => ackItem(word, names, args)),
      enqueues: list(args.get("enqueue")).map((word) => requestOf(fields(word.replaceAll(";", ",")), names)),
    }),
  );
  return told(answer, (bytes) => {
    const r = fromBinary(pb.LifecycleStreamResponseSchema, bytes);
    const parts = [`acked=${r.acked}`];
    if (r.outcomes.length > 0) parts.push(`[${r.outcomes.map((one) => ackOutcomes[one]).join(" ")}]`);
    if (r.jobs.length > 0) parts.push(`leased ${r.jobs.map((one) => leased(one, names)).join(" | ")}`);
    let next = 0;
    if (r.enqueueOutcomes.length > 0) {
      parts.push(
        `enqueued ${r.enqueueOutcomes.map((one) => `${one === 4 ? "-" : names.job(r.enqueuedJobIds[next++])} ${enqueueOutcomes[one]}`).join(", ")}`,
      );
    }
    if (r.error !== "") parts.push(`error="${names.text(r.error)}"`);
    return parts.join(" ");
  });
}

/** The request of a job: `queue=`, `payload=`, … */
export function requestOf(args: Map<string, string>, names: TranscriptNames): EnqueueRequestInit {
  const at = args.get("at");
  const ms = epochMs + Number(at);
  return {
    queue: args.get("queue"),
    payloadJson: args.get("payload"),
    priority: args.get("priority"),
    idempotencyKey: args.get("idempotency"),
    callbackUrl: args.get("callback"),
    uniqueKey: args.get("unique"),
    uniquePeriod: args.has("period") ? Number(args.get("period")) : undefined,
    maxRetries: args.has("retries") ? Number(args.get("retries")) : undefined,
    retryBackoff: args.get("backoff"),
    retryBaseDelay: args.get("base"),
    retryMaxDelay: args.get("cap"),
    scheduledAt: at === undefined ? undefined : { seconds: Math.floor(ms / 1000), nanos: (ms % 1000) * 1e6 },
    delayMs: args.has("delay") ? Number(args.get("delay")) : undefined,
    expireAfter: args.get("expire"),
    tagsJson: args.get("tags"),
    flow: flowOf(args),
    requestId: args.get("id"),
    checkpointJson: args.get("checkpoint"),
    parentId: args.has("parent") ? names.jobId(args.get("parent")!) : undefined,
    batchId: args.has("batch") ? names.entityId(args.get("batch")!) : undefined,
    dependsOn: args.has("after")
      ? args
          .get("after")!
          .split("+")
          .map((one) => names.jobId(one))
      : undefined,
    ignoreMissingDependencies: args.has("ignore_missing"),
    timeLimitMs: Number(args.get("time_limit") ?? 0),
    chain: args.has("chain") ? chainOf(args) : undefined,
    chainId: args.has("chain_id") ? names.entityId(args.get("chain_id")!) : undefined,
    chainStep: args.has("chain_step") ? Number(args.get("chain_step")) : undefined,
    agent: args.has("agent")
      ? {
          maxIterations: Number(args.get("agent")),
          maxCostUsd: Number(args.get("max_cost") ?? 0),
          iterationTimeout: args.get("iteration_timeout"),
        }
      : undefined,
  };
}

/** `job/fence/status/cost`. */
function ackItem(word: string, names: TranscriptNames, args: Map<string, string>) {
  const [name, fence, agentStatus, cost] = word.split("/");
  return {
    jobId: name === "blank" ? "" : names.jobId(name),
    fence: Number(fence ?? 0),
    agentStatus,
    limits: reportsOf(args),
    usage: cost === undefined ? undefined : { costUsd: Number(cost) },
  };
}

function leased(r: pb.FetchBatchJob | pb.FetchResponse, names: TranscriptNames): string {
  const parts = [
    names.job(r.jobId),
    `attempt=${r.attempt}/${r.maxRetries}`,
    `fence=${r.fence}`,
    `lease=${r.leaseDuration}s`,
  ];
  if (r.payloadJson !== "{}") parts.push(`payload=${r.payloadJson}`);
  if (r.checkpointJson !== "") parts.push(`checkpoint=${r.checkpointJson}`);
  if (r.tagsJson !== "") parts.push(`tags=${r.tagsJson}`);
  if (r.agent !== undefined)
    parts.push(
      `agent=${r.agent.iteration}/${r.agent.maxIterations}${r.agent.totalCostUsd > 0 ? ` cost=${r.agent.totalCostUsd}` : ""}`,
    );
  if (r.timeLimitMs > 0) parts.push(`time_limit=${r.timeLimitMs}${"startNow" in r && r.startNow ? " start_now" : ""}`);
  if (r.undoing !== undefined) {
    const { jobId, name, key, completed, resultJson } = r.undoing;
    parts.push(
      names.text(`undoing ${name} of ${jobId} key=${key} ${completed ? `result=${resultJson}` : "uncertain"}`),
    );
  }
  if (r.releases > 0) parts.push(`releases=${r.releases}`);
  if (r.revisionNote !== "") parts.push(`note="${r.revisionNote}"`);
  return parts.join(" ");
}

/** End of a lease, on the clock of the transcript. */
function leaseOf(at: { seconds: bigint; nanos: number } | undefined): string {
  return at === undefined ? "" : ` lease ends ${Number(at.seconds) * 1000 + at.nanos / 1e6 - epochMs}`;
}
