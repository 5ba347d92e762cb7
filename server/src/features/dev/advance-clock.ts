// Advances the virtual clock of `corvo dev --virtual-clock`. The clock moves from one timer to the next instead of
// jumping to the target time, so jobs run in the same order as they would in real time.

import { jobStateNames } from "@corvo/engine";
import { parseJobId, sleep, Verb } from "@corvo/protocol";
import { internalCommand, type VirtualClock } from "@corvo/replica";
import { type RpcError, rejected } from "@corvo/transport";
import type { RpcDeps } from "../../rpc/deps.js";
import type { NodeDeps } from "../../shards/deps.js";
import { everythingExpired } from "../retention/retention.js";

type AdvanceClockDeps = Pick<RpcDeps, "replica" | "options" | "clock" | "nowMs"> & Pick<NodeDeps, "shards">;

type Clocked = Pick<AdvanceClockDeps, "replica" | "clock" | "nowMs">;

const settleMsMax = 5000;
/**
 * How many milliseconds to wait for another fetch before the workers count as idle. A worker that has just started up
 * or finished a job may not have sent its next fetch yet.
 */
const pollMs = 100;
const namedMax = 10;

/**
 * Moves the virtual clock forward by `ms`, stopping at each timer on the way. With `settle`, it waits until the workers
 * are idle before each move. All shards on a node share the clock, so timers fire in the caller's shard and in every
 * other shard that this node leads.
 */
export async function advanceClock(
  deps: AdvanceClockDeps,
  clock: VirtualClock,
  ms: number,
  settle: boolean,
): Promise<void> {
  const replicas = deps.shards.map(({ replica }) => replica).filter((one) => one === deps.replica || one.serving);
  const shards = replicas.map((replica): Clocked => ({ ...deps, replica }));
  const targetMs = clock.nowMs() + ms;
  for (;;) {
    if (settle) await Promise.all(shards.map(whenWorkersIdle));
    await Promise.all(shards.map(whenApplied));
    const nextMs = Math.min(...replicas.map(({ engine }) => engine.nextTimerMs()), clock.nextMs);
    clock.moveTo(Math.min(nextMs, targetMs));
    await Promise.all(replicas.map((replica) => replica.call(internalCommand(Verb.TICK))));
    if (nextMs > targetMs) break;
  }
  for (const replica of replicas) replica.purge(everythingExpired(deps, replica));
}

/**
 * Waits until the shard has applied all pending commands, and the next run time of every schedule has been computed.
 */
async function whenApplied({ replica, clock }: Clocked): Promise<void> {
  while (replica.serving && (replica.pending > 0 || replica.engine.asksForSlots)) await sleep(clock, 1);
}

async function whenWorkersIdle(deps: Clocked): Promise<void> {
  const { engine } = deps.replica;
  const startMs = deps.clock.monotonicMs();
  let seen = engine.appliedIndex;
  let changedMs = startMs;
  while (isBusy(deps, deps.clock.monotonicMs() - changedMs < pollMs)) {
    await sleep(deps.clock, 1);
    const nowMs = deps.clock.monotonicMs();
    if (engine.appliedIndex !== seen) changedMs = nowMs;
    seen = engine.appliedIndex;
    if (nowMs - startMs > settleMsMax) throw stillBusy(deps);
  }
}

/**
 * Reports whether workers are running jobs or are about to receive some. A job counts as about to be received if it is
 * ready to run and a fetch is waiting on its queue. With `mayPoll`, any job that is ready counts, because a worker may
 * be about to fetch it.
 */
function isBusy(deps: Clocked, mayPoll: boolean): boolean {
  const { engine, waiters, pending } = deps.replica;
  if (engine.leasing || pending > 0) return true;
  const nowMs = deps.nowMs();
  const names = mayPoll ? engine.queues().map(({ name }) => name) : waiters.queues();
  return names.some((name) => engine.fetchable([name], nowMs) > 0);
}

function stillBusy(deps: Clocked): RpcError {
  const { engine, waiters } = deps.replica;
  const lines: string[] = [];
  let next: number | undefined = 0;
  while (next !== undefined && lines.length < namedMax) {
    const page = engine.liveFrom(next, 1000);
    next = page.next;
    for (const { id, queue, state, workerId } of page.jobs) {
      const name = jobStateNames[state];
      if (name !== "active" && !(name === "pending" && waiters.has(queue))) continue;
      const parsed = parseJobId(id);
      const why = parsed && engine.explain(parsed, deps.nowMs(), (name) => waiters.has(name))?.reasons[0]?.message;
      lines.push(`${id} of queue "${queue}" is ${name}${workerId ? ` at worker "${workerId}"` : ""}: ${why ?? ""}`);
    }
  }
  const what = lines.slice(0, namedMax).join("; ");
  return rejected(
    "WRONG_STATE",
    `The clock was not moved further, because workers are not idle after 5 s. To move it without waiting for them, send "settle": false. ${what}`,
  );
}
