// Before a shard's leader asks for an erasure, it finds the deleted and expired jobs that events, webhook deliveries and
// audit records still quote, and lets the engine remove those quotes.

import { setImmediate } from "node:timers/promises";
import { create, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { EraseQuotesCommandSchema } from "@corvo/gen/corvo/internal/v1/log_pb.js";
import { formatJobId, isRefusal, Verb } from "@corvo/protocol";
import { internalCommand } from "@corvo/replica";
import { callerFrom } from "../../rpc/context.js";
import type { RpcDeps } from "../../rpc/deps.js";
import { findJobOf } from "../../rpc/find-job.js";
import type { Shard } from "../../shards/shard.js";

export type ShardDeps = RpcDeps & { readonly shard: Shard };

/** Erases the quotes of the jobs that the shard `own` no longer has. Throws if a command is rejected. */
export async function eraseQuotes(own: ShardDeps, all: readonly ShardDeps[]): Promise<void> {
  const { replica } = own;
  const firstEventSeq = BigInt(replica.engine.firstEventSeq);
  const jobSeqs: bigint[] = [];
  for (const [seq, createdMs] of replica.engine.quotedJobs())
    if (replica.serving && (await isGone([own], formatJobId(createdMs, seq)))) jobSeqs.push(BigInt(seq));
  // The audit log is in shard 0, and its notes are read before the next command is submitted. This shard's replica has
  // then applied everything that happened before those notes, so a job that it cannot find is really gone.
  const { engine } = all[0].replica;
  const notes = engine.auditedJobNotes();
  await submit(replica, { jobSeqs, firstEventSeq });

  // A record from before a split into shards can be about a job of any shard.
  const auditSerials: bigint[] = [];
  for (const { serial, namespace, jobId } of notes)
    if ((engine.shardOfNamespace(namespace) ?? 0) === own.shard.number && (await isGone(all, jobId)))
      auditSerials.push(BigInt(serial));
  if (auditSerials.length > 0) await submit(all[0].shard.relay, { auditSerials });
}

/** Reports whether a job is in none of these shards. A job whose record cannot be read counts as existing. */
export async function isGone(shards: readonly RpcDeps[], jobId: string): Promise<boolean> {
  await setImmediate(); // Requests take turns with the lookups.
  for (const deps of shards)
    if (await findJobOf(deps, () => callerFrom(undefined), jobId).catch(() => true)) return false;
  return true;
}

async function submit(
  to: Pick<Shard["relay"], "call">,
  fields: MessageInitShape<typeof EraseQuotesCommandSchema>,
): Promise<void> {
  const body = toBinary(EraseQuotesCommandSchema, create(EraseQuotesCommandSchema, fields));
  const outcome = await to.call(internalCommand(Verb.ERASE_QUOTES, body));
  if (isRefusal(outcome)) throw new Error(outcome.message);
}
