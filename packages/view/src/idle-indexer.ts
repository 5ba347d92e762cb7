// Schedules the background work of the writing thread, such as indexing text, for moments when the node is not busy.

/** The node is busy if one interval of 100 ms has more rows than this. */
const idleRowsMax = 1000;
/**
 * On a busy node, the work starts after this long without writes. That is longer than the interval between its
 * writes.
 */
const idleMs = 1000;

/** Does the work step by step. That takes processor time from requests, so it pauses while many jobs arrive. */
export class IdleIndexer {
  #nextStep: NodeJS.Immediate | undefined;
  #idleTimer: NodeJS.Timeout | undefined;

  /** `step` returns false when nothing is left. */
  constructor(private readonly step: () => boolean) {}

  /** Call this after writing an interval, with its number of rows. */
  written(rows: number): void {
    this.stop();
    if (rows <= idleRowsMax) this.#nextStep = setImmediate(this.#run);
    else this.#idleTimer = setTimeout(this.#run, idleMs);
  }

  stop(): void {
    clearImmediate(this.#nextStep);
    clearTimeout(this.#idleTimer);
  }

  readonly #run = (): void => {
    if (this.step()) this.#nextStep = setImmediate(this.#run);
  };
}
