import type { Clock } from "@corvo/protocol";
import type { Command, Reply } from "./commands.js";
import type { FetchWaiters, WaitingFetch } from "./fetch-waiters.js";

/** The caller of a fetch. */
export interface FetchReply extends Reply {
  /** No job came. */
  none(): void;
  /** Called before the fetch goes on after a wait. It may cancel the fetch. */
  beforeWake?: () => void;
}

/** Where fetches get their jobs. It wakes the waiters when there are some. */
export interface JobSource {
  /** Executes a fetch without waiting. `mayBeRepeated`: the log may have its response. An answer without jobs may be empty. */
  attempt(command: Command, queues: readonly string[], mayBeRepeated: boolean, reply: Reply): void;
  /** A fetch is about to wait for these queues. */
  watch(queues: readonly string[]): void;
  /** Fetches wait for these queues. Wakes them in a moment if there are jobs. */
  lookAgain(queues: readonly string[]): void;
}

/** Lets fetches wait until their source has jobs. */
export class Polls {
  /** Waiting fetches with a request ID, by their content. Each function makes one of them ask the log. */
  private readonly copies = new Map<string, Set<() => void>>();
  private ended = false;

  constructor(
    private readonly source: JobSource,
    private readonly waiters: FetchWaiters,
    private readonly clock: Pick<Clock, "monotonicMs">,
  ) {}

  /**
   * Executes a fetch if a job is available. Otherwise waits for a job, until `waitMs` has passed or the fetch given to
   * `onSleep` is cancelled. Calls `none()` if no job came.
   */
  fetch(
    command: Command,
    queues: readonly string[],
    waitMs: number,
    reply: FetchReply,
    onSleep: (waiting: WaitingFetch) => void,
  ): void {
    const untilMs = this.clock.monotonicMs() + waitMs;
    const own = { ...command, body: command.body.slice() };
    const attempt = (last: boolean, mayBeRepeated = false): void => {
      const answer: Reply["answer"] = (bytes, granted) => {
        if (granted === 0) return sleep(last);
        reply.answer(bytes, granted);
        this.wakeCopies(own);
        if (mayBeRepeated) return; // it was not woken
        if (queues.length > 1) this.passOn(queues);
        else if (this.waiters.has(queues[0])) this.source.watch(queues); // it may have begun a throttle
      };
      this.source.attempt(own, queues, mayBeRepeated, { answer, refused: reply.refused });
    };
    const sleep = (last: boolean): void => {
      const leftMs = untilMs - this.clock.monotonicMs();
      if (last || leftMs <= 0 || this.ended) return reply.none();
      this.source.watch(queues);
      onSleep(this.sleep(own, queues, leftMs, attempt, reply.beforeWake, () => attempt(false, true)));
    };
    attempt(waitMs <= 0, true);
  }

  /** Calls `wake` once: when these queues may have a job, or after `waitMs`. For a fetch from several shards. */
  wait(
    queues: readonly string[],
    waitMs: number,
    wake: (byDeadline: boolean) => void,
    beforeWake?: () => void,
  ): WaitingFetch {
    this.source.watch(queues);
    return this.waiters.sleep(queues, this.ended ? 0 : waitMs, wake, beforeWake);
  }

  /**
   * Call it when a fetch of several queues was woken and has got jobs. It may have taken those of another of its queues, which leaves the first ones
   * for the next fetch. Or it has begun a throttle, at whose end the next one must be woken.
   */
  passOn(queues: readonly string[]): void {
    const wanted = queues.filter((queue) => this.waiters.has(queue));
    if (wanted.length > 0) this.source.lookAgain(wanted);
  }

  /** Ends all waiting fetches without a job. Later ones do not wait. */
  end(): void {
    this.ended = true;
    this.waiters.wakeAll();
  }

  /**
   * A client repeats a fetch whose connection broke, but this node may not have noticed that. Then both copies wait, and
   * the jobs go to the older one. `copyGranted` is called instead of `wake`, so that the other one gets the same response.
   */
  private sleep(
    command: Command,
    queues: readonly string[],
    waitMs: number,
    wake: (byDeadline: boolean) => void,
    beforeWake: (() => void) | undefined,
    copyGranted: () => void,
  ): WaitingFetch {
    if (command.requestHash === undefined) return this.waiters.sleep(queues, waitMs, wake, beforeWake);
    const key = contentOf(command);
    const copies = this.copies.get(key) ?? new Set();
    const leave = (): void => {
      if (copies.delete(granted) && copies.size === 0) this.copies.delete(key);
    };
    const woken = (byDeadline: boolean): void => {
      leave();
      wake(byDeadline);
    };
    const waiting = this.waiters.sleep(queues, waitMs, woken, beforeWake);
    const cancel = (): boolean => {
      leave();
      return waiting.cancel();
    };
    const granted = (): void => {
      if (cancel()) copyGranted();
    };
    this.copies.set(key, copies.add(granted));
    return { cancel };
  }

  private wakeCopies(command: Command): void {
    if (command.requestHash === undefined || this.copies.size === 0) return;
    for (const granted of [...(this.copies.get(contentOf(command)) ?? [])]) granted();
  }
}

/** The same for all copies of a request. The body contains the request ID. */
function contentOf({ verb, namespace, body }: Command): string {
  return `${verb} ${namespace} ${Buffer.from(body.buffer, body.byteOffset, body.length).toString("latin1")}`;
}
