import { BatchFlag, BatchInt, BatchNumber } from "../batch/batch.js";
import { FamilyNumber } from "../batch/children.js";
import type { State } from "../state/state.js";
import { EntityKind } from "../tables/entities.js";

const outcomes = ["pending", "succeeded", "failed", "cancelled"] as const;
export type Outcome = (typeof outcomes)[number];
type Counts = Record<Outcome, number>;
/** Members of batches and children of parents in each shard. Keys: serials of the entities that count them. */
export type Members = Map<number, Counts[]>;

const noCounts = (shards: number): Counts[] =>
  Array.from({ length: shards }, () => ({ pending: 0, succeeded: 0, failed: 0, cancelled: 0 }));

export function countMember(members: Members, shards: number, serial: number, shard: number, outcome: Outcome): void {
  const counts = members.get(serial) ?? noCounts(shards);
  counts[shard][outcome]++;
  members.set(serial, counts);
}

/** Keeps the own part of what counts jobs of several shards. A job that runs again is counted where it is. */
export function keepOwnCounts(s: State, members: Members): void {
  const { entities } = s;
  for (const [kind, keep] of [[EntityKind.batch, keepBatch] as const, [EntityKind.child, keepFamily] as const])
    for (let row = entities.first(kind); row !== -1; ) {
      const next = entities.following(row);
      if (!keep(s, row, members.get(entities.serial(row)) ?? noCounts(s.shards))) entities.remove(row);
      row = next;
    }
}

/** The batch itself stays in the shard that its ID names; others have a part if they have live members. */
function keepBatch(s: State, batch: number, counts: readonly Counts[]): boolean {
  const { entities: e, shard, shards } = s;
  const home = e.serial(batch) % shards;
  const parts = [...counts.keys()].filter((other) => other !== home && counts[other].pending > 0);
  if (shard === home)
    e.setInt4(
      batch,
      BatchInt.parts,
      parts.reduce((bits, part) => bits | (1 << part), 0),
    );
  else e.setFlag(batch, (e.flag(batch) & BatchFlag.sealed) | BatchFlag.part);
  return keepShare(s, batch, BatchNumber, counts, parts) || shard === home;
}

/** The first shard also counts the children that have no record any more. */
function keepFamily(s: State, family: number, counts: readonly Counts[]): boolean {
  const parts = [...counts.keys()].filter((other) => other !== 0 && outcomes.some((one) => counts[other][one] > 0));
  return keepShare(s, family, FamilyNumber, counts, parts) || s.shard === 0;
}

/** Each of the shards `parts` gets its own counts, and any other one the rest. True: this shard is one of them. */
function keepShare(
  { entities: e, shard }: State,
  row: number,
  numbers: Record<Outcome | "deleted" | "total", number>,
  counts: readonly Counts[],
  parts: readonly number[],
): boolean {
  const isPart = parts.includes(shard);
  if (isPart) e.setNum(row, numbers.deleted, 0);
  let total = e.num(row, numbers.deleted);
  for (const outcome of outcomes) {
    let rest = e.num(row, numbers[outcome]);
    let own = 0;
    for (const part of parts) {
      // A record can be older than the entity, which then has not counted it.
      const share = Math.min(rest, counts[part][outcome]);
      rest -= share;
      if (part === shard) own = share;
    }
    e.setNum(row, numbers[outcome], isPart ? own : rest);
    total += isPart ? own : rest;
  }
  e.setNum(row, numbers.total, total);
  return isPart;
}
