import { parseJobId, Verb } from "@corvo/protocol";
import type { Command } from "@corvo/replica";
import { requestOf } from "./query.js";
import type { Shard } from "./shard.js";
import { frameFields, itemsOf, stringField } from "./wire.js";

/** Commands of workers, with the field of their list of jobs. 0: they name one job. */
const listFields: Readonly<Record<number, number>> = {
  [Verb.ACK]: 0,
  [Verb.FAIL]: 0,
  [Verb.STEP]: 0,
  [Verb.ACK_BATCH]: 1,
  [Verb.HEARTBEAT]: 1,
  [Verb.LIFECYCLE]: frameFields.acks,
};

/** IDs of the jobs in a command of a worker. Empty for other commands. */
export function jobsOfWorker({ verb, body }: Command): { createdMs: number; seq40: number }[] {
  const field = listFields[verb];
  if (field === undefined) return [];
  return (field === 0 ? [body] : itemsOf(body, field)).flatMap((one) => parseJobId(stringField(one, 1)) ?? []);
}

/**
 * Once jobs have left the shards that their IDs name, each one must be looked for. For the commands of workers, this asks all shards
 * at once. Returns the shards by sequence. Undefined: the request is repeated, or a job
 * is not live, so the command needs a closer look.
 */
export async function locate(
  shards: readonly Pick<Shard, "query">[],
  command: Command,
  ids: ReturnType<typeof jobsOfWorker>,
): Promise<Map<number, number> | undefined> {
  const jobs = Float64Array.from(ids.flatMap(({ createdMs, seq40 }) => [createdMs, seq40]));
  const asked = { jobs, request: requestOf(command) };
  const results = await Promise.all(shards.map((shard) => shard.query(asked)));
  if (results.some(({ remembered }) => remembered !== undefined)) return undefined;
  const found = new Map<number, number>();
  for (const [shard, { live }] of results.entries()) for (const at of live) found.set(ids[at].seq40, shard);
  const matches = results.reduce((sum, { live }) => sum + live.length, 0);
  // A job that was seen twice is moving.
  return matches === ids.length && ids.every(({ seq40 }) => found.has(seq40)) ? found : undefined;
}
