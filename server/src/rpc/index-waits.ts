// Lets clients read their own writes on any node. Every response reports a log index, and a read with `min_index` waits
// until this node has applied the log up to that index.
import type { Clock } from "@corvo/protocol";
import type { Call } from "@corvo/transport";
import { logIndexHeader, type RpcError, rejected } from "@corvo/transport";
import { principalOf } from "../auth/principal.js";
import type { RpcDeps } from "./deps.js";

/**
 * Holds the read requests that are waiting for this node to apply a certain Raft log index. The requests are grouped by
 * index, so that applying an entry wakes only the requests that were waiting for that entry.
 */
export class IndexWaits {
  private readonly waiting = new Map<number, Set<() => void>>();
  /** The highest Raft log index whose waiting callers have already been woken. */
  private seen = 0;

  constructor(
    private readonly engine: { readonly appliedIndex: number },
    private readonly clock: Clock,
  ) {}

  /** Resolves when the index has been applied, the timeout has passed, or the caller has disconnected. */
  wait(call: Pick<Call, "onAbort">, index: number, forMs: number): Promise<void> {
    const { appliedIndex } = this.engine;
    if (appliedIndex >= index) return Promise.resolve();
    if (this.waiting.size === 0) this.seen = appliedIndex;
    const same = this.waiting.get(index) ?? new Set();
    this.waiting.set(index, same);
    return new Promise((resolve) => {
      const done = (): void => {
        cancelTimer();
        if (same.delete(done) && same.size === 0) this.waiting.delete(index);
        resolve();
      };
      const cancelTimer = this.clock.after(forMs, done);
      same.add(done);
      call.onAbort(done);
    });
  }

  /**
   * Wakes the requests that were waiting for a Raft log index that has now been applied. Call this after each applied
   * entry.
   */
  applied(): void {
    while (this.waiting.size > 0 && this.seen < this.engine.appliedIndex)
      for (const done of this.waiting.get(++this.seen) ?? []) done();
  }
}

/** How long a read waits for this node to apply the Raft log index that the client asked for, in milliseconds. */
export const waitMsMax = 5_000;

export function setLogIndex(call: Call, index: number): void {
  call.addHeader(logIndexHeader, String(index));
}

/**
 * If this node is more than this many log entries behind the requested index, a read fails at once, because the node
 * could not catch up before the timeout.
 */
const behindMax = 100_000;

/**
 * Waits until this node has applied the Raft log up to `index`, and throws a `BEHIND` error if that takes too long. An
 * unauthenticated caller gets the error immediately instead of waiting.
 */
export async function applied(deps: RpcDeps, call: Call, index: number): Promise<void> {
  const { engine } = deps.replica;
  if (engine.appliedIndex >= index) return;
  if (index - engine.appliedIndex > behindMax || principalOf(call)?.anonymous) throw behind(engine.appliedIndex, index);
  const leftMs = (call.deadlineMs ?? Number.POSITIVE_INFINITY) - deps.clock.monotonicMs();
  const leave = deps.open.waitingReads.enter(call);
  await deps.indexWaits.wait(call, index, Math.max(0, Math.min(waitMsMax, leftMs)));
  leave();
  if (engine.appliedIndex < index) throw behind(engine.appliedIndex, index);
}

export function behind(seen: number, wanted: number): RpcError {
  return rejected(
    "BEHIND",
    `This node has only applied the log up to index ${seen}, but the request needs index ${wanted}. Try again shortly.`,
    {
      field: "min_index",
      retryAfterMs: 100,
    },
  );
}
