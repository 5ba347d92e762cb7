// Finds the branches that `Promise.all` has abandoned, because another of its branches has thrown an error. An async stack
// trace leads from a step through its join to the handler, but only while that join is pending. If a delivery makes the
// traces of the other branches end at the join, nobody is waiting for them any more.
import { afterMicrotasks } from "./microtasks.js";
import type { Result } from "./step-order.js";
import type { StepPromise } from "./step-promise.js";

/** A step call that has not settled. */
export interface OpenCall {
  readonly name: string;
  readonly promise: StepPromise<unknown>;
  reject(error: unknown): void;
  /** Set once the step has finished. `error` is what the call is going to throw. */
  result?: Result;
  error?: unknown;
  /** The pending joins that were waiting for the call when it was last traced. */
  joins?: Membership[];
}

/** A call's place in one `Promise.all`. The functions that await a join identify it. */
interface Membership {
  readonly join: string;
  readonly branch: string;
  /** The length of the call's trace up to and including the join. */
  readonly depth: number;
}

export interface Abandoned {
  readonly call: OpenCall;
  /** True if the branch has received a step's error, so that it may be in the middle of its own undo. */
  readonly hadError: boolean;
  /** The length of the call's trace when its join failed. */
  readonly depth: number;
}

async function trace(call: OpenCall): Promise<void> {
  await call.promise.trace();
  const { awaiters } = call.promise;
  call.joins = awaiters.slice(0, -1).flatMap((frame, i) => {
    if (typeof frame !== "number") return [];
    return { join: awaiters.slice(i + 1).join(), branch: awaiters.slice(i).join(), depth: i + 1 };
  });
}

/** Revives a branch if the handler awaits it again. Its promise then has two listeners, at which a trace ends. */
export async function reviveIfAwaited({ call: { promise }, depth }: Abandoned): Promise<void> {
  await promise.trace();
  if (promise.awaiters.length < depth) promise.markAwaited();
}

export class Joins {
  /** The calls that the handler has begun to await since the last delivery. */
  readonly untraced = new Set<OpenCall>();
  private readonly failedBranches = new Set<string>();

  constructor(private readonly open: ReadonlySet<OpenCall>) {}

  /** Call this just before a call settles. It returns the calls whose branches are abandoned as a result. */
  async follow(settling: OpenCall): Promise<Abandoned[]> {
    for (const call of this.untraced.add(settling)) void trace(call);
    this.untraced.clear();
    await new Promise<void>(afterMicrotasks);
    const abandoned: Abandoned[] = [];
    if (settling.error) for (const { branch } of settling.joins!) this.failedBranches.add(branch);
    for (const { join, branch } of settling.joins!) {
      const count = abandoned.length;
      for (const call of this.open) {
        const before = call.joins ?? [];
        const depth = before.find((one) => one.join === join)?.depth;
        if (depth === undefined) continue;
        await trace(call);
        const { awaiters } = call.promise;
        if (call.joins!.some((one) => one.join === join)) return abandoned; // The joins around it are pending too.
        if (awaiters.length >= depth && typeof awaiters.at(-1) === "number")
          abandoned.push({
            call,
            depth: awaiters.length,
            hadError: before.some((one) => one.depth <= depth && this.failedBranches.has(one.branch)),
          });
      }
      // The next round of a loop has a join with the same identity.
      if (abandoned.length > count) this.failedBranches.delete(branch);
    }
    return abandoned;
  }
}
