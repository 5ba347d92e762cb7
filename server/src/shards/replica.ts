import { type Clock, isRefusal, limits, mayNeedArchive, type Refusal, Verb } from "@corvo/protocol";
import { accessLost, type Command, type Replica, type ReplicaCounters, type Reply } from "@corvo/replica";
import { Turn } from "@corvo/transport";
import { AfterNotes } from "./after-notes.js";
import { addAsBatch, callbackField, onlySome } from "./as-batch.js";
import { openPart, withoutOpenBatches } from "./batch-parts.js";
import type { Courier } from "./duties.js";
import { Elsewhere } from "./elsewhere.js";
import type { ShardedEngine } from "./engine.js";
import { type FetchRun, fetchFromShards, withOwnId } from "./fetch.js";
import { withShares } from "./frame-shares.js";
import type { IdempotencyKeys } from "./idempotency-keys.js";
import type { ArchiveAccess, ReplicaAccess } from "./interfaces.js";
import { joined } from "./join.js";
import { jobsOfWorker, locate } from "./locate.js";
import { MovingJobs } from "./moving-jobs.js";
import { claimsLeases, MovingLeases } from "./moving-leases.js";
import type { Shards } from "./open.js";
import { commandOfPart } from "./part-hash.js";
import { type Destination, Places } from "./place.js";
import { type WantedPart, wantedParts } from "./relations.js";
import { RetriedKeys } from "./retried-keys.js";
import { ScopedDependencies } from "./scoped-dependencies.js";
import { SharedSettings } from "./shared-settings.js";
import { type ForeignJob, StepKeys } from "./step-keys.js";
import { shardOfWholeFrame } from "./whole-frame.js";
import {
  batchIdField,
  divide,
  frameFields,
  hasField,
  itemsOf,
  numberField,
  type Part,
  stepJobs,
  stringField,
  withNumber,
  withText,
} from "./wire.js";

type Given<Name extends keyof Replica> = Replica[Name] extends (...given: infer P) => unknown ? P : never;

/** Numbers of the fields of a fetch: its queues, and how many jobs it wants. */
const fetchFields: Readonly<Record<number, { queues: number; count: number }>> = {
  [Verb.FETCH]: { queues: 1, count: 0 },
  [Verb.FETCH_BATCH]: { queues: 1, count: 5 },
  [Verb.LIFECYCLE]: { queues: frameFields.queues, count: frameFields.count },
};

/** The replicas of several shards, used as one. A command goes to the shard that it concerns, or is divided. */
export class ShardedReplica implements ReplicaAccess {
  readonly waiters: ReplicaAccess["waiters"];
  readonly counters: ReplicaCounters;
  private readonly parts: readonly Replica[];
  private readonly places: Places;
  private readonly counted = { twice: 0 };
  private readonly elsewhere: Elsewhere;
  private readonly afterNotes: AfterNotes;
  private readonly settings: SharedSettings;
  private readonly scoped: ScopedDependencies;
  private readonly stepKeys: StepKeys;
  private readonly retriedKeys: RetriedKeys;
  private readonly moving: MovingJobs;
  private readonly leases: MovingLeases;
  readonly arrival: MovingJobs["arrival"] = (caller, id) => this.moving.arrival(caller, id);
  readonly withHeldKeys = (command: Command): Command => this.retriedKeys.withHeldKeys(command);

  constructor(
    private readonly shards: Shards,
    readonly engine: ShardedEngine,
    archive: ArchiveAccess,
    /** Deliver the notes of each shard. */
    couriers: readonly Pick<Courier, "delivered">[],
    private readonly keys: IdempotencyKeys,
    private readonly clock: Clock,
  ) {
    const parts = shards.map(({ replica }) => replica);
    this.parts = parts;
    this.elsewhere = new Elsewhere(engine, archive);
    this.afterNotes = new AfterNotes(parts, couriers, clock);
    this.places = new Places(engine, clock, parts, this.elsewhere);
    this.settings = new SharedSettings(shards[0].replica, parts);
    this.scoped = new ScopedDependencies(this.places, parts, archive);
    this.stepKeys = new StepKeys(this.places, parts, this.afterNotes);
    this.retriedKeys = new RetriedKeys(this.places, parts, archive);
    this.moving = new MovingJobs(parts, couriers, engine);
    this.leases = new MovingLeases(this.moving, engine, (command, reply) => this.submitOnce(command, reply));
    this.waiters = waitersOf(parts, this.counted);
    this.counters = countersOf(parts);
  }

  submit(command: Command, reply: Reply): void {
    if (claimsLeases(command)) this.leases.follow(command, reply);
    else if (mayNeedArchive(command.verb)) this.moving.follow(command, reply, (...given) => this.submitOnce(...given));
    else this.submitOnce(command, reply);
  }

  private submitOnce(command: Command, reply: Reply): void {
    const ids = this.engine.hadForeignJobs ? jobsOfWorker(command) : [];
    if (ids.length > 0 && !this.scoped.concerns(command)) void this.submitLocated(command, ids, reply);
    else this.submitLooking(command, reply);
  }

  private async submitLocated(given: Command, ids: Parameters<typeof locate>[2], reply: Reply): Promise<void> {
    const command = { ...given, body: new Uint8Array(given.body) };
    const located = await locate(this.shards, command, ids);
    const refusal = accessLost(command);
    if (refusal !== undefined) reply.refused(refusal);
    else if (located === undefined) this.submitLooking(command, reply);
    else this.submitPlaced(command, reply, this.places.knowing(located));
  }

  private submitLooking(command: Command, reply: Reply): void {
    if (this.needsLook(command)) void this.submitFound(command, reply);
    else this.submitPlaced(command, reply);
  }

  /** The same after the jobs that it names were looked for in all shards. */
  private async submitFound(given: Command, reply: Reply): Promise<void> {
    const found = await this.look({ ...given, body: given.body.slice() });
    const command = isRefusal(found) ? found : (accessLost(found) ?? found);
    if (isRefusal(command)) reply.refused(command);
    else this.submitPlaced(command, reply);
  }

  private needsLook(command: Command): boolean {
    return this.elsewhere.concerns(command) || this.scoped.concerns(command);
  }

  /** No verb needs both. */
  private async look(command: Command): Promise<Command | Refusal> {
    if (this.scoped.concerns(command)) return this.scoped.checked(command);
    return (await this.elsewhere.look(command)) ?? this.retriedKeys.checked(command);
  }

  private submitPlaced(command: Command, reply: Reply, places = this.places): void {
    const whole = command.verb === Verb.LIFECYCLE ? shardOfWholeFrame(places.reading(command), command) : undefined;
    if (whole !== undefined) return this.submitToOne(command, whole, reply);
    const wanted = wantedParts(places, command);
    if (wanted.length > 0) return void this.submitJoining(command, wanted, reply);
    this.submitTo(command, places.of(command), reply);
  }

  private submitTo(command: Command, to: Destination, reply: Reply): void {
    if (typeof to === "number") this.submitToOne(command, to, reply);
    else if (isRefusal(to)) reply.refused(to);
    else if (command.verb === Verb.LIFECYCLE) void this.submitFrame(command, to, reply);
    else if (command.verb !== Verb.ENQUEUE_BATCH) this.submitParts(command, to, reply);
    else if (hasField(command.body, callbackField)) void addAsBatch(this, command, reply);
    else void this.addAll(command, to, reply);
  }

  private submitToOne(command: Command, shard: number, reply: Reply): void {
    if (command.verb === Verb.STEP && this.foreignJobs(command, shard).length > 0)
      return void this.submitStep(command, shard, reply);
    if (this.settings.concerns(command)) return void this.settings.submit(command, reply);
    const keys = command.verb === Verb.RUN_SCHEDULE ? this.places.keysOfSchedule(command, shard) : undefined;
    this.keys.submit(shard, command, this.afterNotes.reply(command.verb, [shard], reply), keys);
  }

  /** The jobs of a step that go to other shards, with their shards. */
  private foreignJobs(command: Command, home: number): ForeignJob[] {
    return itemsOf(command.body, stepJobs)
      .map((body, at) => ({ body, shard: this.places.queue(command, stringField(body, 1)), at }))
      .filter(({ shard }) => shard !== home);
  }

  /** A step that adds jobs to other shards. They are checked there first, because the worker would not learn of a refusal. */
  private async submitStep(given: Command, home: number, reply: Reply): Promise<void> {
    const command = { ...given, body: given.body.slice() };
    const refusal = this.parts[home].engine.remembers(command.verb, command.namespace, command.body)
      ? undefined
      : ((await this.parts[home].dryRun(command)) ?? (await this.foreignRefusal(command, home)) ?? accessLost(command));
    if (refusal !== undefined) reply.refused(refusal);
    else this.keys.submit(home, command, this.stepKeys.reply(command, home, this.foreignJobs(command, home), reply));
  }

  private async foreignRefusal(command: Command, home: number): Promise<Refusal | undefined> {
    for (const { body, shard, at } of this.foreignJobs(command, home)) {
      // The shard of the step checks its batch.
      const one = { ...command, verb: Verb.ENQUEUE, requestHash: undefined, body: withText(body, batchIdField, "") };
      const refusal = await this.parts[shard].dryRun(one);
      if (refusal !== undefined)
        return { ...refusal, message: `job ${at}: ${refusal.message}`, field: `jobs[${at}].${refusal.field ?? ""}` };
    }
    return undefined;
  }

  /** Jobs that join a batch of another shard: first their shard gets a part of it. */
  private async submitJoining(given: Command, wanted: readonly WantedPart[], reply: Reply): Promise<void> {
    const command = { ...given, body: given.body.slice() };
    // Together, so that they need two log entries, however many batches there are.
    const refusals = await Promise.all(wanted.map((part) => openPart(this.places, this.parts, part)));
    // Without a part, the shard of the job says that it does not know the batch.
    const refusal = refusals.find((one) => one !== undefined && one.reason !== "NOT_FOUND");
    // In a frame, each job has an outcome of its own.
    if (refusal !== undefined && command.verb !== Verb.LIFECYCLE) return reply.refused(refusal);
    this.submitTo(command, accessLost(command) ?? this.places.of(command), reply);
  }

  call(command: Command): Promise<Uint8Array | Refusal> {
    return new Promise((resolve) =>
      this.submit(command, { answer: (bytes) => resolve(bytes.slice()), refused: resolve }),
    );
  }

  async dryRun(given: Command): Promise<Refusal | undefined> {
    const found = this.needsLook(given) ? await this.look(given) : given;
    const command = isRefusal(found) ? found : await withoutOpenBatches(this.places, this.parts, found);
    return isRefusal(command) ? command : this.dryRunIn(command, this.places.of(command));
  }

  private async dryRunIn(command: Command, to: Destination): Promise<Refusal | undefined> {
    if (typeof to === "number")
      return (
        (await this.parts[to].dryRun(command)) ??
        (command.verb === Verb.STEP ? this.foreignRefusal(command, to) : undefined)
      );
    if (isRefusal(to)) return to;
    const refusals = await Promise.all(to.map(({ shard, body }) => this.parts[shard].dryRun({ ...command, body })));
    const at = refusals.findIndex((refusal) => refusal !== undefined);
    // With an outcome for each item, one that would change something is enough.
    if (at === -1 || (command.verb !== Verb.ENQUEUE_BATCH && refusals.includes(undefined))) return undefined;
    return inWhole(refusals[at]!, to[at]);
  }

  private async submitFrame(command: Command, given: readonly Part[], reply: Reply): Promise<void> {
    const parts = await withShares(this.shards, this.places, command, given);
    const refusal = isRefusal(parts) ? parts : accessLost(command);
    if (refusal !== undefined) reply.refused(refusal);
    else this.submitParts(command, parts as readonly Part[], reply);
  }

  /** All jobs or none, as far as shards can know: each one checks its part before the first one adds anything. */
  private async addAll(command: Command, parts: readonly Part[], reply: Reply): Promise<void> {
    const given = { ...command, body: command.body.slice() };
    const turn = new Turn(given);
    const found = await this.dryRunIn(given, parts);
    await turn.end();
    const refusal = found ?? accessLost(given);
    if (refusal !== undefined) reply.refused(refusal);
    else this.submitParts(given, parts, reply);
  }

  private submitParts(command: Command, parts: readonly Part[], given: Reply): void {
    const shards = parts.map(({ shard }) => shard);
    const reply = this.afterNotes.reply(command.verb, shards, given);
    const answers: Uint8Array[] = [];
    let refusal: Refusal | undefined;
    let answered = 0;
    let granted = 0;
    let left = parts.length;
    const ended = (): void => {
      if (--left > 0) return;
      if (refusal === undefined) reply.answer(joined(command.verb, parts, answers), granted);
      else reply.refused(answered === 0 ? refusal : onlySome(refusal));
    };
    for (const [i, part] of parts.entries())
      this.keys.submit(part.shard, commandOfPart(command, part, parts), {
        answer: (bytes, more) => {
          answers[i] = bytes.slice();
          answered++;
          granted += more;
          ended();
        },
        refused: (why) => {
          // If one shard may have executed its part, the caller must not believe that none has.
          if (refusal === undefined || why.reason === "OUTCOME_UNKNOWN") refusal = inWhole(why, part);
          ended();
        },
      });
  }

  fetch(...[command, queues, waitMs, reply, onSleep]: Given<"fetch">): void {
    const shards = queues.map((queue) => this.places.queue({ namespace: "" }, queue));
    if (shards.every((shard) => shard === shards[0]))
      return this.parts[shards[0] ?? 0].fetch(command, queues, waitMs, reply, onSleep);
    const fields = fetchFields[command.verb];
    const wanted = fields.count === 0 ? 1 : Math.max(1, numberField(command.body, fields.count));
    fetchFromShards(
      this.runsOf({ ...command, body: command.body.slice() }, queues, shards),
      Math.min(wanted, limits.itemsMax),
      waitMs,
      reply,
      onSleep,
      this.counted,
      this.clock,
    );
  }

  private runsOf(command: Command, queues: readonly string[], shards: readonly number[]): FetchRun[] {
    const fields = fetchFields[command.verb];
    let run = -1;
    const runs = shards.map((shard, i) => (i === 0 || shard !== shards[i - 1] ? ++run : run));
    let at = 0;
    return divide(command.body, { [fields.queues]: () => runs[at++] }).map(({ shard: run, body: given }) => {
      const first = runs.indexOf(run);
      const body = shards.indexOf(shards[first]) === first ? given : withOwnId(given, run);
      return {
        shard: this.shards[shards[first]],
        queues: queues.filter((_, i) => runs[i] === run),
        command: (count) => ({ ...command, body: fields.count === 0 ? body : withNumber(body, fields.count, count) }),
      };
    });
  }

  /** Other nodes may lead the other shards. */
  get serving(): boolean {
    return this.parts[0].serving;
  }
  whenServing(): Promise<void> {
    return this.parts[0].whenServing();
  }
  get pending(): number {
    return this.parts.reduce((sum, { pending }) => sum + pending, 0);
  }
  get timersDoneMs(): number {
    const led = this.parts.filter(({ serving }) => serving);
    return Math.min(...(led.length > 0 ? led : this.parts).map(({ timersDoneMs }) => timersDoneMs));
  }
  get overdueMs(): { leases: number; scheduled: number } {
    const all = this.parts.map(({ overdueMs }) => overdueMs);
    return {
      leases: Math.max(...all.map(({ leases }) => leases)),
      scheduled: Math.max(...all.map(({ scheduled }) => scheduled)),
    };
  }

  /** They share a disk, but not the memory for jobs: while one has room, its shard decides. */
  refusesNewWork(namespace?: string): Refusal | undefined {
    const ofDisk = this.shards.find(({ isDiskFull }) => isDiskFull)?.replica.refusesNewWork(namespace);
    if (ofDisk?.reason === "DISK_FULL") return ofDisk;
    const isFull = this.parts.every((part) => part.refusesNewWork(namespace) !== undefined);
    return isFull ? this.parts[0].refusesNewWork(namespace) : undefined;
  }

  purge(endedBeforeMs: number): void {
    for (const part of this.parts) part.purge(endedBeforeMs);
  }
  async close(refusal: Refusal | undefined): Promise<void> {
    await Promise.all(this.parts.map((part) => part.close(refusal)));
  }
  endLongPolls(): void {
    for (const part of this.parts) part.endLongPolls();
  }
}

function waitersOf(parts: readonly Replica[], counted: { twice: number }): ReplicaAccess["waiters"] {
  return {
    has: (queue) => parts.some(({ waiters }) => waiters.has(queue)),
    get size() {
      return parts.reduce((sum, { waiters }) => sum + waiters.size, -counted.twice);
    },
  };
}

/** Sums of the numbers, and the earliest of the times. */
function countersOf(parts: readonly Replica[]): ReplicaCounters {
  const all = (name: keyof ReplicaCounters): number[] => parts.map(({ counters }) => counters[name]);
  return new Proxy(parts[0].counters, {
    get: (_, name: keyof ReplicaCounters) =>
      name.endsWith("Ms") ? Math.min(...all(name)) : all(name).reduce((sum, one) => sum + one, 0),
  });
}

/** Field of the jobs in an EnqueueBatchRequest. */
const batchJobs = 1;

/** A refusal of a part names items by their positions there. */
function inWhole(refusal: Refusal, { places }: Part): Refusal {
  const jobs = places.get(batchJobs);
  if (jobs === undefined) return refusal;
  const moved = (text: string): string => text.replace(/^(job |jobs\[)(\d+)/, (_, start, i) => `${start}${jobs[i]}`);
  return { ...refusal, message: moved(refusal.message), field: refusal.field && moved(refusal.field) };
}
