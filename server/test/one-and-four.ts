import { expect } from "vitest";
import { serve, type TestServer } from "./harness.js";

/** Fields that depend on the time, count log entries, or are random. */
const volatile =
  /(_at|_ms|_ns|_seconds|_per_second|Ms|At)$|^(fence|log_index|logIndex|index|cursor|seq|next_after_seq|last_seq|duration|at|lease_expires_at|last_heartbeat|key_hash|memory_bytes|wait|run)$/;

/** Numbers of rows and of shards, and the queues of a worker's last fetch, which shards know only in part. */
function isOwn(key: string, value: unknown): boolean {
  return (
    ((key === "id" || key === "shard") && typeof value === "number") || (key === "queues" && typeof value === "string")
  );
}

/** The answer with IDs in the order in which they occur, and without what depends on the time. */
export function steady(answer: unknown): unknown {
  const ids = new Map<string, string>();
  const text = JSON.stringify(answer, (key, value) =>
    volatile.test(key) || isOwn(key, value) ? undefined : typeof value === "bigint" ? Number(value) : value,
  );
  const named = text?.replace(/(job|batch|chn|apol|wh|budget|bulk|sched)_[0-9a-f]{26}/g, (id, kind) => {
    if (!ids.has(id)) ids.set(id, `${kind} ${ids.size + 1}`);
    return ids.get(id) as string;
  });
  return named === undefined ? undefined : JSON.parse(named);
}

export type OneAndFour = Awaited<ReturnType<typeof oneAndFour>>;

/** Two servers that must answer the same: one with one shard, one with four. `four` is one that already runs. */
export async function oneAndFour(
  flags: Record<string, string> = {},
  start: (flags: Record<string, string>) => Promise<TestServer> = serve,
  four?: TestServer,
) {
  const servers = await Promise.all([start(flags), four ?? start({ "raft-shards": "4", ...flags })]);
  return {
    one: servers[0],
    four: servers[1],
    /** Runs the same calls on both, and compares what they return. Returns it without what depends on the time. */
    async same(run: (server: TestServer) => Promise<unknown>): Promise<unknown> {
      const [one, four] = await Promise.all(servers.map(async (server) => steady(await run(server))));
      expect(four).toEqual(one);
      return one;
    },
  };
}
