import { create, type DescMessage, fromBinary, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { ApiKeyCommandSchema } from "@corvo/gen/corvo/internal/v1/auth_pb.js";
import { BulkChunkCommandSchema, BulkStartCommandSchema } from "@corvo/gen/corvo/internal/v1/bulk_pb.js";
import { PutDocumentCommandSchema } from "@corvo/gen/corvo/internal/v1/document_pb.js";
import { WebhookDeliveredCommandSchema } from "@corvo/gen/corvo/internal/v1/webhook_pb.js";
import { DeleteApprovalPolicyRequestSchema, SetApprovalPolicyRequestSchema } from "@corvo/gen/corvo/v1/agent_pb.js";
import { CreateBatchRequestSchema } from "@corvo/gen/corvo/v1/batch_pb.js";
import { SetBudgetRequestSchema } from "@corvo/gen/corvo/v1/budget_pb.js";
import { QuietWorkerRequestSchema } from "@corvo/gen/corvo/v1/cluster_pb.js";
import { MoveJobRequestSchema, RetryJobRequestSchema } from "@corvo/gen/corvo/v1/job_pb.js";
import {
  CreateNamespaceRequestSchema,
  CreateNamespaceResponseSchema,
  DeleteNamespaceRequestSchema,
} from "@corvo/gen/corvo/v1/namespace_pb.js";
import { PauseQueueRequestSchema, SetDepthLimitRequestSchema } from "@corvo/gen/corvo/v1/queue_pb.js";
import { DeleteScheduleRequestSchema, PutScheduleRequestSchema } from "@corvo/gen/corvo/v1/schedule_pb.js";
import { StepKind, WriteStepsRequestSchema } from "@corvo/gen/corvo/v1/step_pb.js";
import { DeleteWebhookRequestSchema, SetWebhookRequestSchema } from "@corvo/gen/corvo/v1/webhook_pb.js";
import {
  AckRequestSchema,
  EnqueueBatchRequestSchema,
  EnqueueRequestSchema,
  EnqueueResponseSchema,
  FetchRequestSchema,
  LifecycleStreamRequestSchema,
  LifecycleStreamResponseSchema,
} from "@corvo/gen/corvo/v1/worker_pb.js";
import { commandFlags, formatJobId, limits, Verb } from "@corvo/protocol";
import { describe, expect, test } from "vitest";
import { forEachSeed } from "../../../tools/seeded.js";
import { JobState, SplitImpossible } from "../src/index.js";
import { Dice } from "./dice.js";
import { Commands } from "./fuzz.js";
import { Bench, type CommandGiven, jobData } from "./kit.js";
import { Transcript } from "./transcript.js";

type Caller = Omit<CommandGiven, "verb" | "body">;
const confinedAdmin: Caller = { namespace: "", flags: commandFlags.confinedAdmin };
const acme: Caller = { namespace: "acme" };

function command<T extends DescMessage>(verb: Verb, schema: T, init: MessageInitShape<T>, caller: Caller = {}) {
  return { verb, body: toBinary(schema, create(schema, init)), ...caller };
}

/** Applies a command that must succeed, and returns its response. */
function run(bench: Bench, given: CommandGiven): Uint8Array {
  const { bytes, refusal } = bench.apply(given);
  expect(refusal).toBeUndefined();
  return bytes!;
}

/** Returns why a command is refused, after checking that a dry run says the same and that nothing has changed. */
function refusalOf(bench: Bench, given: CommandGiven) {
  const untouched = Object.assign(new Bench({}, bench.nowMs), { engine: bench.replayed(), index: bench.index });
  untouched.applyAll([]);
  const { verb, body, flags = 0, namespace = "" } = bench.looked(given);
  const dry = bench.engine.dryRun({ verb, body: body!, flags, namespace, requestHash: undefined }, bench.nowMs);
  const { refusal } = bench.apply(given);
  expect(dry).toEqual(refusal);
  expect(bench.engine.contentDigest()).toBe(untouched.engine.contentDigest());
  return refusal;
}

const shardsOf = (shards: number) =>
  Array.from({ length: shards }, (_, shard) => Object.assign(new Bench({ shard, shards }), { keepLog: true }));
const placed = (bench: Bench) => Object.fromEntries(bench.engine.namespaceShards());
const place = (namespace: string) => ({ verb: Verb.PLACE_NAMESPACE, namespace });
const enqueue = (job: MessageInitShape<typeof EnqueueRequestSchema>, caller?: Caller) =>
  command(Verb.ENQUEUE, EnqueueRequestSchema, { queue: "q", ...job }, caller);
const add = (bench: Bench, ...args: Parameters<typeof enqueue>) =>
  fromBinary(EnqueueResponseSchema, run(bench, enqueue(...args))).jobId;
const webhook = (init: MessageInitShape<typeof SetWebhookRequestSchema>, caller?: Caller) =>
  command(
    Verb.SET_WEBHOOK,
    SetWebhookRequestSchema,
    { url: "https://a.example/", enabled: true, allNamespaces: caller === confinedAdmin, ...init },
    caller,
  );
const policy = (init: MessageInitShape<typeof SetApprovalPolicyRequestSchema>, caller?: Caller) =>
  command(
    Verb.SET_POLICY,
    SetApprovalPolicyRequestSchema,
    { allNamespaces: caller === confinedAdmin, ...init },
    caller,
  );
const budget = (init: MessageInitShape<typeof SetBudgetRequestSchema>, caller?: Caller) =>
  command(Verb.SET_BUDGET, SetBudgetRequestSchema, { dailyUsd: 5, ...init }, caller);
const copySettings = (from: Bench, to: Bench) =>
  run(to, { verb: Verb.SERVER_SETTINGS, body: from.engine.serverSettings() });

/** Adds a job to the queue `q`, leases it and acknowledges it. */
function work(bench: Bench, caller: Caller, job: Parameters<typeof enqueue>[0] = {}, ack = {}): string {
  const jobId = add(bench, job, caller);
  run(bench, command(Verb.FETCH, FetchRequestSchema, { queues: ["q"], workerId: "w" }, caller));
  run(bench, command(Verb.ACK, AckRequestSchema, { jobId, ...ack }, caller));
  return jobId;
}

describe("placement", () => {
  const createNamespace = (name: string, shard?: number) =>
    command(Verb.CREATE_NAMESPACE, CreateNamespaceRequestSchema, { name, shard });

  test("a namespace gets the shard with the fewest namespaces, and keeps it", async () => {
    const [first] = shardsOf(3);
    expect(first.engine.shardOfNamespace("a")).toBeUndefined();
    for (const name of ["a", "a"]) run(first, place(name));
    run(first, command(Verb.SET_API_KEY, ApiKeyCommandSchema, { keyHash: "0".repeat(64), namespace: "b" }));
    const created = [createNamespace("c"), createNamespace("d", 0)].map((given) => run(first, given));
    expect(created.map((bytes) => fromBinary(CreateNamespaceResponseSchema, bytes).shard)).toEqual([0, 0]);
    run(first, command(Verb.DELETE_NAMESPACE, DeleteNamespaceRequestSchema, { name: "b" }));
    first.engine = await first.restored();
    for (const name of ["e", "f", "g"]) run(first, place(name));
    expect(placed(first)).toEqual({ default: 0, a: 1, b: 2, c: 0, d: 0, e: 1, f: 2, g: 1 });
  });

  test("asking for another shard is refused", () => {
    const [first] = shardsOf(3);
    run(first, place("a"));
    expect(refusalOf(first, createNamespace("a", 2))).toMatchObject({
      field: "shard",
      message: expect.stringContaining("is already in shard 1"),
    });
    expect(refusalOf(first, createNamespace("b", 3))?.reason).toBe("INVALID_VALUE");
    run(first, createNamespace("a", 1));
  });

  test("jobs and webhook events of different shards have different IDs", () => {
    const ids = shardsOf(2).flatMap((bench) => {
      run(bench, webhook({ events: ["enqueued"] }, acme));
      const jobId = add(bench, {}, acme);
      const [{ serial, id }] = bench.engine.webhooks();
      return [jobId, id, bench.engine.webhookDeliveries(serial, false, 1)[0].eventId];
    });
    expect(new Set(ids).size).toBe(6);
  });

  test("default gets only its share of the memory once another shard has a namespace", () => {
    const [first] = shardsOf(2);
    add(first, { payloadJson: JSON.stringify("x".repeat(1000)) }, confinedAdmin);
    expect(first.engine.memoryRefusal("", 500)).toBeUndefined();
    run(first, place("acme"));
    expect(first.engine.memoryRefusal("", 500)?.message).toContain("its share of the memory");
  });
});

describe("a confined admin", () => {
  const queue = "acme::mail";
  const move = command(Verb.MOVE, MoveJobRequestSchema, { jobId: formatJobId(1_000_000, 2), queue });
  const schedule = (name: string, queue: string) =>
    command(Verb.PUT_SCHEDULE, PutScheduleRequestSchema, { name, cron: "@every 1m", job: { queue } });

  test.each<[string, CommandGiven]>([
    ["a job", enqueue({ queue })],
    ["a chain", enqueue({ chain: { steps: [{ queue: "q" }, { queue }] } })],
    ["a callback", command(Verb.CREATE_BATCH, CreateBatchRequestSchema, { callbackQueue: queue })],
    ["a move", move],
    ["a bulk task", command(Verb.BULK_START, BulkStartCommandSchema, { action: "move", queue })],
    [
      "a bulk move",
      command(Verb.BULK_CHUNK, BulkChunkCommandSchema, { verb: Verb.MOVE, items: [{ body: move.body }] }),
    ],
    ["the name of a schedule", schedule("acme::nightly", "q")],
    ["the job of a schedule", schedule("nightly", queue)],
    ["deleting a schedule", command(Verb.DELETE_SCHEDULE, DeleteScheduleRequestSchema, { name: "acme::nightly" })],
    ["a queue setting", command(Verb.PAUSE_QUEUE, PauseQueueRequestSchema, { name: queue })],
    ["a queue budget", budget({ scope: "queue", target: queue })],
    ["the namespace of a budget", budget({ scope: "global", namespace: "acme" })],
  ])("cannot name another namespace in %s", (_, given) => {
    const [first] = shardsOf(2);
    add(first, {}, confinedAdmin);
    expect(refusalOf(first, { ...given, ...confinedAdmin })).toMatchObject({
      reason: "UNSUPPORTED",
      message: expect.stringContaining('select "acme" with --namespace or the X-Corvo-Namespace header'),
    });
  });

  test("can set a global or tag budget only for default", () => {
    const [first] = shardsOf(2);
    for (const init of [{ scope: "global" }, { scope: "tag", target: "team:a" }]) {
      expect(refusalOf(first, budget({ ...init, allNamespaces: true }, confinedAdmin))?.reason).toBe("UNSUPPORTED");
      run(first, budget(init, confinedAdmin));
    }
    expect(first.engine.budgets(0).map(({ namespace }) => namespace)).toEqual(["default", "default"]);
  });

  test("can link only to jobs and batches of default, whether they are live or finished", () => {
    const [first, second] = shardsOf(2);
    const own = [work(first, confinedAdmin), add(first, {}, confinedAdmin)];
    const foreign = [first, second].flatMap((bench) => [work(bench, acme), add(bench, {}, acme)]);
    const links = (id: string) => [{ dependsOn: [id] }, { parentId: id }];
    for (const link of [...own.flatMap(links), { parentId: "a label" }]) add(first, link, confinedAdmin);
    for (const link of [...foreign.flatMap(links), { batchId: "batch_1" }]) {
      const explanation = expect.stringContaining("Only a server with a single shard can link jobs");
      expect(refusalOf(first, enqueue(link, confinedAdmin))?.message).toEqual(explanation);
    }
    const frame = (parentId: string) =>
      command(Verb.LIFECYCLE, LifecycleStreamRequestSchema, { enqueues: [{ queue: "q", parentId }] }, confinedAdmin);
    const errors = [own[0], foreign[0]].map(
      (id) => fromBinary(LifecycleStreamResponseSchema, run(first, frame(id))).error,
    );
    expect(errors).toEqual(["", expect.stringContaining("not found in the namespace")]);
  });

  test("owns the server-wide webhooks and policies, and does not see those of other namespaces", () => {
    const [first] = shardsOf(2);
    for (const caller of [confinedAdmin, { namespace: "" }, acme]) {
      run(first, webhook({ queues: caller === confinedAdmin ? [queue] : [] }, caller));
      run(first, policy({ name: "p" }, caller));
    }
    const reads = first.engine.reads({ flags: commandFlags.confinedAdmin, namespace: "" });
    expect(reads.webhooks()).toMatchObject([{ namespace: "", queues: [queue] }, { namespace: "default" }]);
    expect(reads.policies()).toMatchObject([{ namespace: "default" }, { namespace: "" }]);
  });
});

describe("server settings", () => {
  test("a copy follows its original, keeps its own deliveries, and leaves a namespace's webhooks alone", async () => {
    const [first, second] = shardsOf(2);
    run(second, webhook({ events: ["completed"] }, acme));
    run(first, webhook({ id: "all", events: ["enqueued"] }, confinedAdmin));
    run(first, policy({ name: "p" }, confinedAdmin));
    copySettings(first, second);
    expect(second.engine.policies()).toEqual(first.engine.policies());
    add(second, {}, acme);
    const outcomes = [{ delivery: BigInt(second.engine.lastDeliverySerial), attempts: 1, error: "timeout" }];
    run(second, command(Verb.WEBHOOK_DELIVERED, WebhookDeliveredCommandSchema, { outcomes }));

    run(first, webhook({ id: "all", url: "https://b.example/" }, confinedAdmin));
    const [{ id }] = first.engine.policies();
    run(first, command(Verb.DELETE_POLICY, DeleteApprovalPolicyRequestSchema, { id }, confinedAdmin));
    copySettings(first, second);
    const copy = { id: "all", url: "https://b.example/", pending: 1, lastError: "timeout" };
    expect(second.engine.webhooks()).toMatchObject([{ namespace: "acme" }, copy]);
    expect(second.engine.policies()).toEqual([]);

    const stale = first.engine.serverSettings();
    run(first, command(Verb.DELETE_WEBHOOK, DeleteWebhookRequestSchema, { id: "all" }, confinedAdmin));
    run(first, webhook({}, { namespace: "" }));
    copySettings(first, second);
    run(second, { verb: Verb.SERVER_SETTINGS, body: stale });
    expect(second.engine.webhooks()).toMatchObject([{ namespace: "acme" }]);
    for (const bench of [first, second]) expect((await bench.restored()).serverSettingsVersion).toBe(5);
    second.engine.checkInvariants();
  });

  test("the newest policy holds a job, even if the copy of an older one arrives later", () => {
    const [first, second] = shardsOf(2);
    const holdReason = () => second.shown(work(second, acme, { agent: {} }, { agentStatus: "continue" }))?.holdReason;
    run(first, policy({ name: "older", minIteration: 1 }, confinedAdmin));
    second.nowMs += 1;
    run(second, policy({ name: "own", minIteration: 1 }, acme));
    copySettings(first, second);
    expect(holdReason()).toContain("own");
    first.nowMs += 2;
    run(first, policy({ name: "newer", minIteration: 1 }, confinedAdmin));
    copySettings(first, second);
    expect(holdReason()).toContain("newer");
  });

  test("they cannot outgrow one command", () => {
    const [first] = shardsOf(2);
    const large = { name: "p", tagsJson: JSON.stringify({ tag: "x".repeat(limits.serverSettingsBytesMax / 2) }) };
    run(first, policy(large, confinedAdmin));
    expect(first.apply(policy(large, confinedAdmin)).refusal?.reason).toBe("QUOTA_EXCEEDED");
    run(first, policy(large, acme));
  });
});

describe("shards that are restored from different moments", () => {
  const reconcile = (all: Bench[]) => all[0].engine.reconcile(all.map(({ engine }) => engine.holdings));

  test("shard 0 records the namespaces that other shards store", () => {
    const all = shardsOf(3);
    for (const name of ["unused", "uncommitted", "known"]) run(all[0], place(name));
    add(all[0], {}, { namespace: "known" });
    for (const namespace of ["missed", "uncommitted"]) add(all[1], {}, { namespace });
    reconcile(all);
    expect(placed(all[0])).toEqual({ default: 0, unused: 1, uncommitted: 1, known: 0, missed: 1 });
  });

  test("a copy of the server settings that is newer than the original is replaced", async () => {
    const all = shardsOf(2);
    const [first, second] = all;
    run(first, webhook({ id: "kept" }, confinedAdmin));
    const earlier = await first.restored();
    for (const id of ["lost", "also-lost"]) run(first, webhook({ id }, confinedAdmin));
    copySettings(first, second);
    first.engine = earlier;
    reconcile(all);
    expect(first.engine.serverSettingsVersion).toBeGreaterThan(second.engine.serverSettingsVersion);
    copySettings(first, second);
    expect(second.engine.webhooks().map(({ id }) => id)).toEqual(["kept"]);
  });
});

describe("splitting one shard into several", () => {
  const validRecords = ({ archive, engine }: Bench) =>
    [...archive.records.values()].filter(({ bytes, place }) => engine.ownsArchived(bytes, place));

  async function split(whole: Bench, shards: number) {
    const plan = whole.engine.planSplit(shards);
    const parts: Bench[] = [];
    for (let shard = 0; shard < shards; shard++) {
      const part = new Bench({ ...whole.options, shard, shards }, whole.nowMs);
      Object.assign(part, { engine: whole.engine, index: whole.index });
      part.engine = await part.restored();
      const finished = part.engine.keepOwnPart(plan);
      for (const { bytes, place } of validRecords(whole)) finished.add(bytes, place);
      finished.finish();
      part.engine.checkInvariants();
      part.engine = await part.restored();
      parts.push(part);
    }
    return { parts, warnings: plan.warnings };
  }

  /** What a namespace can read. Every value is a list. */
  function contentOf(bench: Bench, namespace: string) {
    const reads = bench.engine.reads({ flags: 0, namespace });
    const page = { after: "", max: 10_000 };
    const finished = validRecords(bench).flatMap(({ bytes, place }) => reads.readArchived(bytes, place) ?? []);
    return {
      jobs: [...reads.liveFrom(0, 10_000).jobs, ...finished]
        .sort((a, b) => a.seq - b.seq)
        .map((job) => ({ ...jobData(job), request: job.request.encoded })),
      queues: reads.queues(),
      counts: reads.counts("", 0, bench.nowMs),
      batches: reads.batches(page, "").found,
      chains: reads.allChains(),
      schedules: Object.values(reads.schedules(0, 100)).filter(Array.isArray).flat(),
      workers: reads.workers(),
      webhooks: reads.webhooks().filter((one) => one.namespace === namespace),
      policies: reads.policies().filter((one) => one.namespace === namespace),
      budgets: reads.budgets(bench.nowMs),
      documents: reads.allDocuments("").filter((one) => bench.engine.namespaceName(one.namespace) === namespace),
      memory: [reads.memoryOf(namespace)].filter(Boolean),
    };
  }

  function expectDivided(whole: Bench, parts: Bench[]): void {
    for (const [namespace, home] of parts[0].engine.namespaceShards())
      for (const [shard, part] of parts.entries()) {
        const content = contentOf(part, namespace);
        if (shard === home) expect(content).toEqual(contentOf(whole, namespace));
        else expect(Object.values(content).flat()).toEqual([]);
      }
    const total = (benches: Bench[]) =>
      benches
        .flatMap(({ engine }) => engine.counts("", 0, whole.nowMs))
        .reduce((sum, { enqueued }) => sum + enqueued, 0);
    expect(total(parts)).toBe(total([whole]));
  }

  test("each namespace of a random state is in exactly one shard, and retries have the same effect there", () =>
    forEachSeed([1], 0.1, async (seed) => {
      const dice = new Dice(seed);
      const commands = new Commands(dice);
      const whole = new Bench({ archiveSegmentBytesMax: 20_000, sharedLedgersFrom: 8 });
      const namespaces = ["default", "acme", "beta"];
      for (const namespace of namespaces)
        for (let step = 0; step < 500; step++) {
          whole.nowMs += dice.chance(70) ? 0 : dice.below(1500);
          whole.apply({ ...commands.any(), namespace: dice.chance(90) ? namespace : dice.one(namespaces) });
          commands.learn(whole.engine, whole.nowMs);
        }
      const { parts } = await split(whole, 2);
      expectDivided(whole, parts);
      for (const [namespace, shard] of parts[0].engine.namespaceShards()) {
        const benches = [whole, parts[shard]];
        for (const { id: jobId } of contentOf(whole, namespace).jobs) {
          const retry = command(Verb.RETRY, RetryJobRequestSchema, { jobId }, { namespace });
          const [expected, actual] = benches.map((bench) => bench.apply(retry).refusal);
          expect(actual).toEqual(expected);
        }
        const [expected, actual] = benches.map((bench) => contentOf(bench, namespace));
        expect([actual.queues, actual.batches, actual.chains]).toEqual([
          expected.queues,
          expected.batches,
          expected.chains,
        ]);
        parts[shard].engine.checkInvariants();
      }
    }));

  test("a namespace takes its settings, keys, usage and deliveries along", async () => {
    const whole = new Bench();
    run(whole, webhook({ id: "all", events: ["completed"], allNamespaces: true }));
    run(whole, command(Verb.SET_API_KEY, ApiKeyCommandSchema, { keyHash: "0".repeat(64), namespace: "acme" }));
    const remembered = enqueue(
      { queue: "other", requestId: "r", idempotencyKey: "k" },
      { ...acme, hash: new Uint8Array(16) },
    );
    const response = run(whole, remembered);
    for (const given of [
      webhook({}),
      policy({ name: "p" }),
      budget({ scope: "tag", target: "team:a" }),
      command(Verb.PUT_DOCUMENT, PutDocumentCommandSchema, { name: "d", text: "{}" }),
      command(Verb.QUIET_WORKER, QuietWorkerRequestSchema, { id: "quiet" }),
      command(Verb.SET_DEPTH_LIMIT, SetDepthLimitRequestSchema, { name: "other", max: 1 }),
    ])
      run(whole, { ...given, ...acme });
    work(whole, { namespace: "" });
    const jobId = work(whole, acme, { callbackUrl: "https://c.example/" }, { usage: { costUsd: 2 } });

    const { parts, warnings } = await split(whole, 2);
    expect(warnings).toEqual([]);
    expectDivided(whole, parts);
    const facts = ({ engine }: Bench) => ({
      keys: engine.apiKeys().length,
      pendingOfServer: engine.webhooks().find(({ id }) => id === "all")?.pending,
      spent: engine.spentTodayUsd(),
      order: engine.workerOrder("acme", "quiet"),
      remembers: engine.remembers(Verb.ENQUEUE, "acme", remembered.body),
      hasKey: engine.reads({ flags: 0, namespace: "acme" }).jobIdOfKey({ idempotencyKey: "k" }) !== "",
    });
    expect(parts.map(facts)).toEqual([
      { keys: 1, pendingOfServer: 1, spent: 0, order: "", remembers: false, hasKey: false },
      { keys: 0, pendingOfServer: 1, spent: 2, order: "quiet", remembers: true, hasKey: true },
    ]);
    const [first, second] = parts;
    expect(run(second, remembered)).toEqual(response);
    expect(second.apply(enqueue({ queue: "other" }, acme)).refusal?.reason).toBe("QUEUE_FULL");
    const callbacks = second.engine.webhooks().find(({ id }) => id === "corvo-callbacks-acme")!;
    const [{ place }] = second.engine.webhookDeliveries(callbacks.serial, false, 1);
    expect(second.engine.readEnded(second.archive.placed.get(`${place?.segment}:${place?.offset}`)!)?.id).toBe(jobId);
    run(first, policy({ name: "later" }, confinedAdmin));
    copySettings(first, second);
    expect(facts(second).pendingOfServer).toBe(1);
    expect(new Set([jobId, add(first, {}, confinedAdmin), add(second, {}, acme)]).size).toBe(3);
  });

  test("namespaces that an admin has linked stay together", async () => {
    const whole = new Bench();
    const batch = { jobs: [{ queue: "a::q" }], batch: { callbackQueue: "b::q" } };
    run(whole, command(Verb.ENQUEUE_BATCH, EnqueueBatchRequestSchema, batch));
    const jobId = add(whole, { uniqueKey: "k" });
    run(whole, command(Verb.MOVE, MoveJobRequestSchema, { jobId, queue: "c::q" }));
    add(whole, { queue: "d::q" });
    const { parts, warnings } = await split(whole, 3);
    expect(placed(parts[0])).toEqual({ default: 0, c: 0, a: 1, b: 1, d: 2 });
    expect(warnings).toEqual([
      expect.stringContaining("c, default all stay"),
      expect.stringContaining("a, b all stay"),
    ]);
    expectDivided(whole, parts);
  });

  test("server-wide budgets go to a namespace, and release the jobs of the others", async () => {
    const whole = new Bench();
    run(whole, budget({ scope: "global", dailyUsd: 1, allNamespaces: true }));
    run(whole, budget({ scope: "queue", target: "unused::q" }));
    work(whole, acme, {}, { usage: { costUsd: 2 } });
    const held = add(whole, {}, acme);
    run(whole, command(Verb.FETCH, FetchRequestSchema, { queues: ["q"], workerId: "w" }, acme));
    expect(whole.job(held)?.state).toBe(JobState.held);
    run(whole, command(Verb.BULK_START, BulkStartCommandSchema, { action: "cancel", blocks: [new Uint8Array(1)] }));
    const { parts, warnings } = await split(whole, 3);
    expect(warnings).toEqual([
      expect.stringContaining("global budget now belongs to the namespace default"),
      expect.stringContaining('"unused::q" now belongs to the namespace unused'),
      expect.stringContaining("covers all namespaces and is cancelled"),
    ]);
    expect(parts.map(({ engine }) => engine.budgets(0))).toMatchObject([
      [{ namespace: "default", dailyUsd: 1, spentUsd: 0 }],
      [],
      [{ namespace: "unused", dailyUsd: 5 }],
    ]);
    run(parts[1], { verb: Verb.TICK });
    expect(parts[1].job(held)?.state).toBe(JobState.pending);
  });

  test("a budget keeps only the reservations of the jobs that it still covers", async () => {
    const whole = new Bench();
    run(whole, budget({ scope: "global", dailyUsd: 20, allNamespaces: true }));
    for (const [caller, reserveUsd] of [
      [undefined, 1],
      [acme, 2],
    ] as const) {
      const jobId = add(whole, {}, caller);
      run(whole, command(Verb.FETCH, FetchRequestSchema, { queues: ["q"], workerId: "w" }, caller));
      const updates = [
        { jobId, fence: BigInt(whole.job(jobId)!.fence), start: [{ name: "llm", kind: StepKind.RUN, reserveUsd }] },
      ];
      run(whole, command(Verb.WRITE_STEPS, WriteStepsRequestSchema, { updates }, caller));
    }
    expect(whole.engine.budgets(0)).toMatchObject([{ reservedUsd: 3 }]);
    const { parts } = await split(whole, 2);
    expect(parts.map(({ engine }) => engine.budgets(0))).toMatchObject([[{ reservedUsd: 1, spentUsd: 0 }], []]);
    for (const { engine } of parts) engine.checkInvariants();
  });

  test("a workflow takes its dormant calls along, and purged totals stay unknown", async () => {
    const transcript = new Transcript();
    const play = (lines: string) => transcript.run(lines.replaceAll("; ", "\n"));
    play("enqueue queue=old as=acme agent=9 max_cost=5; fetch queue=old as=acme; write A detach:one:acme::older");
    play("cancel A force=true; release A; cancel B; purge forget_after=5 now=10");
    play("enqueue queue=a as=acme agent=9 max_cost=5; fetch queue=a as=acme; write C call:one:acme::b");
    play("fetch queue=b as=acme; write D run:llm:1:4; cancel C force=true; release C; release D");
    play("retry C; fetch queue=a as=acme");
    const { parts } = await split(transcript.bench, 2);
    expect(parts.map(({ engine }) => engine.hasCallsToContinue)).toEqual([false, true]);
    Object.assign(transcript.bench, parts[1]);
    expect(play("continue-calls; fetch queue=b as=acme; write D reserve:more:2 suspend=1; holds D")).toContain(
      "would exceed",
    );
    expect(play("retry B; fetch queue=older as=acme; write B reserve:llm:1 suspend=1; holds B")).toContain(
      "no longer known",
    );
  });

  test("retention still takes no dead child from its workflow", async () => {
    const transcript = new Transcript();
    const play = (lines: string) => transcript.run(lines.replaceAll("; ", "\n"));
    play("enqueue queue=a; fetch queue=a; write A call:one:b; fetch queue=b; fail B final=1");
    const { parts } = await split(transcript.bench, 2);
    Object.assign(transcript.bench, parts[0]);
    expect(play("expire-finished after=999999 bytes=1; state B")).toContain("B dead");
  });

  test("a server-wide budget that would replace one of a namespace prevents the split", () => {
    const whole = new Bench();
    for (const allNamespaces of [true, false]) run(whole, budget({ scope: "global", allNamespaces }));
    expect(() => whole.engine.planSplit(2)).toThrow(SplitImpossible);
  });
});
