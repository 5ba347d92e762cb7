// Events, webhook deliveries and audit records can contain copies of a job's data, which the code calls quotes. Before
// a shard leader erases deleted and expired jobs from disk, it uses this file to find their quotes and tell the engine
// to remove them.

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

/**
 * Removes leftover data of deleted jobs from events, webhook deliveries and audit records. It covers the jobs of the
 * shard `own`, and throws if one of its Raft commands is rejected.
 */
export async function eraseQuotes(own: ShardDeps, all: readonly ShardDeps[]): Promise<void> {
  const { replica } = own;
  const firstEventSeq = BigInt(replica.engine.firstEventSeq);
  const jobSeqs: bigint[] = [];
  for (const [seq, createdMs] of replica.engine.quotedJobs())
    if (replica.serving && (await isGone([own], formatJobId(createdMs, seq)))) jobSeqs.push(BigInt(seq));
  // The order matters here, so that a very new job is not mistaken for a deleted one. We first read the audit records
  // that contain job data from shard 0, and then submit a command to this shard. Once that command returns, this shard
  // has applied every change that preceded those records, so a job that it cannot find was really deleted.
  const { engine } = all[0].replica;
  const notes = engine.auditedJobNotes();
  await submit(replica, { jobSeqs, firstEventSeq });

  // An audit record written before the server was split into shards can refer to a job in any shard, so all shards are
  // searched.
  const auditSerials: bigint[] = [];
  for (const { serial, namespace, jobId } of notes)
    if ((engine.shardOfNamespace(namespace) ?? 0) === own.shard.number && (await isGone(all, jobId)))
      auditSerials.push(BigInt(serial));
  if (auditSerials.length > 0) await submit(all[0].shard.relay, { auditSerials });
}

/**
 * Reports whether a job is missing from all of the given shards. A job whose record cannot be read counts as existing.
 */
export async function isGone(shards: readonly RpcDeps[], jobId: string): Promise<boolean> {
  await setImmediate(); // Let other requests run first.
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
