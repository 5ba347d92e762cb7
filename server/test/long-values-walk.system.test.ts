import { create, type DescField, type DescMessage, type DescMethod, ScalarType, toBinary } from "@bufbuild/protobuf";
import { OutputKind } from "@corvo/gen/corvo/v1/output_pb.js";
import { StepKind } from "@corvo/gen/corvo/v1/step_pb.js";
import { methodPath, Names, namesOf, restExtensions } from "@corvo/transport";
import { beforeAll, expect, it } from "vitest";
import { scaled } from "../../tools/scale.js";
import { accesses } from "./all-methods.js";
import { AdminRest } from "./everything.js";
import { serve, type TestServer } from "./harness.js";

/**
 * A value above every limit, in each text of each method that can store something, is refused or not kept whole.
 * Methods and fields come from the protos, so new ones are tested automatically.
 */
const password = "the password of the walk";
const filler = "a".repeat(270_000);
let server: TestServer;
let rest: AdminRest;
let serial = 0;

beforeAll(async () => {
  server = await serve({ "admin-password": password, "webhook-allow-private": "true", "max-payload-size": "256KiB" });
  rest = new AdminRest(server.port, password);
  await rest.call("PUT", "limits/shared", { queues: ["q"] });
  return () => rest.close();
});

type Init = Record<string, unknown>;
const fresh = (): string => `name-${serial++}`;
const made = async (path: string, body: Init) => (await rest.post(path, body)).json;

async function pending(more: Init = {}): Promise<{ jobId: string; queue: string }> {
  const queue = fresh();
  return { jobId: await rest.add(queue, more), queue };
}

async function active(more: Init = {}): Promise<{ jobId: string }> {
  return { jobId: (await rest.take((await pending(more)).queue, 60)).job_id };
}

async function lease(): Promise<Init> {
  const { job_id, fence } = await rest.take((await pending()).queue, 60);
  return { jobId: job_id, fence: BigInt(fence) };
}

async function inState(verb: string): Promise<Init> {
  const { jobId } = await pending();
  await rest.post(`jobs/${jobId}/${verb}`);
  return { jobId };
}

const agent = () => active({ agent: { max_iterations: 9 } });
const worker = async () => ({ queues: [(await pending()).queue], workerId: "w" });
const role = () => ({ name: fresh(), permissions: [{ resource: "jobs", actions: ["read"] }] });
const knownWorker = async () => {
  const id = fresh();
  await made("fetch", { queues: [(await pending()).queue], worker_id: id });
  return { id };
};
const schedule = async () => {
  const name = fresh();
  await made("schedules", { name, cron: "0 3 * * *", job: { queue: "q" } });
  return { name };
};
const limit = async () => {
  const name = fresh();
  await rest.call("PUT", `limits/${name}`, { queues: ["q"], breaker: true });
  return { name };
};

/** Requests that are accepted as they are. Other methods get `usual`. */
const requests: Record<string, () => Init | Promise<Init>> = {
  Ack: agent,
  Commit: agent,
  AckBatch: async () => ({ items: [await agent()] }),
  Fail: active,
  Release: active,
  Heartbeat: async () => ({ jobs: { [(await active()).jobId]: {} }, worker: { workerId: fresh() } }),
  AppendOutput: async () => ({ chunks: [{ ...(await lease()), entries: [{ kind: OutputKind.TEXT }] }] }),
  WriteSteps: async () => ({ updates: [{ ...(await lease()), start: [{ name: "step", kind: StepKind.RUN }] }] }),
  DeleteSignals: async () => ({ ...(await active()), name: "paid" }),
  SignalJob: async () => ({ ...(await active()), name: "paid" }),
  Fetch: worker,
  FetchBatch: worker,
  ImportJobs: () => ({ data: Buffer.from("{}") }),
  EnqueueBatch: () => ({ jobs: [{ queue: "q" }] }),
  RetryJob: () => inState("cancel"),
  ApproveJob: () => inState("hold"),
  RejectJob: () => inState("hold"),
  PauseSchedule: schedule,
  ResumeSchedule: schedule,
  RunSchedule: schedule,
  DeleteSchedule: schedule,
  DeclareSchedules: () => ({ name: fresh(), schedules: [{ name: fresh(), cron: "0 3 * * *", job: { queue: "q" } }] }),
  DeleteScheduleSet: async () => {
    const name = fresh();
    await rest.call("PUT", `schedule-sets/${name}`, { allow_empty: true });
    return { name };
  },
  ReplayJob: async () => {
    const { jobId } = await agent();
    await made(`ack/${jobId}`, { agent_status: "continue" });
    return { jobId, from: 1 };
  },
  RequeueJob: async () => {
    const { jobId } = await active({ max_retries: 0 });
    await made(`fail/${jobId}`, { error: "e" });
    return { jobId };
  },
  ChangeJob: async () => ({ jobId: (await pending()).jobId, priority: "high" }),
  ChangeJobPriority: async () => ({ jobId: (await pending()).jobId, priority: "high" }),
  Bulk: async () => ({ action: "hold", filter: { queue: (await pending()).queue }, expectedCount: 1, async: true }),
  SealBatch: async () => ({ batchId: (await made("batch", { callback_queue: "q" })).batch_id }),
  SetErrorGroup: async () => {
    await made(`fail/${(await active()).jobId}`, { error: "e" });
    return { id: (await rest.get("errors")).json.groups[0].id };
  },
  SetBudget: () => ({ scope: "queue", target: fresh(), dailyUsd: 1 }),
  SetThrottle: () => ({ name: fresh(), rate: 1, windowMs: 1 }),
  ForgetKeys: () => ({ olderThan: "1h" }),
  SetRetention: () => ({ name: fresh(), deadMs: 60_000n }),
  PutLimit: () => ({ name: fresh(), queues: ["q"] }),
  SetLimitKey: async () => ({ ...(await limit()), concurrency: 1 }),
  PauseQueues: async () => ({ pattern: "unused.*" }),
  ResumeQueues: async () => ({ pattern: "unused.*" }),
  ClearQueues: async () => ({ pattern: "unused.*", confirm: "unused.*" }),
  DestroyQueues: async () => ({ pattern: "unused.*", confirm: "unused.*" }),
  PauseLimitKey: limit,
  ResumeLimitKey: limit,
  ProbeLimitKey: limit,
  ResetLimitKey: limit,
  SetGroupWeight: () => ({ name: fresh(), group: "g", weight: 2 }),
  SetRole: role,
  AssignRole: async () => {
    const one = role();
    await made("auth/roles", one);
    return { role: one.name, keyHash: (await made("auth/keys", { name: fresh(), role: "worker" })).key_hash };
  },
  SetNamespaceRateLimit: () => ({ name: "default", readRps: 1e6, readBurst: 1e6, writeRps: 1e6, writeBurst: 1e6 }),
  QuietWorker: knownWorker,
  StopWorker: knownWorker,
  ResumeWorker: knownWorker,
  SetCallbackSecret: () => ({ secret: "s" }),
  TestWebhook: () => made("webhooks", { url: "http://127.0.0.1:9/", id: "hook" }).then(() => ({ id: "hook" })),
  PutSchedule: () => ({ name: fresh(), cron: "0 3 * * *", job: { queue: "q" } }),
};

/** They only name what exists, or need other nodes or a provider. Their requests here need not be accepted. */
const keepNoText =
  /^(Delete\w+|UnassignRole|IssueSqsCredentials|CancelBulkTask|RedeliverWebhook|\w*SignIn|JoinCluster|(Remove|Drain|Undrain)Node|TransferLeadership)$/;

async function usual(input: DescMessage): Promise<Init> {
  const named = input.fields.some(({ name }) => name === "job_id" || name === "queue") ? await pending() : {};
  const all: Init = { ...named, name: fresh(), workerId: "w", url: "http://127.0.0.1:9/" };
  return Object.fromEntries(input.fields.map(({ localName }) => [localName, all[localName]]));
}

/** What a nested message needs to be valid. */
const parts: Record<string, Init> = {
  EnqueueRequest: { queue: "q" },
  Chain: { steps: [{ queue: "q" }, { queue: "q" }], raw: true },
  ChainStep: { queue: "q" },
  Flow: { group: "g" },
  LimitUse: { name: "shared" },
};

function* textsOf(message: DescMessage, path: DescField[] = []): Generator<DescField[]> {
  for (const field of message.fields) {
    if (field.message === undefined) {
      if (field.scalar === ScalarType.STRING || field.scalar === ScalarType.BYTES) yield [...path, field];
    } else if (path.length < 3) yield* textsOf(field.message, [...path, field]);
  }
}

function withText(init: Init, [field, ...inner]: DescField[], text: string): Init {
  const known = init[field.localName] as Init | undefined;
  const json = field.name.endsWith("_json") ? `{"a":"${text}"}` : text;
  const value = (part: unknown): unknown => {
    if (inner.length > 0) return withText((part ?? parts[field.message!.name] ?? {}) as Init, inner, text);
    return field.scalar === ScalarType.BYTES ? Buffer.from(text) : json;
  };
  const [key, first] = Object.entries(known ?? {})[0] ?? ["key"];
  if (field.fieldKind === "map") return { ...init, [field.localName]: { [key]: value(first) } };
  return { ...init, [field.localName]: field.fieldKind === "list" ? [value(first)] : value(known) };
}

async function call(method: DescMethod, init: Init): Promise<{ status: number; text: string }> {
  const body = toBinary(method.input, create(method.input, init));
  return await rest.post(methodPath(method), body, { "content-type": "application/proto" });
}

/** The state with the finished jobs, and the registry of workers. */
async function kept(): Promise<string> {
  return (await rest.get("admin/backup?format=archive")).text + (await rest.get("workers")).text;
}

const methods = accesses
  .filter(({ method, action }) => method.methodKind === "unary" && action !== "read")
  .filter(({ method }) => method.parent.typeName.startsWith("corvo.") && !textsOf(method.input).next().done)
  .map(({ method }) => [method.name, method] as const);

it("finds a value that is kept", async () => {
  await rest.add("q", { payload: "a mark" });
  expect(await kept()).toContain("a mark");
});

it.each(methods)("%s keeps no long value", async (name, method) => {
  const request = async (): Promise<Init> => await (requests[name]?.() ?? usual(method.input));
  const plain = await call(method, await request());
  if (!keepNoText.test(name)) expect(plain.status, plain.text).toBe(200);
  const found: string[] = [];
  let init = await request();
  for (const path of textsOf(method.input)) {
    // The second form looks like a name with a namespace. It is only needed if the first one is rejected.
    const mayBeName = path.length === 1 || namesOf(path.at(-1)!, restExtensions) === Names.queue;
    for (const colons of scaled(mayBeName, true) ? ["", "::"] : [""]) {
      const mark = `mark-${serial++}-`;
      const { status } = await call(method, withText(init, path, filler + colons + mark));
      expect(status).not.toBe(500);
      if (status !== 200) continue;
      if ((await kept()).includes(mark)) found.push(path.map((field) => field.name).join(".") + colons);
      init = await request();
      break;
    }
  }
  expect(found).toEqual([]);
});

it("rejects an unknown field of a nested message", async () => {
  const { method } = accesses.find((one) => one.method.name === "Enqueue")!;
  for (const field of method.input.fields.filter(({ fieldKind }) => fieldKind === "message")) {
    const mark = `mark-${serial++}-`;
    const inner = create(field.message!, parts[field.message!.name]);
    inner.$unknown = [{ no: 999, wireType: 2, data: Buffer.from([mark.length, ...Buffer.from(mark)]) }];
    const { status } = await call(method, { queue: "q", [field.localName]: inner });
    expect(status, field.name).toBe(400);
    expect((await kept()).includes(mark), field.name).toBe(false);
  }
});
