import type { Engine } from "@corvo/engine";
import { ArchivedJobReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import {
  commandFlags,
  formatJobId,
  namespaceIn,
  parseJobId,
  type Refusal,
  refuse,
  textOf,
  Verb,
} from "@corvo/protocol";
import { type Command, type Replica, unreadableJob } from "@corvo/replica";
import type { ArchiveAccess } from "./interfaces.js";
import type { Places } from "./place.js";
import { messageField, numberField, stringField, withItems, withNumber } from "./wire.js";

const record = new ArchivedJobReader();
const request = new EnqueueRequestReader();
const done: Readonly<Record<number, string>> = { [Verb.RETRY]: "retried", [Verb.REQUEUE]: "requeued" };
/** Fields of a BulkChunkCommand, of its items, and of a FinishedJobCommand. */
const field = { verb: 3, items: 4, itemFlags: 2, itemBody: 3, record: 2 } as const;

/** A finished job cannot run again while another job holds its unique key, which can be in a shard that the job has left. */
export class RetriedKeys {
  constructor(
    private readonly places: Places,
    private readonly parts: readonly (Pick<Replica, "dryRun"> & { engine: Engine })[],
    private readonly archive: ArchiveAccess,
  ) {}

  /** The command to execute, or why not. The shards of its finished jobs must be known. */
  async checked(command: Command): Promise<Command | Refusal> {
    return command.verb in done ? ((await this.refusal(command)) ?? command) : this.withHeldKeys(command);
  }

  /** Marks the jobs of a bulk command that must not run again. */
  withHeldKeys(command: Command): Command {
    const runsAgain = command.verb === Verb.BULK_CHUNK && numberField(command.body, field.verb) in done;
    if (!runsAgain || !this.places.engine.hadForeignJobs) return command;
    return { ...command, body: withItems(command.body, field.items, (item) => this.marked(item)) };
  }

  private marked(item: Uint8Array): Uint8Array {
    const flags = numberField(item, field.itemFlags);
    if ((flags & commandFlags.finishedJob) === 0) return item;
    const held = this.heldKey(messageField(messageField(item, field.itemBody), field.record));
    return held === undefined ? item : withNumber(item, field.itemFlags, flags | commandFlags.keyHeld);
  }

  private async refusal(command: Command): Promise<Refusal | undefined> {
    const { engine } = this.places;
    const { verb, namespace, body, requestHash } = command;
    const jobId = stringField(body, 1);
    const id = parseJobId(jobId);
    if (id === undefined || engine.shardOfLive(id) !== undefined) return undefined;
    const found = await this.archive.find(engine.seqOf(id)).catch(() => null);
    if (found === null) return unreadableJob();
    const held = found && this.heldKey(found.bytes);
    if (held === undefined || (requestHash !== undefined && engine.remembers(verb, namespace, body))) return undefined;
    const message = `job "${jobId}" cannot be ${done[verb]}: job "${held.holder}" has its unique key "${held.key}"`;
    // Other refusals come first: the caller may not be allowed to know of the job.
    return (await this.parts[this.places.shardOf(id)].dryRun(command)) ?? refuse("ALREADY_EXISTS", message);
  }

  /** The unique key of an ArchivedJob, if another job holds it in another shard. */
  private heldKey(buf: Uint8Array): { key: string; holder: string } | undefined {
    const job = record.read(buf, 0, buf.length);
    const r = request.read(buf, job.requestStart, job.requestEnd);
    if (r.uniqueKeyEnd === r.uniqueKeyStart) return undefined;
    const key = textOf(buf, r.uniqueKeyStart, r.uniqueKeyEnd);
    const [first, last] = [textOf(buf, r.queueStart, r.queueEnd), textOf(buf, job.queueStart, job.queueEnd)];
    const namespace = namespaceIn(last);
    const shard = this.places.queue({ namespace }, first);
    if (shard === this.places.queue({ namespace: "" }, last)) return undefined;
    const holder = this.parts[shard].engine.holderOfUniqueKey(namespace, first, key);
    return holder === undefined || holder === formatJobId(job.createdMs, job.seq) ? undefined : { key, holder };
  }
}
