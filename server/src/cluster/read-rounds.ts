// Makes reads linearizable in batches. One round of confirmation by a majority shows that this node is up to date for
// all the reads that were waiting when the round began. A read never relies on a round that began before it arrived.
import { type Clock, repeat } from "@corvo/protocol";
import { detach } from "../util/uncaught.js";

/** How often reads whose clients have disconnected are dropped. */
const wantedCheckMs = 100;

interface Read {
  isWanted(): boolean;
  end(isConfirmed: boolean): void;
}

/** Runs one round of confirmation at a time, and lets all waiting reads share the next round. */
export class ReadRounds {
  #isRunning = false;
  /** The reads that wait for the next round. */
  #next = new Set<Read>();

  /** `confirm` runs one round of confirmation with the other nodes, and must never reject. */
  constructor(
    private readonly clock: Clock,
    private readonly confirm: () => Promise<boolean>,
  ) {}

  /**
   * Waits for the next round. Resolves with false if no majority has confirmed it in time, or if the read is no longer
   * wanted.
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

/** Drops the reads whose clients have disconnected. No limit counts their memory any more, so they must not pile up. */
function endUnwanted(reads: Set<Read>): void {
  for (const read of reads) {
    if (read.isWanted()) continue;
    reads.delete(read);
    read.end(false);
  }
}
