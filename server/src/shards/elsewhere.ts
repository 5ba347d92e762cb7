import { BulkStartCommandSchema } from "@corvo/gen/corvo/internal/v1/bulk_pb.js";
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
import { Turn } from "@corvo/transport";
import type { Id, ShardedEngine } from "./engine.js";
import type { ArchiveAccess } from "./interfaces.js";
import type { PlaceInShard } from "./reads.js";
import { frameFields, hasField, itemsOf, messageField, numberField, stringField } from "./wire.js";

/** Jobs that are remembered between commands. */
const keptMax = 100_000;
/** Above it, a running bulk action can miss jobs that are not where their IDs say. */
const keptWhileLookingMax = 4_000_000;
const blocksField = BulkStartCommandSchema.field.blocks.number;
/** The field with the acknowledgements, for verbs that have many. */
const acksFields: Readonly<Record<number, number>> = { [Verb.ACK_BATCH]: 1, [Verb.LIFECYCLE]: frameFields.acks };

/**
 * Finished jobs that are not in the shard that their IDs name, because they moved or were restored. Live ones are found
 * in the state of their shard.
 */
export class Elsewhere {
  /** Calls of `look` that run. What they have found must stay until they end. */
  private looking = 0;
  /** Shards by sequence. */
  private readonly found = new Map<number, number>();

  constructor(
    private readonly engine: ShardedEngine,
    private readonly archive: ArchiveAccess,
  ) {}

  /** True if `look` must be called before the shard of this command can be known. */
  concerns(command: Command): boolean {
    const { verb, namespace, body, requestHash } = command;
    // A repeated request must be divided as the first one was, although its jobs have finished since.
    if (verb in acksFields)
      return (
        requestHash !== undefined &&
        this.engine.hadForeignJobs &&
        hasField(body, acksFields[verb]) &&
        this.engine.remembers(verb, namespace, body)
      );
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
    if (this.found.size > (this.looking === 0 ? keptMax : keptWhileLookingMax)) this.found.clear();
    const turn = new Turn();
    this.looking++;
    try {
      for (const ids of idsIn(command)) {
        await this.lookAt(ids);
        await turn.end();
      }
      return undefined;
    } catch {
      return unreadableJob();
    } finally {
      this.looking--;
    }
  }

  private async lookAt(ids: readonly Id[]): Promise<void> {
    const finished = new Map<number, number>();
    for (const [i, shard] of this.engine.shardsOfLive(ids).entries()) {
      const id = ids[i];
      if (shard === undefined) finished.set(this.engine.seqOf(id), id.seq40);
      else this.found.set(id.seq40, shard);
    }
    if (finished.size === 0) return;
    await this.archive.findEach([...finished.keys()], ({ seq, place }) => {
      const { shard } = place as PlaceInShard;
      if (shard !== undefined) this.found.set(finished.get(seq)!, shard);
    });
  }
}

/** In groups of a block at most. */
function* idsIn({ verb, flags, body }: Command): Generator<Id[]> {
  if (verb === Verb.BULK_START) {
    for (const block of itemsOf(body, blocksField)) {
      const { seqs, times } = readBulkBlock(block.slice());
      yield Array.from(seqs, (seq, at) => ({ createdMs: times[at], seq40: seq % jobIdSequences }));
    }
    return;
  }
  const request = (flags & commandFlags.finishedJob) === 0 ? body : messageField(body, 1);
  const requests = verb in acksFields ? itemsOf(body, acksFields[verb]) : [request];
  const texts = verb === Verb.BULK_CHUNK ? itemsOf(body, 4).map(jobOfItem) : requests.map((one) => stringField(one, 1));
  yield texts.map(parseJobId).filter((id) => id !== undefined);
}

/** The request in a BulkItem, whose body may contain the record of a finished job. */
export function requestOfItem(item: Uint8Array): Uint8Array {
  const body = messageField(item, 3);
  return (numberField(item, 2) & commandFlags.finishedJob) !== 0 ? messageField(body, 1) : body;
}

/** The jobs of a BulkChunkCommand. Empty for other commands. */
export function jobsOfChunk({ verb, body }: Command): string[] {
  return verb === Verb.BULK_CHUNK ? itemsOf(body, 4).map(jobOfItem) : [];
}

export function jobOfItem(item: Uint8Array): string {
  return stringField(requestOfItem(item), 1);
}
