import { decodeUtf8, parseJobId } from "@corvo/protocol";
import type { Command } from "@corvo/replica";
import { jobsOfChunk } from "./elsewhere.js";
import type { Id, ShardedEngine } from "./engine.js";
import { jobsOfWorker } from "./locate.js";
import { batchIdField, dependsOnField, itemsOf, jobsIn, stringField } from "./wire.js";

/**
 * What placing one command reads from the shards. A command can have 20,000 items,
 * so each shard is asked once about all jobs that the command names. The answers hold until the current task ends.
 */
export class CommandReads {
  private named: { ids: Id[]; positions: Map<string, number> } | undefined;
  private answers: Map<string, unknown> | undefined;

  constructor(
    private readonly engine: ShardedEngine,
    private readonly command: Command,
  ) {}

  /** What `read` has returned for this question the first time. */
  once<T>(question: string, read: () => T): T {
    const answers = (this.answers ??= new Map());
    if (!answers.has(question)) answers.set(question, read());
    return answers.get(question) as T;
  }

  /** The `Presence` of a job in a shard. */
  presence(shard: number, id: Id): number {
    const { ids, positions } = (this.named ??= namedIn(this.command));
    const at = positions.get(keyOf(id));
    if (at === undefined) return this.engine.presenceIn(shard, [id])[0];
    return this.once(`jobs ${shard}`, () => this.engine.presenceIn(shard, ids))[at];
  }

  /** Those that the jobs of the command want to join. */
  private get batches(): Set<string> {
    return this.once("batches", () => new Set(jobsIn(this.command).map((job) => stringField(job, batchIdField))));
  }

  namesBatch(id: string): boolean {
    return this.batches.has(id);
  }

  /** Whether a caller sees one of them in a shard. */
  hasBatch(shard: number, { flags, namespace, queueScope }: Caller, id: string): boolean {
    const read = () =>
      new Set(this.engine.inShard(shard, { flags, namespace, queueScope }).knownBatches([...this.batches]));
    return this.once(`batches ${shard} ${flags} ${namespace} ${queueScope}`, read).has(id);
  }
}

export type Caller = Pick<Command, "flags" | "namespace" | "queueScope">;

const keyOf = ({ createdMs, seq40 }: Id): string => `${createdMs} ${seq40}`;

function namedIn(command: Command): { ids: Id[]; positions: Map<string, number> } {
  const dependencies = jobsIn(command).flatMap((job) => itemsOf(job, dependsOnField).map(decodeUtf8));
  const others = [...dependencies, ...jobsOfChunk(command)].flatMap((text) => parseJobId(text) ?? []);
  const ids = [...jobsOfWorker(command), ...others];
  return { ids, positions: new Map(ids.map((id, at) => [keyOf(id), at])) };
}
