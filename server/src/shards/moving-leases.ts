import { AckOutcome, JobState, joinedAnswers } from "@corvo/engine";
import { putPackedInt32, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import {
  AckBatchResponseReader,
  AckBatchResponseTag,
  HeartbeatJobResponseTag,
  LifecycleStreamRequestReader,
  LifecycleStreamResponseReader,
  LifecycleStreamResponseTag,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { isRefusal, parseJobId, type Refusal, Verb } from "@corvo/protocol";
import { accessLost, type Command, type Reply } from "@corvo/replica";
import { onlySome } from "./as-batch.js";
import type { ShardedEngine } from "./engine.js";
import { type MovingJobs, movesMax, stillOnItsWay } from "./moving-jobs.js";
import {
  frameFields,
  hasField,
  itemsOf,
  keepingItems,
  messageField,
  requestIdField,
  stringField,
  withNumber,
  withoutField,
  withText,
} from "./wire.js";

type Submit = (command: Command, reply: Reply) => void;

/** The jobs of a heartbeat and of its answer, and the items of a batch of acks. */
const listField = 1;
/** For a text that is not an ID: sequences begin at 1. */
const noJob = { createdMs: 0, seq40: 0 };
const frame = new LifecycleStreamRequestReader();
const batchAnswer = new AckBatchResponseReader();
const frameAnswer = new LifecycleStreamResponseReader();

/** True for commands in which a worker names jobs that it holds. */
export function claimsLeases({ verb, body }: Command): boolean {
  if (verb === Verb.LIFECYCLE) return frame.read(body, 0, body.length).acksCount > 0;
  return isOfOneJob(verb) || verb === Verb.ACK_BATCH || verb === Verb.HEARTBEAT;
}

function isOfOneJob(verb: number): boolean {
  return verb === Verb.ACK || verb === Verb.FAIL || verb === Verb.STEP || verb === Verb.RELEASE;
}

/**
 * An active job can leave a shard while a command of its worker is on the way there. That shard changes nothing and says that the
 * job is not active. So the command, or what it says about such jobs, is sent again when they have arrived.
 */
export class MovingLeases {
  constructor(
    private readonly moving: Pick<MovingJobs, "arrivals">,
    private readonly engine: ShardedEngine,
    private readonly submit: Submit,
  ) {}

  /** Executes a command for which `claimsLeases` holds. */
  follow(given: Command, reply: Reply, tries = 0): void {
    const command = tries === 0 ? { ...given, body: new Uint8Array(given.body) } : given;
    const isOne = isOfOneJob(command.verb);
    this.submit(command, {
      answer: (bytes, granted) => {
        const missed = isOne || !this.engine.hadForeignJobs ? undefined : missedItems(command, bytes);
        if (missed === undefined || missed.size === 0) reply.answer(bytes, granted);
        else void this.followItems(command, missed, { bytes: bytes.slice(), granted }, reply, tries);
      },
      refused: (why) => {
        const isMiss = (why.reason === "NOT_FOUND" || why.reason === "WRONG_STATE") && why.field === undefined;
        if (isOne && isMiss && this.engine.hadForeignJobs) void this.followJob(command, why, reply, tries);
        else reply.refused(why);
      },
    });
  }

  private async followJob(command: Command, miss: Refusal, reply: Reply, tries: number): Promise<void> {
    const [found] = await this.mayBeHeld(command, [stringField(command.body, 1)]);
    // A failure says in which state its job has ended, which only the shard with its record knows.
    const mayHaveEnded = command.verb === Verb.FAIL && miss.reason === "NOT_FOUND" && tries === 0;
    const refusal = typeof found === "object" ? found : found || mayHaveEnded ? obstacle(command, tries) : miss;
    if (refusal === undefined) this.follow(command, reply, tries + 1);
    else reply.refused(refusal);
  }

  /** `missed`: IDs of jobs by the positions of their items. */
  private async followItems(
    command: Command,
    missed: ReadonlyMap<number, string>,
    first: { bytes: Uint8Array; granted: number },
    reply: Reply,
    tries: number,
  ): Promise<void> {
    const found = await this.mayBeHeld(command, [...missed.values()]);
    const again = new Map([...missed].filter((_, i) => found[i] !== false));
    if (again.size === 0) return reply.answer(first.bytes, first.granted);
    const refused = (why: Refusal): void => reply.refused(why.reason === "OUTCOME_UNKNOWN" ? why : onlySome(why));
    const refusal = found.find((one) => typeof one === "object") ?? obstacle(command, tries);
    if (isRefusal(refusal)) return refused(refusal);
    const answer = (bytes: Uint8Array): void =>
      reply.answer(corrected(command.verb, first.bytes, again, bytes), first.granted);
    this.follow(withOnly(command, again), { answer, refused }, tries + 1);
  }

  /** True: the job is active, or was on its way and has reached the next shard. Both are read at one moment. */
  private async mayBeHeld(command: Command, texts: readonly string[]): Promise<(boolean | Refusal)[]> {
    const ids = texts.map((text) => parseJobId(text) ?? noJob);
    const states = this.engine.statesFor(command, ids);
    const arrivals = await this.moving.arrivals(command, ids);
    return states.map((state, i) => (state === undefined ? arrivals[i] : state === JobState.active));
  }
}

function obstacle(command: Command, tries: number): Refusal | undefined {
  return tries < movesMax ? accessLost(command) : stillOnItsWay;
}

const fieldOfItems = (verb: number): number => (verb === Verb.LIFECYCLE ? frameFields.acks : listField);

/** The jobs of a command that their shards did not know as active, by the positions of their items. */
function missedItems({ verb, body }: Command, answer: Uint8Array): Map<number, string> {
  const ids = (): [number, string][] => itemsOf(body, fieldOfItems(verb)).map((item, at) => [at, stringField(item, 1)]);
  if (verb === Verb.HEARTBEAT) {
    const reasonOf = (entry: Uint8Array) => stringField(messageField(entry, 2), HeartbeatJobResponseTag.reason >> 3);
    const entries = itemsOf(answer, listField).filter((entry) => reasonOf(entry).startsWith("not_"));
    const missed = new Set(entries.map((entry) => stringField(entry, 1)));
    return new Map(missed.size === 0 ? [] : ids().filter(([, id]) => missed.has(id)));
  }
  const { outcomes } = acksIn(verb, answer);
  const isMiss = (outcome: number): boolean => outcome === AckOutcome.notActive || outcome === AckOutcome.notFound;
  if (!outcomes.some(isMiss)) return new Map();
  // A frame fetches after its acks, so none of them means a lease that it has got. Without a fence, it would end that lease.
  const jobs = verb === Verb.LIFECYCLE ? itemsOf(answer, LifecycleStreamResponseTag.jobs >> 3) : [];
  const leased = new Set(jobs.map((job) => stringField(job, 1)));
  return new Map(ids().filter(([at, id]) => isMiss(outcomes[at]) && !leased.has(id)));
}

function acksIn(verb: number, answer: Uint8Array): { acked: number; outcomes: Int32Array } {
  const r = (verb === Verb.LIFECYCLE ? frameAnswer : batchAnswer).read(answer, 0, answer.length);
  return { acked: r.acked, outcomes: Int32Array.from(r.outcomes.slice(0, r.outcomesCount)) };
}

/** The command with only these items. Shards remember its request ID for the whole one, so it has none. */
function withOnly(command: Command, items: ReadonlyMap<number, string>): Command {
  const { verb } = command;
  const others = verb === Verb.LIFECYCLE ? [frameFields.queues, frameFields.count, frameFields.enqueues] : [];
  const body = [requestIdField, ...others].reduce(
    (left, field) => withoutField(left, field).rest,
    keepingItems(command.body, fieldOfItems(verb), (_, at) => items.has(at)),
  );
  return { ...command, requestHash: undefined, body };
}

/** The first answer, with what the second one says about these items. */
function corrected(verb: number, first: Uint8Array, items: ReadonlyMap<number, string>, second: Uint8Array) {
  if (verb === Verb.HEARTBEAT) {
    const ids = new Set(items.values());
    const others = keepingItems(first, listField, (entry) => !ids.has(stringField(entry, 1)));
    return joinedAnswers(verb, [others, second]);
  }
  const tags = verb === Verb.LIFECYCLE ? LifecycleStreamResponseTag : AckBatchResponseTag;
  const [all, later] = [acksIn(verb, first), acksIn(verb, second)];
  for (const [i, at] of [...items.keys()].entries()) all.outcomes[at] = later.outcomes[i];
  const w = new Writer(all.outcomes.length + 16);
  putPackedInt32(w, tags.outcomes, all.outcomes, all.outcomes.length);
  const others = withoutField(withoutField(first, tags.outcomes >> 3).rest, tags.acked >> 3).rest;
  const acked = all.acked + later.acked;
  const whole = Buffer.concat([acked === 0 ? others : withNumber(others, tags.acked >> 3, acked), w.view()]);
  const error = LifecycleStreamResponseTag.error >> 3;
  const addsError = verb === Verb.LIFECYCLE && hasField(second, error) && !stringField(first, error).startsWith("ack:");
  return addsError ? withText(withoutField(whole, error).rest, error, stringField(second, error)) : whole;
}
