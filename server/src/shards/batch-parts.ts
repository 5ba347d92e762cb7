import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeBatchPartCommand } from "@corvo/gen/corvo/internal/v1/log_fast.js";
import { isRefusal, namespaceIn, type Refusal, Verb } from "@corvo/protocol";
import { type Command, internalCommand, type Replica } from "@corvo/replica";
import { bareBatchId } from "./merge-relations.js";
import type { Places } from "./place.js";
import { type WantedPart, wantedParts } from "./relations.js";
import { batchIdField, stringField, withJobs, withText } from "./wire.js";

type Parts = readonly Pick<Replica, "call" | "dryRun">[];

function partCommand({ batchId, namespace, shard }: WantedPart): Command {
  const w = new Writer(64);
  encodeBatchPartCommand(w, { batchId, shard });
  return { ...internalCommand(Verb.BATCH_PART, w.copy()), namespace };
}

/** Gives a shard a part of a batch, if the batch is open. */
export async function openPart(places: Places, parts: Parts, part: WantedPart): Promise<Refusal | undefined> {
  const registered = await parts[places.batch(part.batchId)].call(partCommand(part));
  if (isRefusal(registered)) return registered;
  const opened = await parts[part.shard].call(partCommand({ ...part, batchId: bareBatchId(part.batchId) }));
  return isRefusal(opened) ? opened : undefined;
}

/** A dry run opens no parts. So the batches are checked in their own shards, and the command is returned without the open ones. */
export async function withoutOpenBatches(places: Places, parts: Parts, command: Command): Promise<Command | Refusal> {
  const wanted = wantedParts(places, command);
  if (wanted.length === 0) return command;
  const own = { ...command, body: new Uint8Array(command.body) };
  const refusals = await Promise.all(wanted.map((part) => parts[places.batch(part.batchId)].dryRun(partCommand(part))));
  const refusal = refusals.find((one) => one !== undefined && one.reason !== "NOT_FOUND");
  if (refusal !== undefined && command.verb !== Verb.LIFECYCLE) return refusal;
  const open = new Set(
    wanted.filter((_, i) => !refusals[i]).map(({ namespace, batchId }) => `${namespace} ${batchId}`),
  );
  const body = withJobs(own, (job) => {
    const namespace = namespaceIn(places.fullName(own, stringField(job, 1)));
    return open.has(`${namespace} ${stringField(job, batchIdField)}`) ? withText(job, batchIdField, "") : job;
  });
  return { ...own, body };
}
