// The calls of one execution that wait for steps which only the server can finish: waits, questions and children.
import { clearTimeout, setTimeout } from "node:timers";
import { type Timestamp, timestampMs } from "@bufbuild/protobuf/wkt";

/** The bounds of the time between two reads for one deadline. */
const refreshMsMin = 25;
const refreshMsMax = 3_600_000;

/** A call that continues when all of its `open` steps have finished. */
export interface Waiter {
  readonly open: Set<string>;
  readonly promise: { readonly isAwaited: boolean };
  resume(): void;
}

export class Waiters {
  private readonly byStep = new Map<string, Waiter[]>();
  private readonly deadlineTimers = new Map<string, NodeJS.Timeout>();

  /** `refresh` reads the latest records from the server. */
  constructor(private readonly refresh: () => void) {}

  /** The name of a step that a call is waiting for, if there is one. */
  get someStep(): string | undefined {
    return this.byStep.keys().next().value;
  }

  get isEmpty(): boolean {
    return this.byStep.size === 0;
  }

  add(waiter: Waiter): void {
    for (const name of waiter.open) this.byStep.set(name, [...(this.byStep.get(name) ?? []), waiter]);
  }

  /** Resumes the calls that were waiting only for this step. */
  onFinished(name: string): void {
    const waiters = this.byStep.get(name) ?? [];
    this.byStep.delete(name);
    for (const { open, resume } of waiters) if (open.delete(name) && open.size === 0) resume();
  }

  /**
   * Reads the latest records at a wait's deadline, in case another step keeps the job on this worker until then. If the
   * wait is still open, the server's clock is behind, and each further read doubles the time since the deadline.
   */
  watchDeadline(name: string, deadline: Timestamp): void {
    const delayMs = Math.min(Math.max(Math.abs(timestampMs(deadline) - Date.now()), refreshMsMin), refreshMsMax);
    const onDeadline = () => {
      if (!this.byStep.has(name)) return;
      this.refresh();
      this.watchDeadline(name, deadline);
    };
    clearTimeout(this.deadlineTimers.get(name));
    this.deadlineTimers.set(name, setTimeout(onDeadline, delayMs).unref());
  }

  /** Returns the open steps that the handler awaits. No branch can continue until at least `count` of them have finished. */
  awaited(): { steps: string[]; count: number } | undefined {
    const steps = new Set<string>();
    let count = Number.POSITIVE_INFINITY;
    for (const [name, waiters] of this.byStep)
      for (const { open, promise } of waiters) {
        if (!promise.isAwaited) continue;
        steps.add(name);
        count = Math.min(count, open.size);
      }
    return steps.size > 0 ? { steps: [...steps], count } : undefined;
  }

  clear(): void {
    this.byStep.clear();
    for (const timer of this.deadlineTimers.values()) clearTimeout(timer);
  }
}
