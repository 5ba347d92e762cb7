import type { Engine } from "@corvo/engine";
import { parseJobId, type Refusal, refuse } from "@corvo/protocol";
import { accessLost, type Command, type Reply } from "@corvo/replica";
import type { Courier } from "./duties.js";
import type { ShardedEngine } from "./engine.js";
import { stringField } from "./wire.js";

/** How often a request follows a job that is moved again and again. */
export const movesMax = 5;

export const stillOnItsWay = refuse("UNAVAILABLE", "the job is on its way to the shard of its new queue; try again", {
  retryAfterMs: 1000,
});

/** Between two shards, a job is only in a note. Requests that do not find their job wait for that note. */
export class MovingJobs {
  constructor(
    private readonly parts: readonly { engine: Engine }[],
    private readonly couriers: readonly Pick<Courier, "delivered">[],
    private readonly engine: Pick<ShardedEngine, "hadForeignJobs" | "statesFor">,
  ) {}

  /** True: the job was on its way, and has reached the next shard. False: it is not on its way. A refusal: it takes too long. */
  async arrival(caller: Caller, id: JobId): Promise<boolean | Refusal> {
    return (await this.arrivals(caller, [id]))[0];
  }

  /** The same for many jobs, with one read of each shard. */
  async arrivals({ flags, namespace, queueScope }: Caller, ids: readonly JobId[]): Promise<(boolean | Refusal)[]> {
    const sent = this.parts.map(({ engine }) =>
      engine.noteSerials.newest === 0 ? [] : engine.sendsJobs({ flags, namespace, queueScope }, ids),
    );
    const inTime = await Promise.all(sent.map((own, shard) => !own.includes(true) || this.couriers[shard].delivered()));
    return ids.map((_, i) =>
      sent.some((own, shard) => own[i] && !inTime[shard]) ? stillOnItsWay : sent.some((own) => own[i]),
    );
  }

  /** Executes a command on one job with `submit`, and again if the job has left the shard to which it was sent. */
  follow(given: Command, reply: Reply, submit: (command: Command, reply: Reply) => void): void {
    const command = { ...given, body: new Uint8Array(given.body) };
    let tries = 0;
    const missed = async (notFound: Refusal): Promise<void> => {
      const id = parseJobId(stringField(command.body, 1));
      // Read at one moment with the notes. A refusal with a field is about something else than the job.
      const looksAgain = tries > 0 && id !== undefined && notFound.field === undefined;
      const isLive = looksAgain && this.engine.statesFor(command, [id])[0] !== undefined;
      const arrived = id !== undefined && (await this.arrival(command, id));
      if (typeof arrived === "object") return reply.refused(arrived);
      // The whole move may have happened while the command waited for its log.
      const mayBeThere = arrived || isLive || (tries === 0 && this.engine.hadForeignJobs);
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

type Caller = Parameters<Engine["sendsJobs"]>[0];
type JobId = Parameters<Engine["sendsJobs"]>[1][number];
