import { SharedLimit } from "./shared-limit.js";

/** Names under which a call is counted (see SharedLimit). `principal`: undefined before authentication. */
export type ClientNames = (principal: unknown, peer: string) => readonly string[];

/** A complete message up to this size takes less memory than its call, and is not counted. */
export const uncountedBytesMax = 4096;

/** Memory that all unfinished messages of a server share. */
export class Budget {
  readonly #limit: SharedLimit;

  constructor(
    bytesMax: number,
    readonly namesOf: ClientNames = () => [],
  ) {
    this.#limit = new SharedLimit(bytesMax);
  }

  get used(): number {
    return this.#limit.used;
  }

  /** The part of one request or connection; it holds nothing yet. */
  part(principal: unknown, peer: string): BudgetPart {
    return new BudgetPart(this.#limit, this.namesOf(principal, peer));
  }
}

/** What one request or connection holds of the budget. The code that made it sets it to 0 in the end. */
export class BudgetPart {
  #bytes = 0;

  constructor(
    private readonly limit: SharedLimit,
    private readonly client: readonly string[],
  ) {}

  /** False: there is no room for so much, and nothing has changed. */
  set(bytes: number): boolean {
    if (bytes === this.#bytes) return true;
    if (!this.limit.add(this.client, bytes - this.#bytes)) return false;
    this.#bytes = bytes;
    return true;
  }
}
