import { type Clock, isRefusal, type Refusal, refuse, Verb } from "@corvo/protocol";
import type { Replica } from "@corvo/replica";
import { internalCommand, type Reply } from "@corvo/replica";
import type { Courier } from "./duties.js";

const stillMoving = refuse(
  "OUTCOME_UNKNOWN",
  "the job may still be on its way to the shard of its new queue; repeat the request with the same request_id",
);
/** What they change can go to another shard, a member of a batch through a third one. A job that runs again asks for its key. */
const movingVerbs: ReadonlySet<number> = new Set([Verb.PUT_SCHEDULE, Verb.BULK_CHUNK, Verb.RETRY, Verb.REQUEUE]);
/** A call waits so long until the jobs of a cleared queue are freed. */
const sweepMsMax = 10_000;
/** They can report costs. */
const spendingVerbs: ReadonlySet<number> = new Set([
  Verb.ACK,
  Verb.ACK_BATCH,
  Verb.HEARTBEAT,
  Verb.LIFECYCLE,
  Verb.STEP,
]);

/** Holds back answers until other shards have the effects of their commands, so that the caller's next one meets them. */
export class AfterNotes {
  constructor(
    private readonly parts: readonly Replica[],
    private readonly couriers: readonly Pick<Courier, "delivered">[],
    private readonly clock: Clock,
  ) {}

  /** The reply for a command that these shards execute. */
  reply(verb: number, shards: readonly number[], reply: Reply): Reply {
    // On its way, a job is in no queue. So the caller must not believe that it has arrived.
    if (verb === Verb.MOVE) return this.after([shards, this.all], reply, stillMoving);
    if (movingVerbs.has(verb)) return this.after([shards, this.all], reply);
    // A cost goes to the first shard, which tells all when a limit is reached.
    if (spendingVerbs.has(verb) && this.parts[0].engine.hasBudgets) return this.after([shards, [0]], reply);
    // A new budget first asks all shards for their costs of today.
    if (verb === Verb.SET_BUDGET) return this.after([[0], this.all, [0]], reply);
    if (verb === Verb.DELETE_BUDGET) return this.after([[0]], reply);
    if (!this.mayFreeKey(verb)) return reply;
    const sweeps = verb === Verb.CLEAR_QUEUE || verb === Verb.DESTROY_QUEUE;
    return sweeps ? this.afterSweep(shards[0], this.afterKeys(shards, reply)) : this.afterKeys(shards, reply);
  }

  /** The jobs of a cleared queue return their keys when they are freed, some with each entry. */
  private afterSweep(shard: number, reply: Reply): Reply {
    const part = this.parts[shard];
    const answer = async (bytes: Uint8Array, granted: number): Promise<void> => {
      const untilMs = this.clock.monotonicMs() + sweepMsMax;
      await undefined; // the entry of the command frees the first ones after its answer
      while (part.engine.isSweeping && this.clock.monotonicMs() < untilMs)
        if (isRefusal(await part.call(internalCommand(Verb.TICK)))) break;
      reply.answer(bytes, granted);
    };
    return { refused: reply.refused, answer: (bytes, granted) => void answer(bytes.slice(), granted) };
  }

  /** The end of a job that has moved frees its unique key in another shard. */
  private mayFreeKey(verb: number): boolean {
    return verb === Verb.DELETE || this.parts.some(({ engine }) => engine.hasLentKeys);
  }

  /** Waits only if a key was freed meanwhile, so that other calls do not depend on other shards. */
  private afterKeys(shards: readonly number[], reply: Reply): Reply {
    const returned = (): number => shards.reduce((sum, shard) => sum + this.parts[shard].engine.keysReturned, 0);
    const before = returned();
    return {
      refused: reply.refused,
      answer: (bytes, granted) => (returned() === before ? reply : this.after([shards], reply)).answer(bytes, granted),
    };
  }

  get all(): number[] {
    return [...this.parts.keys()];
  }

  /** Answers when the notes of these shards are delivered, round by round. `late`: the answer if they are not delivered in time. */
  after(rounds: readonly (readonly number[])[], reply: Reply, late?: Refusal): Reply {
    const isSending = (shard: number): boolean => this.parts[shard].engine.noteSerials.newest !== 0;
    return {
      refused: reply.refused,
      answer: (bytes, granted) => {
        if (!rounds.some((shards) => shards.some(isSending))) return reply.answer(bytes, granted);
        const own = bytes.slice();
        void this.delivered(rounds).then((inTime) =>
          inTime || late === undefined ? reply.answer(own, granted) : reply.refused(late),
        );
      },
    };
  }

  private async delivered(rounds: readonly (readonly number[])[]): Promise<boolean> {
    for (const shards of rounds) {
      const inTime = await Promise.all(shards.map((shard) => this.couriers[shard].delivered()));
      if (inTime.includes(false)) return false;
    }
    return true;
  }
}
