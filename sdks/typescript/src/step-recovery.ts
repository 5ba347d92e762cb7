// Follows the branches of a handler that have received a failure or a cancellation, and may be undoing their work.
// `Promise.all` ends the handler with the first error, so the execution has to let the other branches finish.
//
// JavaScript does not say which branch makes a call. But results are delivered one at a time, so a call belongs to the
// branch that has just received one. A call that comes later belongs to a branch that has been silent since its result.
import { StepKind, type StepRecord } from "@corvo/gen/corvo/v1/step_pb.js";
import { afterMicrotasks } from "./microtasks.js";

/** Everything that a branch does after it has received one failure. */
interface Recovery {
  /** The recovery in which the failed step was called. */
  readonly outer: Recovery | undefined;
  readonly isCancellation: boolean;
  /** The number of results that it has received. */
  results: number;
  hasWaited: boolean;
}

/** The recovery in which a call was made, if any, and how many results that recovery had received by then. */
export type Origin = { readonly recovery: Recovery; readonly results: number } | undefined;

const isWait = ({ kind }: StepRecord): boolean => kind === StepKind.WAIT || kind === StepKind.QUESTION;

function isWithin(inner: Recovery | undefined, outer: Recovery): boolean {
  while (inner && inner !== outer) inner = inner.outer;
  return inner !== undefined;
}

export class Recoveries {
  /** True once a branch has received the job's cancellation. */
  isCancelling = false;
  /** Set until the branch that is running has come to rest. */
  private turn: { recovery: Recovery | undefined } | undefined;
  /** The recoveries that have made no call since their last result. They have ended, or are busy outside of steps. */
  private readonly silent = new Set<Recovery>();
  /** The recovery in which the handler has ended. */
  private last: Recovery | undefined;

  /** Call it just before a call settles. `step` is the call's record, and `failure` the one whose error it throws. */
  onDelivery(origin: Origin, step: StepRecord | undefined, failure: StepRecord | undefined): void {
    let recovery = origin?.recovery;
    if (recovery) {
      recovery.results++;
      recovery.hasWaited ||= step !== undefined && isWait(step);
    }
    if (failure) {
      const isCancellation = recovery?.isCancellation || failure.errorReason === "JOB_CANCELLED";
      recovery = { outer: recovery, isCancellation, results: 0, hasWaited: false };
      this.isCancelling ||= isCancellation;
    }
    if (recovery) this.silent.add(recovery);
    if (this.turn || this.silent.size > 0) this.beginTurn(recovery);
  }

  private beginTurn(recovery: Recovery | undefined): void {
    const turn = (this.turn = { recovery });
    afterMicrotasks(() => {
      if (this.turn === turn) this.turn = undefined;
    });
  }

  /** Returns the origin of the call that the handler is making. */
  onCall(): Origin {
    if (!this.turn && this.silent.size > 0) this.beginTurn([...this.silent].at(-1));
    const recovery = this.turn?.recovery;
    if (!recovery) return undefined;
    this.silent.delete(recovery);
    return { recovery, results: recovery.results };
  }

  /** Call it when the handler has ended. Returns true if that follows a failure, so that other branches may go on. */
  onEnd(): boolean {
    this.last = this.onCall()?.recovery;
    if (this.last) this.last.results++; // Its open waits have lost their races.
    return this.last !== undefined;
  }

  /** Returns whether a recovery has neither led to the handler's end, nor followed from the one that has. */
  isParallel(recovery: Recovery): boolean {
    return !isWithin(this.last, recovery) && !isWithin(recovery, this.last!);
  }

  /** After the handler's end, a failure counts only if it has happened in a parallel branch. */
  private outlivesHandler(recovery: Recovery): boolean {
    return recovery.isCancellation || this.isParallel(recovery);
  }

  /** Returns whether a call may start, or get its result. */
  allows(origin: Origin, failure?: StepRecord): boolean {
    if (!this.last || (origin && this.outlivesHandler(origin.recovery))) return true;
    return failure !== undefined && !isWithin(origin?.recovery, this.last);
  }

  /** Returns whether the job may be suspended for an open step. */
  awaits(origin: Origin, step: StepRecord): boolean {
    if (!this.last) return true;
    if (!origin || !this.allows(origin)) return false;
    const { isCancellation, results, hasWaited } = origin.recovery;
    // A wait may have lost a race if its branch has received another result since.
    if (isCancellation) return !isWait(step) || origin.results === results;
    return !isWait(step) && !hasWaited; // The branch may have fallen back to another step, and gone on with its work.
  }

  /** True if a branch that has outlived the handler may still be on its way to a step. */
  get mayContinue(): boolean {
    return [...this.silent].some((recovery) => this.outlivesHandler(recovery));
  }
}
