import { decodeUtf8, type Refusal, refuse } from "@corvo/protocol";
import type { Command } from "@corvo/replica";
import { commandOfPart } from "./part-hash.js";
import type { Places } from "./place.js";
import { requestOf } from "./query.js";
import type { Shard } from "./shard.js";
import { frameFields, itemsOf, numberField, type Part, withNumber } from "./wire.js";

const reused = refuse(
  "REQUEST_ID_REUSED",
  "this retry_id was used for a different frame, or for this one before one of its jobs was moved",
  { field: "retry_id" },
);

/**
 * The parts of a frame, with the number of jobs that each shard may lease: as many as it has, in the order of the
 * queues. Parts without any work are left out.
 */
export async function withShares(
  shards: readonly Pick<Shard, "query">[],
  place: Places,
  command: Command,
  parts: readonly Part[],
): Promise<readonly Part[] | Refusal> {
  const count = numberField(parts[0].body, frameFields.count);
  const results = await Promise.all(
    parts.map((part) => {
      const { shard, body } = part;
      const wanted = count === 0 ? [] : itemsOf(body, frameFields.queues);
      const queues = wanted.map((name) => place.fullName(command, decodeUtf8(name)));
      return shards[shard].query({ queues, request: requestOf(commandOfPart(command, part, parts)) });
    }),
  );
  if (results.some(({ remembered }) => remembered === "other")) return reused;
  // A repeated frame gets the jobs that it got before, from the shards that gave them. A part with acks may have
  // stopped before its fetch. It then gets none, because the others may have leased all that the frame asks for.
  if (results.some(({ remembered }) => remembered))
    return withCounts(parts, (i) => (results[i].remembered && !parts[i].places.has(frameFields.acks) ? count : 0));
  let left = count;
  const shares = results.map(({ available }) => {
    const share = Math.min(left, available);
    left -= share;
    return share;
  });
  // Without any job, one shard still checks the fetch.
  const first = parts.findIndex(({ places }) => places.has(frameFields.queues));
  if (left === count && first !== -1) shares[first] = count;
  return withCounts(parts, (i) => shares[i]);
}

function withCounts(parts: readonly Part[], countOf: (i: number) => number): readonly Part[] {
  return parts
    .map((part, i) => ({ ...part, body: withNumber(part.body, frameFields.count, countOf(i)) }))
    .filter(({ places }, i) => countOf(i) > 0 || places.has(frameFields.acks) || places.has(frameFields.enqueues));
}
