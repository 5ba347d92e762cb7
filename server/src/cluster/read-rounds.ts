// Makes reads linearizable in batches. In each round, this node confirms with a majority that its state is current, and
// that one confirmation serves all the reads that were waiting when the round began. A read that arrives during a round
// waits for the next round.
import { type Clock, repeat } from "@corvo/protocol";
import { detach } from "../util/uncaught.js";

/** How often the waiting reads are checked, in order to drop those whose clients have disconnected. */
const wantedCheckMs = 100;

interface Read {
  isWanted(): boolean;
  end(isConfirmed: boolean): void;
}

/**
 * Confirms with a majority that this node's state is current, on behalf of waiting reads. Only one confirmation (a
 * round) runs at a time, and all reads that arrive meanwhile share the next round.
 */
export class ReadRounds {
  #isRunning = false;
  /** The reads that wait for the next round. */
  #next = new Set<Read>();

  /**
   * `confirm` asks the other nodes whether this node's state is up to date. The promise that it returns must never
   * reject.
   */
  constructor(
    private readonly clock: Clock,
    private readonly confirm: () => Promise<boolean>,
  ) {}

  /**
   * Waits for the next confirmation that this node's state is current. Resolves with false if a majority does not
   * confirm that in time, or if `isWanted` returns false, for example because the client has disconnected.
   */
  wait(isWanted = () => true): Promise<boolean> {
    return new Promise((end) => {
      this.#next.add({ isWanted, end });
      if (!this.#isRunning) detach("confirming reads", this.#run());
    });
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    while (this.#next.size > 0) {
      const reads = this.#next;
      this.#next = new Set();
      const stopTimer = repeat(this.clock, wantedCheckMs, () => [reads, this.#next].forEach(endUnwanted));
      const isConfirmed = await this.confirm();
      stopTimer();
      for (const read of reads) read.end(isConfirmed);
    }
    this.#isRunning = false;
  }
}

/**
 * Drops the reads whose clients have disconnected. Such reads no longer count towards any memory limit, so they could
 * otherwise pile up without bound.
 */
function endUnwanted(reads: Set<Read>): void {
  for (const read of reads) {
    if (read.isWanted()) continue;
    reads.delete(read);
    read.end(false);
  }
}
