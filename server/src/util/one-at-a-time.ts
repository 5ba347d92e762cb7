// A lock that rejects a second caller instead of making it wait.
import type { Reason } from "@corvo/protocol";
import { rejected } from "@corvo/transport";

/**
 * Allows only one operation of a given kind to run at a time. `enter` throws if an operation is already running.
 * Otherwise it returns a function to call when the operation has finished.
 */
export class OneAtATime {
  private busy = false;

  constructor(
    private readonly reason: Extract<Reason, `${string}_RUNNING`>,
    private readonly what: string,
  ) {}

  enter(): () => void {
    if (this.busy)
      throw rejected(this.reason, `The server is already running ${this.what}. Try again when it has finished.`);
    this.busy = true;
    return () => {
      this.busy = false;
    };
  }
}
