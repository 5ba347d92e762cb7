import { type Refusal, refuse, Verb } from "@corvo/protocol";
import type { Replica, Reply } from "@corvo/replica";
import type { Courier } from "./duties.js";

const stillMoving = refuse(
  "OUTCOME_UNKNOWN",
  "the job may still be on its way to the shard of its new queue; repeat the request with the same request_id",
);
/** What they change can go to another shard. */
const movingVerbs: ReadonlySet<number> = new Set([Verb.PUT_SCHEDULE, Verb.BULK_CHUNK]);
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
  ) {}

  /** The reply for a command that these shards execute. */
  reply(verb: number, shards: readonly number[], reply: Reply): Reply {
    // On its way, a job is not found. So the caller must not believe that it has arrived.
    if (verb === Verb.MOVE) return this.after([shards], reply, stillMoving);
    if (movingVerbs.has(verb)) return this.after([shards], reply);
    // A cost goes to the first shard, which tells all when a limit is reached.
    if (spendingVerbs.has(verb)) return this.parts[0].engine.hasBudgets ? this.after([shards, [0]], reply) : reply;
    // A new budget first asks all shards for their costs of today.
    if (verb === Verb.SET_BUDGET) return this.after([[0], [...this.parts.keys()], [0]], reply);
    return verb === Verb.DELETE_BUDGET ? this.after([[0]], reply) : reply;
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
    const all: boolean[] = [];
    for (const shards of rounds)
      all.push(...(await Promise.all(shards.map((shard) => this.couriers[shard].delivered()))));
    return !all.includes(false);
  }
}
