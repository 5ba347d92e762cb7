/** Places in the shared memory. */
const toShard = 0;
const toMain = 1;
const hold = 2;
const ended = 3;

/** Shared memory through which the main thread and that of a shard wait for each other without their event loops. */
export class Signals {
  private readonly words: Int32Array;

  constructor(readonly memory = new SharedArrayBuffer(16)) {
    this.words = new Int32Array(memory);
  }

  /** Number of the task of the main thread for which the state must not change. 0: none. */
  get hold(): number {
    return Atomics.load(this.words, hold);
  }
  set hold(task: number) {
    Atomics.store(this.words, hold, task);
  }

  get hasEnded(): boolean {
    return Atomics.load(this.words, ended) === 1;
  }

  /** The thread of the shard ends. */
  end(): void {
    Atomics.store(this.words, ended, 1);
    this.wake("main");
  }

  wake(thread: "main" | "shard"): void {
    const at = thread === "main" ? toMain : toShard;
    Atomics.add(this.words, at, 1);
    Atomics.notify(this.words, at);
  }

  /**
   * Blocks this thread until `look` returns something, and calls it again after each `wake`. Undefined: it was not woken for so many
   * seconds. They are counted, so a pause of the whole process is at most one.
   */
  waitIn<T>(thread: "main" | "shard", look: () => T | undefined, secondsMax = Number.POSITIVE_INFINITY): T | undefined {
    const at = thread === "main" ? toMain : toShard;
    for (let seconds = 0; seconds < secondsMax; ) {
      const seen = Atomics.load(this.words, at);
      const found = look();
      if (found !== undefined) return found;
      if (Atomics.wait(this.words, at, seen, 1000) === "timed-out") seconds++;
    }
    return undefined;
  }
}
