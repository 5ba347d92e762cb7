import { commandFlags, decodeUtf8, parseJobId, type Refusal, refuse, Verb } from "@corvo/protocol";
import type { Replica } from "@corvo/replica";
import { accessLost, type Command, unreadableJob } from "@corvo/replica";
import { FewAtATime } from "@corvo/storage";
import { Turn } from "@corvo/transport";
import type { ArchiveAccess } from "./interfaces.js";
import { commonHash } from "./part-hash.js";
import type { Places } from "./place.js";
import { dependsOnField, itemsOf, jobsIn, mayHaveField, stringField } from "./wire.js";

/** Of one namespace, because a lookup can read gigabytes. */
const lookupsMax = 3;

interface Dependency {
  text: string;
  /** Positions of the new job in the request, and of this in its list. */
  job: number;
  at: number;
  /** Its ID names the shard of the new job. */
  isOwn: boolean;
}

/**
 * A key with a queue scope may only wait for jobs that it can see: the end of another one would tell that it existed. A shard
 * checks that for its own IDs, and this does it for those of other shards. Once jobs have left their shards, it checks all IDs, and
 * tells the shards if nothing is left to refuse.
 */
export class ScopedDependencies {
  private readonly lookups = new FewAtATime(lookupsMax, setImmediate);

  constructor(
    private readonly places: Places,
    private readonly parts: readonly Pick<Replica, "engine">[],
    private readonly archive: ArchiveAccess,
  ) {}

  concerns(command: Command): boolean {
    if (!command.queueScope || !mayHaveField(command.body, dependsOnField)) return false;
    return jobsIn(command).some((job) => itemsOf(job, dependsOnField).length > 0);
  }

  /** The command to execute, or why not. */
  checked(command: Command): Promise<Command | Refusal> {
    return this.lookups.run(async () => accessLost(command) ?? this.look(command), command.namespace);
  }

  private async look(command: Command): Promise<Command | Refusal> {
    const { verb, namespace, body } = command;
    const requestHash = commonHash(command.requestHash);
    // These give their first answer again, whatever has become of the dependencies.
    const repeats = this.parts.map(({ engine }) => requestHash && engine.remembers(verb, namespace, body, requestHash));
    const reads = this.places.engine.reads(command);
    const checksOwn = this.places.engine.hadForeignJobs;
    const unseen = new Map<string, Dependency>();
    const seqs = new Set<number>();
    const turn = new Turn();
    for (const [job, request] of jobsIn(command).entries()) {
      const shard = this.places.queue(command, stringField(request, 1));
      if (repeats[shard]) continue;
      for (const [at, text] of itemsOf(request, dependsOnField).map(decodeUtf8).entries()) {
        const id = parseJobId(text);
        const isOwn = id === undefined || id.seq40 % this.places.shards === shard;
        if ((isOwn && !checksOwn) || (id && reads.stateOfLive(id)) !== undefined) continue;
        if (unseen.get(text)?.isOwn !== false) unseen.set(text, { text, job, at, isOwn });
        if (id !== undefined) seqs.add(reads.seqOf(id));
      }
      await turn.end();
    }
    try {
      await this.archive.findEach([...seqs], ({ bytes, place }) => {
        unseen.delete(reads.readArchived(bytes, place)?.id ?? "");
        return command.mayGoOn?.();
      });
    } catch {
      return unreadableJob();
    }
    // A finished job may have been retried in the meantime.
    const missing = [...unseen.values()].filter(({ text }) => {
      const id = parseJobId(text);
      return id === undefined || reads.stateOfLive(id) === undefined;
    });
    const foreign = missing.find(({ isOwn }) => !isOwn);
    const seen = checksOwn && missing.length === 0 && !repeats.includes(true) ? commandFlags.dependenciesSeen : 0;
    return accessLost(command) ?? (foreign ? notFound(verb, foreign) : { ...command, flags: command.flags | seen });
  }
}

function notFound(verb: number, { text, job, at }: Dependency): Refusal {
  const [item, path] = verb === Verb.ENQUEUE_BATCH || verb === Verb.STEP ? [`job ${job}: `, `jobs[${job}].`] : ["", ""];
  return refuse("NOT_FOUND", `${item}job "${text}" not found`, { field: `${path}depends_on[${at}]` });
}
