import { getOption } from "@bufbuild/protobuf";
import { Presence } from "@corvo/engine";
import { field as fieldRules, Names } from "@corvo/gen/corvo/options/v1/options_pb.js";
import {
  type ClientVerb,
  type Clock,
  clientVerbs,
  commandFlags,
  commandRule,
  namespaceIn,
  parseJobId,
  type Refusal,
  shardOfQueue,
  Verb,
} from "@corvo/protocol";
import type { Command, Replica } from "@corvo/replica";
import { dividedBulk } from "./bulk.js";
import { type Caller, CommandReads } from "./command-reads.js";
import { type Elsewhere, jobOfItem, requestOfItem } from "./elsewhere.js";
import type { Id, ShardedEngine } from "./engine.js";
import { divideWithKeys, hasUniqueKey, type JobKey, keyOf, keysOfJob } from "./job-keys.js";
import { homeOfBatch } from "./merge-relations.js";
import { relationsFault } from "./relations.js";
import { everybody, unsupported } from "./unsupported.js";
import { divide, frameFields, itemsOf, messageField, numberField, type Part, stepJobs, stringField } from "./wire.js";

const encoder = new TextEncoder();

/** Where a command is executed: one shard, or several with a part each. */
export type Destination = number | readonly Part[] | Refusal;

type Rule = (place: Places, command: Command) => Destination;

/** Finds the shards that a command concerns. */
export class Places {
  readonly shards: number;

  constructor(
    readonly engine: ShardedEngine,
    readonly clock: Clock,
    private readonly replicas: readonly Pick<Replica, "refusesNewWork" | "engine">[],
    private readonly elsewhere: Pick<Elsewhere, "shardOf">,
    private readonly located?: ReadonlyMap<number, number>,
    private readonly reads?: CommandReads,
  ) {
    this.shards = replicas.length;
  }

  /** For a request that no shard remembers, and whose jobs were just seen: their shards by the sequences in their IDs. */
  knowing(located: ReadonlyMap<number, number>): Places {
    return new Places(this.engine, this.clock, this.replicas, this.elsewhere, located);
  }

  /** For the current task, and the jobs that this command names. See `CommandReads`. */
  reading(command: Command): Places {
    return new Places(
      this.engine,
      this.clock,
      this.replicas,
      this.elsewhere,
      this.located,
      new CommandReads(this.engine, command),
    );
  }

  /** For a read that all items of a command may need. */
  once<T>(question: string, read: () => T): T {
    return this.reads === undefined ? read() : this.reads.once(question, read);
  }

  /** Whether a caller sees a batch in a shard. */
  hasBatch(shard: number, caller: Caller, id: string): boolean {
    if (this.reads?.namesBatch(id)) return this.reads.hasBatch(shard, caller, id);
    return this.engine.inShard(shard, caller).batch(id) !== undefined;
  }

  /** The `Presence` of a job in a shard. */
  presence(shard: number, id: Id): number {
    return this.reads?.presence(shard, id) ?? this.engine.presenceIn(shard, [id])[0];
  }

  /** Why no more jobs may go to this queue from another shard than `from`. Its own shard cannot refuse them when they arrive. */
  noRoomIn(command: Pick<Command, "namespace">, queue: string, from?: number): Refusal | undefined {
    const shard = this.queue(command, queue);
    if (shard === from) return undefined;
    const namespace = namespaceIn(this.fullName(command, queue));
    return this.once(`room ${shard} ${namespace}`, () => this.replicas[shard].refusesNewWork(namespace));
  }

  /** The same for a move, which also needs room for the queue if that is new. */
  noMoveTo(command: Command, queue: string, from?: number): Refusal | undefined {
    const shard = this.queue(command, queue);
    if (shard === from) return undefined;
    return this.noRoomIn(command, queue) ?? this.replicas[shard].engine.quotaOfNewQueue(command, queue);
  }

  /** Schedules can move, so their quota counts those of all shards. */
  noNewSchedule(namespace: string): Refusal | undefined {
    const shares = this.replicas.map(({ engine }) => engine.shareOfSchedules(namespace));
    return this.replicas[0].engine.quotaOfSchedules(namespace, shares);
  }

  /** The idempotency key of the job of the schedule that a command names, if it has one. */
  keysOfSchedule(command: Command, shard: number): JobKey[] {
    const name = stringField(command.body, 1);
    const content = this.engine.inShard(shard, command).schedule(name)?.content;
    return content === undefined ? [] : keysOfJob(namespaceIn(this.fullName(command, name)), messageField(content, 4));
  }

  of(command: Command): Destination {
    const rule = rules[command.verb as Verb];
    return rule === undefined ? unsupported(`verb ${command.verb}`) : rule(this.reading(command), command);
  }

  /** The name in the whole server of what the caller of a command calls so. It may write its own namespace before it. */
  fullName({ namespace }: Pick<Command, "namespace">, name: string): string {
    const written = namespace || "default";
    const own = namespaceIn(name) === written ? name.slice(written.length + 2) : name;
    return namespace === "" ? own : `${namespace}::${own}`;
  }

  queue(command: Pick<Command, "namespace">, name: string): number {
    return shardOfQueue(encoder.encode(this.fullName(command, name)), this.shards);
  }

  job(text: string): number {
    const id = parseJobId(text);
    return id === undefined ? 0 : this.shardOf(id);
  }

  /** The shard that has executed this request before. Its job may have left that shard, or have ended where its ID does not say. */
  ofRepeated({ verb, namespace, body, requestHash }: Command): number | undefined {
    if (requestHash === undefined || this.located || !this.engine.hadForeignJobs) return undefined;
    return this.engine.shardThatRemembers(verb, namespace, body, requestHash);
  }

  shardOf(id: Id): number {
    const home = id.seq40 % this.shards;
    if (!this.engine.hadForeignJobs) return home;
    return this.located?.get(id.seq40) ?? this.shardOfLive(id, home) ?? this.elsewhere.shardOf(id) ?? home;
  }

  private shardOfLive(id: Id, home: number): number | undefined {
    for (let i = 0; i < this.shards; i++)
      if (this.presence((home + i) % this.shards, id) === Presence.live) return (home + i) % this.shards;
    return undefined;
  }

  /** `shardOf` for a block of a bulk operation. */
  shardsOf(ids: readonly Id[]): number[] {
    const live = this.engine.hadForeignJobs ? this.engine.shardsOfLive(ids) : undefined;
    return ids.map((id, i) => (live && (live[i] ?? this.elsewhere.shardOf(id))) ?? id.seq40 % this.shards);
  }

  /** The same request for every shard. */
  all(body: Uint8Array): Part[] {
    return Array.from({ length: this.shards }, (_, shard) => ({ shard, body, places: new Map() }));
  }

  batch(text: string): number {
    return homeOfBatch(text, this.shards);
  }
}

const ofQueue: Rule = (place, command) => place.queue(command, stringField(command.body, 1));
const ofJob: Rule = (place, command) => {
  const { flags, body } = command;
  const request = (flags & commandFlags.finishedJob) === 0 ? body : messageField(body, 1);
  return place.ofRepeated(command) ?? place.job(stringField(request, 1));
};
const ofServer: Rule = () => 0;
const ofSchedule: Rule = (place, command) => shardOfSchedule(place, command) ?? 0;

/** Also of one outside the caller's queue scope, whose name is taken all the same. */
function shardOfSchedule(place: Places, { flags, namespace, body }: Command): number | undefined {
  const name = stringField(body, 1);
  for (let shard = 0; shard < place.shards; shard++)
    if (place.engine.inShard(shard, { flags, namespace }).schedule(name) !== undefined) return shard;
  return undefined;
}

/** A budget of a queue is where the queue is. The first shard has the others, and copies them to all. */
const ofBudget: Rule = (place, { namespace, body }) => {
  if (stringField(body, 1) !== "queue") return 0;
  const owner = stringField(body, 112);
  return place.queue({ namespace: namespace || (owner === "default" ? "" : owner) }, stringField(body, 2));
};

function parts(command: Command, shardOf: Parameters<typeof divide>[1]): number | readonly Part[] {
  return wholeOr(divide(command.body, shardOf));
}

/** If all items are in one shard, it gets the command as it is. */
function wholeOr(found: readonly Part[]): number | readonly Part[] {
  return found.length > 1 ? found : (found[0]?.shard ?? 0);
}

/** The same for requests that add jobs, in field `jobs`. */
function adding(place: Places, command: Command, jobs: number, others: Parameters<typeof divide>[1] = {}): Destination {
  let fault: Refusal | undefined;
  const found = divideWithKeys(command, jobs, place.shards, {
    ...others,
    [jobs]: (job) => {
      const shard = place.queue(command, stringField(job, 1));
      fault ??= relationsFault(place, command, job, shard);
      return shard;
    },
  });
  return fault ?? wholeOr(found);
}

/**
 * A job for another shard with a unique key takes its idempotency key on arrival. A later job of the step with that key would get it
 * first.
 */
function stepFault(place: Places, command: Command, home: number): Refusal | undefined {
  if (command.queueScope) return undefined;
  const isTakenLater = new Map<string, boolean>();
  for (const [at, job] of itemsOf(command.body, stepJobs).entries()) {
    const name = keyOf(command, job)?.name;
    if (name === undefined) continue;
    if (isTakenLater.get(name)) {
      const what = "a step that repeats the idempotency key of a job with a unique key for a queue of another shard";
      return unsupported(what, `jobs[${at}].idempotency_key`, "leave out this job: it would be a duplicate");
    }
    if (!isTakenLater.has(name))
      isTakenLater.set(name, hasUniqueKey(job) && place.queue(command, stringField(job, 1)) !== home);
  }
  return undefined;
}

/** A request that begins with a job or a queue goes to its shard. */
function ruleOfSubject(verb: ClientVerb): Rule | undefined {
  const first = commandRule(verb).schema.fields.find(({ number }) => number === 1);
  if (first?.name === "job_id") return ofJob;
  return first && getOption(first, fieldRules).names === Names.QUEUE ? ofQueue : undefined;
}

export const rules: Partial<Record<Verb, Rule>> = {
  ...Object.fromEntries(clientVerbs.map((verb) => [verb, ruleOfSubject(verb)])),

  [Verb.MOVE]: (place, command) => {
    const shard = ofJob(place, command) as number;
    return place.noMoveTo(command, stringField(command.body, 2), shard) ?? shard;
  },
  [Verb.FETCH]: ofQueue,
  [Verb.FETCH_BATCH]: ofQueue,
  [Verb.ENQUEUE]: (place, command) => {
    const shard = place.queue(command, stringField(command.body, 1));
    return relationsFault(place, command, command.body, shard) ?? shard;
  },
  [Verb.ENQUEUE_BATCH]: (place, command) => adding(place, command, 1),
  [Verb.ACK_BATCH]: (place, command) => parts(command, { 1: (ack) => place.job(stringField(ack, 1)) }),
  [Verb.STEP]: (place, command) => {
    const home = ofJob(place, command) as number;
    let fault: Refusal | undefined;
    for (const job of itemsOf(command.body, stepJobs)) {
      const shard = place.queue(command, stringField(job, 1));
      fault ??= relationsFault(place, command, job, shard, home);
    }
    return fault ?? stepFault(place, command, home) ?? home;
  },
  [Verb.HEARTBEAT]: (place, command) => parts(command, { 1: (entry) => place.job(stringField(entry, 1)) }),
  [Verb.LIFECYCLE]: (place, command) =>
    adding(place, command, frameFields.enqueues, {
      [frameFields.queues]: (queue) => place.queue(command, Buffer.from(queue).toString()),
      [frameFields.acks]: (ack) => place.job(stringField(ack, 1)),
    }),

  [Verb.PUT_SCHEDULE]: (place, command) => {
    const job = messageField(command.body, 4);
    // Its jobs belong to the namespace of its name.
    const namespace = namespaceIn(place.fullName(command, stringField(command.body, 1)));
    const to = place.queue({ namespace }, stringField(job, 1));
    // A schedule that exists moves from its shard to that of its new queue.
    return (
      relationsFault(place, command, job, to) ?? shardOfSchedule(place, command) ?? place.noNewSchedule(namespace) ?? to
    );
  },
  [Verb.DELETE_SCHEDULE]: ofSchedule,
  [Verb.PAUSE_SCHEDULE]: ofSchedule,
  [Verb.RESUME_SCHEDULE]: ofSchedule,
  [Verb.RUN_SCHEDULE]: ofSchedule,

  [Verb.CREATE_BATCH]: (place, command) => {
    const queue = stringField(command.body, 1);
    return queue === "" ? 0 : place.queue(command, queue);
  },
  [Verb.SEAL_BATCH]: (place, { body }) => place.batch(stringField(body, 1)),

  [Verb.BULK_START]: (place, command) => {
    const isMove = stringField(command.body, 1) === "move";
    return (isMove && place.noMoveTo(command, stringField(command.body, 2))) || dividedBulk(place, command);
  },
  [Verb.BULK_CANCEL]: (place, { body }) => {
    const id = stringField(body, 1);
    const parts = place.all(body).filter(({ shard }) => place.engine.inShard(shard, everybody).bulkTask(id));
    return parts.length > 0 ? parts : 0;
  },
  [Verb.BULK_CHUNK]: (place, command) => {
    const isMove = numberField(command.body, 3) === Verb.MOVE;
    const full = isMove && place.noMoveTo(command, stringField(requestOfItem(messageField(command.body, 4)), 2));
    return full || parts(command, { 4: (item) => place.job(jobOfItem(item)) });
  },
  [Verb.SET_ERROR_GROUP]: (place, command) => {
    const queue = place.engine.reads(command).errorGroup(stringField(command.body, 1))?.queue;
    return queue === undefined ? 0 : shardOfQueue(encoder.encode(queue), place.shards);
  },

  [Verb.SET_POLICY]: ofServer,
  [Verb.DELETE_POLICY]: ofServer,
  [Verb.SET_BUDGET]: ofBudget,
  [Verb.DELETE_BUDGET]: ofBudget,
  [Verb.SET_WEBHOOK]: ofServer,
  [Verb.DELETE_WEBHOOK]: ofServer,
  [Verb.REDELIVER_WEBHOOK]: (place, command) => {
    const wanted = stringField(command.body, 1);
    const hasIt = ({ shard }: Part): boolean =>
      place.engine
        .inShard(shard, command)
        .webhooks()
        .some(({ id }) => id === wanted);
    const parts = place.all(command.body).filter(hasIt);
    return parts.length > 0 ? parts : 0;
  },
  [Verb.TEST_WEBHOOK]: ofServer,

  [Verb.QUIET_WORKER]: ofServer,
  [Verb.STOP_WORKER]: ofServer,
  [Verb.RESUME_WORKER]: ofServer,
  [Verb.SET_API_KEY]: ofServer,
  [Verb.DELETE_API_KEY]: ofServer,
  [Verb.SET_ROLE]: ofServer,
  [Verb.DELETE_ROLE]: ofServer,
  [Verb.ASSIGN_ROLE]: ofServer,
  [Verb.UNASSIGN_ROLE]: ofServer,
  [Verb.CREATE_NAMESPACE]: ofServer,
  [Verb.DELETE_NAMESPACE]: ofServer,
  [Verb.SET_NAMESPACE_RATE_LIMIT]: ofServer,
  [Verb.SET_SSO_SETTINGS]: ofServer,
  [Verb.AUDIT]: ofServer,
  [Verb.KEYS_USED]: ofServer,
  [Verb.AUTH_SECRET]: ofServer,
  [Verb.END_SESSION]: ofServer,
  [Verb.PUT_DOCUMENT]: ofServer,
};
