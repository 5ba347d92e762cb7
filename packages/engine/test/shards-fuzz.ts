import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeApiKeyCommand } from "@corvo/gen/corvo/internal/v1/auth_fast.js";
import { encodeBulkChunkCommand } from "@corvo/gen/corvo/internal/v1/bulk_fast.js";
import * as log from "@corvo/gen/corvo/internal/v1/log_fast.js";
import { encodeReplayJobRequest } from "@corvo/gen/corvo/v1/agent_fast.js";
import { encodeCreateBatchRequest, encodeSealBatchRequest } from "@corvo/gen/corvo/v1/batch_fast.js";
import { encodeSetBudgetRequest } from "@corvo/gen/corvo/v1/budget_fast.js";
import { encodeMoveJobRequest, encodeRetryJobRequest } from "@corvo/gen/corvo/v1/job_fast.js";
import { encodeDeleteNamespaceRequest } from "@corvo/gen/corvo/v1/namespace_fast.js";
import { encodePauseQueueRequest } from "@corvo/gen/corvo/v1/queue_fast.js";
import { encodePauseScheduleRequest, encodePutScheduleRequest } from "@corvo/gen/corvo/v1/schedule_fast.js";
import { encodeSetWebhookRequest } from "@corvo/gen/corvo/v1/webhook_fast.js";
import * as worker from "@corvo/gen/corvo/v1/worker_fast.js";
import { commandFlags, formatJobId, namespaceIn, parseEntityId, parseJobId, shardOfQueue, Verb } from "@corvo/protocol";
import { JobState } from "../src/index.js";
import { EntityKind } from "../src/tables/entities.js";
import type { Dice } from "./dice.js";
import { type Answer, Bench } from "./kit.js";

const queues = ["a", "b", "c", "d", "e"];
/** Queue by the name that callers of a namespace use, and by its name in the whole server. */
const fullName = (namespace: string, queue: string): string => (namespace === "" ? queue : `${namespace}::${queue}`);
const jobVerbs = [Verb.RETRY, Verb.RETRY, Verb.REQUEUE, Verb.CANCEL, Verb.HOLD, Verb.APPROVE, Verb.REJECT, Verb.DELETE];

interface Lease {
  jobId: string;
  fence: number;
  namespace: string;
}

function body<T>(encode: (w: Writer, init: T) => void, init: T): Uint8Array {
  const w = new Writer(256);
  encode(w, init);
  return w.copy();
}

/**
 * Shards that get random commands of two namespaces, each where the server would send it. Their notes arrive late. Each
 * command of a caller has a dry run first, which must leave no trace.
 */
export class RandomShards {
  readonly shards: Bench[];
  /** Verbs that were executed, and not refused. */
  readonly done = new Set<Verb>();
  /** Recent jobs and batches by namespace. */
  private readonly known = new Map(
    ["", "acme"].map((name) => [name, { jobs: [] as string[], batches: [] as string[] }]),
  );
  private readonly leased: Lease[] = [];
  private readonly fences = new Map<string, number>();
  private readonly eventsSeen: number[];
  private namespace = "";
  private hasLostEntries = false;

  constructor(
    private readonly dice: Dice,
    count: number,
  ) {
    const sizes = { archiveSegmentBytesMax: 20_000, shards: count };
    this.shards = Array.from({ length: count }, (_, shard) => new Bench({ ...sizes, shard }));
    for (const shard of this.shards) shard.keepLog = true;
    this.eventsSeen = this.shards.map(() => 0);
  }

  step(): void {
    const { dice } = this;
    const passedMs = dice.chance(70) ? 1 : dice.below(1500);
    for (const shard of this.shards) shard.nowMs += passedMs;
    this.namespace = dice.chance(70) ? "" : "acme";
    const n = dice.below(100);
    if (n < 12) this.enqueue();
    else if (n < 16) this.several();
    else if (n < 32) this.fetch();
    else if (n < 46) this.finish();
    else if (n < 68) this.changeJob();
    else if (n < 75) this.schedule();
    else if (n < 78) this.batch();
    else if (n < 81) this.setting();
    else if (n < 85) this.upkeep();
    else this.deliver(dice.below(this.shards.length));
    this.learn();
  }

  /** Each shard loses some of its last entries, as those of a last survivor can. A job may be in two of them afterwards. */
  loseEntries(): void {
    for (const [shard, { options, nowMs, log }] of this.shards.entries()) {
      const bench = new Bench(options, nowMs);
      for (const { entry } of log.slice(0, log.length - this.dice.below(60)))
        bench.engine.apply(entry, ++bench.index, 1);
      this.shards[shard] = bench;
      this.eventsSeen[shard] = bench.engine.lastEventSeq;
    }
    const marks = this.shards.map(({ engine }) => engine.shardMarks);
    for (const { engine } of this.shards) engine.agreeWithShards(marks);
    this.hasLostEntries = true;
  }

  /** Delivers all notes. Returns the dependencies that a job still waits for although they are completed. */
  lostDependencies(): string[] {
    const hasNotes = (): number => this.shards.findIndex(({ engine }) => engine.waitingNotes(1).length > 0);
    for (let source = hasNotes(); source !== -1; source = hasNotes()) this.deliver(source);
    const isCompleted = (id: string, queue: string): boolean =>
      this.shards.some((bench) => {
        const job = bench.job(id);
        return job?.state === JobState.completed && namespaceIn(job.queue) === namespaceIn(queue);
      });
    return this.shards.flatMap(({ engine }) =>
      engine
        .liveFrom(0, 10_000)
        .jobs.flatMap((job) => job.dependsOn.filter((id) => engine.stillWaits(job, id) && isCompleted(id, job.queue))),
    );
  }

  /** Call it when no notes wait. Returns the keys that are lent to jobs that are not live in another shard. */
  lostKeys(): number[] {
    const live = new Set(this.shards.flatMap(({ engine }) => engine.shardMarks.arrived));
    const lent = this.shards.flatMap(({ engine }) => engine.entities(EntityKind.lentKey));
    return lent.map(({ nums }) => nums[0]).filter((seq) => !live.has(seq));
  }

  /** Some notes of a shard arrive. Sometimes it does not hear of it, and sends them again. */
  deliver(source: number): void {
    for (const { target, first, notes } of this.shards[source].engine.waitingNotes(1 + this.dice.below(20))) {
      const { refusal } = this.asServer(target, Verb.NOTES, body(log.encodeNotesCommand, { source, first, notes }));
      if (refusal !== undefined) throw new Error(`notes are refused: ${refusal.message}`);
      const delivered = body(log.encodeNotesDeliveredCommand, { target, through: first + notes.length - 1 });
      if (this.dice.chance(90)) this.asServer(source, Verb.NOTES_DELIVERED, delivered);
    }
  }

  private enqueue(): void {
    const job = this.request();
    const shard = this.shardOfQueue(job.queue);
    const uniqueKey = this.rarely(20, () => this.dice.one(["k1", "k2"]));
    const more = { ...this.links(shard), uniqueKey, uniquePeriod: this.rarely(30, () => 5) };
    this.call(shard, Verb.ENQUEUE, body(worker.encodeEnqueueRequest, { ...job, ...more }));
  }

  /** Dependencies and a batch for a job that this shard checks. It gets a part of the batch, unless that is sealed. */
  private links(shard: number): worker.EnqueueRequestInit {
    const dependsOn = this.rarely(20, () => [this.job(), this.job()].filter((id) => id !== ""));
    const batchId = this.dice.chance(20) ? this.recent("batches") : "";
    const home = this.shardOfBatch(batchId);
    if (batchId !== "" && home !== shard) {
      const part = body(log.encodeBatchPartCommand, { batchId, shard });
      if (this.call(home, Verb.BATCH_PART, part).refusal === undefined) this.call(shard, Verb.BATCH_PART, part);
    }
    return { dependsOn, batchId };
  }

  /** Several jobs of one queue, in a batch or in a frame that also ends and fetches jobs. */
  private several(): void {
    const { dice } = this;
    const queue = dice.one(queues);
    const shard = this.shardOfQueue(queue);
    const jobs = Array.from({ length: 1 + dice.below(4) }, () => this.item(queue));
    if (dice.chance(50)) {
      // The server's callback queue gives the batch another namespace than its members have.
      const isMixed = this.namespace === "" && dice.chance(25);
      const batch = this.rarely(50, () => ({ callbackQueue: isMixed ? `acme::${queue}` : dice.one([queue, ""]) }));
      const members = batch === undefined ? jobs : jobs.filter(({ ending }) => ending === undefined);
      const request = body(worker.encodeEnqueueBatchRequest, { jobs: members, batch });
      return void this[isMixed ? "asServer" : "call"](shard, Verb.ENQUEUE_BATCH, request);
    }
    const acks = this.leased.slice(-3).map((lease) => this.ack(lease));
    const fetch = { queues: [queue], workerId: "w1", fetchCount: dice.below(3), leaseDuration: 3 };
    this.call(shard, Verb.LIFECYCLE, body(worker.encodeLifecycleStreamRequest, { ...fetch, acks, enqueues: jobs }));
  }

  /** May repeat an earlier item, or a key of one, or be added as finished. */
  private item(queue: string): worker.EnqueueRequestInit {
    const { dice } = this;
    const requestId = this.rarely(10, () => `r${dice.below(40)}`);
    if (dice.chance(15)) return { queue, requestId, ending: { state: dice.one(["completed", "dead", "cancelled"]) } };
    const alone = this.shards.length === 1;
    return {
      ...this.request(queue),
      requestId,
      uniqueKey: this.rarely(20, () => dice.one(["k1", "k2"])),
      idempotencyKey: this.rarely(alone ? 10 : 0, () => `i${dice.below(20)}`),
      callbackUrl: this.rarely(10, () => "http://callbacks.test/"),
    };
  }

  private ack(lease: Lease) {
    const { dice } = this;
    return {
      ...lease,
      usage: this.rarely(40, () => ({ costUsd: dice.below(4), model: "m" })),
      agentStatus: this.rarely(20, () => dice.one(["continue", "hold", "done"])),
    };
  }

  private request(queue = this.dice.one(queues)): worker.EnqueueRequestInit & { queue: string } {
    const { dice } = this;
    const next = () => ({ queue: dice.one(queues) });
    return {
      queue,
      maxRetries: 1 + dice.below(2),
      retryBaseDelayMs: 500,
      delayMs: this.rarely(10, () => dice.below(5000)),
      expireAfterMs: this.rarely(10, () => dice.below(20_000)),
      tagsJson: this.rarely(30, () => '{"team":"x"}'),
      checkpointJson: this.rarely(50, () => "1"),
      parentId: this.rarely(8, () => this.job()),
      agent: this.rarely(20, () => ({ maxIterations: 4, iterationTimeout: "5s" })),
      chain: this.rarely(12, () => ({ steps: [{ queue }, next(), next()], onFailure: next(), onExit: next() })),
    };
  }

  /** Throws if a job gets a fence that is not above its earlier ones: their workers could still acknowledge it. */
  private fetch(): void {
    const queue = this.dice.one(queues);
    const request = { queues: [queue], workerId: this.dice.one(["w1", "w2"]), leaseDuration: 10 };
    const { bytes } = this.call(this.shardOfQueue(queue), Verb.FETCH, body(worker.encodeFetchRequest, request));
    const r = bytes && new worker.FetchResponseReader().read(bytes, 0, bytes.length);
    if (!r?.found) return;
    const jobId = Buffer.from(r.buf.subarray(r.jobIdStart, r.jobIdEnd)).toString();
    if (!this.hasLostEntries && r.fence <= (this.fences.get(jobId) ?? 0))
      throw new Error(`${jobId} gets the old fence ${r.fence}`);
    this.fences.set(jobId, r.fence);
    this.leased.push({ jobId, fence: r.fence, namespace: this.namespace });
  }

  private finish(): void {
    const { dice } = this;
    const lease = this.leased.splice(-1 - dice.below(3), 1)[0];
    if (lease === undefined) return;
    this.namespace = lease.namespace;
    const shard = this.shardOfJob(lease.jobId);
    const ack = this.ack(lease);
    const n = dice.below(10);
    if (n < 5) this.call(shard, Verb.ACK, body(worker.encodeAckRequest, ack));
    else if (n < 7) this.call(shard, Verb.FAIL, body(worker.encodeFailRequest, { ...lease, error: "e" }));
    else if (n < 8) this.call(shard, Verb.RELEASE, body(worker.encodeReleaseRequest, lease));
    else {
      const linked = { ...this.request(), ...this.links(shard), idempotencyKey: this.rarely(20, () => "step") };
      const keyed = {
        ...this.request(),
        uniqueKey: this.rarely(30, () => "k1"),
        requestId: this.rarely(10, () => "r"),
        idempotencyKey: this.rarely(20, () => `i${dice.below(20)}`),
      };
      const step = { ...ack, keep: dice.chance(20), jobs: [keyed, linked] };
      this.call(shard, Verb.STEP, body(worker.encodeStepRequest, step));
    }
  }

  private changeJob(): void {
    const { dice } = this;
    const jobId = this.rarely(10, () => this.leased.at(-1)?.jobId) ?? this.job();
    const shard = this.shardOfJob(jobId);
    const n = dice.below(20);
    if (n === 0) return void this.call(shard, Verb.REPLAY, body(encodeReplayJobRequest, { jobId, from: 1 }));
    if (n === 1) {
      const queue = fullName(dice.one(["", "acme"]), dice.one(queues));
      return void this.asServer(shard, Verb.MOVE, body(encodeMoveJobRequest, { jobId, queue }));
    }
    const verb = n < 10 ? Verb.MOVE : dice.one(jobVerbs);
    const request =
      verb === Verb.MOVE
        ? body(encodeMoveJobRequest, { jobId, queue: dice.one(queues) })
        : body(encodeRetryJobRequest, { jobId });
    if (dice.chance(80)) return void this.call(shard, verb, request);
    const looked = this.shards[shard].looked({ verb, body: request });
    const items = [{ flags: (looked.flags ?? 0) & commandFlags.finishedJob, body: looked.body }];
    this.call(shard, Verb.BULK_CHUNK, body(encodeBulkChunkCommand, { verb, items }));
  }

  private schedule(): void {
    const { dice } = this;
    const name = dice.one(["s1", "s2", "s3"]);
    const caller = { flags: 0, namespace: this.namespace };
    const found = this.shards.findIndex(({ engine }) => engine.reads(caller).schedule(name) !== undefined);
    if (found === -1 || dice.chance(55)) {
      const job = { ...this.request(), delayMs: 0, idempotencyKey: this.rarely(25, () => `i${dice.below(20)}`) };
      const put = body(encodePutScheduleRequest, { name, cron: "@every 20s", job, overlap: dice.below(5) });
      return void this.call(found === -1 ? this.shardOfQueue(job.queue) : found, Verb.PUT_SCHEDULE, put);
    }
    const verb = dice.one([Verb.RUN_SCHEDULE, Verb.PAUSE_SCHEDULE, Verb.RESUME_SCHEDULE, Verb.DELETE_SCHEDULE]);
    this.call(found, verb, body(encodePauseScheduleRequest, { name }));
  }

  private batch(): void {
    const batchId = this.recent("batches");
    if (batchId !== "" && this.dice.chance(50))
      return void this.call(this.shardOfBatch(batchId), Verb.SEAL_BATCH, body(encodeSealBatchRequest, { batchId }));
    const callbackQueue = this.dice.one(queues);
    const create = body(encodeCreateBatchRequest, { callbackQueue });
    const { bytes } = this.call(this.shardOfQueue(callbackQueue), Verb.CREATE_BATCH, create);
    const id = /batch_[0-9a-zA-Z]{26}/.exec(Buffer.from(bytes ?? []).toString("latin1"))?.[0];
    if (id !== undefined) this.known.get(this.namespace)!.batches.push(id);
  }

  private setting(): void {
    const { dice, namespace } = this;
    const n = dice.below(10);
    if (n < 6) {
      const scope = dice.one(["queue", "tag", "global"]);
      const target = scope === "tag" ? "team:x" : dice.one(queues);
      const usd = dice.chance(50) ? { dailyUsd: dice.below(200) } : { perJobUsd: 2 };
      const limits = { ...usd, onExceed: dice.one(["hold", "reject", "alert_only"]) };
      const shard = scope === "queue" ? this.shardOfQueue(target) : 0;
      if (dice.chance(40))
        this.call(shard, Verb.SET_BUDGET, body(encodeSetBudgetRequest, { scope, target, ...limits }));
      else this.call(shard, Verb.DELETE_BUDGET, body(encodeSetBudgetRequest, { scope, target }));
    } else if (n < 9) {
      const id = dice.one(["", ...this.shards[0].engine.webhooks().map((hook) => hook.id)]);
      const hook = { id, url: "http://hooks.test/", events: ["enqueued", "completed"], enabled: dice.chance(70) };
      if (dice.chance(60)) this.call(0, Verb.SET_WEBHOOK, body(encodeSetWebhookRequest, hook));
      else this.call(0, Verb.DELETE_WEBHOOK, body(encodeSetWebhookRequest, { id }));
      const copy = this.shards[0].engine.sharedSettings();
      for (let shard = 1; shard < this.shards.length; shard++)
        if (dice.chance(80)) this.asServer(shard, Verb.SHARED_SETTINGS, copy);
    } else if (dice.chance(50)) {
      const key = { keyHash: String(dice.below(3)).repeat(64), name: "k", role: "worker", namespace };
      this.asServer(0, Verb.SET_API_KEY, body(encodeApiKeyCommand, key));
    } else this.asServer(0, Verb.DELETE_NAMESPACE, body(encodeDeleteNamespaceRequest, { name: "acme" }));
  }

  private upkeep(): void {
    const { dice } = this;
    const name = dice.one(queues);
    const shard = this.shardOfQueue(name);
    const n = dice.below(20);
    if (n < 4) this.call(shard, n < 2 ? Verb.CLEAR_QUEUE : Verb.DESTROY_QUEUE, body(encodePauseQueueRequest, { name }));
    else if (n < 5)
      this.asServer(shard, Verb.PURGE, body(log.encodePurgeCommand, { endedBeforeMs: this.shards[0].nowMs - 10_000 }));
    else this.asServer(shard, Verb.TICK, new Uint8Array(0));
  }

  private learn(): void {
    for (const [shard, { engine }] of this.shards.entries()) {
      for (const { jobSeq, jobCreatedMs, queue } of engine.eventsSince(this.eventsSeen[shard], 1000))
        if (jobSeq !== 0)
          this.known.get(queue.startsWith("acme::") ? "acme" : "")!.jobs.push(formatJobId(jobCreatedMs, jobSeq));
      this.eventsSeen[shard] = engine.lastEventSeq;
    }
  }

  /** Throws if two shards have the job. */
  private shardOfJob(id: string): number {
    const having = this.shards.flatMap((bench, shard) => (bench.job(id) === undefined ? [] : [shard]));
    if (having.length > 1 && !this.hasLostEntries) throw new Error(`${id} is in the shards ${having}`);
    return having[0] ?? (parseJobId(id)?.seq40 ?? 0) % this.shards.length;
  }

  private shardOfQueue(queue: string): number {
    return shardOfQueue(Buffer.from(fullName(this.namespace, queue)), this.shards.length);
  }

  private shardOfBatch(id: string): number {
    return (parseEntityId("batch_", id)?.serial ?? 0) % this.shards.length;
  }

  private job(): string {
    return this.recent("jobs", this.dice.chance(85) ? 12 : 300);
  }

  /** Empty: none exists. */
  private recent(what: "jobs" | "batches", among = 2): string {
    const ids = this.known.get(this.namespace)![what];
    return ids.at(-1 - this.dice.below(Math.min(among, ids.length) || 1)) ?? "";
  }

  private rarely<T>(percent: number, make: () => T): T | undefined {
    return this.dice.chance(percent) ? make() : undefined;
  }

  private call(shard: number, verb: Verb, bytes: Uint8Array): Answer {
    const bench = this.shards[shard];
    const queueScope = this.rarely(8, () => this.dice.one(["*", "a*", "b"]));
    const command = bench.looked({ verb, body: bytes, namespace: this.namespace, queueScope });
    if (verb !== Verb.BULK_CHUNK) {
      const { body = bytes, flags = 0 } = command;
      const tried = { verb, body, flags, namespace: this.namespace, queueScope, requestHash: undefined };
      bench.engine.dryRun(tried, bench.nowMs);
    }
    bench.freeMemoryBytes = this.rarely(3, () => this.dice.below(3000));
    const [answer] = bench.applyAll([command]);
    bench.freeMemoryBytes = undefined;
    return this.noted(verb, answer);
  }

  private asServer(shard: number, verb: Verb, bytes: Uint8Array): Answer {
    return this.noted(verb, this.shards[shard].apply({ verb, body: bytes }));
  }

  private noted(verb: Verb, answer: Answer): Answer {
    if (answer.refusal === undefined) this.done.add(verb);
    return answer;
  }
}
