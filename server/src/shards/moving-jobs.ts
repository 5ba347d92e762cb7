import { parseJobId, type Refusal, refuse } from "@corvo/protocol";
import { accessLost, type Command, type Reply } from "@corvo/replica";
import type { Courier } from "./duties.js";
import type { ShardEngine } from "./shard.js";
import { stringField } from "./wire.js";

/** How often a request follows a job that is moved again and again. */
export const movesMax = 5;

export const stillOnItsWay = refuse("UNAVAILABLE", "the job is on its way to the shard of its new queue; try again", {
  retryAfterMs: 1000,
});

/** Between two shards, a job is only in a note. Requests that do not find their job wait for that note. */
export class MovingJobs {
  constructor(
    private readonly parts: readonly { engine: ShardEngine }[],
    private readonly couriers: readonly Pick<Courier, "delivered">[],
    private readonly engine: { hadForeignJobs: boolean },
  ) {}

  /** True: the job was on its way, and has reached the next shard. False: it is not on its way. A refusal: it takes too long. */
  async arrival({ flags, namespace, queueScope }: Caller, id: JobId): Promise<boolean | Refusal> {
    const caller = { flags, namespace, queueScope };
    const senders = this.couriers.filter((_, shard) => {
      const { engine } = this.parts[shard];
      return engine.noteSerials.newest !== 0 && engine.sendsJob(caller, id);
    });
    const inTime = await Promise.all(senders.map((courier) => courier.delivered()));
    return inTime.includes(false) ? stillOnItsWay : senders.length > 0;
  }

  /** Executes a command on one job with `submit`, and again if the job has left the shard to which it was sent. */
  follow(given: Command, reply: Reply, submit: (command: Command, reply: Reply) => void): void {
    const command = { ...given, body: new Uint8Array(given.body) };
    let tries = 0;
    const missed = async (notFound: Refusal): Promise<void> => {
      const id = parseJobId(stringField(command.body, 1));
      const arrived = id !== undefined && (await this.arrival(command, id));
      if (typeof arrived === "object") return reply.refused(arrived);
      // The whole move may have happened while the command waited for its log.
      const mayBeThere = arrived || (tries === 0 && this.engine.hadForeignJobs);
      const refusal = !mayBeThere ? notFound : ++tries > movesMax ? stillOnItsWay : accessLost(command);
      if (refusal === undefined) submit(command, again);
      else reply.refused(refusal);
    };
    const again: Reply = {
      answer: (bytes, granted) => reply.answer(bytes, granted),
      refused: (why) => (why.reason === "NOT_FOUND" ? void missed(why) : reply.refused(why)),
    };
    submit(command, again);
  }
}

type Caller = Parameters<ShardEngine["sendsJob"]>[0];
type JobId = Parameters<ShardEngine["sendsJob"]>[1];
