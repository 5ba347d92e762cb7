// Decides in which order the handler gets the results of its steps. The order depends only on what the server has
// recorded, so every execution of a job sees the same winners of races and the same errors.
import { StepKind, type StepRecord } from "@corvo/gen/corvo/v1/step_pb.js";

/** Where a result belongs in the order. A finished record is the place of its own result. */
export type Place = Pick<StepRecord, "finishedVersion" | "afterVersion" | "inserted">;

/** The value or the failure of a call that the handler awaits. */
export interface Result {
  readonly place: Place;
  /** The record of the step that has failed, if the call rejects. */
  readonly failure: StepRecord | undefined;
  deliver(): void;
}

/** True for a failure after which no execution has started a step yet. It is delivered last. */
export const isNewFailure = ({ failure }: Result): boolean => failure?.handledVersion === 0;

/** A failure that an earlier execution has handled comes right after the results that the handler had received by then. */
function rankOf({ place, failure }: Result): number {
  if (!failure) return place.finishedVersion;
  return failure.handledVersion ? failure.receivedVersion + 0.5 : Number.MAX_SAFE_INTEGER;
}

const tieBreakerOf = ({ place, failure }: Result): number => failure?.handledVersion || place.finishedVersion;
const isAfter = (a: Result, b: Result): boolean => (rankOf(a) - rankOf(b) || tieBreakerOf(a) - tieBreakerOf(b)) >= 0;
const endOf = ({ finishedVersion }: StepRecord): number => finishedVersion || Number.POSITIVE_INFINITY;

export class Order {
  /** The highest version that the handler has received. */
  position = 0;
  /** The results that have not been delivered, with the next one at the end. */
  private readonly results: Result[] = [];
  /** The records of earlier executions that no result has come to yet, with the earliest start at the end. */
  private readonly ahead: StepRecord[];
  /** The records that the handler should have reached by now. Their branches are slow, or their code was removed. */
  private due: StepRecord[] = [];
  /** No record in `due` finished later than this. */
  private dueUntil = 0;

  /** The caller removes each record from `unreached` when the handler reaches it. */
  constructor(private readonly unreached: ReadonlyMap<string, StepRecord>) {
    this.ahead = [...unreached.values()]
      .filter(({ errorReason }) => errorReason !== "BRANCH_ABANDONED")
      .sort((a, b) => b.afterVersion - a.afterVersion);
  }

  get next(): Result | undefined {
    return this.results.at(-1);
  }

  add(result: Result): void {
    let [low, high] = [0, this.results.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (isAfter(result, this.results[middle])) high = middle;
      else low = middle + 1;
    }
    this.results.splice(low, 0, result);
  }

  remove(result: Result): void {
    const index = this.results.lastIndexOf(result);
    if (index >= 0) this.results.splice(index, 1);
  }

  deliver(result: Result): void {
    const { place, failure, deliver } = result;
    this.remove(result);
    deliver();
    this.advanceTo(failure ? failure.handledVersion : place.finishedVersion);
  }

  advanceTo(version: number): void {
    this.position = Math.max(this.position, version);
  }

  /** True if the result would overtake a branch that had reached its step when an earlier execution got this result. */
  overtakes(result: Result): boolean {
    const { afterVersion } = result.place;
    const rank = rankOf(result);
    while (this.ahead.length > 0 && this.ahead.at(-1)!.afterVersion < rank) {
      const record = this.ahead.pop()!;
      if (!this.unreached.has(record.name)) continue;
      this.due.push(record);
      this.dueUntil = Math.max(this.dueUntil, endOf(record));
    }
    // Steps that had finished before this one started do not count, so a removed step does not delay a sequential handler.
    if (this.dueUntil <= afterVersion) return false;
    this.due = this.due.filter(({ name }) => this.unreached.has(name));
    this.dueUntil = this.due.reduce((latest, record) => Math.max(latest, endOf(record)), 0);
    return this.due.some((record) => record.afterVersion < rank && endOf(record) > afterVersion);
  }

  /**
   * Call it when the next result has to wait. New code may have added a step to the branch that it waits for, which then
   * needs that step's result first. Returns the earliest result that could be one. A step that started before all due
   * records counts only with `includesEarlier`. It is more often a rival, but may be followed by a slow read.
   */
  findInserted(includesEarlier: boolean): Result | undefined {
    if (this.next?.place.inserted) return this.next;
    const since = this.due.reduce((min, { afterVersion }) => Math.min(min, afterVersion), Number.POSITIVE_INFINITY);
    return this.results.findLast(
      (result) =>
        result.place.inserted && (includesEarlier || result.place.afterVersion >= since) && !isNewFailure(result),
    );
  }

  /**
   * Call it when the next result has waited in vain. Returns the inserted waits and calls, among `open` and the new
   * failures, that may keep a branch from winning a race against that result again.
   */
  findBlockers(open: StepRecord[]): StepRecord[] {
    const next = this.next!;
    const { afterVersion } = next.place;
    const starts = this.due.filter((record) => endOf(record) > afterVersion).map((record) => record.afterVersion);
    const mayHaveLost = starts.some((start) => start > afterVersion && start < rankOf(next));
    if (!mayHaveLost || next.failure?.errorReason === "JOB_CANCELLED") return [];
    const failed = this.results.filter((one) => one !== next && isNewFailure(one)).map((one) => one.failure!);
    return [...open, ...failed].filter((one) => one.inserted && one.kind !== StepKind.RUN);
  }

  /** Stops waiting for the records that are due, because the handler's code has changed. */
  skipOverdue(): void {
    this.due = [];
    this.dueUntil = 0;
  }
}
