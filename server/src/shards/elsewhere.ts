import { BulkStartCommandReader } from "@corvo/gen/corvo/internal/v1/bulk_fast.js";
import {
  commandFlags,
  jobIdSequences,
  mayNeedArchive,
  parseJobId,
  type Refusal,
  readBulkBlock,
  Verb,
} from "@corvo/protocol";
import { type Command, unreadableJob } from "@corvo/replica";
import type { ShardedEngine } from "./engine.js";
import type { ArchiveAccess } from "./interfaces.js";
import type { PlaceInShard } from "./reads.js";
import { itemsOf, messageField, numberField, stringField } from "./wire.js";

type Id = { createdMs: number; seq40: number };

/** Jobs that are looked up at a time, and that are remembered. */
const lookMax = 10_000;
const keptMax = 100_000;
const start = new BulkStartCommandReader();

/**
 * Finished jobs that are not in the shard that their IDs name, because they moved or were restored. Live ones are found
 * in the state of their shard.
 */
export class Elsewhere {
  /** Shards by sequence. */
  private readonly found = new Map<number, number>();

  constructor(
    private readonly engine: ShardedEngine,
    private readonly archive: ArchiveAccess,
  ) {}

  /** True if `look` must be called before the shard of this command can be known. */
  concerns(command: Command): boolean {
    const { verb } = command;
    return (mayNeedArchive(verb) || verb === Verb.BULK_CHUNK || verb === Verb.BULK_START) && this.engine.hadForeignJobs;
  }

  shardOf({ seq40 }: Id): number | undefined {
    return this.found.get(seq40);
  }

  /**
   * Finds the shards of the finished jobs that a command names, and of those that may finish in the meantime. Returns why it
   * cannot know: the archive of a shard is damaged, and this node is about to get that of another one.
   */
  async look(command: Command): Promise<Refusal | undefined> {
    const all = idsIn(command);
    if (this.found.size + all.length > keptMax) this.found.clear();
    const ids = all.filter((id) => {
      const shard = this.engine.shardOfLive(id);
      if (shard !== undefined) this.found.set(id.seq40, shard);
      return shard === undefined;
    });
    for (let from = 0; from < ids.length; from += lookMax) {
      const some = new Map(ids.slice(from, from + lookMax).map((id) => [this.engine.seqOf(id), id.seq40]));
      try {
        await this.archive.findEach([...some.keys()], ({ seq, place }) => {
          const { shard } = place as PlaceInShard;
          if (shard !== undefined) this.found.set(some.get(seq)!, shard);
        });
      } catch {
        return unreadableJob();
      }
    }
    return undefined;
  }
}

function idsIn({ verb, flags, body }: Command): Id[] {
  if (verb === Verb.BULK_START) {
    const { blocksCount, blocksStart, blocksEnd } = start.read(body, 0, body.length);
    return Array.from({ length: blocksCount }, (_, i) => {
      const { seqs, times } = readBulkBlock(body.slice(blocksStart[i], blocksEnd[i]));
      return Array.from(seqs, (seq, at) => ({ createdMs: times[at], seq40: seq % jobIdSequences }));
    }).flat();
  }
  const request = (flags & commandFlags.finishedJob) === 0 ? body : messageField(body, 1);
  const texts = verb === Verb.BULK_CHUNK ? itemsOf(body, 4).map(jobOfItem) : [stringField(request, 1)];
  return texts.map(parseJobId).filter((id) => id !== undefined);
}

/** The ID in a BulkItem, whose body may contain the record of a finished job. */
export function jobOfItem(item: Uint8Array): string {
  const body = messageField(item, 3);
  const isFinished = numberField(item, 2) === commandFlags.finishedJob;
  return stringField(isFinished ? messageField(body, 1) : body, 1);
}
