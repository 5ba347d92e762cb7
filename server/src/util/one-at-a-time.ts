// A lock that rejects a second caller instead of making it wait.
import type { Reason } from "@corvo/protocol";
import { rejected } from "@corvo/transport";

/**
 * Allows one operation of a kind at a time. `enter` throws while another is running, and returns the function that ends
 * the operation.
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
