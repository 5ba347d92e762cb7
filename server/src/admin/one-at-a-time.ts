import type { Reason } from "@corvo/protocol";
import { refused } from "@corvo/transport";

/** Allows one caller at a time; others get an error. */
export class OneAtATime {
  private busy = false;

  constructor(
    private readonly reason: Extract<Reason, `${string}_RUNNING`>,
    private readonly what: string,
  ) {}

  enter(): () => void {
    if (this.busy) throw refused(this.reason, `${this.what} is already running; try again later`);
    this.busy = true;
    return () => {
      this.busy = false;
    };
  }
}
