// Groups queues by the prefix of their names.
import type { Queue } from "@corvo/gen/corvo/v1/queue_pb.js";
import type { QueueStatus } from "../../components/queue-texts.js";
import { msOf } from "../../words/time.js";

export interface Row {
  queue: Queue;
  status: QueueStatus;
  /** If this is set, the row sums up these queues, and its name is their common prefix followed by `.*`. */
  members?: readonly Row[];
}

/** Joins queues whose names are equal up to the first dot. A group stands where its first queue stood. */
export function byPrefix(rows: readonly Row[]): Row[] {
  const groups = new Map<string, Row[]>();
  for (const row of rows) {
    const { name } = row.queue;
    const prefix = name.slice(0, name.indexOf(".") + 1) || name;
    if (groups.has(prefix)) groups.get(prefix)!.push(row);
    else groups.set(prefix, [row]);
  }
  return [...groups].map(([prefix, members]) => (members.length === 1 ? members[0] : together(`${prefix}*`, members)));
}

function together(name: string, members: readonly Row[]): Row {
  const queues = members.map(({ queue }) => queue);
  const sum = (of: (queue: Queue) => number | bigint): number => queues.reduce((all, one) => all + Number(of(one)), 0);
  const waitsSince = (queue: Queue): number => msOf(queue.oldestPendingAt) ?? Number.MAX_VALUE;
  const queue: Queue = {
    ...queues.reduce((a, b) => (waitsSince(b) < waitsSince(a) ? b : a)),
    name,
    pending: BigInt(sum((one) => one.pending)),
    active: BigInt(sum((one) => one.active)),
    dead: BigInt(sum((one) => one.dead)),
    maxConcurrency: queues.every((one) => one.maxConcurrency > 0) ? sum((one) => one.maxConcurrency) : 0,
    inPerSecond: sum((one) => one.inPerSecond),
    outPerSecond: sum((one) => one.outPerSecond),
  };
  const { status } = members.reduce((a, b) => (b.status.rank > a.status.rank ? b : a));
  // The group has the status of its worst queue, which must not look like the status of them all.
  const affected = members.filter((row) => row.status.rank === status.rank && row.status.icon === status.icon).length;
  const text =
    status.rank > 0 && affected < members.length ? `${affected} of ${members.length}: ${status.text}` : status.text;
  const isBusy = status.rank === 0 && members.some((row) => row.status.text === "healthy");
  return { queue, status: { ...status, text: isBusy ? "healthy" : text }, members };
}
