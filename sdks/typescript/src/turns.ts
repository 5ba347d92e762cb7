import { setImmediate } from "node:timers";

/** Lets a limited number of callers go on in each turn of the event loop, in the order in which they came. */
export class Turns {
  private readonly waiting: (() => void)[] = [];

  constructor(private readonly callersMax: number) {}

  wait(): Promise<void> {
    return new Promise((resolve) => {
      if (this.waiting.push(resolve) === 1) setImmediate(this.next);
    });
  }

  private readonly next = (): void => {
    for (const goOn of this.waiting.splice(0, this.callersMax)) goOn();
    if (this.waiting.length > 0) setImmediate(this.next);
  };
}
