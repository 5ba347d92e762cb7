// Checks against the descriptors that the SDK can set every field with which producers and workers talk to the server.
// When a field is added to the protos, give it an option and use that here, or say below why it needs none.
import { create, type DescField, type DescMessage, getOption, type Message } from "@bufbuild/protobuf";
import {
  isReflectList,
  isReflectMap,
  isReflectMessage,
  type ReflectMessage,
  reflect,
} from "@bufbuild/protobuf/reflect";
import type { Transport } from "@connectrpc/connect";
import { field as fieldOptions } from "@corvo/gen/corvo/options/v1/options_pb.js";
import { EnqueueRequestSchema, JobOptionsSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { expect, test } from "vitest";
import { withoutCodec } from "../core/coder.js";
import { recorder } from "../fakes/without-server.js";
import { CorvoClient, defineJob, type EnqueueOptions, type FollowUpOptions, followUp } from "../index.js";
import { fieldsByOption } from "../jobs/job-options.gen.js";

/** Fields that need no option, by the reason. A name without a message stands for that field in every message. */
const exempt = {
  "another field says the same": [
    ...["expire_after", "retry_base_delay_ms", "retry_max_delay_ms"],
    "AckRequest.ack_status",
  ],
  "only clients of Corvo 0.3 create chains": ["chain", "chain_id", "chain_step", "chain_config_json"],
  "only a Worker has a grace period, which it sends in its frames": ["stop_grace_ms"],
  "the fence identifies a lease": [
    "AckRequest",
    "FailRequest",
    "ReleaseRequest",
    "CommitRequest",
    "HeartbeatJobUpdate",
  ].flatMap((name) => [`${name}.worker_id`, `${name}.attempt`]),
  "the server does not store it": ["trace_json", "exit_reason"],
  "a handler's write() sends text with AppendOutput": ["stream_delta"],
  "validateOnly() sets it in every request": ["validate_only"],
  "only Worker fetches ahead, and it uses frames": ["FetchBatchRequest.free_slots"],
  "only Worker has definitions, which it sends in its frames": ["FetchBatchRequest.job_defaults"],
  "only Celery repeats a task in another job": ["FailRequest.cancel"],
  "only editors need it, because a program that puts a schedule means to replace it": ["expected_version"],
  "only Worker replays steps": ["ReleaseRequest.unknown_history"],
  "only Worker fetches by a pattern": ["FetchBatchRequest.pattern"],
};

const laterOptions: FollowUpOptions = {
  ...{
    priority: "9",
    maxAttempts: 9,
    backoff: "fixed",
    backoffBaseMs: 1,
    backoffMaxMs: 2,
    delayMs: 3,
    expireAfterMs: 4,
  },
  tags: { a: 1 },
  flow: {
    group: "g",
    limits: { l: { key: "k", cost: 2 } },
    sequence: { key: "s", mode: "cancel", holdOnFailure: true },
  },
  timeLimitMs: 5,
  agent: { maxIterations: 1, maxCostUsd: 1, iterationTimeoutMs: 1 },
};
const later = followUp(defineJob<object>("later", laterOptions), {});

const responses: Record<string, Record<string, unknown>> = {
  GetServerInfoResponse: { features: ["flow", "time_limit"] },
  EnqueueResponse: { jobId: "j" },
  EnqueueBatchResponse: { jobIds: ["j"] },
  HeartbeatResponse: { jobs: { j: {} } },
};

async function useEveryOption(client: CorvoClient): Promise<void> {
  const options: EnqueueOptions = {
    ...laterOptions,
    ...{
      traceparent: "t",
      tracestate: "s",
      uniqueKey: "u",
      uniquePeriodSeconds: 1,
      idempotencyKey: "i",
      callbackUrl: "c",
      creator: "c",
      checkpoint: 1,
    },
    ...{ parentId: "p", dependsOn: ["d"], ignoreMissingDependencies: true, batchId: "b" },
  };
  const tokens = { inputTokens: 1, outputTokens: 1, cacheCreationTokens: 1, cacheReadTokens: 1 };
  const usage = { ...tokens, model: "m", provider: "p", costUsd: 1 };
  const limits = [{ name: "l", cost: 1, pauseMs: 1 }];
  const end = {
    limits,
    fence: 1,
    result: 1,
    checkpoint: 1,
    usage,
    exitChain: true,
    agentStatus: "hold",
    holdReason: "h",
  } as const;
  const jobs = [{ job: "q", payload: 1, options: { scheduledAt: new Date(1) } }];
  const names = { workerId: "w", hostname: "h" };
  const worker = { ...names, sdk: "s", sdkVersion: "1", version: "1", slots: 1, queues: ["q"], capabilities: ["stop"] };
  await client.enqueue("q", 1, options);
  await client.enqueue("q", 1, { flow: { sequence: { key: "s", mode: "replace", maxDelayMs: 1 } } });
  await client.enqueue("q", [1], { flow: { sequence: { key: "s", mode: "collect", size: 2 } } });
  await client.enqueueBatch(jobs, later);
  await client.batches.create(later);
  await client.fetch(["q"], names);
  await client.ack("j", { ...end, artifacts: [{ name: "n", url: "u" }] });
  await client.commit("j", { ...end, jobs, keep: true });
  await client.fail("j", "e", { fence: 1, backtrace: "b", retryAfterMs: 1, final: true, limits });
  await client.fail("j", "e", { reason: "discarded", failedSteps: ["s"], errorType: "t" });
  await client.commit("j", { result: Number.NaN });
  await client.ack("j", { result: Number.NaN });
  const flags = { cancel: true, countAttempt: true, unstarted: true };
  await client.release("j", { ...flags, fence: 1, checkpoint: 1, delayMs: 1, reason: "r", limits });
  const beat = { fence: 1, leaseSeconds: 1, progress: {}, checkpoint: {} };
  await client.heartbeat(new Map([["j", beat]]), { worker: { ...worker, leaving: true } });
  await client.reportUsage("j", usage);
  const schedule = {
    timezone: "UTC",
    overlap: "allow",
    catchUp: "all",
    jitter: "1s",
    paused: true,
    description: "d",
  } as const;
  await client.schedules.put("n", "@daily", "q", 1, schedule);
}

test("every field of the requests of producers and workers can be set", async () => {
  const messages = new Set<DescMessage>();
  const set = new Set<DescField>();
  const visit = (value: unknown): void => {
    if (isReflectList(value) || isReflectMap(value)) for (const item of value.values()) visit(item);
    if (!isReflectMessage(value) || !value.desc.typeName.startsWith("corvo.")) return;
    const message: ReflectMessage = value;
    messages.add(message.desc);
    for (const field of message.fields.filter((one) => message.isSet(one))) {
      set.add(field);
      visit(message.get(field));
    }
  };
  const unary = async ({ input, output }: { input: DescMessage; output: DescMessage }, ...rest: unknown[]) => {
    visit(reflect(input, create(input, rest[3] as Message)));
    return { message: create(output, responses[output.name]) };
  };
  await useEveryOption(
    new CorvoClient({ transport: { unary } as unknown as Transport, tries: 1, coder: withoutCodec }),
  );

  // The table of job options is proof enough, so that a new option needs no change here.
  for (const { field } of Object.values(fieldsByOption))
    for (const { fields } of [EnqueueRequestSchema, JobOptionsSchema])
      for (const one of fields) if (one.localName === field) set.add(one);
  const names = Object.values(exempt).flat();
  const unset = [...messages]
    .flatMap(({ fields }) => fields)
    .filter((one) => !set.has(one) && !getOption(one, fieldOptions).hidden);
  const namesOf = (field: DescField) => [`${field.parent.name}.${field.name}`, field.name];
  expect(
    unset.filter((field) => !namesOf(field).some((name) => names.includes(name))).map((field) => namesOf(field)[0]),
  ).toEqual([]);
  expect(names.filter((name) => !unset.flatMap(namesOf).includes(name))).toEqual([]);
  expect(messages).toContain(JobOptionsSchema);
});

test("an option that a batch callback cannot have is an error", async () => {
  const client = recorder();
  const unique = followUp(defineJob<number>("unique", { uniqueKey: "k" }), 1);
  await expect(client.batches.create(unique)).rejects.toThrow('Job "unique" has the option uniqueKey');
});
