// Gives the tests of this package control over time and over the turns of the event loop.

import { ManualClock } from "@corvo/protocol";

/** A manual clock for tests that also decide when a turn of the event loop ends. */
export class FakeClock extends ManualClock {
  private readonly turn: (() => void)[] = [];

  constructor(startMs = 1_000_000) {
    super(startMs);
  }

  override soon(run: () => void): void {
    this.turn.push(run);
  }

  /** Runs the callbacks that wait for the end of the turn, including new ones. */
  endTurn(): void {
    while (this.turn.length > 0) for (const run of this.turn.splice(0)) run();
  }
}
