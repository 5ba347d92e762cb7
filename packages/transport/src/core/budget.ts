import type { DescMethod } from "@bufbuild/protobuf";
import { MethodOptions_IdempotencyLevel } from "@bufbuild/protobuf/wkt";
import { isAnonymous } from "./connection-guard.js";
import { SharedLimit } from "./shared-limit.js";

/** Names under which a call is counted (see SharedLimit). `principal`: undefined before authentication. */
export type ClientNames = (principal: unknown, peer: string) => readonly string[];

/** A message up to this size takes less memory than its call, and is not counted. So a sign-in passes when others have all room. */
export const uncountedBytesMax = 4096;

/** What a body that holds so many bytes takes of the budget. */
export const countedBytes = (bytes: number): number => (bytes <= uncountedBytesMax ? 0 : bytes);

/** So that any one response fits into the share of a client. */
const conversionBytesMax = 32 * 1024 * 1024;

/**
 * What a response of so many bytes takes of the budget while it becomes JSON, which can be several times as long. 0 if its
 * method has effects: a refusal would hide them.
 */
export function conversionBytes({ idempotency }: DescMethod, bytes: number): number {
  return idempotency === MethodOptions_IdempotencyLevel.NO_SIDE_EFFECTS ? Math.min(3 * bytes, conversionBytesMax) : 0;
}

/** Callers without a credential can have any number of addresses, so all of them together get only this much. */
const anonymousShare = 1 / 8;

/** Memory that all unfinished messages of a server share. */
export class Budget {
  readonly #limit: SharedLimit;
  readonly #anonymous: SharedLimit;

  constructor(
    bytesMax: number,
    readonly namesOf: ClientNames = () => [],
  ) {
    this.#limit = new SharedLimit(bytesMax);
    this.#anonymous = new SharedLimit(bytesMax * anonymousShare);
  }

  get used(): number {
    return this.#limit.used;
  }

  /** The part of one request or connection; it holds nothing yet. */
  part(principal: unknown, peer: string): BudgetPart {
    if (isAnonymous(principal)) return this.anonymousPart(peer);
    return new BudgetPart(this.#limit, this.namesOf(principal, peer), undefined);
  }

  /** The same for a caller that has not shown a credential, or not yet. */
  anonymousPart(peer: string): BudgetPart {
    return new BudgetPart(this.#limit, this.namesOf(undefined, peer), this.#anonymous);
  }
}

/** What one request or connection holds of the budget. The code that made it sets it to 0 in the end, or releases it. */
export class BudgetPart {
  #bytes = 0;
  /** Work that still has the bytes. */
  #users = 0;
  #isReleased = false;

  constructor(
    private readonly limit: SharedLimit,
    private readonly client: readonly string[],
    /** A smaller limit that applies too. */
    private readonly share: SharedLimit | undefined,
  ) {}

  /** False: there is no room for so much, and nothing has changed. */
  set(bytes: number): boolean {
    if (bytes === this.#bytes) return true;
    const more = bytes - this.#bytes;
    if (this.share?.add(this.client, more) === false) return false;
    if (!this.limit.add(this.client, more)) {
      this.share?.add(this.client, -more);
      return false;
    }
    this.#bytes = bytes;
    return true;
  }

  /** `work` has the bytes until it settles, also if the call ends earlier. Returns `work`. */
  keepDuring<T>(work: Promise<T>): Promise<T> {
    this.#users++;
    const settled = (): void => {
      if (--this.#users === 0 && this.#isReleased) this.set(0);
    };
    work.then(settled, settled);
    return work;
  }

  /** The call has ended: gives everything back as soon as no work has the bytes. */
  release(): void {
    this.#isReleased = true;
    if (this.#users === 0) this.set(0);
  }
}
