// Orders the pending deliveries to one receiver. The events of a job form a line, of which only the first can be sent,
// so a failing event delays nothing but its own job's later events.

/** One job's pending deliveries. Events without a job share the line with the `jobSeq` 0. */
export interface Line {
  readonly jobSeq: number;
  readonly serials: number[];
  /** The failed attempts of the first delivery, as far as this leader has seen them. */
  attempts: number;
  /** Set while the first delivery waits for a retry. */
  cancelRetry: (() => void) | undefined;
}

/** Beyond this many lines, a delivery waits as a bare number, because `--max-memory` does not count this memory. */
const linesMax = 10_000;

export class Lines {
  private readonly byJob = new Map<number, Line>();
  /** The lines whose first delivery can be sent now, either for the first time or again. */
  private untried: Line[] = [];
  private retries: Line[] = [];
  /** The serials of the deliveries that are in no line yet. Those before `backlogStart` have been taken. */
  private backlog: number[] = [];
  private backlogStart = 0;

  /** `jobSeqOf` returns the job of a delivery. */
  constructor(private readonly jobSeqOf: (serial: number) => number) {}

  get isEmpty(): boolean {
    return this.byJob.size === 0;
  }

  get hasReady(): boolean {
    return this.untried.length > 0 || this.retries.length > 0;
  }

  /** Add the deliveries in the order of their events. */
  add(serial: number, jobSeq: number): void {
    if (this.byJob.size >= linesMax) this.backlog.push(serial);
    else this.putInLine(serial, jobSeq);
  }

  /** Takes the line that is next, if `hasReady` is true. Give it back with `retry` or `advance`. */
  take(): Line {
    return (this.retries.shift() ?? this.untried.shift())!;
  }

  /**
   * Like `take`, but chooses any untried line, by a `random` number from 0 to 1. Otherwise a run of events that the
   * receiver rejects would hide that it accepts the later ones.
   */
  takeSample(random: number): Line {
    const [line] = this.untried.splice(Math.floor(random * this.untried.length), 1);
    return line ?? this.take();
  }

  /** Makes a line's first delivery ready to be sent again. */
  retry(line: Line): void {
    this.retries.push(line);
  }

  /** Removes a line's first delivery, which needs no further attempt. */
  advance(line: Line): void {
    line.serials.shift();
    line.attempts = 0;
    if (line.serials.length > 0) return void this.untried.push(line);
    this.byJob.delete(line.jobSeq);
    this.refill();
  }

  clear(): void {
    for (const line of this.byJob.values()) line.cancelRetry?.();
    this.byJob.clear();
    [this.untried, this.retries, this.backlog, this.backlogStart] = [[], [], [], 0];
  }

  private putInLine(serial: number, jobSeq: number): void {
    const known = this.byJob.get(jobSeq);
    if (known !== undefined) return void known.serials.push(serial);
    const line = { jobSeq, serials: [serial], attempts: 0, cancelRetry: undefined };
    this.byJob.set(jobSeq, line);
    this.untried.push(line);
  }

  /** Afterwards the backlog is empty or the lines are at their limit, so a new delivery never overtakes an older one. */
  private refill(): void {
    while (this.byJob.size < linesMax && this.backlogStart < this.backlog.length) {
      const serial = this.backlog[this.backlogStart++];
      this.putInLine(serial, this.jobSeqOf(serial));
    }
    if (2 * this.backlogStart <= this.backlog.length) return;
    this.backlog = this.backlog.slice(this.backlogStart);
    this.backlogStart = 0;
  }
}
