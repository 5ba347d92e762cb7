// Limits long-lived calls, such as event streams and waiting fetches.

import { type Call, rejected } from "../calls/handler.js";
import type { ClientNames } from "./memory-budget.js";
import { SharedLimit } from "./shared-limit.js";

/** Limits how many streams or waiting calls of one kind are open at once. Clients share the limit (see SharedLimit). */
export class OpenLimit {
  readonly #limit: SharedLimit;
  /** The number of calls that were rejected. */
  rejected = 0;

  /** `what` names the calls in the error message, for example "open event streams". */
  constructor(
    readonly what: string,
    max: number,
    private readonly namesOf: ClientNames = () => [],
    private readonly reason: "TOO_MANY_STREAMS" | "OVERLOADED" = "TOO_MANY_STREAMS",
  ) {
    this.#limit = new SharedLimit(max);
  }

  /** How much of the limit is in use. */
  get used(): number {
    return this.#limit.used;
  }

  /**
   * Counts a call, or throws if there are too many. Call the returned function when it finishes; calling it twice is
   * harmless. `count` is how much of the limit the call takes.
   */
  enter({ principal, peer }: Pick<Call, "principal" | "peer">, count = 1): () => void {
    const client = this.namesOf(principal, peer);
    if (!this.#limit.add(client, count)) {
      this.rejected++;
      throw rejected(this.reason, `There are too many ${this.what}. Wait for some to finish, then try again.`, {
        retryAfterMs: 1000,
      });
    }
    let open = true;
    return () => {
      if (open) this.#limit.add(client, -count);
      open = false;
    };
  }
}
