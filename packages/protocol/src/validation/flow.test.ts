import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { WireType } from "@bufbuild/protobuf/wire";
import { Verb } from "@corvo/gen/corvo/commands.js";
import { CreateBatchRequestSchema } from "@corvo/gen/corvo/v1/batch_pb.js";
import {
  FlowSchema,
  LimitReportSchema,
  LimitUseSchema,
  SequenceMode,
  SequenceSchema,
} from "@corvo/gen/corvo/v1/flow_pb.js";
import { PutLimitRequestSchema, SetLimitKeyRequestSchema } from "@corvo/gen/corvo/v1/limit_pb.js";
import { PutScheduleRequestSchema } from "@corvo/gen/corvo/v1/schedule_pb.js";
import * as pb from "@corvo/gen/corvo/v1/worker_pb.js";
import { expect, test } from "vitest";
import { encode, logged, saysOf, words } from "../../test/validation.js";
import { jobOptionsToJson } from "../job-options-json.js";
import { commandRule } from "./command-rules.js";
import { validateEnqueue, validateEnqueueBatch } from "./enqueue.js";
import { FrameCheck } from "./frame.js";
import { validateHeartbeat } from "./heartbeat.js";
import { defaultOptions } from "./validate-request.js";
import * as worker from "./worker-requests.js";

type Flow = MessageInitShape<typeof FlowSchema>;
const { APPEND, REPLACE, COLLECT, CANCEL } = SequenceMode;
const enqueue = saysOf(pb.EnqueueRequestSchema, validateEnqueue);
const enqueueBatch = saysOf(pb.EnqueueBatchRequestSchema, validateEnqueueBatch);
const createBatch = saysOf(CreateBatchRequestSchema, commandRule(Verb.CREATE_BATCH).validate);
const putSchedule = saysOf(PutScheduleRequestSchema, commandRule(Verb.PUT_SCHEDULE).validate);
const jobId = `job_${"0".repeat(26)}`;
const valid = "as it came";
/** Returns the reason and the field of an error, without its message. */
const brief = (text: string): string => text.split(":")[0];

/** Every request that can carry a flow, by the path of that flow in the request. */
const paths: Record<string, (flow: Flow) => string> = {
  "": (flow) => enqueue({ queue: "q", flow }),
  "jobs[1].": (flow) => enqueueBatch({ jobs: [{ queue: "q" }, { queue: "q", flow }] }),
  "jobs[0].": (flow) => saysOf(pb.CommitRequestSchema, worker.validateCommit)({ jobId, jobs: [{ queue: "q", flow }] }),
  "job.": (flow) => putSchedule({ name: "s", cron: "@every 1m", job: { queue: "q", flow } }),
};
const steps = [{ queue: "q" }, { queue: "r" }];
const followUpPaths: typeof paths = {
  "chain.steps[1].options.": (flow) =>
    enqueue({ queue: "q", chain: { steps: [steps[0], { queue: "r", options: { flow } }] } }),
  "chain.on_failure.options.": (flow) =>
    enqueue({ queue: "q", chain: { steps, onFailure: { queue: "r", options: { flow } } } }),
  "chain.on_exit.options.": (flow) =>
    enqueue({ queue: "q", chain: { steps, onExit: { queue: "r", options: { flow } } } }),
  "batch.callback_options.": (flow) =>
    enqueueBatch({ jobs: [{ queue: "q" }], batch: { callbackQueue: "r", callbackOptions: { flow } } }),
  "callback_options.": (flow) => createBatch({ callbackQueue: "r", callbackOptions: { flow } }),
};

const long = "é".repeat(128);
const faults: [reason: string, field: string, flow: Flow][] = [
  ["INVALID_VALUE", "limits[2].name", { limits: [{ name: "a" }, { name: "b" }, { name: "a", key: "other" }] }],
  ["INVALID_VALUE", "limits[0].cost", { limits: [{ name: "a", cost: 0 }] }],
  ["INVALID_VALUE", "limits[0].name", { limits: [{ name: "a b" }] }],
  ["REQUIRED", "limits[0].name", { limits: [{ key: "k" }] }],
  ["TOO_LARGE", "limits", { limits: [..."abcde"].map((name) => ({ name })) }],
  ["TOO_LARGE", "limits[0].key", { limits: [{ name: "a", key: long }] }],
  ["TOO_LARGE", "group", { group: long }],
  ["TOO_LARGE", "sequence.key", { sequence: { key: long } }],
  ["REQUIRED", "sequence.key", { sequence: {} }],
  ["INVALID_VALUE", "sequence.mode", { sequence: { key: "k", mode: 9 as SequenceMode } }],
  ["INVALID_VALUE", "sequence.mode", { sequence: { key: "k", mode: -1 as SequenceMode } }],
  ["INVALID_VALUE", "sequence.size", { sequence: { key: "k", size: 2 } }],
  ["INVALID_VALUE", "sequence.max_delay_ms", { sequence: { key: "k", mode: CANCEL, maxDelayMs: 1n } }],
];

test.each(Object.entries({ ...paths, ...followUpPaths }))("the flow at %j is checked", (path, says) => {
  const limits = [..."abcd"].map((name) => ({ name, key: "k".repeat(255), cost: 1_000_000_000 }));
  expect(says({ limits, group: "g", sequence: { key: "k", mode: CANCEL, holdOnFailure: true } })).toBe(valid);
  for (const [reason, field, flow] of faults) expect(brief(says(flow))).toBe(`${reason} ${path}flow.${field}`);
});

test.each(Object.entries(followUpPaths))("the job at %j cannot be merged", (path, says) => {
  for (const sequence of [{ mode: REPLACE }, { mode: COLLECT, size: 2 }])
    expect(brief(says({ sequence: { key: "k", ...sequence } }))).toBe(`INVALID_VALUE ${path}flow.sequence.mode`);
});

test("a job that may be merged cannot have an option that needs a job of its own", () => {
  const others = {
    unique_key: { uniqueKey: "u" },
    depends_on: { dependsOn: [jobId] },
    batch_id: { batchId: "b" },
    chain: { chainConfigJson: JSON.stringify({ steps }) },
    agent: { agent: { maxIterations: 2 } },
    scheduled_at: { scheduledAt: { seconds: 1n } },
    callback_url: { callbackUrl: "https://example.com/" },
    expire_after: { expireAfter: "3s" },
    expire_after_ms: { expireAfterMs: 3000n },
  };
  for (const [name, option] of Object.entries(others)) {
    const job = (mode: SequenceMode) => ({ queue: "q", ...option, flow: { sequence: { key: "k", mode } } });
    expect(enqueue(job(REPLACE))).toBe(
      `INVALID_VALUE flow.sequence.mode: The field "flow.sequence.mode" is "replace", which cannot be combined with "${name}". Remove "${name}", or use the mode "append".`,
    );
    expect(enqueue(job(APPEND))).not.toContain(":");
    expect(enqueue(job(CANCEL))).not.toContain(":");
    expect(enqueue(job(REPLACE), { ...defaultOptions, imported: true })).not.toContain(":");
  }
  const jobs = [{ queue: "q", flow: { sequence: { key: "k", mode: REPLACE } } }];
  expect(enqueueBatch({ jobs })).toBe(valid);
  expect(enqueueBatch({ jobs, batch: { callbackQueue: "r" } })).toContain('cannot be combined with "batch"');
});

test("the maximum delay of the mode replace cannot be shorter than the job's delay", () => {
  const debounce = (maxDelayMs: bigint) =>
    enqueue({ queue: "q", delayMs: 5000n, flow: { sequence: { key: "k", mode: REPLACE, maxDelayMs } } });
  for (const maxDelayMs of [0n, 5000n]) expect(debounce(maxDelayMs)).toBe(valid);
  expect(brief(debounce(4999n))).toBe("INVALID_VALUE flow.sequence.max_delay_ms");
  expect(debounce(60n)).toContain("is 60 ms, which is shorter than the job's delay of 5000 ms");
});

test("the mode collect needs a size, and an array that fits it", () => {
  const collect = (size: number, payloadJson: string) =>
    enqueue({ queue: "q", payloadJson, flow: { sequence: { key: "k", mode: COLLECT, size } } });
  expect(collect(2, ' [ [1, 2, 3], "a,b" ] ')).toBe(valid);
  for (const size of [0, 1]) expect(collect(size, "[1]")).toContain("needs a size from 2 to 1000");
  expect(brief(collect(1001, "[1]"))).toBe("TOO_LARGE flow.sequence.size");
  for (const payload of ["", "{}", '"[1]"']) expect(collect(2, payload)).toContain("must be a JSON array");
  expect(collect(2, "[1,2,3]")).toContain("has 3 items, but the size of the sequence is 2");
});

const $unknown = [{ no: 999, wireType: WireType.Varint, data: Uint8Array.of(1) }];
const withUnknownFields = {
  flow: { ...create(FlowSchema), $unknown },
  "flow.sequence": create(FlowSchema, { sequence: { ...create(SequenceSchema, { key: "k" }), $unknown } }),
  "flow.limits[0]": create(FlowSchema, { limits: [{ ...create(LimitUseSchema, { name: "a" }), $unknown }] }),
};

test.each(Object.entries({ ...paths, ...followUpPaths }))("an unknown field at %j is rejected", (path, says) => {
  for (const [field, flow] of Object.entries(withUnknownFields)) {
    expect(brief(says(flow))).toBe(`INVALID_VALUE ${path}${field}`);
    expect(says(flow)).toContain("does not know (protobuf field 999)");
  }
});

test("an unknown field costs a frame only the item that has it", () => {
  const check = new FrameCheck();
  const enqueues = [
    { queue: "q", payloadJson: " " },
    { queue: "q", flow: withUnknownFields.flow },
  ];
  const acks = [{ ...create(pb.AckBatchItemSchema, { jobId }), $unknown }, { jobId }];
  check.check(encode(pb.LifecycleStreamRequestSchema, { enqueues: enqueues as pb.EnqueueRequest[], acks }));
  expect([check.rejectedEnqueues, check.rejectedAcks]).toEqual([[1], [0]]);
});

test("an unknown field is rejected in a report and in a heartbeat", () => {
  const limits = [{ ...create(LimitReportSchema, { name: "a" }), $unknown }];
  expect(brief(saysOf(pb.AckRequestSchema, worker.validateAck)({ jobId, limits }))).toBe("INVALID_VALUE limits[0]");
  const jobs = { [jobId]: { ...create(pb.HeartbeatJobUpdateSchema), $unknown } };
  expect(brief(saysOf(pb.HeartbeatRequestSchema, validateHeartbeat)({ jobs }))).toBe("INVALID_VALUE jobs");
});

test("a field that appears twice inside a flow is logged once", () => {
  const group = encode(FlowSchema, { group: "g" });
  const job = encode(pb.EnqueueRequestSchema, { queue: "q" });
  const bytes = Uint8Array.of(...job, 0xb2, 0x08, 2 * group.length, ...group, ...group);
  expect(words(validateEnqueue(bytes), bytes)).toBe("encoded again");
});

test("chain_config has the flow of a step in the form of REST", () => {
  const options = { flow: { group: "g", sequence: { key: "k", mode: "cancel" } }, time_limit_ms: 5 };
  const chainConfigJson = JSON.stringify({ steps: [steps[0], { queue: "r", options }] });
  const job = logged(
    pb.EnqueueRequestSchema,
    validateEnqueue(encode(pb.EnqueueRequestSchema, { queue: "q", chainConfigJson })),
  );
  expect(JSON.parse(jobOptionsToJson(encode(pb.JobOptionsSchema, job.chain!.steps[1].options!)))).toEqual(options);
});

test("reports are checked in every request that can carry them", () => {
  const requests = [
    saysOf(pb.AckRequestSchema, worker.validateAck),
    saysOf(pb.FailRequestSchema, worker.validateFail),
    saysOf(pb.ReleaseRequestSchema, worker.validateRelease),
    saysOf(pb.CommitRequestSchema, worker.validateCommit),
    (item: { jobId: string }) =>
      saysOf(pb.AckBatchRequestSchema, worker.validateAckBatch)({ items: [item] }).replace("items[0].", ""),
  ];
  for (const says of requests) {
    const report = (...limits: { name: string; cost?: number; pauseMs?: bigint }[]) => {
      const request = { jobId, limits };
      return brief(says(request));
    };
    expect(report({ name: "a", cost: 0 }, { name: "b", pauseMs: 86_400_000n })).toBe(valid);
    expect(report({ name: "a" }, { name: "a" })).toBe("INVALID_VALUE limits[1].name");
    expect(report({ name: "a", pauseMs: 86_400_001n })).toBe("TOO_LARGE limits[0].pause_ms");
    expect(report({ name: "a", pauseMs: -1n })).toBe("INVALID_VALUE limits[0].pause_ms");
    expect(report({ name: "" })).toBe("REQUIRED limits[0].name");
  }
});

test("a frame loses only the items whose flow, time limit or report is invalid", () => {
  const check = new FrameCheck();
  const enqueues = [{ flow: faults[0][2] }, { flow: { group: "g" }, timeLimitMs: 1n }, { timeLimitMs: 86_400_001n }];
  const acks = [{ limits: [{ name: "a" }] }, { limits: [{ name: "a b" }] }];
  const frame = {
    enqueues: enqueues.map((job) => ({ queue: "q", ...job })),
    acks: acks.map((ack) => ({ jobId, ...ack })),
  };
  check.check(encode(pb.LifecycleStreamRequestSchema, frame));
  expect([check.rejectedEnqueues, check.rejectedAcks]).toEqual([[0, 2], [1]]);
});

test("a period or a burst needs a rate", () => {
  const put = saysOf(PutLimitRequestSchema, commandRule(Verb.PUT_LIMIT).validate);
  const setKey = saysOf(SetLimitKeyRequestSchema, commandRule(Verb.SET_LIMIT_KEY).validate);
  const limit = { name: "a", queues: ["q"], concurrency: 1 };
  expect(put({ ...limit, rate: 1, periodMs: 5n, burst: 2 })).toBe(valid);
  expect(brief(put({ ...limit, periodMs: 5n }))).toBe("INVALID_VALUE period_ms");
  expect(brief(put({ ...limit, burst: 2 }))).toBe("INVALID_VALUE burst");
  expect(setKey({ name: "a", burst: 2 })).toBe(valid);
  expect(brief(setKey({ name: "a", rate: 0, burst: 2 }))).toBe("INVALID_VALUE burst");
});
